//! `GET /contests/{contest}/jury`, `PUT /contests/{contest}/reveal` and `PUT /contests/{contest}/loss`.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        Json as Body, NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use contests::{
    Audit, Gate, NumberedGate,
    api::{LossCommand, RevealCommand},
    corrections::Corrections,
    jury::Jury,
    standings::{Reveal, StandingsFilter},
    unread::UnreadCount,
};
use document::amounts::{format_count, format_phrase};
use jiff::Timestamp;

use super::{
    RoundQuery, STILL_COUNTING, access::find_readable, contests::read_audit, find_managed,
    select_round,
};
use crate::{StoreError, TallyService, definitions::CurrentContest, rankings::WantedRankings};

/// Show the progress of a jury
///
/// For contests with `voters.jury`. Lists the judges with the choices that each has not scored, and no scores.
#[utoipa::path(
    get, path = "/contests/{contest}/jury", tag = "contests", operation_id = "jury",
    params(("contest" = String, Path, description = "Name of the contest."), RoundQuery),
    responses((status = 200, description = "The judges.", body = Jury), Invalid, Denied, Absent),
)]
pub async fn show_jury(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(asked): Query<RoundQuery>,
) -> Result<Json<Jury>, HttpError> {
    caller.require_contest_reader()?;
    let (current, role) = find_readable(&tally.definitions, &caller, &name).await?;
    let contest = role.select_ballots(current, asked.round)?;

    let sum = tally.counter_cache.read_counts(&contest.log_name()).await?;
    let corrections = Corrections::read(&contest.definition, &sum.counts.counters);
    let jury = Jury::review(&contest.definition, &corrections).map(Json);
    jury.ok_or_else(|| {
        HttpError::not_found(format!(
            "`{name}` has no jury, because it lacks `voters.jury`"
        ))
    })
}

/// Reveal a place
///
/// For a closed contest with `audience.reveal`. The big screen shows the place and all worse ones. The first step needs
/// final standings. Opening or clearing the contest hides the places again.
///
/// Needs the scope `admin`, or `contests` for a contest of the token's tenant.
#[utoipa::path(
    put, path = "/contests/{contest}/reveal", tag = "contests", operation_id = "put_reveal",
    params(("contest" = String, Path, description = "Name of the contest.")),
    request_body(content = RevealCommand, description = "`{}` reveals the next place. A request that names the place can be repeated."),
    responses(
        (status = 200, description = "The progress of the reveal.", body = Reveal),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "`no-reveal`: the contest has no reveal, or is not closed. `not-final`: try again in a few seconds."),
        (status = 413, description = "The body is too large."),
        (status = 415, description = "The body is not JSON."),
    ),
)]
pub async fn put_reveal(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
    Body(command): Body<RevealCommand>,
) -> Result<Json<Reveal>, HttpError> {
    let definitions = &tally.definitions;
    let mut contest = find_managed(definitions, &caller, &name).await?;
    let records = definitions.records.in_edition(contest.gate.edition);
    if command.place == Some(0) {
        let detail = "expected a place from 1";
        return Err(HttpError::invalid_parameter("place", detail));
    }

    // Not from the cache, because another process may have taken the last step.
    let NumberedGate { number, gate } = records.read_revealed_gate(&contest.definition).await?;
    let withdrawn = contest.gate.withdrawn;
    contest.gate = Gate { withdrawn, ..gate };
    let mut data = tally
        .standings
        .read_rankings(&contest, WantedRankings::default())
        .await?;
    if let Some(part) = data.find_hidden_part() {
        let detail = format!(
            "nothing can be revealed, because `{name}` combines the hidden standings of `{part}`; show those first"
        );
        return Err(HttpError::conflict("no-reveal", detail));
    }

    let filter = StandingsFilter {
        top: Some(1),
        ..StandingsFilter::default()
    };
    let Some(before) = data.rank(filter).reveal else {
        let reason = if contest.definition.has_reveal() {
            "is not closed"
        } else {
            "lacks `audience.reveal`"
        };
        let detail = format!("nothing can be revealed, because `{name}` {reason}");
        return Err(HttpError::conflict("no-reveal", detail));
    };
    let own = &data.own.data;
    if before.shown_from.is_none() && !(own.is_final && data.are_parts_final()) {
        let detail = match own.status.lost {
            lost if lost > 0 && !own.status.loss_accepted => {
                format!("{}; accept the loss first", describe_loss(lost))
            }
            _ if !data.rank(filter).cut.is_empty() => {
                "a ranking lacks rows; raise `max_keys`, or accept the loss first".to_owned()
            }
            _ if let Some(part) = data.find_unfinished_part() => {
                format!(
                    "`{name}` combines `{part}`, which is not final; close it, or see why with `marea contest standings {part}`"
                )
            }
            _ if !data.are_parts_final() => {
                "a part of a combined ranking cannot count; the standings say why".to_owned()
            }
            _ => STILL_COUNTING.to_owned(),
        };
        return Err(HttpError::conflict("not-final", detail));
    }

    // A click that arrives late hides nothing again, and a place below the last one is the last one.
    let places = command.place.zip(before.shown_from);
    let shows_more = places.is_none_or(|(new, old)| new < old);
    let next = match before.next {
        Some(next) if shows_more => next,
        _ => return Ok(Json(before)),
    };

    let place = command.place.unwrap_or(next).min(next);
    records
        .put_reveal(&contest.definition, number, place)
        .await?;
    definitions.forget_current(&name);

    if before.shown_from.is_none() {
        let records = &tally.context.records;
        let detail = format!("round {}", gate.round);
        caller
            .record_change(records, "contest.revealed", &name, &detail)
            .await;
    }

    data.own.data.status.revealed_from = Some(place);
    Ok(Json(data.rank(filter).reveal.unwrap_or(before)))
}

