//! `GET /result/{id}`: returns the result of a computation.

use axum::{
    body::Body,
    extract::State,
    http::{HeaderValue, StatusCode, header},
    response::Response,
};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Denied, Invalid},
    },
};
use http_body_util::Limited;
use task_model::{TaskId, access::Scope, credentials_secret_name};

use crate::{
    EntrypointService,
    error_responses::{AmbiguousId, Busy},
};

#[cfg(test)]
mod tests;

/// Maximum size of a result. Larger ones would occupy the connections to cluster-applier for too long.
const MAX_RESULT_BYTES: u64 = 1 << 30;
/// Forbids scripts in results, because a browser treats them as pages of this server.
pub const CONTENT_POLICY: HeaderValue = HeaderValue::from_static(
    "sandbox; default-src 'none'; img-src data:; style-src 'unsafe-inline'",
);

/// Get the result of a computation
///
/// Returns the newest file whose name begins with `result` in the task's folder in object storage. For a computation
/// that consists of one command, returns its output when it is done.
#[utoipa::path(
    get, path = "/result/{id}", tag = "tasks", operation_id = "result",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    responses(
        (status = 200, description = "Content of the file.", body = String, content_type = "*/*"),
        Invalid,
        Denied,
        (status = 404, description = "The task does not exist, or has no result yet."),
        AmbiguousId,
        (status = 413, description = "The result is larger than 1 GiB. Read it from the storage."),
        Busy,
    ),
)]
pub async fn read_result(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Read)?;

    let key = service.task_finder(&caller.tenant.name).find(&id).await?;
    let mut answer = service.applier.get_result(&key).await?;
    if answer.status() != StatusCode::OK {
        return Ok(answer);
    }

    let length = answer
        .headers()
        .get(header::CONTENT_LENGTH)
        .and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
    if length.is_some_and(|bytes| bytes > MAX_RESULT_BYTES) {
        return Err(result_too_large(key.id));
    }

    answer
        .headers_mut()
        .insert(header::CONTENT_SECURITY_POLICY, CONTENT_POLICY);
    Ok(answer.map(|body| limit_size(body, MAX_RESULT_BYTES as usize)))
}

/// Aborts the response at the limit, because the size may be unknown until then. Clients notice that the end is
/// missing.
fn limit_size(body: Body, max_bytes: usize) -> Body {
    Body::new(Limited::new(body, max_bytes))
}

fn result_too_large(task: TaskId) -> HttpError {
    let detail = format!(
        "the result is larger than 1 GiB; read it from the object storage, whose address and credentials are in the \
         Secret {}",
        credentials_secret_name(task)
    );
    HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", detail)
}
