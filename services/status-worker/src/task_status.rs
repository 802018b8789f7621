//! `GET /status/{id}`: returns one task immediately, at its next change, or as a stream.

use std::{sync::Arc, time::Duration};

use axum::{
    body::Body,
    extract::State,
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, Query, accepts, client_has_tag,
        error_responses::{Denied, Invalid},
    },
};
use task_history::FindError;
use task_model::{TaskKey, TaskStatus, access::Scope};
use task_states::StatusJson;
use tokio::time::Instant;

use crate::{
    StatusService,
    error_responses::AmbiguousId,
    parameters::{StatusQuery, read_last_event_id},
    status_stream,
};

/// Get a task's status
///
/// With `wait`, responds at the next change. With `Accept: text/event-stream`, sends every change as an event `status`
/// whose id is the version. Right after the 202 for a new task, its status is PENDING with version 0.
#[utoipa::path(
    get, path = "/status/{id}", tag = "status", operation_id = "status",
    params(
        ("id" = String, Path, description = "The task's id, its name, or the end of its id."),
        StatusQuery,
        ("If-None-Match" = Option<String>, Header, description = "An `ETag`. The response is 304 if the status has not changed.", nullable = false),
        ("Last-Event-ID" = Option<String>, Header, description = "The id of the last event before a stream was interrupted.", nullable = false),
    ),
    responses(
        (status = 200, description = "The status.", content((TaskStatus = "application/json"), (String = "text/event-stream")), headers(("ETag" = String, description = "Changes with the status."))),
        (status = 304, description = "The status has not changed."),
        Invalid,
        Denied,
        (status = 404, description = "The task does not exist."),
        AmbiguousId,
    ),
)]
pub async fn get_status(
    State(service): State<StatusService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(query): Query<StatusQuery>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Read)?;
    let wait = query.parse_wait()?;
    let after = query.parse_known_version()?;

    let key = service.find_task(&caller.tenant.name, &id).await?;
    let is_stream = accepts(&headers, "text/event-stream");

    if wait.is_none() && !is_stream && !query.all_revisions {
        let status = service
            .read_status_json(&key)
            .await?
            .ok_or_else(|| FindError::missing(&id))?;
        if !status.may_have_logs {
            return Ok(create_response(&headers, status));
        }
    }

    let mut status = service
        .read_status(&key)
        .await?
        .ok_or_else(|| FindError::missing(&id))?;
    if is_stream {
        let known = after.or_else(|| read_last_event_id(&headers));
        let token = headers.get(header::AUTHORIZATION).cloned();
        return Ok(status_stream::stream_changes(
            service, key, status, known, token,
        ));
    }

    if let Some(wait) = wait {
        let known = after.unwrap_or(status.version);
        status = service.wait_for_change(&key, status, known, wait).await?;
    }

    let status = service.add_log_excerpts(status).await;
    let json = if query.all_revisions {
        StatusJson::encode_whole(&status)
    } else {
        StatusJson::encode(&status)
    };
    Ok(create_response(&headers, json))
}

fn create_response(request_headers: &HeaderMap, status: StatusJson) -> Response {
    let tag = create_tag(&status);
    let (code, body) = if client_has_tag(request_headers, tag.to_str().unwrap_or_default()) {
        (StatusCode::NOT_MODIFIED, Body::empty())
    } else {
        (StatusCode::OK, Body::from(status.json))
    };

    let mut response = (code, body).into_response();
    let headers = response.headers_mut();
    headers.insert(header::ETAG, tag);
    if code == StatusCode::OK {
        headers.insert(
            header::CONTENT_TYPE,
            HeaderValue::from_static("application/json"),
        );
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    }
    response
}

/// Returns the `ETag`. Includes the time of the last fact, because versions start again after a loss of the state
/// store.
fn create_tag(status: &StatusJson) -> HeaderValue {
    let tag = format!(
        "\"{}-{:x}\"",
        status.version,
        status.updated.as_millisecond()
    );
    HeaderValue::try_from(tag).expect("digits and quotes")
}

impl StatusService {
    /// Waits until the version is not `known`, at most for `wait` or until the process stops.
    async fn wait_for_change(
        &self,
        key: &TaskKey,
        mut status: Arc<TaskStatus>,
        known: u64,
        wait: Duration,
    ) -> Result<Arc<TaskStatus>, HttpError> {
        let deadline = Instant::now() + wait;
        while status.version == known {
            let remaining = deadline.saturating_duration_since(Instant::now());
            if remaining.is_zero() {
                break;
            }

            let changed = tokio::select! {
                () = self.context.stopping.cancelled() => break,
                changed = self.context.states.wait_for_change(key, known, remaining) => changed?,
            };

            match changed {
                Some(changed) => status = changed,
                // The store has no fact of the task: none arrived in time, or the store lost them.
                None => break,
            }
        }

        Ok(status)
    }
}
