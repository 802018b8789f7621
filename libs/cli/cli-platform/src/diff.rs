//! `diff`: shows what applying files would change.

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    report,
    ui::{Tone, Ui, escape_controls},
};
use cli_runs::find;
use cli_runs::problems;
use client::{Change, Client, DryRunResult, FieldChange, Upload};
use domain::{ObjectRef, Problem, State};
use serde::Serialize;
use serde_json::{Value, json};

use crate::{check, options::DiffOptions, revision_diff, sources::Sources, text_diff};

/// Length up to which an old and a new value are printed on one line, in bytes.
const MAX_INLINE_VALUE: usize = 80;

/// Runs the command `diff`.
pub async fn run(client: &Client, options: DiffOptions, ui: &mut Ui) -> CommandResult {
    let exit_code = options.exit_code;
    let differs = match (options.revision, &options.name) {
        (Some(revision), Some(name)) => diff_revisions(client, name, revision, ui).await?,
        _ => diff_cluster(client, options, ui).await?,
    };
    if exit_code && differs { Err(Failure::reported()) } else { Ok(()) }
}

/// Compares an earlier revision with the latest one. Returns true if they differ.
async fn diff_revisions(client: &Client, task: &str, revision: u32, ui: &mut Ui) -> Result<bool, Failure> {
    let old = client.get_rendered(task, Some(revision)).await?;
    let new = client.get_rendered(task, None).await?;
    let objects = revision_diff::compare_revisions(&old, &new);
    let has_secrets = [old, new].iter().all(|all| all.objects.iter().any(|object| object.manifest["kind"] == "Secret"));
    if !ui.print_json_or_yaml(&json!({ "objects": objects }))? {
        match ui.format {
            OutputFormat::Name => objects.iter().try_for_each(|one| ui.print_line(&one.object))?,
            _ if objects.is_empty() && has_secrets => report!("no visible part differs from revision {revision}"),
            _ if objects.is_empty() => report!("revision {revision} and the latest one are the same"),
            _ => revision_diff::print_diff("", &revision_diff::join_diffs(&objects), ui)?,
        }
    }
    if has_secrets {
        report!("warning: the values of Secrets are hidden, so they were not compared");
    }
    Ok(!objects.is_empty())
}

/// Compares files with the objects in the cluster. Returns true if they differ.
async fn diff_cluster(client: &Client, options: DiffOptions, ui: &mut Ui) -> Result<bool, Failure> {
    let mut sources = Sources::read(&options.files, options.recursive)?;
    check::require_text(&sources, ui)?;
    let found = match (&options.name, sources.name.take()) {
        (Some(name), _) => match client.get_status(name).await {
            Err(error) if error.status() == Some(404) => None,
            answer => Some(answer?),
        },
        (None, Some(default)) => find::find_task_by_name(client, default.name.as_str()).await?,
        (None, None) => None,
    };
    let live = found.filter(|task| task.state != State::RolledBack);
    let id = live.map(|task| task.id.to_string());
    let files = std::mem::take(&mut sources.files);
    let upload = Upload { files, options: options.revision_options.into(), ..Upload::default() };
    let mut plan = client.plan_changes(id.as_deref(), &upload).await?;
    plan.problems = plan.problems.into_iter().map(|p| sources.locate(p)).collect();
    show_plan(&plan, ui)?;
    Ok(plan.changes.iter().any(is_change))
}

fn is_change(object: &Change) -> bool {
    !matches!(object.change.as_str(), "unchanged" | "keep")
}

/// A plan as JSON and YAML show it.
#[derive(Serialize)]
struct PlanReport<'a> {
    objects: Vec<ChangeReport<'a>>,
    problems: &'a [Problem],
}

/// A change that always has `fields`, so that scripts can loop over them. The server leaves out an empty list.
#[derive(Serialize)]
struct ChangeReport<'a> {
    #[serde(flatten)]
    object: &'a ObjectRef,
    change: &'a str,
    fields: &'a [FieldChange],
}

impl<'a> PlanReport<'a> {
    fn new(plan: &'a DryRunResult) -> Self {
        let objects =
            plan.changes.iter().map(|Change { object, change, fields }| ChangeReport { object, change, fields });
        Self { objects: objects.collect(), problems: &plan.problems }
    }
}

/// Prints the result of a dry run. Fails if applying would fail.
pub fn show_plan(plan: &DryRunResult, ui: &mut Ui) -> CommandResult {
    if ui.format == OutputFormat::Name {
        plan.changes.iter().filter(|change| is_change(change)).try_for_each(|change| ui.print_line(&change.object))?;
    } else if !ui.print_json_or_yaml(&PlanReport::new(plan))? {
        plan.changes.iter().try_for_each(|change| print_change(change, ui))?;
        for problem in &plan.problems {
            let line = problems::format_problem(problem, ui);
            ui.print_line(line)?;
        }
    }
    if plan.problems.iter().any(Problem::is_error) { Err(Failure::reported()) } else { Ok(()) }
}

fn print_change(change: &Change, ui: &mut Ui) -> CommandResult {
    let (mark, tone) = match change.change.as_str() {
        "create" => ("+", Tone::Good),
        "delete" => ("-", Tone::Bad),
        "unchanged" | "keep" => (" ", Tone::Dim),
        _ => ("~", Tone::Busy),
    };
    let head = format!("{mark} {:<9} {}  {}", change.change, change.object, change.object.namespace);
    let head = ui.paint(tone, escape_controls(head.trim_end()));
    ui.print_line(head)?;
    // A created or deleted object is not listed field by field.
    let fields = if tone == Tone::Busy { change.fields.as_slice() } else { &[] };
    fields.iter().try_for_each(|field| print_field(field, ui))
}

/// Prints short values on one line, and long ones as a unified diff.
fn print_field(field: &FieldChange, ui: &mut Ui) -> CommandResult {
    let shown = |value: &Option<Value>| value.as_ref().map_or("(none)".to_owned(), Value::to_string);
    let (from, to) = (shown(&field.from), shown(&field.to));
    let has_lines = [&field.from, &field.to].iter().any(|v| v.as_ref().is_some_and(has_lines));
    if !has_lines && from.len().max(to.len()) <= MAX_INLINE_VALUE {
        let line = format!("    {}: {from} → {to}", field.field);
        return Ok(ui.print_line(escape_controls(&line))?);
    }
    let head = format!("    {}:", field.field);
    ui.print_line(escape_controls(&head))?;
    let (from, to) = (value_lines(field.from.as_ref()), value_lines(field.to.as_ref()));
    if from == to {
        return Ok(ui.print_line("      only the line end after the last line differs")?);
    }
    revision_diff::print_diff("      ", &text_diff::format_diff(&from, &to, None), ui)
}

fn has_lines(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.trim_end().contains('\n'))
}

/// Formats a value as text with several lines.
fn value_lines(value: Option<&Value>) -> String {
    let text = match value {
        None => return String::new(),
        Some(Value::String(text)) => text.clone(),
        Some(other) => manifests::to_yaml(other),
    };
    if text.ends_with('\n') { text } else { text + "\n" }
}
