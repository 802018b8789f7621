//! `get`: prints the manifests of a task.

use cli_base::{CommandResult, failure::Failure, options::OutputFormat, ui::Ui};
use cli_runs::problems;
use client::{Client, Form};
use serde_json::Value;
use task_model::{Rendered, SourceFile, encoding};

use crate::options::GetOptions;

/// Runs the command `get`.
pub async fn run(client: &Client, options: &GetOptions, ui: &mut Ui) -> CommandResult {
    let form = match (options.rendered, options.report) {
        (true, _) => Form::Rendered,
        (_, true) => Form::Report,
        _ => Form::Source,
    };
    let value = client
        .get_revision(&options.task, options.revision, form)
        .await?;
    if ui.print_json_or_yaml(&value)? {
        return Ok(());
    }
    match form {
        Form::Rendered => print_objects(&parse_rendered(value)?, ui),
        Form::Source => print_files(&value, ui),
        Form::Report => print_report(value, ui),
    }
}

/// Parses a rendered revision from the server's answer.
fn parse_rendered(value: Value) -> Result<Rendered, Failure> {
    serde_json::from_value(value).map_err(|e| unexpected_answer("rendered", &e))
}

fn unexpected_answer(form: &str, error: &serde_json::Error) -> Failure {
    Failure::failed(format!(
        "unexpected answer from the server for the form `{form}`: {error}"
    ))
    .hint("compare the versions of this program and the server with `{marea} doctor`")
}

fn print_objects(rendered: &Rendered, ui: &mut Ui) -> CommandResult {
    for object in &rendered.objects {
        let text = match ui.format {
            OutputFormat::Name => format!("{}\n", object_name(&object.manifest)),
            _ => format!("---\n{}", manifests::to_yaml(&object.manifest)),
        };
        ui.print_text(&text)?;
    }
    Ok(())
}

/// Returns `Kind/name` of a manifest.
fn object_name(manifest: &Value) -> String {
    let text = |pointer| {
        manifest
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or("?")
    };
    format!("{}/{}", text("/kind"), text("/metadata/name"))
}

/// Prints the files as sent: a single file unchanged, several with their names.
fn print_files(value: &Value, ui: &mut Ui) -> CommandResult {
    let sources = value.get("files").unwrap_or(value).clone();
    let files: Vec<SourceFile> =
        serde_json::from_value(sources).map_err(|e| unexpected_answer("source", &e))?;

    for file in &files {
        let end = if file.content.ends_with('\n') {
            ""
        } else {
            "\n"
        };

        // kubectl rejects a byte-order mark within a document.
        let joined = encoding::strip_byte_order_mark(&file.content);
        let text = match (ui.format, files.len()) {
            (OutputFormat::Name, _) => format!("{}\n", file.name),
            (_, 1) => format!("{}{end}", file.content),
            _ if joined.starts_with("---") => format!("# {}\n{joined}{end}", file.name),
            _ => format!("---\n# {}\n{joined}{end}", file.name),
        };
        ui.print_text(&text)?;
    }
    Ok(())
}

fn print_report(value: Value, ui: &mut Ui) -> CommandResult {
    let report: task_model::record::ValidationReport =
        serde_json::from_value(value).map_err(|e| unexpected_answer("report", &e))?;
    for problem in &report.problems {
        let line = problems::format_problem(problem, ui);
        ui.print_line(line)?;
    }
    Ok(ui.print_line(if report.rejected {
        "rejected"
    } else {
        "accepted"
    })?)
}
