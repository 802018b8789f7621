//! `contest verify` and `rebuild`: commands for the counters of a contest.

use cli_base::{
    CommandResult,
    failure::Failure,
    table::Table,
    ui::{Tone, Ui, escape_controls, format_count},
};
use client::{Client, CounterDifference, VerifyResult};
use serde_json::{Map, Value, json};

use super::loss;
use crate::requests::check_answer;

/// Prints how ledger, log and counters compare, and fails if they do not agree.
pub async fn verify(client: &Client, contest: &str, ui: &mut Ui) -> CommandResult {
    let result = check_answer(client, contest, client.verify(contest).await).await?;
    // Printed as a JSON value, because that sorts the fields by name.
    if !ui.print_json_or_yaml(&json!(result))? {
        print_comparison(contest, &result, ui)?;
    }

    if result.agrees {
        return Ok(());
    }
    if result.lost > 0 && !result.loss_accepted {
        return Err(loss::explain_loss(contest, result.lost));
    }

    if result.moving && !result.gaps.is_empty() {
        return Err(Failure::failed(
            "earlier ballots are still being counted for a tally that was added later",
        )
        .hint(format_args!(
            "see the progress with `{{marea}} contest standings {contest} --tally NAME`"
        )));
    }
    if result.moving {
        return Err(Failure::failed(
            "some ballots may not be counted completely yet, which may explain the differences",
        )
        .hint("compare again in a minute, or when fewer ballots arrive"));
    }
    Err(explain_difference(contest, &result))
}

/// Describes what differs. Only counters can be rebuilt: they are made from the ledger.
fn explain_difference(contest: &str, result: &VerifyResult) -> Failure {
    let VerifyResult {
        ledger,
        logged,
        logged_over_limit,
        expires,
        ..
    } = result;
    let log_differs = |name: &str, in_log: u64| {
        let in_ledger = ledger.get(name).copied().unwrap_or_default();
        in_log > in_ledger || (in_log < in_ledger && !expires)
    };

    if log_differs("counted", *logged) || log_differs("over_limit", *logged_over_limit) {
        return Failure::failed("the log and the ledger do not agree")
            .hint("do not rebuild the counters; follow docs/runbooks/audit-does-not-settle.md");
    }

    if !result.gaps.is_empty() {
        return Failure::failed("a tally or a limit was added after the first ballots, and lacks them").hint(format_args!(
            "`{{marea}} contest rebuild {contest}` counts them, or marks the ranking as incomplete; the result may change"
        ));
    }
    Failure::failed("the counters and the ledger do not agree").hint(format_args!(
        "rebuild the counters with `{{marea}} contest rebuild {contest}`"
    ))
}

/// Prints the totals of the ledger and the counters side by side, then the counters that differ.
fn print_comparison(contest: &str, result: &VerifyResult, ui: &mut Ui) -> CommandResult {
    let word = match (result.agrees, result.lost) {
        (true, _) => ui.paint(Tone::Good, "agree"),
        (false, 1..) if !result.loss_accepted => ui.paint(Tone::Bad, "lack accepted ballots"),
        (false, _) if !result.gaps.is_empty() => {
            ui.paint(Tone::Bad, "lack earlier ballots in some tallies")
        }
        (false, _) => ui.paint(Tone::Bad, "do not agree"),
    };
    ui.print_line(format_args!("{contest}: ledger, log and counters {word}"))?;

    let mut table = Table::new(&["TOTAL", "LEDGER", "COUNTERS"]);
    for (name, in_ledger) in &result.ledger {
        let in_counters = result
            .counters
            .get(name)
            .map_or("-".to_owned(), u64::to_string);
        table.row(vec![
            name.replace('_', " ").into(),
            in_ledger.to_string().into(),
            in_counters.into(),
        ]);
    }

    for CounterDifference {
        counter,
        ledger,
        counters,
    } in &result.differences
    {
        table.row(vec![
            counter.join(" ").into(),
            ledger.to_string().into(),
            counters.to_string().into(),
        ]);
    }
    table.print(ui)?;

    let VerifyResult {
        logged,
        logged_over_limit,
        ..
    } = result;
    ui.print_line(format_args!(
        "log: {logged} counted, {logged_over_limit} over limit"
    ))?;

    for (tally, ballots) in &result.gaps {
        ui.print_line(format_args!(
            "the tally {} lacks {}",
            escape_controls(tally),
            format_count(*ballots, "earlier ballot")
        ))?;
    }
    if result.loss_accepted {
        ui.print_line(loss::describe_accepted_loss(result.lost))?;
    }
    Ok(())
}

/// Formats text without quotes, and any other value as JSON.
fn format_value(value: &Value) -> String {
    escape_controls(
        &value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned),
    )
}

pub async fn rebuild(client: &Client, contest: &str, ui: &mut Ui) -> CommandResult {
    let answer = check_answer(client, contest, client.rebuild(contest).await).await?;
    print_fields(&answer, ui)
}

fn print_fields(answer: &Map<String, Value>, ui: &mut Ui) -> CommandResult {
    if ui.print_json_or_yaml(answer)? {
        return Ok(());
    }
    for (key, value) in answer {
        ui.print_line(format_args!("{key:<14} {}", format_value(value)))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