/// Accept a loss of ballots
///
/// Lets the standings become final without the ballots that the audit reports as `lost` or `unread`. The standings then
/// name the loss, and the audit log records who accepted it. A further loss must be accepted again. The same applies
/// to the tallies in `cut` of the standings, which lack the rows beyond a limit.
///
/// Needs the scope `admin`, or `contests` for a contest of the token's tenant.
#[utoipa::path(
    put, path = "/contests/{contest}/loss", tag = "contests", operation_id = "put_loss",
    params(("contest" = String, Path, description = "Name of the contest."), RoundQuery),
    request_body(content = LossCommand, description = "The request can be repeated."),
    responses(
        (status = 200, description = "The audit after the change.", body = Audit),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "`other-loss`: the audit reports another number of lost ballots."),
        (status = 413, description = "The body is too large."),
        (status = 415, description = "The body is not JSON."),
    ),
)]
pub async fn put_loss(
    State(tally): State<TallyService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(asked): Query<RoundQuery>,
    Body(command): Body<LossCommand>,
) -> Result<Json<Audit>, HttpError> {
    // Continues if the client stops waiting, because it reads all ids of the round.
    let accepted = tokio::spawn(accept_loss(tally, caller, name, asked, command)).await;
    accepted.map_err(StoreError::from)?
}

async fn accept_loss(
    tally: TallyService,
    caller: Caller,
    name: String,
    asked: RoundQuery,
    LossCommand { lost, cut }: LossCommand,
) -> Result<Json<Audit>, HttpError> {
    let current = find_managed(&tally.definitions, &caller, &name).await?;
    let contest = select_round(current, asked.round)?;
    if lost == 0 && cut.is_empty() {
        let detail = "expected the number of lost ballots, from 1";
        return Err(HttpError::invalid_parameter("lost", detail));
    }

    let mut audit = read_audit(&tally, &contest).await?;
    let missing = audit.lost + audit.unread;
    if missing != lost {
        let detail = format!("{}, not {lost}", describe_loss(missing));
        return Err(HttpError::conflict("other-loss", detail));
    }
    accept_cuts(&tally, &caller, &contest, &cut).await?;

    if audit.lost > 0 {
        let counter = &tally.batch_counter;
        let log_name = contest.log_name();
        counter.resolve_lost(&log_name, &tally.auditor).await?;
        audit.lost = audit.lost.min(read_audit(&tally, &contest).await?.lost);
    }
    if !audit.needs_decision() {
        return Ok(Json(read_audit(&tally, &contest).await?));
    }

    let gate = &contest.gate;
    let records = tally.definitions.records.in_edition(gate.edition);
    let mut detail = format!("{} of {} ballots", audit.lost, audit.accepted);
    if audit.lost > 0 {
        records.accept_loss(&contest.log_name(), audit.lost).await?;
    }
    if audit.unread > 0 {
        let count = UnreadCount {
            closed: gate.find_close(gate.round, &contest.definition.open, Timestamp::now()),
            records: audit.unread,
        };
        records.accept_unread(&name, gate.round, count).await?;
        tally.definitions.forget_changes(&name, gate.edition);
        detail += &format!(", and {}", format_count(audit.unread, "unread record"));
    }

    record_loss(&tally, &caller, &contest, &detail).await;

    Ok(Json(read_audit(&tally, &contest).await?))
}

/// Accepts the cuts of those of these tallies that have one.
async fn accept_cuts(
    tally: &TallyService,
    caller: &Caller,
    contest: &CurrentContest,
    tallies: &[String],
) -> Result<(), HttpError> {
    if tallies.is_empty() {
        return Ok(());
    }

    let accept = tally.standings.catch_up.note_cuts(contest, |name, cut| {
        if tallies.contains(name) {
            cut.accept()
        } else {
            None
        }
    });
    if accept.await? {
        let detail = format!("rows of {}", tallies.join(", "));
        record_loss(tally, caller, contest, &detail).await;
    }
    Ok(())
}

/// Notes in the audit log who has accepted a loss.
async fn record_loss(tally: &TallyService, caller: &Caller, contest: &CurrentContest, lost: &str) {
    let (records, name) = (&tally.context.records, &contest.definition.name);
    let detail = format!("round {}: {lost}", contest.gate.round);
    caller
        .record_change(records, "contest.loss_accepted", name, &detail)
        .await;
}

fn describe_loss(ballots: u64) -> String {
    format_phrase(ballots, "ballot is", "ballots are") + " lost"
}
