//! Opens and closes contests.

use std::time::Duration;

use axum::{
    Json,
    extract::State,
    http::{HeaderMap, StatusCode},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        Json as Body, NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
    state_log::LoggedRequest,
    trace,
};
use contest_records::{ContestRecords, GateChangeError};
use contests::{
    Gate, NumberedGate,
    api::{GateChange, GateCommand},
    definition::OpenPeriod,
    gate::{ContestState, GATE_LEASE, GateStep},
};
use jiff::Timestamp;

use crate::service::Ingest;

/// Time after which every process usually knows a change, because each reads the gates once a second.
pub(super) const PROPAGATION_TIME: Duration = Duration::from_millis(1_200);

/// Waits until the processes follow a change that was just stored. If it closes the contest, waits until not even one
/// that was paused accepts a ballot.
pub(super) async fn wait_until_followed(gate: &Gate, period: &OpenPeriod) {
    let now = Timestamp::now();
    if gate.stays_open(period, now, now + GATE_LEASE) {
        tokio::time::sleep(PROPAGATION_TIME).await;
    } else {
        tokio::time::sleep(GATE_LEASE).await;
    }
}

/// Open or close a contest
///
/// Needs the scope `admin`, or `contests` for a contest of the token's tenant.
///
/// The times refer to the clocks of the processes that accept ballots. The response arrives when all of them follow the
/// command: after about a second, or three if it closes the contest. If a command has closed the contest already,
/// another one to close it is not stored.
#[utoipa::path(
    put, path = "/contests/{contest}/gate", tag = "contests", operation_id = "put_gate",
    params(("contest" = String, Path, description = "Name of the contest.")),
    request_body(content = GateCommand, description = "`open: true` opens the contest, `false` closes it. `at` sets the time. By default, now."),
    responses(
        (status = 200, description = "The current gate.", body = GateChange),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "The gate would have too many commands, or the round has forgotten a voter."),
        (status = 413, description = "The body is too large."),
        (status = 415, description = "The body is not JSON."),
    ),
)]
pub(super) async fn put_gate(
    State(ingest): State<Ingest>,
    caller: Caller,
    Path(name): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
    headers: HeaderMap,
    Body(command): Body<GateCommand>,
) -> Result<Json<GateChange>, HttpError> {
    let contest = ingest.find_managed_contest(&name, &caller).await?;
    let now = Timestamp::now();
    // A time in the past becomes now, because ballots accepted until now count. If a close took effect in the past,
    // standings could also become final while other processes still accept ballots.
    let step = GateStep {
        open: command.open,
        at: command.at.unwrap_or(now).max(now),
    };

    let records = &ingest.0.contests.records.in_edition(contest.edition);
    let known = contest.known_gate();
    // A failure of this read proves that nothing was written.
    let later = records
        .read_gate_after(&name, known.number)
        .await
        .map_err(|error| gate_not_changed(&name, error))?;
    let current = later.unwrap_or(known);

    if step.open
        && contest.definition.must_know_voters()
        && records.is_forgetful(&name, current.gate.round).await?
    {
        let detail = format!(
            "`{name}` has forgotten a voter, who could then count twice; to vote again, first start a new round with \
             `marea contest clear {name}`"
        );
        return Err(HttpError::conflict("voter-forgotten", detail));
    }

    // If a command has already closed the contest, another one is not stored, because final standings would stop being
    // final for some seconds. If only the schedule closed it, the command is stored, because the schedule may be
    // extended.
    let changes_nothing = !step.open
        && current
            .gate
            .is_closed_by_command(&contest.definition.open, now);
    let changed = if changes_nothing {
        current.clone()
    } else {
        store_command(records, &name, step).await?
    };
    contest.set_gate(&changed);

    if !changes_nothing {
        let [before, after] =
            [&current, &changed].map(|known| known.gate.state_at(&contest.definition.open, now));
        if before == after {
            tracing::info!(contest = name, open = step.open, at = %step.at, actor = caller.actor, "contest gate changed");
        } else {
            let request = LoggedRequest {
                actor: &caller.actor,
                traceparent: &trace::request_traceparent(&headers),
            };
            contest.log_state(after, "gate changed", Some(request));
        }

        let action = if step.open {
            "contest.opened"
        } else {
            "contest.closed"
        };
        caller
            .record_change(
                &ingest.0.context.records,
                action,
                &name,
                &format!("from {:.0}", step.at),
            )
            .await;
    }

    // Responds only when every process knows the command, because the client may use any of them next.
    wait_until_followed(&changed.gate, &contest.definition.open).await;

    let planned = current
        .gate
        .steps
        .into_iter()
        .filter(|earlier| earlier.at > now);
    let state = contest.current_state();
    let closed_from = if step.open { now } else { step.at };
    let next_opening = changed
        .gate
        .next_opening(&contest.definition.open, closed_from);
    Ok(Json(GateChange {
        contest: name,
        state,
        removed_steps: planned
            .filter(|earlier| !changed.gate.steps.contains(earlier))
            .collect(),
        opens_at: if step.open && state == ContestState::Open {
            None
        } else {
            next_opening
        },
        gate: changed.gate,
    }))
}

/// Stores a command and returns the resulting gate.
async fn store_command(
    records: &ContestRecords,
    contest: &str,
    step: GateStep,
) -> Result<NumberedGate, HttpError> {
    let changed = records
        .change_gate(contest, |gate| gate.add_command(step, Timestamp::now()))
        .await;
    changed.map_err(|error| match error {
        GateChangeError::Refused(too_many) => {
            HttpError::conflict("too-many-changes", too_many.to_string())
        }
        GateChangeError::Store(error) => gate_change_unknown(contest, error),
    })
}

/// Returns the error for a store that failed before anything was written.
fn gate_not_changed(contest: &str, error: blobs::Error) -> HttpError {
    let blobs::Error::Unavailable(reason) = error else {
        return error.into();
    };
    tracing::warn!(contest, reason, "contest gate not changed");
    HttpError::unavailable(format!(
        "the gate of `{contest}` was not changed, because blob storage does not answer and other processes could not \
         read the change; try again"
    ))
}

/// Returns the error for a store that failed while the change was written.
pub(super) fn gate_change_unknown(contest: &str, error: blobs::Error) -> HttpError {
    let blobs::Error::Unavailable(reason) = error else {
        return error.into();
    };
    tracing::warn!(contest, reason, "contest gate may or may not have changed");
    let detail = format!(
        "blob storage did not confirm the change of `{contest}` in time, so it may or may not apply; send it again, \
         which is safe"
    );
    HttpError::new(StatusCode::SERVICE_UNAVAILABLE, "outcome-unknown", detail)
}
