//! `contest open` and `close`.

use cli_base::{CommandResult, ui::Ui};
use client::{Client, GateChange};
use contests::gate::{ContestState, GateStep};
use jiff::Timestamp;
use serde::Serialize;

use crate::{options::GateOptions, requests::check_answer};

/// A command and its result, as JSON and YAML show them.
#[derive(Serialize)]
struct GateReport<'a> {
    contest: &'a str,
    open: bool,
    at: Option<Timestamp>,
    state: ContestState,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    steps: Vec<GateStep>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    removed_steps: Vec<GateStep>,
    #[serde(skip_serializing_if = "Option::is_none")]
    opens_at: Option<Timestamp>,
}

pub async fn set_gate(
    client: &Client,
    when: &GateOptions,
    open: bool,
    ui: &mut Ui,
) -> CommandResult {
    let GateOptions { contest, at } = when;
    let GateChange {
        state,
        gate,
        removed_steps,
        opens_at,
        ..
    } = check_answer(client, contest, client.set_gate(contest, open, *at).await).await?;

    let report = GateReport {
        contest,
        open,
        at: *at,
        state,
        steps: gate.steps,
        removed_steps,
        opens_at,
    };
    let text = report.describe(&ui.program);
    Ok(ui.print_result(&report, contest, text)?)
}

impl GateReport<'_> {
    /// Says when the contest is open or closed, and which planned commands no longer apply.
    fn describe(&self, program: &str) -> String {
        // For the server, a time in the past means now.
        let planned = self.at.filter(|at| *at > Timestamp::now());
        let mut lines = if self.open {
            self.describe_opening(planned, program)
        } else {
            self.describe_closing(planned, program)
        };
        // A contest that waits for its organizer has a plan that nobody made.
        for step in &self.removed_steps {
            if !step.is_postponement(Timestamp::now()) {
                let action = if step.open { "open" } else { "close" };
                lines.push(format!("removed the plan to {action} it at {}", step.at));
            }
        }
        lines.join("\n")
    }

    /// Also warns if the contest takes ballots before the planned time.
    fn describe_opening(&self, planned: Option<Timestamp>, program: &str) -> Vec<String> {
        let contest = self.contest;
        let Some(at) = planned else {
            return vec![format!("{contest} is open")];
        };

        let opening = format!("{contest} will be open from {at}");
        let (reason, close_at) = match self.opens_at {
            _ if self.state == ContestState::Open => {
                ("it is open already".to_owned(), String::new())
            }
            Some(earlier) if earlier < at => (
                format!("its file or another command opens it at {earlier}"),
                format!(" --at {earlier}"),
            ),
            _ => return vec![opening],
        };

        let close = format!("{program} contest close {contest}{close_at}");
        vec![
            opening,
            format!(
                "{reason}; to take no ballots until {at}, run `{close}`, then this command again"
            ),
        ]
    }

    fn describe_closing(&self, planned: Option<Timestamp>, program: &str) -> Vec<String> {
        let contest = self.contest;
        let until = self
            .opens_at
            .map(|at| format!(" until {at}, when its file opens it"))
            .unwrap_or_default();

        let mut lines = vec![match planned {
            Some(at) if self.state != ContestState::Closed => {
                format!("{contest} will be closed from {at}{until}")
            }
            // The server stores no command to close a contest that a command has closed already.
            Some(at) if !self.steps.contains(&GateStep { open: false, at }) => format!(
                "{contest} is closed already, so no plan to close it at {at} was stored; if you open it before, run \
                 this command again"
            ),
            _ => format!("{contest} is closed{until}"),
        }];

        lines.extend(self.opens_at.map(|at| {
            format!("to keep it closed, run `{program} contest close {contest} --at {at}`")
        }));
        lines
    }
}
