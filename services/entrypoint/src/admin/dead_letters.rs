//! Routes under `/dead-letters`, for messages that could not be handled.

use axum::{Json, extract::State, http::StatusCode};
use base64::{Engine, prelude::BASE64_STANDARD};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use contests::Batch;
use serde::Deserialize;
use task_model::{access::Scope, api::DeadLetter};
use utoipa::IntoParams;

use crate::EntrypointService;

/// Default number of dead letters in a response.
const DEFAULT_LIMIT: u16 = 100;
/// Maximum number of dead letters in a response.
const MAX_LIMIT: u16 = 1_000;

/// Query parameters of `GET /dead-letters`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct DeadLetterQuery {
    /// Maximum number of dead letters; 100 by default.
    #[param(value_type = Option<u16>, nullable = false, minimum = 1, maximum = 1000)]
    limit: Option<u16>,
}

fn show_letter(letter: messaging::DeadLetter) -> DeadLetter {
    let messaging::DeadLetter {
        id,
        kind,
        queue,
        reason,
        time,
        body,
    } = letter;
    let body = format_batch(&kind, &body).unwrap_or(body);
    DeadLetter {
        id,
        kind,
        queue,
        reason,
        time,
        body,
    }
}

/// Returns a batch of ballots as JSON; `None` if the message has another type or is damaged.
fn format_batch(kind: &str, body: &str) -> Option<String> {
    if kind != contests::batch::EVENT_TYPE {
        return None;
    }
    let body = BASE64_STANDARD.decode(body).ok()?;
    Some(Batch::decode(&body).ok()?.to_json())
}

/// List dead letters
#[utoipa::path(
    get, path = "/dead-letters", tag = "administration", operation_id = "list_dead_letters",
    params(DeadLetterQuery),
    responses(
        (status = 200, description = "Dead letters, oldest first.", body = Vec<DeadLetter>),
        Denied,
        Invalid,
    ),
)]
pub async fn list_dead_letters(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(query): Query<DeadLetterQuery>,
) -> Result<Json<Vec<DeadLetter>>, HttpError> {
    caller.require_scope(Scope::Admin)?;
    let limit = query.limit.unwrap_or(DEFAULT_LIMIT);
    if !(1..=MAX_LIMIT).contains(&limit) {
        return Err(HttpError::invalid_parameter("limit", "expected 1 to 1000"));
    }

    let letters = service.context.bus.list_dead_letters(limit.into()).await?;
    Ok(Json(letters.into_iter().map(show_letter).collect()))
}

/// Delete a dead letter
#[utoipa::path(
    delete, path = "/dead-letters/{id}", tag = "administration", operation_id = "drop_dead_letter",
    params(("id" = String, Path, description = "The message's id.")),
    responses(
        (status = 204, description = "Deleted."),
        Denied,
        Invalid,
        Absent,
    ),
)]
pub async fn delete_dead_letter(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<StatusCode, HttpError> {
    caller.require_scope(Scope::Admin)?;
    let deleted = service.context.bus.delete_dead_letter(&id).await?;
    log_change(deleted, &id, &caller, "dead letter deleted")
}

/// Requeue a dead letter
///
/// Returns the message to its queue, where it is handled like a new one.
#[utoipa::path(
    post, path = "/dead-letters/{id}/requeue", tag = "administration", operation_id = "requeue_dead_letter",
    params(("id" = String, Path, description = "The message's id.")),
    responses(
        (status = 204, description = "Returned to its queue."),
        (status = 409, description = "The queue of the message no longer exists."),
        Denied,
        Invalid,
        Absent,
    ),
)]
pub async fn requeue_dead_letter(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<StatusCode, HttpError> {
    caller.require_scope(Scope::Admin)?;
    let requeued = service.context.bus.requeue_dead_letter(&id).await?;
    log_change(requeued, &id, &caller, "dead letter requeued")
}

/// Logs a change of a dead letter. Returns 204, or 404 if the dead letter was not found.
fn log_change(
    found: bool,
    id: &str,
    caller: &Caller,
    event: &str,
) -> Result<StatusCode, HttpError> {
    if !found {
        return Err(HttpError::not_found(
            "dead letter not found; GET /dead-letters lists them",
        ));
    }
    tracing::info!(message.id = id, actor = caller.actor, "{event}");
    Ok(StatusCode::NO_CONTENT)
}

#[cfg(test)]
mod tests;
