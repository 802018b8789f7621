//! `diff`: shows what applying files would change.

mod summary;

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    ui::{Tone, Ui, escape_controls},
};
use cli_runs::{find, plan::is_change};
use client::{Client, DryRunResult, FieldChange, RevisionOptions, Upload};
use serde_json::{Value, json};
use task_model::{Problem, Revision, State, TaskStatus};

use crate::{
    check, options::DiffOptions, rendering::ManifestInput, revision_diff, sources::Sources,
    text_diff,
};

/// Length up to which an old and a new value are printed on one line, in bytes.
const MAX_INLINE_VALUE: usize = 80;

/// Runs the command `diff`.
pub async fn run(client: &Client, options: DiffOptions, ui: &mut Ui) -> CommandResult {
    let exit_code = options.exit_code;
    let differs = match (options.revision, &options.name) {
        (Some(revision), Some(name)) => diff_revisions(client, name, revision, ui).await?,
        _ => diff_cluster(client, options, ui).await?,
    };
    if exit_code && differs {
        Err(Failure::reported())
    } else {
        Ok(())
    }
}

/// Compares an earlier revision with the latest one. Returns true if they differ.
async fn diff_revisions(
    client: &Client,
    task: &str,
    revision: u32,
    ui: &mut Ui,
) -> Result<bool, Failure> {
    let old = client.get_rendered(task, Some(revision)).await?;
    let new = client.get_rendered(task, None).await?;
    let objects = revision_diff::compare_revisions(&old, &new);
    let has_secrets = [old, new].iter().all(|all| {
        all.objects
            .iter()
            .any(|object| object.manifest["kind"] == "Secret")
    });

    if !ui.print_json_or_yaml(&json!({ "objects": objects }))? {
        match ui.format {
            OutputFormat::Name => objects
                .iter()
                .try_for_each(|one| ui.print_line(&one.object))?,
            _ if objects.is_empty() && has_secrets => {
                report!("no visible part differs from revision {revision}")
            }
            _ if objects.is_empty() => {
                report!("revision {revision} and the latest one are the same")
            }
            _ => revision_diff::print_diff("", &revision_diff::join_diffs(&objects), ui)?,
        }
    }

    if has_secrets {
        report!("warning: the values of Secrets are hidden, so they were not compared");
    }
    Ok(!objects.is_empty())
}

/// Compares files with the objects in the cluster. Returns true if they differ.
async fn diff_cluster(
    client: &Client,
    mut options: DiffOptions,
    ui: &mut Ui,
) -> Result<bool, Failure> {
    let _pulled = options.chart.pull_into(&mut options.files).await?;
    let input = ManifestInput::new(&options.files, options.recursive, &options.chart)?
        .regenerating(&options.regenerate);
    let default_name = input.find_default_name();
    let namespace = options.chart.namespace.clone();
    let revision_options = RevisionOptions {
        namespace,
        ..options.revision_options.into()
    };
    let mut name = options.name.clone().or_else(|| {
        default_name
            .as_ref()
            .map(|default| default.name.to_string())
    });
    // The release of a chart is named after the task, not after its id.
    if input.may_run_helm()
        && let Some(given) = &options.name
        && let Ok(task) = client.get_status(given).await
    {
        name = Some(task.name.to_string());
    }
    let sources = Box::pin(input.read_for_task(client, name.as_deref(), &revision_options)).await?;
    check::require_text(&sources, ui)?;
    let found = match (&options.name, default_name) {
        (Some(name), _) => match client.get_status(name).await {
            Err(error) if error.status() == Some(404) => None,
            answer => Some(answer?),
        },
        (None, Some(default)) => find::find_task_by_name(client, default.name.as_str()).await?,
        (None, None) => None,
    };
    let live = found.filter(|task| task.state != State::RolledBack);
    let id = live.as_ref().map(|task| task.id.to_string());
    let counts_revisions = sources.counts_revisions;
    let mut plan = plan_sources(client, id.as_deref(), sources, &revision_options).await?;

    // The number of the next revision alone is no difference.
    if counts_revisions && let Some(running) = live.as_ref().and_then(find_running_files) {
        let input = input.as_revision(running);
        let sources =
            Box::pin(input.read_for_task(client, name.as_deref(), &revision_options)).await?;
        let repeated = plan_sources(client, id.as_deref(), sources, &revision_options).await?;
        if !repeated.changes.iter().any(is_change) {
            plan = repeated;
        }
    }
    show_plan(&plan, ui)?;
    Ok(plan.changes.iter().any(is_change))
}

