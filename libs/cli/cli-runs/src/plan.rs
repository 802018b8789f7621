//! Prints the result of a dry run.

use cli_base::{
    CommandResult,
    failure::Failure,
    options::OutputFormat,
    ui::{Tone, Ui, escape_controls},
};
use client::{Change, DryRunResult, FieldChange};
use serde::Serialize;
use task_model::{ObjectRef, Problem, api::PlanSummary};

use crate::problems;

/// Prints a changed field. Only the full binary can compare texts.
pub type PrintField = fn(&FieldChange, &mut Ui) -> CommandResult;

/// Returns true if an apply would create, change or delete the object.
pub fn is_change(object: &Change) -> bool {
    !matches!(object.change.as_str(), "unchanged" | "keep")
}

/// A plan as JSON and YAML show it.
#[derive(Serialize)]
struct PlanReport<'a> {
    objects: Vec<ChangeReport<'a>>,
    problems: &'a [Problem],
    #[serde(skip_serializing_if = "Option::is_none")]
    summary: Option<&'a PlanSummary>,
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
        let objects = plan.changes.iter().map(
            |Change {
                 object,
                 change,
                 fields,
             }| ChangeReport {
                object,
                change,
                fields,
            },
        );
        Self {
            objects: objects.collect(),
            problems: &plan.problems,
            summary: plan.summary.as_ref(),
        }
    }
}

/// Prints the result of a dry run. Fails if applying would fail.
pub fn show_plan(plan: &DryRunResult, print_field: PrintField, ui: &mut Ui) -> CommandResult {
    if ui.format == OutputFormat::Name {
        plan.changes
            .iter()
            .filter(|change| is_change(change))
            .try_for_each(|change| ui.print_line(&change.object))?;
    } else if !ui.print_json_or_yaml(&PlanReport::new(plan))? {
        plan.changes
            .iter()
            .try_for_each(|change| print_change(change, print_field, ui))?;
        for problem in &plan.problems {
            let line = problems::format_problem(problem, ui);
            ui.print_line(line)?;
        }
    }

    if plan.problems.iter().any(Problem::is_error) {
        Err(Failure::reported())
    } else {
        Ok(())
    }
}

fn print_change(change: &Change, print_field: PrintField, ui: &mut Ui) -> CommandResult {
    let (mark, tone) = match change.change.as_str() {
        "create" => ("+", Tone::Good),
        "delete" => ("-", Tone::Bad),
        "unchanged" | "keep" => (" ", Tone::Dim),
        _ => ("~", Tone::Busy),
    };

    let head = format!(
        "{mark} {:<9} {}  {}",
        change.change, change.object, change.object.namespace
    );
    let head = ui.paint(tone, escape_controls(head.trim_end()));
    ui.print_line(head)?;

    // A created or deleted object is not listed field by field.
    let fields = if tone == Tone::Busy {
        change.fields.as_slice()
    } else {
        &[]
    };
    fields.iter().try_for_each(|field| print_field(field, ui))
}
