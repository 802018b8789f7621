//! `GET /yaml/{id}/history`: lists the revisions of a task with their senders, commits and new images.

use std::{collections::BTreeMap, sync::Arc};

use axum::{Json, extract::State};
use bootstrap::{
    Caller, Context, HttpError,
    http::{
        Path, Query,
        error_responses::{Denied, Invalid},
    },
};
use futures::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream};
use serde::Deserialize;
use task_history::{FindError, History, read_facts};
use task_model::{
    Revision, TaskKey, TaskStatus,
    access::Scope,
    api::{ContainerImage, HistoryEntry, HistoryPage, ImageChange},
    fact::CommandKind,
    status::{RevisionStatus, compute_status},
};
use utoipa::IntoParams;

use crate::{EntrypointService, error_responses::AmbiguousId, release_acts::read_acts_and_failure};

/// Revisions per page by default.
const DEFAULT_LIMIT: usize = 20;
/// Maximum number of revisions per page. The objects of each one are read.
const MAX_LIMIT: usize = 100;
/// Number of revisions whose objects are in memory at the same time.
const CONCURRENT_READS: usize = 4;

/// Query parameters of `GET /yaml/{id}/history`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct HistoryQuery {
    /// List only revisions below this one.
    #[param(value_type = Option<u32>, nullable = false)]
    before: Option<Revision>,
    /// Maximum number of revisions; by default 20.
    #[param(value_type = Option<u32>, nullable = false, minimum = 1, maximum = 100)]
    limit: Option<usize>,
}

/// List the revisions of a task
///
/// Returns time, sender, state, changed images, commit and message of each revision, newest first. Also says who has
/// approved, aborted or reverted it, and why it has failed.
#[utoipa::path(
    get, path = "/yaml/{id}/history", tag = "tasks", operation_id = "list_history",
    params(("id" = String, Path, description = "Id or name of the task, or the end of its id."), HistoryQuery),
    responses(
        (status = 200, description = "A page of revisions.", body = HistoryPage),
        Invalid,
        Denied,
        (status = 404, description = "The task does not exist."),
        AmbiguousId,
    ),
)]
pub async fn list_history(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(query): Query<HistoryQuery>,
) -> Result<Json<HistoryPage>, HttpError> {
    caller.require_scope(Scope::Read)?;
    let limit = query.limit.unwrap_or(DEFAULT_LIMIT);
    if !(1..=MAX_LIMIT).contains(&limit) {
        return Err(HttpError::invalid_parameter(
            "limit",
            format!("expected 1 to {MAX_LIMIT}"),
        ));
    }

    let context = &service.context;
    let key = service.task_finder(&caller.tenant.name).find(&id).await?;
    let history = History::read(&context.records, &key).await?;
    let last = history
        .last_revision()
        .ok_or_else(|| FindError::missing(&id))?;

    let count = history
        .existing_records_below(Revision::MAX)
        .filter(|(_, existing)| existing.command)
        .count();
    let status = read_status(context, &key, |status| {
        status.desired_revision >= last && status.revisions.len() >= count
    })
    .await?;
    let status = status.ok_or_else(|| FindError::missing(&id))?;
    let below = status
        .revisions
        .iter()
        .filter(|known| query.before.is_none_or(|before| known.revision < before));
    let listed: Vec<_> = below.take(limit).collect();

    let images = read_images(&history, &status, &listed).await?;
    let all_acts = try_join_all(listed.iter().map(|revision| {
        read_acts_and_failure(&context.records, &key, &history, &status, revision)
    }))
    .await?;

    let mut token_names = BTreeMap::new();
    let mut revisions = Vec::new();
    for (revision, (mut acts, failure)) in listed.into_iter().zip(all_acts) {
        let actor = match &revision.actor {
            Some(actor) => actor.clone(),
            None => history
                .command(revision.revision)
                .await?
                .map(|command| command.actor)
                .unwrap_or_default(),
        };
        for actor in acts.iter().map(|act| &act.actor).chain([&actor]) {
            if !token_names.contains_key(actor) {
                token_names.insert(
                    actor.clone(),
                    context.records.access().read_token_note(actor).await?,
                );
            }
        }
        for act in &mut acts {
            act.token_name = token_names[&act.actor].clone();
        }

        let earlier = find_predecessor(&status, revision).and_then(|earlier| images.get(&earlier));
        let own = images.get(&revision.revision);
        revisions.push(HistoryEntry {
            revision: revision.revision,
            time: revision
                .transitions
                .first()
                .map_or(status.created, |first| first.time),
            token_name: token_names.get(&actor).cloned().flatten(),
            actor,
            action: describe_action(revision),
            state: revision.state,
            reverted_to: status.find_automatic_revert(revision),
            live: status.live_revision == Some(revision.revision),
            images: compare_images(
                earlier.map_or(&[], Vec::as_slice),
                own.map_or(&[], Vec::as_slice),
            ),
            acts,
            failure,
            provenance: status.find_provenance(revision),
        });
    }

    let oldest = revisions.last().map(|oldest| oldest.revision);
    let next = oldest.filter(|oldest| history.existing_records_below(*oldest).next().is_some());
    Ok(Json(HistoryPage { revisions, next }))
}

