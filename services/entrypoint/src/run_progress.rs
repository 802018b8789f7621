//! `GET /swj/{id}/progress` and `POST /swj/{id}/stop`: follow and stop a computation that consists of one command.

use axum::{Json, body::Bytes, extract::State, http::Method};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Denied, Invalid},
    },
};
use pieces::RunStatus;
use task_model::access::Scope;

use crate::{
    EntrypointService,
    error_responses::{AmbiguousId, Busy, NoRun},
};

/// Get the progress of a computation
///
/// Returns the numbers of done and failed pieces, the time left, the running pieces, the first failures and the first files.
#[utoipa::path(
    get, path = "/swj/{id}/progress", tag = "tasks", operation_id = "progress",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    responses(
        (status = 200, description = "Progress of the latest revision.", body = RunStatus),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_progress(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<RunStatus>, HttpError> {
    caller.require_scope(Scope::Read)?;

    let run = service.runs.find_run_of(&caller.tenant.name, &id).await?;
    let mut status = service.runs.read_run_status(&run).await?;
    if status.phase.has_ended() {
        status.cost = service.accounting.read_run_cost(&run, &status).await;
    }
    Ok(Json(status))
}

/// Stop a computation
///
/// Ends its pods within seconds and keeps the finished pieces, so that `PUT /swj/{id}` continues it. The task then fails
/// with the problem `stopped`. Does nothing if the computation has ended.
#[utoipa::path(
    post, path = "/swj/{id}/stop", tag = "tasks", operation_id = "stop",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    responses(
        (status = 200, description = "Progress before the request.", body = RunStatus),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn stop_run(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<RunStatus>, HttpError> {
    caller.require_scope(Scope::Write)?;

    let key = service
        .task_finder(&caller.tenant.name)
        .find_to_change(&id)
        .await?;
    let run = service.runs.read_found_run(key).await?;
    let status = service.runs.read_run_status(&run).await?;

    if !status.phase.has_ended() {
        let path = [
            "stops",
            &run.key.id.to_string(),
            &run.spec.start.to_string(),
        ];
        bootstrap::read_answer::<()>(
            service
                .applier
                .call_storage(Method::PUT, &path, &[], Bytes::new())
                .await?,
        )
        .await?;
    }

    Ok(Json(status))
}
