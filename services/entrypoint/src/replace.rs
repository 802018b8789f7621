//! `PUT /yaml/{id}`: submits a new revision, or reverts to an earlier one.

use axum::{
    extract::{Request, State},
    response::Response,
};
use bootstrap::{
    Caller, HttpError,
    http::{Path, Query, read_body},
};
use task_model::{Action, Revision, access::Scope, api::Accepted};

use crate::{
    EntrypointService,
    accepted::respond_accepted,
    command::Origin,
    error_responses::{BodyErrors, ChangeErrors, CommandErrors, ManifestErrors},
    next_command::NextCommand,
    parameters::ReplaceQuery,
    plan::DryRunResult,
    request_files::read_files,
    secrets::require_key_for_secrets,
};

/// Submit a new revision or revert
///
/// With a body, creates the task's next revision. With `?revision=` and no body, reverts to that revision.
#[utoipa::path(
    put, path = "/yaml/{id}", tag = "tasks", operation_id = "replace",
    params(
        ("id" = String, Path, description = "Id or name of the task, or the end of its id."),
        ReplaceQuery,
        ("If-Match" = Option<String>, Header, description = "Revision that must be the latest one.", pattern = "^([0-9]{1,6}|\"[0-9]{1,6}\"|\\*)$", nullable = false),
        ("Idempotency-Key" = Option<String>, Header, description = "Within 24 h, a request with the same key, parameters and body counts as the same request.", min_length = 1, max_length = 255, pattern = "^[!-~]+$", nullable = false),
    ),
    request_body(
        description = "One file, or several files as multipart; no body with `?revision=`.",
        content((serde_json::Value = "application/yaml"), (crate::request_files::Files = "multipart/form-data")),
    ),
    responses(
        (status = 200, description = "Result of a dry run.", body = DryRunResult),
        (status = 202, description = "Stored and confirmed by a quorum. The command will run.", body = Accepted, headers(("Location" = String, description = "Status of the task."))),
        ManifestErrors,
        (status = 409, description = "The task is being deleted, is in another cluster than `target`, or is being changed by other requests."),
        (status = 422, description = "The YAML is not valid, a limit is exceeded, the revision cannot be reverted to, or the idempotency key was used for another request."),
        CommandErrors,
        BodyErrors,
        ChangeErrors,
    ),
)]
pub async fn replace_task(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(query): Query<ReplaceQuery>,
    request: Request,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Write)?;
    let options = query.revision_options(&service.targets)?;
    let key = service
        .task_finder(&caller.tenant.name)
        .find_to_change(&id)
        .await?;

    let headers = request.headers().clone();
    let origin = Origin::new(caller, &headers);
    let action = match query.revision {
        Some(to) => read_revert(request, to).await?,
        None => Action::Apply {
            sources: require_key_for_secrets(&service.context.records, read_files(request).await?)
                .await?,
        },
    };
    let next = NextCommand::new(action, options, &headers)?;

    if query.dry_run {
        return service
            .writer
            .plan_command(&origin.caller, &key, next)
            .await;
    }
    service
        .writer
        .add_command(&origin, &key, next)
        .await
        .map(respond_accepted)
}

async fn read_revert(request: Request, to: Revision) -> Result<Action, HttpError> {
    if to == 0 {
        return Err(HttpError::invalid_parameter(
            "revision",
            "expected 1 or more",
        ));
    }
    if read_body(request).await?.is_empty() {
        return Ok(Action::Revert { to });
    }
    Err(HttpError::bad_request(
        "unexpected-body",
        "expected no body with `?revision=`; remove one of them",
    ))
}
