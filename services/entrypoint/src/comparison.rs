//! `POST /yaml/{id}/comparison`: compares files with those of a revision. A client cannot do that itself, because it
//! never gets the values of Secrets.

use axum::{
    Json,
    extract::{Request, State},
};
use bootstrap::{
    Caller, HttpError,
    http::{Path, Query, error_responses::Denied},
};
use serde::Deserialize;
use task_model::{Action, Revision, access::Scope, api::FileComparison};
use utoipa::IntoParams;

use crate::{
    EntrypointService,
    error_responses::{AmbiguousId, BodyErrors, ManifestErrors},
    read::take_files,
    request_files::{process_files, read_files, redact_files},
    task_reads::read_recent_history,
};

/// Query parameters of `POST /yaml/{id}/comparison`.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ComparisonQuery {
    /// Revision to compare with.
    #[param(value_type = u32, minimum = 1, maximum = 999_999)]
    revision: Revision,
    /// Namespace of the objects that name none, as in a new revision.
    #[serde(default)]
    #[param(value_type = Option<String>, nullable = false)]
    namespace: String,
}

/// Compare files with a revision
///
/// Finds out whether files have the same objects as those that were sent for a revision. Needs the scope `write`,
/// because it also compares the values of Secrets, unless the task is deleted.
#[utoipa::path(
    post, path = "/yaml/{id}/comparison", tag = "tasks", operation_id = "compare_files",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), ComparisonQuery),
    request_body(
        description = "One file, or several files as multipart.",
        content((serde_json::Value = "application/yaml"), (crate::request_files::Files = "multipart/form-data")),
    ),
    responses(
        (status = 200, description = "The result.", body = FileComparison),
        ManifestErrors,
        Denied,
        (status = 404, description = "The task or the revision does not exist."),
        (status = 422, description = "The YAML is not valid, or a limit is exceeded."),
        AmbiguousId,
        BodyErrors,
    ),
)]
pub async fn compare_files(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(ComparisonQuery {
        revision,
        namespace,
    }): Query<ComparisonQuery>,
    request: Request,
) -> Result<Json<FileComparison>, HttpError> {
    caller.require_scope(Scope::Write)?;

    let key = service.task_finder(&caller.tenant.name).find(&id).await?;
    let sent = read_files(request).await?;
    let (history, last) = read_recent_history(&service.context, &key).await?;
    let Some(command) = history.command(revision).await? else {
        return Err(HttpError::not_found(format!(
            "revision {revision} not found; the latest is {}",
            last.revision
        )));
    };

    let (source, _) = history.follow_reverts(command).await?;
    // An earlier version has stored no namespace, and its tasks stay where they are.
    let is_moved = !source.options.namespace.is_empty() && source.options.namespace != namespace;
    let stored = take_files(source)?;
    if is_moved {
        return Ok(Json(FileComparison { same: false }));
    }

    let has_lost_secrets = last.action == Action::Delete;
    let count = stored.len();
    let same = process_files([stored, sent].concat(), move |mut files| {
        if has_lost_secrets {
            files = redact_files(files);
        }
        let (stored, sent) = files.split_at(count);
        manifests::contain_same_objects(stored, sent)
    })
    .await;
    Ok(Json(FileComparison { same }))
}
