//! `history`: lists the revisions of a task.

use cli_base::{
    CommandResult,
    options::OutputFormat,
    report,
    table::{Table, cell},
    time::format_time,
    ui::{Tone, Ui},
};
use cli_runs::{find::require_task, status::print_follow};
use client::Client;
use document::text::join_lines;
use serde_json::json;
use task_model::api::HistoryEntry;

use crate::options::HistoryOptions;

/// Maximum number of revisions that one request returns.
const PAGE_SIZE: usize = 100;
/// Maximum number of images in a row, unless the output is wide.
const MAX_IMAGES: usize = 3;

/// Runs the command `history`.
pub async fn run(client: &Client, options: &HistoryOptions, ui: &mut Ui) -> CommandResult {
    let id = require_task(client, &options.task).await?.id.to_string();
    let limit = if options.limit == 0 {
        usize::MAX
    } else {
        options.limit
    };

    let mut revisions = Vec::new();
    let mut before = None;
    while revisions.len() < limit {
        let page = client
            .get_history(&id, before, (limit - revisions.len()).min(PAGE_SIZE))
            .await?;
        revisions.extend(page.revisions);
        before = page.next;
        if before.is_none() {
            break;
        }
    }

    let follows = client.find_follow(&id).await?;
    if ui.format == OutputFormat::Name {
        revisions
            .iter()
            .try_for_each(|entry| ui.print_line(entry.revision))?;
    } else if !ui.print_json_or_yaml(&json!({ "revisions": revisions, "follows": follows }))? {
        print_revisions(&revisions, ui)?;
        print_acts_and_failures(&revisions, ui)?;
        if let Some(follows) = &follows {
            ui.print_line("")?;
            print_follow(follows, ui)?;
        }
    }

    if before.is_some() {
        report!("there are older revisions; show all with --limit 0");
    }
    Ok(())
}

/// Prints who has approved, aborted or reverted each revision, and why it has failed. These are too long for the table.
fn print_acts_and_failures(revisions: &[HistoryEntry], ui: &mut Ui) -> CommandResult {
    let mut lines = vec![];
    for entry in revisions {
        let revision = entry.revision;
        if let Some(failure) = &entry.failure {
            lines.push(format!(
                "revision {revision} failed: {}",
                join_lines(failure)
            ));
        }
        for act in &entry.acts {
            let time = act.time.map(|time| format!(" at {}", format_time(time)));
            lines.push(format!(
                "revision {revision} was {}{}",
                join_lines(&act.describe()),
                time.unwrap_or_default()
            ));
        }
    }

    if !lines.is_empty() {
        ui.print_line("")?;
    }
    for line in lines {
        ui.print_line(line)?;
    }
    Ok(())
}

fn print_revisions(revisions: &[HistoryEntry], ui: &mut Ui) -> CommandResult {
    let mut columns = vec![
        "REVISION", "TIME", "WHO", "OUTCOME", "IMAGES", "COMMIT", "MESSAGE",
    ];
    let has_charts = revisions
        .iter()
        .any(|entry| !entry.provenance.chart.is_empty());
    columns.extend(has_charts.then_some("CHART"));

    let mut table = Table::new(&columns);
    for entry in revisions {
        let mut images = entry.describe_images();
        if images.len() > MAX_IMAGES && ui.format != OutputFormat::Wide {
            let more = images.split_off(MAX_IMAGES).len();
            images.push(format!("and {more} more"));
        }

        let outcome = match entry.reverted_to {
            Some(to) => format!("{}, reverted to {to}", entry.state.as_str()),
            None => format!(
                "{}{}",
                entry.state.as_str(),
                if entry.live { ", live" } else { "" }
            ),
        };

        let author = &entry.provenance.author;
        let action = Some(entry.action.as_str()).filter(|action| *action != "apply");
        let message = action
            .into_iter()
            .chain(Some(entry.provenance.message.as_str()).filter(|text| !text.is_empty()));

        let or_dash = |text: String| {
            if text.is_empty() {
                cell(Tone::Dim, "-")
            } else {
                text.into()
            }
        };

        let mut row = vec![
            entry.revision.to_string().into(),
            format_time(entry.time).into(),
            or_dash(if author.is_empty() {
                entry.format_sender()
            } else {
                format!("{author} via {}", entry.format_sender())
            }),
            cell(entry.state, outcome),
            or_dash(images.join(", ")),
            or_dash(entry.provenance.format_commit()),
            or_dash(message.collect::<Vec<_>>().join(": ")),
        ];
        row.extend(has_charts.then(|| or_dash(entry.provenance.chart.clone())));
        table.row(row);
    }
    Ok(table.print(ui)?)
}