/// Returns the revision whose files were applied last.
fn find_running_files(task: &TaskStatus) -> Option<Revision> {
    let mut revisions = task.revisions.iter();
    let newest =
        revisions.find(|revision| revision.state != State::Rejected && !revision.is_reverted())?;
    Some(task.find_files_revision(newest).revision)
}

async fn plan_sources(
    client: &Client,
    id: Option<&str>,
    mut sources: Sources,
    options: &RevisionOptions,
) -> Result<DryRunResult, Failure> {
    let upload = Upload {
        files: std::mem::take(&mut sources.files),
        options: options.clone(),
        ..Upload::default()
    };

    let mut plan = client.plan_changes(id, &upload).await?;
    let located = plan
        .problems
        .into_iter()
        .map(|problem| sources.locate(problem));
    plan.problems = sources.warnings.iter().cloned().chain(located).collect();
    Ok(plan)
}

/// Prints the result of a dry run, for people below a summary. Fails if applying would fail.
pub fn show_plan(plan: &DryRunResult, ui: &mut Ui) -> CommandResult {
    let mut plan = plan.clone();
    if matches!(ui.format, OutputFormat::Table | OutputFormat::Wide) && !plan.changes.is_empty() {
        let mut lines = summary::summarize_plan(&plan);
        if plan.problems.iter().any(Problem::is_error) {
            lines = vec![(
                "refused",
                "the revision would fail; the errors are at the end".to_owned(),
            )];
        }

        for (label, text) in lines {
            ui.print_line(format_args!(
                "{}{}",
                ui.paint(Tone::Dim, format_args!("{label:<9}")),
                escape_controls(&text)
            ))?;
        }
        ui.print_line("")?;
    }

    if ui.format == OutputFormat::Table {
        plan.changes.iter_mut().for_each(summary::remove_noise);
    }
    cli_runs::plan::show_plan(&plan, print_field, ui)
}

/// Prints short values on one line, and long ones as a unified diff.
fn print_field(field: &FieldChange, ui: &mut Ui) -> CommandResult {
    let shown =
        |value: &Option<Value>| value.as_ref().map_or("(none)".to_owned(), Value::to_string);
    let from = shown(&field.from);
    let to = shown(&field.to);

    let has_lines = [&field.from, &field.to]
        .iter()
        .any(|v| v.as_ref().is_some_and(has_lines));
    if !has_lines && from.len().max(to.len()) <= MAX_INLINE_VALUE {
        let line = format!("    {}: {from} → {to}", field.field);
        return Ok(ui.print_line(escape_controls(&line))?);
    }

    let head = format!("    {}:", field.field);
    ui.print_line(escape_controls(&head))?;
    let from = value_lines(field.from.as_ref());
    let to = value_lines(field.to.as_ref());
    if from == to {
        return Ok(ui.print_line("      only the line end after the last line differs")?);
    }
    revision_diff::print_diff("      ", &text_diff::format_diff(&from, &to, None), ui)
}

fn has_lines(value: &Value) -> bool {
    value
        .as_str()
        .is_some_and(|text| text.trim_end().contains('\n'))
}

/// Formats a value as text with several lines.
fn value_lines(value: Option<&Value>) -> String {
    let text = match value {
        None => return String::new(),
        Some(Value::String(text)) => text.clone(),
        Some(other) => manifests::to_yaml(other),
    };
    if text.ends_with('\n') {
        text
    } else {
        text + "\n"
    }
}
