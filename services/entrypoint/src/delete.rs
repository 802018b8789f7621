//! `DELETE /yaml/{id}`: deletes a task.

use axum::{extract::State, http::HeaderMap, response::Response};
use bootstrap::{
    Caller, HttpError,
    http::{Path, Query},
};
use task_model::{Action, Options, access::Scope, api::Accepted};

use crate::{
    EntrypointService,
    accepted::respond_accepted,
    command::Origin,
    error_responses::{ChangeErrors, CommandErrors},
    next_command::NextCommand,
    parameters::DeleteQuery,
    plan::DryRunResult,
};

/// Delete a task
///
/// Deletes the objects of the task, in any state, but keeps its volume claims and their generated Secrets. A task that
/// has not been applied yet is cancelled.
#[utoipa::path(
    delete, path = "/yaml/{id}", tag = "tasks", operation_id = "delete",
    params(
        ("id" = String, Path, description = "Id or name of the task, or the end of its id."),
        DeleteQuery,
        ("If-Match" = Option<String>, Header, description = "Revision that must be the latest one.", pattern = "^([0-9]{1,6}|\"[0-9]{1,6}\"|\\*)$", nullable = false),
        ("Idempotency-Key" = Option<String>, Header, description = "Within 24 h, a request with the same key counts as the same request.", min_length = 1, max_length = 255, pattern = "^[!-~]+$", nullable = false),
    ),
    responses(
        (status = 200, description = "Result of a dry run.", body = DryRunResult),
        (status = 202, description = "Stored and confirmed by a quorum. The task will be deleted.", body = Accepted, headers(("Location" = String, description = "Status of the task."))),
        (status = 400, description = "A parameter is not valid."),
        (status = 409, description = "Other requests are changing the task, or its objects cannot be kept."),
        (status = 422, description = "The idempotency key was used for another request."),
        CommandErrors,
        ChangeErrors,
    ),
)]
pub async fn delete_task(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(query): Query<DeleteQuery>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Write)?;

    let key = service
        .task_finder(&caller.tenant.name)
        .find_to_change(&id)
        .await?;
    let options = Options {
        keep_objects: query.keep_objects,
        prune_volumes: query.prune_volumes,
        prune_cluster_wide: query.prune_cluster_wide,
        ..Options::default()
    };
    let next = NextCommand::new(Action::Delete, options, &headers)?;

    if query.dry_run {
        return service.writer.plan_command(&caller, &key, next).await;
    }
    service
        .writer
        .add_command(&Origin::new(caller, &headers), &key, next)
        .await
        .map(respond_accepted)
}
