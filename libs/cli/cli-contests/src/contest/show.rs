//! `contest list`, `show` and `audit`.

use cli_base::{
    CommandResult,
    options::OutputFormat,
    table::{Table, cell},
    ui::{Tone, Ui, escape_controls},
};
use client::{Client, Contest};
use contests::{Audit, Round, gate::ContestState};
use serde_json::{Value, json};

use super::loss::{describe_accepted_loss, describe_loss, describe_unread};
use crate::requests::check_answer;

/// Returns the color of a contest's state.
pub fn state_tone(state: ContestState) -> Tone {
    match state {
        ContestState::Open => Tone::Good,
        ContestState::Upcoming => Tone::Busy,
        ContestState::Closed | ContestState::Withdrawn => Tone::Dim,
    }
}

/// Returns the state of a contest as the standings show it, with its color.
fn describe_state(contest: &Contest) -> (Tone, &'static str) {
    match contest.more.get("final") {
        Some(Value::Bool(true)) => (Tone::Good, "final"),
        _ => (state_tone(contest.state), contest.state.as_str()),
    }
}

pub async fn list(client: &Client, ui: &mut Ui) -> CommandResult {
    let contests = client.contests().await?;
    if ui.print_json_or_yaml(&json!({ "contests": contests }))? {
        return Ok(());
    }

    if ui.format == OutputFormat::Name {
        return Ok(contests
            .iter()
            .try_for_each(|contest| ui.print_line(&contest.name))?);
    }
    if contests.is_empty() {
        return Ok(ui.print_line("no contests")?);
    }

    let mut table = Table::new(&["NAME", "KIND", "STATE", "TITLE"]);
    for contest in &contests {
        let (tone, word) = describe_state(contest);
        let state = cell(tone, word);
        table.row(vec![
            (&contest.name).into(),
            contest.kind.as_str().into(),
            state,
            (&contest.title).into(),
        ]);
    }
    Ok(table.print(ui)?)
}

pub async fn show(client: &Client, name: &str, ui: &mut Ui) -> CommandResult {
    let contest = check_answer(client, name, client.contest(name).await).await?;
    if ui.format == OutputFormat::Name {
        return Ok(ui.print_line(&contest.name)?);
    }
    if ui.print_json_or_yaml(&contest)? {
        return Ok(());
    }
    let (tone, word) = describe_state(&contest);
    let state = ui.paint(tone, word);
    ui.print_line(format_args!(
        "{}: {} ({}, {state})",
        escape_controls(&contest.name),
        escape_controls(&contest.title),
        contest.kind
    ))?;
    Ok(ui.print_text(&manifests::to_yaml(&contest.more.into()))?)
}

pub async fn audit(
    client: &Client,
    name: &str,
    round: Option<Round>,
    ui: &mut Ui,
) -> CommandResult {
    let audit = check_answer(client, name, client.audit_round(name, round).await).await?;
    if ui.print_json_or_yaml(&audit)? {
        return Ok(());
    }
    let settled = if audit.settled {
        ui.paint(Tone::Good, "settled")
    } else {
        ui.paint(Tone::Busy, "not settled")
    };
    let in_round = round
        .map(|round| format!(", round {round}"))
        .unwrap_or_default();
    ui.print_line(format_args!(
        "{}{in_round}: {settled}",
        escape_controls(&audit.contest)
    ))?;
    audit_rows(&audit)
        .into_iter()
        .filter(|(what, number)| {
            !matches!(*what, "replaced" | "struck" | "rulings" | "lost") || number != "0"
        })
        .try_for_each(|(what, number)| ui.print_line(format_args!("  {what:<12} {number:>12}")))?;

    let round = round
        .map(|round| format!(" --round {round}"))
        .unwrap_or_default();
    if audit.unread > 0 {
        ui.print_line(describe_unread(&audit, &round, &ui.program))?;
    }
    if audit.loss_accepted {
        ui.print_line(describe_accepted_loss(audit.lost))?;
    } else if audit.lost > 0 {
        ui.print_line(ui.paint(
            Tone::Bad,
            format_args!(
                "{}, so the standings cannot become final",
                describe_loss(audit.lost)
            ),
        ))?;
        let program = ui.program.clone();
        ui.print_line(format_args!(
            "see docs/runbooks/ballots-lost.md; to continue without them: {program} contest accept-loss {name}{round}"
        ))?;
    }
    Ok(())
}

fn audit_rows(audit: &Audit) -> [(&'static str, String); 14] {
    let totals = &audit.totals;
    let at_least = audit.in_flight.at_least;
    let in_flight = match audit.in_flight.at_most {
        Some(at_most) if at_most == at_least => at_most.to_string(),
        Some(at_most) => format!("{at_least} to {at_most}"),
        None => format!("{at_least} or more"),
    };

    [
        ("accepted", audit.accepted.to_string()),
        ("received", audit.received.to_string()),
        ("counted", totals.counted.to_string()),
        ("duplicate", totals.duplicate.to_string()),
        ("conflicting", totals.conflicting.to_string()),
        ("over limit", totals.over_limit.to_string()),
        ("replaced", totals.replaced.to_string()),
        ("struck", totals.struck.to_string()),
        ("rulings", totals.rulings.to_string()),
        ("dead", totals.dead.to_string()),
        ("in flight", in_flight),
        ("lost", audit.lost.to_string()),
        ("abandoned", audit.abandoned.to_string()),
        ("late", audit.late.to_string()),
    ]
}