/// Returns the stored status of a task if it is recent enough, or else the one that follows from the records.
pub async fn read_status(
    context: &Context,
    key: &TaskKey,
    is_recent: impl Fn(&TaskStatus) -> bool,
) -> Result<Option<Arc<TaskStatus>>, blobs::Error> {
    match context.states.read_status(key).await {
        Ok(Some(status)) if is_recent(&status) => return Ok(Some(status)),
        Ok(_) => {}
        Err(error) => {
            tracing::debug!(task.id = %key.id, %error, "state not read; computing it from the records")
        }
    }
    compute_status_from_records(context, key).await
}

/// Returns the status of a task without the state store.
pub async fn compute_status_from_records(
    context: &Context,
    key: &TaskKey,
) -> Result<Option<Arc<TaskStatus>>, blobs::Error> {
    Ok(compute_status(&read_facts(&context.records, key).await?).map(Arc::new))
}

/// Returns the images of the listed revisions and of their predecessors.
async fn read_images(
    history: &History<'_>,
    status: &TaskStatus,
    listed: &[&RevisionStatus],
) -> Result<BTreeMap<Revision, Vec<ContainerImage>>, blobs::Error> {
    let mut wanted = Vec::new();
    for revision in listed.iter().filter(|revision| revision.has_objects()) {
        wanted.push(revision.revision);
        if let Some(predecessor) = find_predecessor(status, revision) {
            wanted.push(predecessor);
        }
    }
    wanted.sort_unstable();
    wanted.dedup();

    let reads = stream::iter(wanted).map(|revision| async move {
        Ok((
            revision,
            history
                .rendered(revision)
                .await?
                .map(manifests::list_images)
                .unwrap_or_default(),
        ))
    });
    reads.buffer_unordered(CONCURRENT_READS).try_collect().await
}

/// Returns the revision whose objects this one has replaced.
fn find_predecessor(status: &TaskStatus, revision: &RevisionStatus) -> Option<Revision> {
    let mut earlier = status
        .revisions
        .iter()
        .filter(|other| other.revision < revision.revision);
    earlier
        .find(|other| other.has_objects() && !other.is_reverted())
        .map(|other| other.revision)
}

fn describe_action(revision: &RevisionStatus) -> String {
    match revision.command {
        CommandKind::Apply => "apply".to_owned(),
        CommandKind::Revert => revision
            .describe_revert()
            .unwrap_or_else(|| "revert".to_owned()),
        CommandKind::Delete => "delete".to_owned(),
    }
}

fn compare_images(earlier: &[ContainerImage], own: &[ContainerImage]) -> Vec<ImageChange> {
    let mut changes = Vec::new();
    for now in own {
        let mut before = earlier
            .iter()
            .filter(|other| other.object == now.object && other.container == now.container);
        // Objects in different namespaces can have the same name.
        if before.clone().all(|other| other.image != now.image) {
            changes.push(ImageChange {
                object: now.object.clone(),
                container: now.container.clone(),
                from: before.next().map(|other| other.image.clone()),
                to: now.image.clone(),
            });
        }
    }
    changes
}
