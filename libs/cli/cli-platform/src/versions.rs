//! `versions`: shows and checks the version board, and reports deployments.

mod board;
mod check;
#[cfg(test)]
mod tests;

use std::time::Duration;

use cli_base::{CommandResult, connect::RETRY_TIME, failure::Failure, ui::Ui};
use client::{BoardSelection, Client};
use jiff::Timestamp;
use version_board::{ReportBody, ReportEffect, VersionBoard};

use crate::options::{RecordOptions, VersionsCommand, VersionsOptions};

/// Time that one request waits for a change.
const POLL_TIME: Duration = Duration::from_secs(30);
/// Minimum time between two requests.
const MIN_PAUSE: Duration = Duration::from_millis(300);

/// Runs the command `versions`.
pub async fn run(client: &Client, options: VersionsOptions, ui: &mut Ui) -> CommandResult {
    if let Some(VersionsCommand::Record(options)) = options.command {
        return record(client, *options, ui).await;
    }

    let selection = BoardSelection {
        environments: options.environment.join(","),
        search: options.search,
        drift: options.drift,
        ..BoardSelection::default()
    };

    if options.watch {
        return watch(client, &selection, ui).await;
    }

    let board = client.versions(&selection).await?;
    refuse_unknown_environments(&options.environment, &board)?;
    if options.check {
        check::run(&board, options.max_behind, ui)
    } else {
        board::print_board(&board, ui)
    }
}

/// Refuses names without a column. Otherwise, a misspelled environment would pass every check.
fn refuse_unknown_environments(wanted: &[String], board: &VersionBoard) -> CommandResult {
    for name in wanted.iter().map(|name| name.trim()) {
        let is_known = board
            .environments
            .iter()
            .any(|one| one.name.as_str().eq_ignore_ascii_case(name));
        if !name.is_empty() && !is_known {
            return Err(
                Failure::failed(format!("the board has no environment `{name}`"))
                    .hint("see all environments with `{marea} versions`"),
            );
        }
    }
    Ok(())
}

/// Prints the board whenever it changes.
async fn watch(client: &Client, selection: &BoardSelection, ui: &mut Ui) -> CommandResult {
    let client = client.clone().retry_for(RETRY_TIME);
    let mut tag = String::new();
    loop {
        let asked = client.wait_for_versions(selection, &tag, POLL_TIME);
        let (answer, ()) = tokio::join!(asked, tokio::time::sleep(MIN_PAUSE));
        let Some(changed) = answer? else { continue };
        ui.clear_screen()?;
        board::print_board(&changed.board, ui)?;
        tag = changed.tag;
    }
}

async fn record(client: &Client, options: RecordOptions, ui: &mut Ui) -> CommandResult {
    let RecordOptions {
        service,
        environment,
        release,
        commit,
        image,
        by,
        link,
        repository,
        at,
        removed,
    } = options;

    // A repeated request must have the same time.
    let at = Some(at.unwrap_or_else(Timestamp::now));
    let report = ReportBody {
        service,
        environment,
        version: release,
        commit,
        image,
        by,
        at,
        link,
        repository,
        removed,
    };

    let receipt = client
        .clone()
        .retry_for(RETRY_TIME)
        .record_version(&report)
        .await?;

    let effect = match receipt.outcome {
        ReportEffect::Current => "recorded",
        ReportEffect::Late => "recorded in the history; a newer deployment is known",
        ReportEffect::Repeated => "already known",
    };
    let name = &receipt.service;
    Ok(ui.print_result(
        &receipt,
        name,
        format_args!("{name} in {}: {effect}", receipt.environment),
    )?)
}
