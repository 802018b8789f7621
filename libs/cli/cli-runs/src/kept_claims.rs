//! Explains what became of the volume claims of a deleted task.

use cli_base::{
    CommandResult,
    options::OutputFormat,
    ui::{Tone, Ui, escape_controls},
};
use task_model::{Problem, TaskStatus, status::CLAIM_DELETED};

/// Prints which volume claims were deleted with a task, and how to delete the others, if the output is for people.
pub fn print_explanation(
    status: &TaskStatus,
    warnings: &[Problem],
    can_prune: bool,
    ui: &mut Ui,
) -> CommandResult {
    if !matches!(ui.format, OutputFormat::Table | OutputFormat::Wide) {
        return Ok(());
    }

    for deleted in warnings
        .iter()
        .filter(|warning| warning.code == CLAIM_DELETED)
    {
        ui.print_line(escape_controls(&format!(
            "{} {}",
            deleted.object, deleted.message
        )))?;
    }

    if can_prune
        && status
            .kept
            .iter()
            .any(|object| object.kind == "PersistentVolumeClaim")
    {
        let text = format!(
            "the volume claims are kept with their data, for the next task named {}\n\
             to delete those without a mark to keep: {} delete {} --prune-volumes",
            status.name, ui.program, status.id
        );
        ui.print_line(ui.paint(Tone::Dim, text))?;
    }

    if can_prune
        && status
            .kept
            .iter()
            .any(|object| ["Namespace", "CustomResourceDefinition"].contains(&object.kind.as_str()))
    {
        let text = format!(
            "definitions and Namespaces are kept with the objects that they hold, for the next task named {}\n\
             to delete those without a mark to keep, other tasks' objects or volumes: {} delete {} --prune-cluster-wide",
            status.name, ui.program, status.id
        );
        ui.print_line(ui.paint(Tone::Dim, text))?;
    }
    Ok(())
}
