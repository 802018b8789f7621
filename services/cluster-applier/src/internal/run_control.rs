//! Prepares and stops computations that the runner executes. The caller has checked that its tenant owns the task.

use axum::{
    Json,
    extract::{Request, State},
};
use bootstrap::{
    HttpError,
    http::{Path, Query, read_body},
};
use computation::SecretValues;
use pieces::Start;
use serde::Deserialize;
use task_model::{TaskId, TaskKey, TenantName, api::PodLimits};
use task_records::SealedSecrets;

use super::{Shared, convert_error, runs::storage_unavailable};

#[derive(Deserialize)]
pub(super) struct LimitsQuery {
    target: String,
}

/// Returns what the namespace of a tenant allows a pod.
pub(super) async fn read_limits(
    State(api): Shared,
    Path(tenant): Path<TenantName>,
    Query(LimitsQuery { target }): Query<LimitsQuery>,
) -> Result<Json<PodLimits>, HttpError> {
    let tenant = api
        .context
        .access
        .find_tenant(&tenant)
        .await
        .map_err(storage_unavailable)?;
    let found = tenant.zip(api.clusters.get_engine(&target));
    let (tenant, engine) =
        found.ok_or_else(|| HttpError::not_found("the tenant or the target does not exist"))?;

    let run_as = manifests::impersonated_user(&tenant);
    engine
        .read_pod_limits(tenant.default_namespace(), run_as.as_deref())
        .await
        .map(Json)
        .map_err(convert_error)
}

/// Encrypts and stores the secrets of a task.
pub(super) async fn store_secrets(
    State(api): Shared,
    Path((tenant, id)): Path<(TenantName, TaskId)>,
    request: Request,
) -> Result<(), HttpError> {
    let key = TaskKey { tenant, id };
    let body = read_body(request).await?;
    let SecretValues(mut values) = serde_json::from_slice(&body)
        .map_err(|_| HttpError::bad_request("invalid-json", "expected a JSON object with texts"))?;

    // Simulated servers have a key that everybody knows, and no program there could read a value.
    if api.servers.explain_simulation().is_some() {
        values
            .values_mut()
            .for_each(|value| *value = "simulated".to_owned());
    }

    let json = serde_json::to_vec(&values).expect("the names are texts");
    let secrets = SealedSecrets {
        names: values.into_keys().collect(),
        sealed: api.servers.seal(&key, json),
    };
    Ok(api
        .context
        .records
        .secrets()
        .put_secrets(&key, &secrets)
        .await?)
}

/// Asks for the end of a start.
pub(super) async fn request_stop(
    State(api): Shared,
    Path((id, start)): Path<(TaskId, Start)>,
) -> Result<(), HttpError> {
    let store = api
        .servers
        .open_run(id)
        .ok_or_else(|| HttpError::not_found("the computation has no storage"))?;
    store.request_stop(start).await.map_err(storage_unavailable)
}
