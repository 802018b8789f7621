//! `contest clear`, `jury`, `close` and `reveal`: the steps of an event after the contest is created.

use std::time::{Duration, Instant};

use cli_base::{
    CommandResult,
    failure::Failure,
    report,
    table::{Table, cell},
    ui::{Tone, Ui, escape_controls, format_count},
};
use client::Client;
use contests::{Standings, gate::ContestState, strike::describe_scores};
use serde_json::json;

use super::{confirmation::confirm, gate::set_gate, loss};
use crate::{
    options::{ClearOptions, GateOptions, RevealOptions},
    requests::check_answer,
};

/// Time in which the standings of a closed contest usually become final.
const FINAL_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause between two attempts meanwhile.
const FINAL_PAUSE: Duration = Duration::from_millis(500);

pub async fn clear(client: &Client, options: &ClearOptions, ui: &mut Ui) -> CommandResult {
    let name = options.contest.as_str();
    let ended = check_answer(client, name, client.contest(name).await)
        .await?
        .gate()
        .round;

    if !options.yes {
        let counted = client
            .standings(name, &[("top", "1")])
            .await
            .map(|standings| standings.totals.counted);
        let ballots = counted.map_or("the ballots".to_owned(), |n| format_count(n, "ballot"));
        match confirm(&format!(
            "Clear {ballots} of {name}, and let everybody vote again?"
        )) {
            Some(true) => {}
            Some(false) => return Err(Failure::failed("nothing was cleared")),
            None => {
                return Err(
                    Failure::usage(format!("this would clear {ballots} of {name}"))
                        .hint("confirm with --yes"),
                );
            }
        }
    }

    let change = check_answer(client, name, client.start_round(name, ended.next()).await).await?;
    let program = &ui.program;
    let mut lines = vec![
        format!(
            "cleared {name}; round {} has the same address and codes",
            ended.next()
        ),
        format!("the old ballots stay in the log: {program} contest log {name} --round {ended}"),
    ];
    if change.state != ContestState::Open {
        lines.push(format!(
            "it is not open; to open it now: {program} contest open {name}"
        ));
    }

    Ok(ui.print_result(
        &json!({ "contest": name, "round": ended.next(), "state": change.state }),
        name,
        lines.join("\n"),
    )?)
}

pub async fn show_jury(client: &Client, name: &str, ui: &mut Ui) -> CommandResult {
    let jury = check_answer(client, name, client.jury(name).await).await?;
    if ui.print_json_or_yaml(&jury)? {
        return Ok(());
    }

    let mut table = Table::new(&["JUDGE", "SCORED", "MISSING", "VOTER"]);
    for judge in &jury.judges {
        let tone = if judge.missing.is_empty() && !judge.lacks_seat {
            Tone::Good
        } else {
            Tone::Busy
        };
        let mut scored = format!("{} of {}", jury.choices - judge.missing.len(), jury.choices);
        if judge.lacks_seat {
            scored += ", no seat";
        }

        table.row(vec![
            (&judge.name).into(),
            cell(tone, scored),
            judge.missing.join(", ").into(),
            (&judge.voter).into(),
        ]);
    }

    if !jury.judges.is_empty() {
        table.print(ui)?;
    }

    for struck in &jury.struck {
        let scores = describe_scores(struck.choice.as_deref(), &struck.name);
        ui.print_line(format_args!("struck: {}", escape_controls(&scores)))?;
    }
    Ok(jury
        .describe_attendance()
        .into_iter()
        .try_for_each(|absent| ui.print_line(escape_controls(&absent)))?)
}

/// Closes a contest, after a warning if its jury lacks scores.
pub async fn close(
    client: &Client,
    when: &GateOptions,
    is_confirmed: bool,
    ui: &mut Ui,
) -> CommandResult {
    // A contest must close even if `tally` does not answer, and most contests have no jury.
    let read_gaps = async {
        let (contest, definition) = client.contest_defined(&when.contest).await.ok()?;
        (definition.voters.is_jury && contest.state == ContestState::Open).then_some(())?;
        Some(client.jury(&when.contest).await.ok()?.describe_gaps())
    };
    let gaps = tokio::time::timeout(Duration::from_secs(2), Box::pin(read_gaps))
        .await
        .ok()
        .flatten()
        .unwrap_or_default();

    gaps.iter()
        .for_each(|gap| report!("warning: {}", escape_controls(gap)));
    if !gaps.is_empty() && !is_confirmed && confirm("Close anyway?") == Some(false) {
        return Err(Failure::failed(format!("{} is still open", when.contest)));
    }

    set_gate(client, when, false, ui).await
}

pub async fn reveal(client: &Client, options: &RevealOptions, ui: &mut Ui) -> CommandResult {
    let name = options.contest.as_str();
    let deadline = Instant::now() + FINAL_TIMEOUT;
    let (reveal, standings) = loop {
        let standings = check_answer(client, name, client.standings(name, &[]).await).await?;
        // The request names its place, so that a retry takes no second step.
        let next = standings
            .reveal
            .map_or(u64::MAX, |reveal| reveal.next.unwrap_or(1));

        match client
            .reveal(name, options.place.map_or(next, u64::from))
            .await
        {
            Err(error)
                if error.has_code("not-final")
                    && standings.lost > 0
                    && !standings.loss_accepted =>
            {
                return Err(loss::explain_loss(name, standings.lost));
            }
            Err(error) if error.has_code("not-final") && loss::has_open_cut(&standings) => {
                return Err(Failure::failed(loss::describe_cut(&standings)));
            }
            Err(error) if error.has_code("not-final") && Instant::now() < deadline => {
                tokio::time::sleep(FINAL_PAUSE).await;
            }
            answer => {
                break (
                    check_answer(client, name, answer).await?,
                    client.standings(name, &[]).await?,
                );
            }
        }
    };

    let mut sentence = describe_place(&standings, reveal.shown_from.unwrap_or(1));
    sentence.extend(
        reveal
            .next
            .map(|next| format!("\nrun this again for place {next}")),
    );
    Ok(ui.print_result(&reveal, name, sentence)?)
}

/// Names the best rows that are shown from a place on.
fn describe_place(standings: &Standings, shown_from: u64) -> String {
    let rows = standings
        .tallies
        .get(&standings.board)
        .map_or(&[][..], |board| &board.rows);
    let place = rows
        .iter()
        .filter_map(|row| row.place)
        .find(|place| *place >= shown_from);
    let names: Vec<String> = rows
        .iter()
        .filter(|row| row.place == place)
        .map(|row| row.key.join(" "))
        .collect();
    match place {
        _ if !standings.has_ballots_for(&standings.board) => "nobody voted".to_owned(),
        None => escape_controls(&format!("without a place: {}", names.join(", "))),
        Some(place) => escape_controls(&format!("place {place}: {}", names.join(", "))),
    }
}
