//! Public pages on which voters see their own ballots: receipts and score sheets.

use audience::{
    Notice, Outcome, Page, Receipt, ReceiptLink, SHEET_COOKIE, Sheet, SheetKey, Texts, has_sheet,
    list_cookies, show_message, show_outcome, show_sheet_link, show_state,
};
use axum::{
    extract::{Path, Query, State, rejection::QueryRejection},
    http::{HeaderMap, StatusCode},
};
use contests::{
    FieldValue, Round,
    corrections::{Corrections, LogVerdict},
    gate::ContestState,
};
use jiff::Timestamp;
use serde::Deserialize;

use super::public_contest::find_public_contest;
use crate::{TallyService, definitions::CurrentContest, verdicts::order_values};

/// Highest number of ballots from one sheet.
const MAX_SCORES: u16 = 256;

/// Query of a [`ReceiptLink`].
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ReceiptQuery {
    round: Round,
    scores: u16,
}

fn find_state(contest: &CurrentContest) -> ContestState {
    contest
        .gate
        .state_at(&contest.definition.open, Timestamp::now())
}

fn find_planned_change(contest: &CurrentContest) -> Option<Timestamp> {
    contest
        .gate
        .find_planned_change(&contest.definition.open, Timestamp::now())
}

/// Says whether the ballots of a form count. For those of a sheet, shows the sheet once they do.
pub async fn show_receipt(
    State(tally): State<TallyService>,
    Path((name, receipt)): Path<(String, String)>,
    query: Result<Query<ReceiptQuery>, QueryRejection>,
    headers: HeaderMap,
) -> Result<Page, Page> {
    let texts = Texts::for_request(&headers);
    let contest = find_public_contest(&tally.0.definitions, &name, texts).await?;

    let query = query.ok().filter(|query| query.scores <= MAX_SCORES);
    let Some((receipt, Query(ReceiptQuery { round, scores }))) =
        Receipt::parse(&receipt).zip(query)
    else {
        return Err(show_message(texts, StatusCode::NOT_FOUND));
    };
    let link = ReceiptLink {
        receipt,
        round,
        scores,
    };
    let definition = &contest.definition;

    let show = |outcome, values: &[FieldValue<'_>]| {
        show_outcome(texts, definition, find_state(&contest), outcome, values)
    };
    if round != contest.gate.round {
        // This process learns of a later round within a second.
        return Ok(show(
            if round < contest.gate.round {
                Outcome::Cleared
            } else {
                Outcome::Undecided(link)
            },
            &[],
        ));
    }

    // During an outage of a store, the ballot waits in its queue, and the store's client logs the outage.
    if !definition.voters.corrections {
        let found = tally
            .0
            .stores
            .ballots
            .find_decided(&contest.log_name(), &receipt.ballot_id())
            .await;
        return Ok(match found.ok().flatten() {
            Some(row) if row.counted => match tally.0.verdicts.is_struck(&contest, &row).await {
                Ok(true) => show(Outcome::Struck, &[]),
                Ok(false) => show(Outcome::Counted, &order_values(definition, &row)),
                Err(_) => show(Outcome::Undecided(link), &[]),
            },
            Some(row) if !row.is_late => show(Outcome::AlreadyVoted, &[]),
            // If the contest is open again, the ballot may have been sent again.
            Some(_) if find_state(&contest) == ContestState::Closed => show(Outcome::Late, &[]),
            _ => show(Outcome::Undecided(link), &[]),
        });
    }

    let counts = tally
        .0
        .counter_cache
        .read_counts(&contest.log_name())
        .await
        .unwrap_or_default()
        .counts;
    let corrections = Corrections::read(definition, &counts.counters);
    let ids = link.list_ids();
    let verdicts: Option<Vec<LogVerdict>> = ids
        .iter()
        .map(|id| corrections.find_verdict("", id))
        .collect();
    let lacks_seat = corrections
        .unseated
        .iter()
        .any(|version| ids.iter().any(|id| version.id == ("", id.as_str())));

    Ok(match verdicts {
        None if is_late(&tally, &contest, &ids).await => show(Outcome::Late, &[]),
        None => show(Outcome::Undecided(link), &[]),
        Some(verdicts) if verdicts.contains(&LogVerdict::OverLimit) && !lacks_seat => {
            show(Outcome::Full, &[])
        }
        Some(_) if scores > 0 && find_state(&contest) == ContestState::Open => {
            render_sheet(&contest, &corrections, Some(Notice::Saved), &headers)
        }
        Some(_) if lacks_seat => show(Outcome::NoSeat, &[]),
        Some(verdicts) if verdicts.contains(&LogVerdict::Struck) => show(Outcome::Struck, &[]),
        Some(verdicts) if verdicts.contains(&LogVerdict::Replaced) => show(Outcome::Replaced, &[]),
        Some(_) => {
            let id = receipt.ballot_id();
            let own = corrections
                .current
                .iter()
                .find(|version| version.id == ("", id.as_str()));
            show(Outcome::Counted, own.map_or(&[], |version| &version.values))
        }
    })
}

