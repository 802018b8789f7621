//! Lets an organizer strike ballots.

use axum::{Json, extract::State, http::StatusCode};
use bootstrap::{
    Caller, HttpError,
    http::{
        Json as Body, NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use contests::{
    api::{CastAnswer, Ids},
    ledger::MAX_RULINGS,
    strike::StrikeCommand,
};

use crate::{admission::full_round, group_commit::BatchOutcome, service::Ingest};

/// Room in a batch for a voter and a choice.
const ENTRY_BYTES: usize = 8 << 10;

/// Strike the ballots of a voter, or one ballot
///
/// Also works after the close. Adds an entry to the log, and deletes nothing. A ballot is taken back once, however often
/// it is struck. `GET` on this path shows whether the log has the ballots, and whether the strike has taken effect: it
/// changes nothing for an unknown id, or for a ballot that `retention` has removed.
///
/// With `voters.corrections`, as in a jury, a struck voter's later ballots do not count either. With `choice`, it strikes
/// the score that counts at that moment, so a repeated request also strikes the judge's correction.
///
/// Needs the scope `admin`, or `contests` for a contest of the token's tenant.
#[utoipa::path(
    post, path = "/contests/{contest}/strikes", tag = "contests", operation_id = "post_strike",
    params(("contest" = String, Path, description = "Name of the contest.")),
    request_body(content = StrikeCommand, description = "The voter, or the id of a ballot."),
    responses(
        (status = 202, description = "A quorum of the broker has the entry.", body = CastAnswer),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "The round is not the current one, or has reached its limit of strikes."),
        (status = 413, description = "The body is too large."),
        (status = 415, description = "The body is not JSON."),
    ),
)]
pub(super) async fn post_strike(
    State(ingest): State<Ingest>,
    caller: Caller,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
    Body(command): Body<StrikeCommand>,
) -> Result<(StatusCode, Json<CastAnswer>), HttpError> {
    let contest = ingest.find_managed_contest(&name, &caller).await?;
    if command.round.is_some_and(|round| round != contest.round) {
        let detail = format!(
            "`{name}` is in round {}; only its ballots can be struck",
            contest.round
        );
        return Err(HttpError::conflict("wrong-round", detail));
    }

    let entry = command.to_entry(&contest.definition);
    let entry = entry.map_err(|fault| {
        HttpError::bad_request(
            "invalid-json",
            format!("`{}`: {}", fault.field, fault.message),
        )
    })?;

    if !ingest.0.contests.admit_ruling(&contest).await {
        return Err(full_round(&name, MAX_RULINGS, "strikes and restorations"));
    }

    let added = ingest
        .add_single_ballot(&contest, command.tenant(), ENTRY_BYTES, entry)
        .map_err(|_| unconfirmed_entry())?;
    if added.ticket.wait().await != BatchOutcome::Confirmed {
        return Err(unconfirmed_entry());
    }

    let action = if command.undo {
        "contest.restored"
    } else {
        "contest.struck"
    };
    let detail = format!(
        "{}, entry {}",
        command.describe_subject(&contest.definition),
        added.id
    );
    caller
        .record_change(&ingest.0.context.records, action, &name, &detail)
        .await;

    let answer = CastAnswer {
        accepted: 1,
        ids: Ids::One([added.id]),
        rejected: vec![],
        rejections: 0,
    };
    Ok((StatusCode::ACCEPTED, Json(answer)))
}

fn unconfirmed_entry() -> HttpError {
    HttpError::unavailable(
        "the broker has not confirmed the entry; send it again, unless the log has it",
    )
}
