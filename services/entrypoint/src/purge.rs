//! `POST /yaml/{id}/purge`: removes the records, logs and state of a deleted task.

use axum::{extract::State, http::StatusCode};
use bootstrap::{
    Caller, Context, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use messaging::DeadLetter;
use task_history::{FindError, History};
use task_model::{Revision, TaskKey, access::Scope, api::KeptObjects};

use crate::{EntrypointService, reserved_tenants::is_reserved_tenant};

/// Number of tasks that are purged at the same time.
const CONCURRENT_PURGES: usize = 16;

/// Purge a task
///
/// Removes the manifests, history, crash logs and state of a task that is deleted (`ROLLED_BACK`). Its usage stays, and
/// so do objects that it has kept in the cluster.
#[utoipa::path(
    post, path = "/yaml/{id}/purge", tag = "tasks", operation_id = "purge",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id.")),
    responses(
        (status = 204, description = "The task is purged."),
        Invalid,
        Denied,
        Absent,
        (status = 409, description = "The task is not deleted."),
    ),
)]
pub async fn purge_task(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<StatusCode, HttpError> {
    caller.require_scope(Scope::Write)?;
    let key = service
        .task_finder(&caller.tenant.name)
        .find_to_change(&id)
        .await?;
    let records = &service.context.records;

    // A repeated request finds only the marker.
    if !records.purges().is_purged(key.id).await? {
        let history = History::read(records, &key).await?;
        let last = history
            .last_command()
            .await?
            .ok_or_else(|| FindError::missing(&id))?;
        if !history.is_deleted().await? {
            return Err(HttpError::conflict(
                "not-deleted",
                "the task is not deleted; delete it, and wait for the end",
            ));
        }
        records
            .audit_log()
            .add_entry(&caller.describe_change(
                "task.purged",
                &key.id.to_string(),
                last.name.as_str(),
            ))
            .await?;
    }

    purge_tasks(&service.context, vec![key]).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Purges those of the tasks that are deleted, or whose purge has begun. Returns the others.
pub async fn purge_tasks(context: &Context, keys: Vec<TaskKey>) -> Result<Vec<TaskKey>, HttpError> {
    let purges = stream::iter(keys)
        .map(|key| async move { Ok::<_, HttpError>((purge_one(context, &key).await?, key)) });
    let results: Vec<_> = purges
        .buffer_unordered(CONCURRENT_PURGES)
        .try_collect()
        .await?;
    let (purged, others): (Vec<_>, Vec<_>) =
        results.into_iter().partition(|(is_purged, _)| *is_purged);

    if !purged.is_empty() {
        let ids: Vec<String> = purged
            .into_iter()
            .map(|(_, key)| key.id.to_string())
            .collect();
        context
            .bus
            .delete_dead_letters(&|letter: &DeadLetter| {
                ids.iter().any(|id| letter.body.contains(id))
            })
            .await?;
    }
    Ok(others.into_iter().map(|(_, key)| key).collect())
}

async fn purge_one(context: &Context, key: &TaskKey) -> Result<bool, HttpError> {
    let records = &context.records;
    let history = History::read(records, key).await?;

    if !records.purges().is_purged(key.id).await? {
        if history.last_revision().is_some() && !history.is_deleted().await? {
            return Ok(false);
        }
        // The tenant's deletion must still find them.
        if let Some(kept) = find_kept_objects(&history).await?
            && !is_reserved_tenant(&key.tenant)
        {
            records.deleted_tenants().put_kept_objects(&kept).await?;
        }
        records.purges().mark_purged(key.id).await?;
    }

    let name = history.last_command().await?.map(|command| command.name);
    context.states.purge_task(key, name.as_ref()).await?;
    task_records::erase_task(records, key, name.as_ref()).await?;
    Ok(true)
}

/// Returns the objects that a deleted task has left in its cluster, if any.
pub async fn find_kept_objects(history: &History<'_>) -> Result<Option<KeptObjects>, blobs::Error> {
    let Some(last) = history.last_revision() else {
        return Ok(None);
    };
    let objects = history
        .outcome(last)
        .await?
        .map(|outcome| outcome.kept)
        .unwrap_or_default();
    if objects.is_empty() || !history.is_deleted().await? {
        return Ok(None);
    }

    let Some(deletion) = history.command(last).await? else {
        return Ok(None);
    };
    let mut extra_kinds = Vec::new();
    let mut used = Box::pin(
        history.reduce_rendered(history.accepted_below(Revision::MAX), |one| one.extra_kinds),
    );
    while let Some(kinds) = used.try_next().await? {
        let new: Vec<_> = kinds
            .into_iter()
            .filter(|kind| !extra_kinds.contains(kind))
            .collect();
        extra_kinds.extend(new);
    }

    Ok(Some(KeptObjects {
        target: history.read_target(&deletion).await?,
        run_as: history
            .newest_rendered(last)
            .await?
            .and_then(|newest| newest.run_as),
        extra_kinds,
        is_handed_over: deletion.options.keep_objects,
        tenant: deletion.tenant,
        task: deletion.task,
        objects,
    }))
}