/// Returns true if the first ballot of a form is late. The counters do not know such ballots.
async fn is_late(tally: &TallyService, contest: &CurrentContest, ids: &[String]) -> bool {
    let (ContestState::Closed, Some(id)) = (find_state(contest), ids.first()) else {
        return false;
    };
    let found = tally
        .0
        .stores
        .ballots
        .find_decided(&contest.log_name(), id)
        .await;
    found.is_ok_and(|row| row.is_some_and(|row| row.is_late))
}

/// Shows the sheet that the cookie names.
pub async fn show_sheet(
    State(tally): State<TallyService>,
    Path(name): Path<String>,
    headers: HeaderMap,
) -> Result<Page, Page> {
    let texts = Texts::for_request(&headers);
    let contest = find_public_contest(&tally.0.definitions, &name, texts).await?;

    if !has_sheet(&contest.definition) {
        return Err(show_message(texts, StatusCode::NOT_FOUND));
    }
    if find_state(&contest) != ContestState::Open {
        return Ok(show_state(
            texts,
            &contest.definition,
            find_state(&contest),
            find_planned_change(&contest),
        ));
    }

    let read = tally.0.counter_cache.read_counts(&contest.log_name()).await;
    let notice = read.is_err().then_some(Notice::SheetUnavailable);
    let counts = read.unwrap_or_default().counts;
    Ok(render_sheet(
        &contest,
        &Corrections::read(&contest.definition, &counts.counters),
        notice,
        &headers,
    ))
}

fn render_sheet(
    contest: &CurrentContest,
    corrections: &Corrections<'_>,
    notice: Option<Notice>,
    headers: &HeaderMap,
) -> Page {
    let texts = Texts::for_request(headers);
    let definition = &*contest.definition;
    let Some(key) = list_cookies(headers, SHEET_COOKIE).find_map(SheetKey::parse) else {
        return show_sheet_link(texts, definition, None);
    };

    let voter = key.name_voter(definition.voters.is_jury);
    let notice = if corrections.struck_voters.contains(voter.as_str()) {
        Some(Notice::JudgeStruck)
    } else if corrections.lacks_seat(&voter) {
        Some(Notice::NoSeat)
    } else if corrections
        .struck
        .iter()
        .any(|version| version.voter == voter)
    {
        Some(Notice::ScoreStruck)
    } else {
        notice
    };

    let answers = Sheet::fill_in(
        definition,
        texts,
        corrections
            .current
            .iter()
            .chain(&corrections.unseated)
            .filter(|version| version.voter == voter),
    );
    let closes = find_planned_change(contest);
    Sheet {
        definition,
        round: contest.gate.round,
        voter: &voter,
        answers: &answers,
        closes,
    }
    .render(texts, notice, &[])
}
