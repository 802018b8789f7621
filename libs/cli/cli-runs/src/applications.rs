//! Prints what followers have reported about the Applications of Argo CD.

use cli_base::{
    CommandResult, report,
    table::{Table, cell},
    ui::{Tone, Ui, escape_controls},
};
use client::Client;
use serde_json::Value;
use task_model::api::{ApplicationState, ApplicationStatus};

/// Returns the Applications, or none with a warning if the server does not list them.
pub(crate) async fn read_applications(client: &Client) -> Vec<ApplicationStatus> {
    client.list_applications().await.unwrap_or_else(|error| {
        report!("warning: cannot show the Applications of `marea follow`: {error}");
        vec![]
    })
}

pub(crate) fn print_table(applications: &[&ApplicationStatus], ui: &mut Ui) -> CommandResult {
    let mut table = Table::new(&["APPLICATION", "STATE", "REASON"]);
    for status in applications {
        let report = &status.report;
        let tone = if report.state == ApplicationState::Refused {
            Tone::Bad
        } else {
            Tone::Dim
        };
        table.row(vec![
            report.name.as_str().into(),
            cell(tone, report.state.as_str()),
            status.describe().into(),
        ]);
    }
    Ok(table.print(ui)?)
}

/// Prints what an approval would change.
pub(crate) fn print_changes(status: &ApplicationStatus, ui: &mut Ui) -> CommandResult {
    if !status.report.changes.is_empty() {
        ui.print_line(format_args!(
            "\n`{} {}` would change:",
            ui.program.clone(),
            status.report.format_approval()
        ))?;
    }

    for change in &status.report.changes {
        ui.print_line(escape_controls(&format!(
            "  {} {}",
            change.change, change.object
        )))?;
        for field in &change.fields {
            let [from, to] = [&field.from, &field.to]
                .map(|value| value.as_ref().map_or("(none)".to_owned(), Value::to_string));
            ui.print_line(escape_controls(&format!(
                "    {}: {from} → {to}",
                field.field
            )))?;
        }
    }
    Ok(())
}

/// Prints an Application that has no task yet.
pub(crate) fn show_application(status: &ApplicationStatus, ui: &mut Ui) -> CommandResult {
    if ui.print_json_or_yaml(status)? {
        return Ok(());
    }

    print_table(&[status], ui)?;
    print_changes(status, ui)
}
