//! `GET /status/{id}/why`, `…/object` and `…/logs`, which forward the request to cluster-applier.

use axum::{extract::State, http::HeaderMap, response::Response};
use bootstrap::{
    Caller, HttpError,
    http::{
        IdleSuspensions, Path, Query,
        error_responses::{Denied, Invalid},
        interrupt_on_revocation, interrupt_on_stop,
    },
};
use serde::Serialize;
use task_history::FindError;
use task_model::{TaskKey, access::Scope, api::LiveObject};

use crate::{
    StatusService,
    error_responses::{AmbiguousId, Busy},
    parameters::{ExplanationQuery, LogQuery, ObjectQuery},
};

/// Body of `POST /internal/why`.
#[derive(Debug, Serialize)]
struct ExplanationRequest<'a> {
    tenant: &'a task_model::TenantName,
    task: task_model::TaskId,
    healthy: bool,
}

/// Explain a task's health
///
/// Returns the objects that are not healthy, their pods, and the newest events about them.
#[utoipa::path(
    get, path = "/status/{id}/why", tag = "status", operation_id = "why",
    params(("id" = String, Path, description = "The task's id, its name, or the end of its id."), ExplanationQuery),
    responses(
        (status = 200, description = "A summary, and the objects that are not healthy.", body = serde_json::Value),
        Invalid,
        Denied,
        (status = 404, description = "The task does not exist, or was never applied."),
        AmbiguousId,
        Busy,
    ),
)]
pub async fn explain_health(
    State(service): State<StatusService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(ExplanationQuery { healthy }): Query<ExplanationQuery>,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Read)?;
    let key = service.find_existing_task(&caller, &id).await?;
    service
        .applier
        .post(
            "/internal/why",
            &ExplanationRequest {
                tenant: &key.tenant,
                task: key.id,
                healthy,
            },
        )
        .await
}

/// Get an object as the cluster has it
///
/// Returns its live fields without the values of Secrets, its pods with their ages and restarts, and its events.
#[utoipa::path(
    get, path = "/status/{id}/object", tag = "status", operation_id = "live_object",
    params(("id" = String, Path, description = "The task's id, its name, or the end of its id."), ObjectQuery),
    responses(
        (status = 200, description = "The object.", body = LiveObject),
        Invalid,
        Denied,
        (status = 404, description = "The task does not exist, was never applied, or has no such object."),
        AmbiguousId,
        Busy,
    ),
)]
pub async fn read_live_object(
    State(service): State<StatusService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(query): Query<ObjectQuery>,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Read)?;
    let key = service.find_existing_task(&caller, &id).await?;

    let wanted = serde_json::json!({
        "tenant": key.tenant,
        "task": key.id,
        "object": query.object,
        "namespace": query.namespace,
    });
    service.applier.post("/internal/object", &wanted).await
}

/// Get the logs of a task's pods
///
/// With several containers, each line starts with `pod/container: `. With `follow`, the response stays open for new
/// lines, also of pods that start later, until the task is deleted, all of its Jobs and pods have ended, or the token
/// is revoked. Nothing is sent while there are no new lines, so proxies need a long idle time-out. Logs cover 20
/// containers. If there are more, an extra line says so: at the end, or with `follow` at the beginning.
#[utoipa::path(
    get, path = "/status/{id}/logs", tag = "status", operation_id = "logs",
    params(("id" = String, Path, description = "The task's id, its name, or the end of its id."), LogQuery),
    responses(
        (status = 200, description = "The log lines.", body = String, content_type = "text/plain"),
        Invalid,
        Denied,
        (status = 404, description = "The task or the object does not exist."),
        AmbiguousId,
        (status = 422, description = "There are no pods, or none has the container."),
        Busy,
    ),
)]
pub async fn read_logs(
    State(service): State<StatusService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(query): Query<LogQuery>,
    idle_suspensions: IdleSuspensions,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Read)?;
    let mut pairs = query.to_pairs()?;

    let key = service.find_existing_task(&caller, &id).await?;
    pairs.extend([
        ("tenant", key.tenant.to_string()),
        ("task", key.id.to_string()),
    ]);
    let pairs: Vec<_> = pairs
        .iter()
        .map(|(name, value)| (*name, value.as_str()))
        .collect();

    let answer = service.applier.get_logs(&pairs, query.follow).await?;
    if !query.follow {
        return Ok(answer);
    }

    let access = service.context.access.clone();
    let stopping = service.context.stopping.clone();
    Ok(answer.map(|body| {
        let body = interrupt_on_revocation(interrupt_on_stop(body, stopping), access, &headers);
        idle_suspensions.suspend_limit_during(body)
    }))
}

impl StatusService {
    async fn find_existing_task(&self, caller: &Caller, id: &str) -> Result<TaskKey, HttpError> {
        let key = self.find_task(&caller.tenant.name, id).await?;
        self.read_status(&key)
            .await?
            .map(|_| key)
            .ok_or_else(|| FindError::missing(id).into())
    }
}
