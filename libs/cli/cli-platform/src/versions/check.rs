//! `versions --check`: lists problems of the version board for scripts.

use std::time::Duration;

use cli_base::{
    CommandResult,
    failure::Failure,
    ui::{Tone, Ui, escape_controls, format_count},
};
use jiff::{SignedDuration, Timestamp};
use version_board::{VersionBoard, VersionCell};

use super::board::describe_outage;

/// Prints all problems. Fails if there are any.
pub fn run(board: &VersionBoard, max_behind: Option<Duration>, ui: &mut Ui) -> CommandResult {
    let problems = find_problems(board, max_behind, Timestamp::now());
    if !ui.print_json_or_yaml(board)? {
        for problem in &problems {
            let line = ui.paint(Tone::Bad, escape_controls(problem));
            ui.print_line(line)?;
        }
        if problems.is_empty() {
            ui.print_line(format_args!(
                "ok: {}",
                format_count(board.services.len(), "service")
            ))?;
        }
    }
    if problems.is_empty() {
        Ok(())
    } else {
        Err(Failure::reported())
    }
}

/// Describes each problem in one line. A cluster that does not answer is one, because its cells may be out of date.
pub fn find_problems(
    board: &VersionBoard,
    max_behind: Option<Duration>,
    now: Timestamp,
) -> Vec<String> {
    let outages = board.environments.iter().filter_map(describe_outage);
    let cells = board.services.iter().flat_map(|row| {
        row.cells.iter().flat_map(move |(environment, cell)| {
            let place = format!("{} in {environment}", row.name);
            let failure = cell
                .state
                .is_problem()
                .then(|| format!("{place}: {}", cell.text));
            failure
                .into_iter()
                .chain(describe_lag(cell, max_behind, now).map(|lag| format!("{place}: {lag}")))
        })
    });
    outages.chain(cells).collect()
}

fn describe_lag(
    cell: &VersionCell,
    max_behind: Option<Duration>,
    now: Timestamp,
) -> Option<String> {
    let lag = cell.behind.as_ref()?;
    let max = SignedDuration::try_from(max_behind?).ok()?;
    let is_late = now.duration_since(lag.since) > max;
    is_late.then(|| lag.to_string())
}
