//! Clears the votes of a contest by starting its next round.

use axum::{Json, extract::State, http::HeaderMap};
use bootstrap::{
    Caller, HttpError,
    http::{
        Json as Body, NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
    state_log::LoggedRequest,
    trace,
};
use contest_records::GateChangeError;
use contests::{
    api::{GateChange, RoundCommand},
    gate::GATE_LEASE,
};
use jiff::Timestamp;

use super::gate::gate_change_unknown;
use crate::service::Ingest;

/// Clear the votes of a contest
///
/// Starts the next round, at the same address and with the same codes. Standings, log, audit and voters' limits begin
/// empty, and ballot ids may be used again. Earlier rounds can still be read with the parameter `round`. A ballot
/// belongs to the round that accepted it, however late it is counted. A closed contest becomes `upcoming`, until a
/// command opens it.
///
/// Needs the scope `admin`, or `contests` for a contest of the token's tenant. The response arrives after about three
/// seconds, when all processes accept ballots into the new round.
#[utoipa::path(
    put, path = "/contests/{contest}/round", tag = "contests", operation_id = "put_round",
    params(("contest" = String, Path, description = "Name of the contest.")),
    request_body(content = RoundCommand, description = "The number of the new round. The current one is `gate.round` of the contest, or 1."),
    responses(
        (status = 200, description = "The current gate.", body = GateChange),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "The round is neither the next nor the current one."),
        (status = 413, description = "The body is too large."),
        (status = 415, description = "The body is not JSON."),
    ),
)]
pub(super) async fn put_round(
    State(ingest): State<Ingest>,
    caller: Caller,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
    headers: HeaderMap,
    Body(RoundCommand { round }): Body<RoundCommand>,
) -> Result<Json<GateChange>, HttpError> {
    let contest = ingest.find_managed_contest(&name, &caller).await?;
    let records = ingest.0.contests.records.in_edition(contest.edition);

    let start = records.change_gate(&name, |gate| {
        if gate.round.next() != round {
            return Err(gate.round);
        }
        gate.start_round(round, &contest.definition.open, Timestamp::now());
        Ok(())
    });

    match start.await {
        Ok(changed) => {
            contest.set_gate(&changed);
            let request = LoggedRequest {
                actor: &caller.actor,
                traceparent: &trace::request_traceparent(&headers),
            };
            contest.log_state(
                contest.current_state(),
                &format!("cleared for round {round}"),
                Some(request),
            );
            caller
                .record_change(
                    &ingest.0.context.records,
                    "contest.cleared",
                    &name,
                    &format!("round {round}"),
                )
                .await;
        }
        Err(GateChangeError::Refused(current)) if current == round => {}
        Err(GateChangeError::Refused(current)) => {
            let detail = format!(
                "`{name}` is in round {current}, so the next one is {}",
                current.next()
            );
            return Err(HttpError::conflict("wrong-round", detail));
        }
        Err(GateChangeError::Store(error)) => return Err(gate_change_unknown(&name, error)),
    }

    ingest.0.contests.refresh_contests().await;
    // Other processes first read the gate, and then replace the contest. Until then, they do not renew its lease.
    tokio::time::sleep(GATE_LEASE).await;

    let contest = ingest.find_managed_contest(&name, &caller).await?;
    let gate = contest.known_gate().gate;
    Ok(Json(GateChange {
        contest: name,
        state: contest.current_state(),
        gate,
        removed_steps: vec![],
        opens_at: None,
    }))
}
