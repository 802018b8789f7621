//! `GET /swj/{id}/…`: progress, output, files and log of a computation that consists of one command.

use axum::{
    Json,
    body::Bytes,
    extract::State,
    http::{Method, StatusCode, header},
    response::Response,
};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Denied, Invalid},
    },
};
use computation::{RunSpec, read_run_spec};
use domain::{TaskKey, TaskStatus, access::Scope};
use pieces::{Phase, RunStatus};
use serde::Deserialize;
use utoipa::IntoParams;

use crate::{
    EntrypointService,
    error_responses::{AmbiguousId, Busy, NoRun},
    read::take_files,
    result::CONTENT_POLICY,
};

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct FilesQuery {
    /// Path of one file, which is returned instead of the archive.
    #[param(nullable = false)]
    path: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct LogQuery {
    /// Value of one piece, or its position such as `#3`, or `join`.
    #[param(nullable = false)]
    piece: Option<String>,
}

/// Get the progress of a computation
///
/// Returns the numbers of done and failed pieces, the time left, the first failures and the first files.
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
    let (key, RunSpec { run, start, .. }) = service.find_run(&caller, &id).await?;
    // Read first: a coordinator stores its last status before the task ends.
    let task = service.context.states.read_status(&key).await?;
    let stored: Option<RunStatus> = bootstrap::read_answer(service.read_run(&key, "progress", None).await?).await?;
    let new = || RunStatus {
        name: run.name.to_string(),
        command: run.describe(None).show_command(),
        start,
        ..RunStatus::default()
    };
    let mut status = stored.filter(|status| status.start >= start).unwrap_or_else(new);
    // For a moment after a new revision, the state is still that of the last one.
    let is_current = |task: &&TaskStatus| task.updated >= status.started();
    if let Some(reason) = task.as_deref().filter(is_current).and_then(explain_failure) {
        status.end(Phase::Failed, reason);
    }
    Ok(Json(status))
}

/// Returns why a task has failed, for a computation that could not say so itself.
fn explain_failure(task: &TaskStatus) -> Option<String> {
    if !matches!(task.state, domain::State::Failed | domain::State::Rejected) {
        return None;
    }
    let problem = task.revisions.first()?.problems.iter().find(|problem| problem.is_error());
    Some(match problem {
        Some(problem) if problem.message.starts_with("DeadlineExceeded") => {
            "the run has reached its time limit".to_owned()
        }
        Some(problem) => format!("{}: {}", problem.object, problem.message),
        None => format!("the task is {}", task.state.as_str()),
    })
}

/// Get the output of a computation
///
/// Streams the standard output of `join`, or else that of the successful pieces in their order.
#[utoipa::path(
    get, path = "/swj/{id}/output", tag = "tasks", operation_id = "output",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    responses(
        (status = 200, description = "The output so far.", body = String, content_type = "text/plain"),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_output(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Response, HttpError> {
    service.read_run(&service.find_run(&caller, &id).await?.0, "output", None).await
}

/// Get the files of a computation
///
/// Streams the files of `join`, or else those of the successful pieces, as a tar archive.
#[utoipa::path(
    get, path = "/swj/{id}/files", tag = "tasks", operation_id = "files",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), FilesQuery),
    responses(
        (status = 200, description = "The archive, or one file.", content((String = "application/x-tar"), (String = "application/octet-stream"))),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_files(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(FilesQuery { path }): Query<FilesQuery>,
) -> Result<Response, HttpError> {
    service
        .read_run(&service.find_run(&caller, &id).await?.0, "files", path.as_deref().map(|path| ("path", path)))
        .await
}

/// Get the log of a computation
///
/// Streams how each piece ended and its standard error, for the pieces that have failed or written any.
#[utoipa::path(
    get, path = "/swj/{id}/log", tag = "tasks", operation_id = "piece_log",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), LogQuery),
    responses(
        (status = 200, description = "The log.", body = String, content_type = "text/plain"),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_log(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(LogQuery { piece }): Query<LogQuery>,
) -> Result<Response, HttpError> {
    service
        .read_run(&service.find_run(&caller, &id).await?.0, "log", piece.as_deref().map(|piece| ("piece", piece)))
        .await
}

/// Get the records of a computation
///
/// Streams what its earlier starts have done, from which `marea run --dry-run` finds the pieces that would run. The
/// content is meant for the command line of the same version.
#[utoipa::path(
    get, path = "/swj/{id}/records", tag = "tasks", operation_id = "records",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    responses(
        (status = 200, description = "The records.", body = String, content_type = "application/octet-stream"),
        Invalid, Denied, NoRun, AmbiguousId, Busy,
    ),
)]
pub async fn read_records(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Response, HttpError> {
    service.read_run(&service.find_run(&caller, &id).await?.0, "records", None).await
}

impl EntrypointService {
    /// Finds a task of the caller whose latest revision runs a command.
    async fn find_run(&self, caller: &Caller, id: &str) -> Result<(TaskKey, RunSpec), HttpError> {
        caller.require_scope(Scope::Read)?;
        let key = self.task_finder(&caller.tenant.name).find(id).await?;
        let (history, last) = self.read_history(&key).await?;
        let spec = read_run_spec(&take_files(history.follow_reverts(last).await?.0)?);
        let detail = "the task is deleted, or runs no command over pieces";
        Ok((key, spec.ok_or_else(|| HttpError::new(StatusCode::NOT_FOUND, "no-pieces", detail))?))
    }

    async fn read_run(&self, key: &TaskKey, part: &str, query: Option<(&str, &str)>) -> Result<Response, HttpError> {
        let path = ["runs", &key.id.to_string(), part];
        let mut answer = self.applier.call_storage(Method::GET, &path, query.as_slice(), Bytes::new()).await?;
        answer.headers_mut().insert(header::CONTENT_SECURITY_POLICY, CONTENT_POLICY);
        Ok(answer)
    }
}
