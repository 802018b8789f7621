//! Public pages on which voters see their own ballots: receipts and score sheets.

use audience::{
    Notice, Outcome, Page, Receipt, ReceiptLink, SHEET_COOKIE, Sheet, SheetKey, Texts, has_sheet,
    list_cookies, show_message, show_outcome, show_sheet_link, show_state,
};
use axum::{
    extract::{Path, Query, State, rejection::QueryRejection},
    http::{HeaderMap, StatusCode},
};
use ballots::LoggedBallot;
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

fn find_planned_change(contest: &CurrentContest) -> Option<Timestamp> {
    let period = &contest.definition.open;
    contest.gate.find_planned_change(period, Timestamp::now())
}

/// Says whether the ballots of a form count. For those of a sheet, shows the sheet once they do.
pub async fn show_receipt(
    State(tally): State<TallyService>,
    Path((name, receipt)): Path<(String, String)>,
    query: Result<Query<ReceiptQuery>, QueryRejection>,
    headers: HeaderMap,
) -> Result<Page, Page> {
    let texts = Texts::for_request(&headers);
    let contest = find_public_contest(&tally.definitions, &name, texts).await?;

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
        show_outcome(texts, definition, contest.find_state(), outcome, values)
    };
    if round < contest.gate.round {
        return Ok(show(Outcome::Cleared, &[]));
    }
    // This process learns of a later round within a second.
    if round > contest.gate.round {
        return Ok(show(Outcome::Undecided(link), &[]));
    }

    // During an outage of a store, the ballot waits in its queue, and the store's client logs the outage.
    if !definition.voters.corrections {
        let found = find_decided(&tally, &contest, &receipt.ballot_id()).await;
        return Ok(match found {
            Some(row) if row.counted => match tally.verdicts.is_struck(&contest, &row).await {
                Ok(true) => show(Outcome::Struck, &[]),
                Ok(false) => show(Outcome::Counted, &order_values(definition, &row)),
                Err(_) => show(Outcome::Undecided(link), &[]),
            },
            Some(row) if !row.is_late => show(Outcome::AlreadyVoted, &[]),
            // If the contest is open again, the ballot may have been sent again.
            Some(_) if contest.find_state() == ContestState::Closed => show(Outcome::Late, &[]),
            _ => show(Outcome::Undecided(link), &[]),
        });
    }

    let read = tally.counter_cache.read_counts(&contest.log_name()).await;
    let counts = read.unwrap_or_default().counts;
    let corrections = Corrections::read(definition, &counts.counters);
    let ids = link.list_ids();
    let verdicts = ids.iter().map(|id| corrections.find_verdict("", id));
    let verdicts: Option<Vec<LogVerdict>> = verdicts.collect();
    let mut unseated = corrections.unseated.iter();
    let lacks_seat = unseated.any(|version| ids.iter().any(|id| version.id == ("", id.as_str())));

    Ok(match verdicts {
        None if is_late(&tally, &contest, &ids).await => show(Outcome::Late, &[]),
        None => show(Outcome::Undecided(link), &[]),
        Some(verdicts) if verdicts.contains(&LogVerdict::OverLimit) && !lacks_seat => {
            show(Outcome::Full, &[])
        }
        Some(_) if scores > 0 && contest.find_state() == ContestState::Open => {
            render_sheet(&contest, &corrections, Some(Notice::Saved), &headers)
        }
        Some(_) if lacks_seat => show(Outcome::NoSeat, &[]),
        Some(verdicts) if verdicts.contains(&LogVerdict::Struck) => show(Outcome::Struck, &[]),
        Some(verdicts) if verdicts.contains(&LogVerdict::Replaced) => show(Outcome::Replaced, &[]),
        Some(_) => {
            let id = receipt.ballot_id();
            let mut current = corrections.current.iter();
            let own = current.find(|version| version.id == ("", id.as_str()));
            show(Outcome::Counted, own.map_or(&[], |version| &version.values))
        }
    })
}

/// Returns true if the first ballot of a form is late. The counters do not know such ballots.
async fn is_late(tally: &TallyService, contest: &CurrentContest, ids: &[String]) -> bool {
    let (ContestState::Closed, Some(id)) = (contest.find_state(), ids.first()) else {
        return false;
    };
    let found = find_decided(tally, contest, id).await;
    found.is_some_and(|row| row.is_late)
}

/// Also returns `None` during an outage of the log.
async fn find_decided(
    tally: &TallyService,
    contest: &CurrentContest,
    id: &str,
) -> Option<LoggedBallot> {
    let log = &tally.stores.ballots;
    log.find_decided(&contest.log_name(), id).await.ok()?
}

/// Shows the sheet that the cookie names.
pub async fn show_sheet(
    State(tally): State<TallyService>,
    Path(name): Path<String>,
    headers: HeaderMap,
) -> Result<Page, Page> {
    let texts = Texts::for_request(&headers);
    let contest = find_public_contest(&tally.definitions, &name, texts).await?;

    let (definition, state) = (&contest.definition, contest.find_state());
    if !has_sheet(definition) {
        return Err(show_message(texts, StatusCode::NOT_FOUND));
    }
    if state != ContestState::Open {
        let next_change = find_planned_change(&contest);
        return Ok(show_state(texts, definition, state, next_change));
    }

    let read = tally.counter_cache.read_counts(&contest.log_name()).await;
    let notice = read.is_err().then_some(Notice::SheetUnavailable);
    let counts = read.unwrap_or_default().counts;
    let corrections = Corrections::read(definition, &counts.counters);
    Ok(render_sheet(&contest, &corrections, notice, &headers))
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
    } else if corrections.struck.iter().any(|one| one.voter == voter) {
        Some(Notice::ScoreStruck)
    } else {
        notice
    };

    let versions = corrections.current.iter().chain(&corrections.unseated);
    let answers = Sheet::fill_in(definition, texts, versions.filter(|one| one.voter == voter));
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
