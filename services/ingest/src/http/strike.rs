//! Lets an organizer strike a judge or a score.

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
    strike::{StrikeCommand, describe_scores},
};

use crate::{group_commit::BatchOutcome, service::Ingest};

/// Room in a batch for a voter and a choice.
const ENTRY_BYTES: usize = 8 << 10;

/// Strike a judge or a score
///
/// For contests with `voters.jury`, also after the close. Adds an entry to the log, and deletes nothing. A struck judge's
/// scores do not count in this round, even later ones. The jury lists the strike once it is counted. With `choice`,
/// it strikes the score that counts at that moment, so a repeated request also strikes the judge's correction.
///
/// Needs the scope `admin`, or `contests` for a contest of the token's tenant.
#[utoipa::path(
    post, path = "/contests/{contest}/strikes", tag = "contests", operation_id = "post_strike",
    params(("contest" = String, Path, description = "Name of the contest.")),
    request_body(content = StrikeCommand, description = "The judge, and for a single score its choice."),
    responses(
        (status = 202, description = "A quorum of the broker has the entry.", body = CastAnswer),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "The round is not the current one."),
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
    let contest = ingest.find_managed_contest(&name, &caller)?;
    if !contest.definition.voters.is_jury {
        return Err(HttpError::not_found(format!("`{name}` has no jury, because it lacks `voters.jury`")));
    }
    if command.round.is_some_and(|round| round != contest.round) {
        let detail = format!("`{name}` is in round {}; only its scores can be struck", contest.round);
        return Err(HttpError::conflict("wrong-round", detail));
    }
    let entry = command.to_entry(&contest.definition);
    let entry = entry
        .map_err(|fault| HttpError::bad_request("invalid-json", format!("`{}`: {}", fault.field, fault.message)))?;
    let unconfirmed =
        || HttpError::unavailable("the broker has not confirmed the entry; send it again, unless the jury lists it");
    let added =
        ingest.add_single_ballot(&contest, command.ruling().tenant(), ENTRY_BYTES, entry).map_err(|_| unconfirmed())?;
    if added.ticket.wait().await != BatchOutcome::Confirmed {
        return Err(unconfirmed());
    }
    let action = if command.undo { "contest.restored" } else { "contest.struck" };
    let detail = format!("{}, entry {}", describe_scores(command.choice.as_deref(), &command.voter), added.id);
    caller.record_change(&ingest.0.context.records, action, &name, &detail).await;
    let answer = CastAnswer { accepted: 1, ids: Ids::One([added.id]), rejected: vec![], rejections: 0 };
    Ok((StatusCode::ACCEPTED, Json(answer)))
}
