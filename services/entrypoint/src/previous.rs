//! `GET /yaml/{id}/previous`: finds the revision to revert to. A client cannot compare revisions itself, because it never
//! gets the values of their Secrets.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Denied, Invalid},
    },
};
use task_model::{access::Scope, api::PreviousRevision};

use crate::{EntrypointService, error_responses::AmbiguousId, task_reads::read_recent_history};

/// Find the revision to revert to
///
/// Returns the last healthy revision whose objects differ from those of the latest one.
#[utoipa::path(
    get, path = "/yaml/{id}/previous", tag = "tasks", operation_id = "find_previous",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    responses(
        (status = 200, description = "The revision, if there is one.", body = PreviousRevision),
        Invalid,
        Denied,
        (status = 404, description = "The task does not exist."),
        AmbiguousId,
    ),
)]
pub async fn find_previous(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<PreviousRevision>, HttpError> {
    caller.require_scope(Scope::Read)?;
    let key = service.task_finder(&caller.tenant.name).find(&id).await?;
    let (history, _) = read_recent_history(&service.context, &key).await?;
    Ok(Json(PreviousRevision {
        revision: history.find_previous(manifests::have_same_objects).await?,
    }))
}
