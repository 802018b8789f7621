//! Reads what a tenant has in the clusters: its namespaces, its tasks that run or wait, and what deleted ones have left.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{Json, extract::State};
use bootstrap::{
    HttpError,
    http::{self, Path},
};
use parking_lot::Mutex;
use task_model::{
    TaskKey, Tenant, TenantName,
    api::{KeptObjects, LeftObject, LeftState, NamespaceState, QueuedTask},
};

use super::{InternalApi, Shared, TIMEOUT, convert_error};

/// Time for which a tenant's queue is not read again. Everybody who follows a waiting run asks twice per second.
const QUEUE_AGE: Duration = Duration::from_secs(2);

/// The last queue of each tenant. Its lock lets one request at a time read the cluster.
#[derive(Default)]
pub(super) struct KnownQueues(
    Mutex<HashMap<TenantName, Arc<tokio::sync::Mutex<Option<KnownQueue>>>>>,
);

struct KnownQueue {
    read_at: Instant,
    tasks: Vec<QueuedTask>,
}

pub(super) async fn read_namespaces(
    State(api): Shared,
    http::Json(tenant): http::Json<Tenant>,
) -> Result<Json<Vec<NamespaceState>>, HttpError> {
    api.clusters
        .default_engine()
        .read_namespaces(&tenant)
        .await
        .map(Json)
        .map_err(convert_error)
}

pub(super) async fn find_left_objects(
    State(api): Shared,
    http::Json(kept): http::Json<KeptObjects>,
) -> Result<Json<Vec<LeftObject>>, HttpError> {
    visit_left_objects(&api, &kept, false).await
}

pub(super) async fn delete_left_objects(
    State(api): Shared,
    http::Json(kept): http::Json<KeptObjects>,
) -> Result<Json<Vec<LeftObject>>, HttpError> {
    visit_left_objects(&api, &kept, true).await
}

async fn visit_left_objects(
    api: &InternalApi,
    kept: &KeptObjects,
    deletes: bool,
) -> Result<Json<Vec<LeftObject>>, HttpError> {
    let Some(engine) = api.clusters.get_engine(&kept.target) else {
        let denied = kept.objects.iter().map(|object| LeftObject {
            object: object.clone(),
            target: kept.target.clone(),
            state: LeftState::Denied,
        });
        return Ok(Json(denied.collect()));
    };
    engine
        .find_left_objects(kept, deletes)
        .await
        .map(Json)
        .map_err(convert_error)
}

pub(super) async fn read_queue(
    State(api): Shared,
    Path(name): Path<TenantName>,
) -> Result<Json<Vec<QueuedTask>>, HttpError> {
    let Some(tenant) = api.context.access.find_tenant(&name).await? else {
        return Ok(Json(vec![]));
    };

    let slot = Arc::clone(api.known_queues.0.lock().entry(name).or_default());
    let read = async {
        let mut known = slot.lock().await;
        if let Some(known) = known
            .as_ref()
            .filter(|known| known.read_at.elapsed() < QUEUE_AGE)
        {
            return Ok(Json(known.tasks.clone()));
        }
        let tasks = list_queued_tasks(&api, &tenant).await?;
        *known = Some(KnownQueue {
            read_at: Instant::now(),
            tasks: tasks.clone(),
        });
        Ok(Json(tasks))
    };
    let answered = tokio::time::timeout(TIMEOUT, read).await;
    answered
        .map_err(|_| HttpError::unavailable("the cluster did not respond in time; try again"))?
}

async fn list_queued_tasks(
    api: &InternalApi,
    tenant: &Tenant,
) -> Result<Vec<QueuedTask>, HttpError> {
    let mut tasks = vec![];
    for engine in api.clusters.engines() {
        tasks.extend(engine.read_queue(tenant).await.map_err(convert_error)?);
    }

    for task in &mut tasks {
        let key = TaskKey {
            tenant: task.tenant.clone(),
            id: task.id,
        };
        let Some(status) = api.context.states.read_status(&key).await? else {
            continue;
        };
        task.name = Some(status.name.clone());
        task.person = status
            .revisions
            .first()
            .and_then(|revision| revision.actor.clone());
    }

    Ok(tasks)
}
