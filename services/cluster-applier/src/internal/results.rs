//! Streams the results of tasks.

use axum::{
    body::Body,
    extract::State,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use bootstrap::{HttpError, http};
use pieces::Phase;
use task_history::History;
use task_model::{TaskId, TaskKey, TenantName};
use task_services::TaskResult;

use super::{
    Shared,
    error_responses::Rejected,
    runs::{storage_unavailable, stream_output},
};

/// Result of a task
#[utoipa::path(
    get,
    path = "/tasks/{tenant}/{id}/result",
    tag = "internal",
    operation_id = "result",
    params(
        ("tenant" = String, Path, description = "Tenant that owns the task."),
        ("id" = String, Path, description = "The task's id."),
    ),
    responses(
        (status = 200, description = "The newest file named `result…` in the task's folder.", body = String, content_type = "application/octet-stream"),
        (status = 404, description = "The task does not exist, or has no result (`no-result`)."),
        (status = 503, description = "The storage did not respond in time; try again."),
        Rejected,
    ),
)]
pub(super) async fn read_result(
    State(api): Shared,
    http::Path((tenant, id)): http::Path<(TenantName, TaskId)>,
) -> Result<Response, HttpError> {
    let key = TaskKey { tenant, id };
    // The folder with the result is named after the task's id alone, so the records must show that the tenant owns the
    // task.
    if History::read(&api.context.records, &key)
        .await?
        .last_revision()
        .is_none()
    {
        return Err(HttpError::not_found("the task does not exist"));
    }

    if let Some(result) = api
        .servers
        .open_result(id)
        .await
        .map_err(storage_unavailable)?
    {
        return Ok(to_response(result));
    }
    if let Some(run) = api.servers.open_run(id)
        && run
            .read_status()
            .await
            .map_err(storage_unavailable)?
            .is_some_and(|status| status.phase == Phase::Done)
    {
        return stream_output(Some(run)).await;
    }

    let unwritten = "the task has no result: its programs have not written a file named `result…` to its storage";
    Err(HttpError::new(
        StatusCode::NOT_FOUND,
        "no-result",
        api.servers.explain_simulation().unwrap_or(unwritten),
    ))
}

fn to_response(result: TaskResult) -> Response {
    let TaskResult {
        name,
        bytes,
        content_type,
        content,
    } = result;
    let binary = HeaderValue::from_static("application/octet-stream");
    let name = name.replace(
        |c: char| !c.is_ascii_alphanumeric() && !matches!(c, '.' | '-' | '_'),
        "_",
    );
    let disposition = HeaderValue::from_str(&format!("inline; filename=\"{name}\""));

    let headers = [
        (
            header::CONTENT_TYPE,
            HeaderValue::from_str(&content_type).unwrap_or(binary),
        ),
        (
            header::CONTENT_DISPOSITION,
            disposition.unwrap_or(HeaderValue::from_static("inline")),
        ),
    ];
    let length = bytes.map(|bytes| [(header::CONTENT_LENGTH, HeaderValue::from(bytes))]);
    (headers, length, Body::from_stream(content)).into_response()
}
