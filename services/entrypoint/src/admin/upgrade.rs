//! `/tenants/_upgrade`: the last step of an upgrade. Gateways of earlier versions send this path to `entrypoint`, and no
//! tenant can have such a name.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Query,
        error_responses::{Denied, Invalid},
    },
};
use task_model::{access::Scope, api::UpgradeState};
use task_records::ACCESS_CHANGES;

use crate::EntrypointService;

/// Show whether the upgrade is finished
#[utoipa::path(
    get, path = "/tenants/_upgrade", tag = "administration", operation_id = "read_upgrade",
    responses((status = 200, description = "The state of the upgrade.", body = UpgradeState), Denied, Invalid),
)]
pub async fn read_upgrade(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<UpgradeState>, HttpError> {
    caller.require_scope(Scope::Admin)?;
    let stored = service.context.records.read_upgrade().await?;
    Ok(Json(UpgradeState { finished: stored.unwrap_or_else(|| service.context.upgrade.is_finished()) }))
}

/// Finish the upgrade
///
/// Declares that no process of the previous version runs any more. The services then stop polling for its changes.
#[utoipa::path(
    put, path = "/tenants/_upgrade", tag = "administration", operation_id = "finish_upgrade",
    responses((status = 200, description = "Finished.", body = UpgradeState), Denied, Invalid),
)]
pub async fn finish_upgrade(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<UpgradeState>, HttpError> {
    caller.require_scope(Scope::Admin)?;

    // Without this mark, `ingest` would keep listing the tokens.
    ACCESS_CHANGES.renew(&*service.context.records.blobs()).await?;
    store_upgrade(&service, &caller, true).await
}

/// Reopen the upgrade
///
/// Prepares a return to the previous version. Takes effect in each service when it restarts.
#[utoipa::path(
    delete, path = "/tenants/_upgrade", tag = "administration", operation_id = "reopen_upgrade",
    responses((status = 200, description = "Reopened.", body = UpgradeState), Denied, Invalid),
)]
pub async fn reopen_upgrade(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<UpgradeState>, HttpError> {
    caller.require_scope(Scope::Admin)?;
    store_upgrade(&service, &caller, false).await
}

async fn store_upgrade(
    service: &EntrypointService,
    caller: &Caller,
    finished: bool,
) -> Result<Json<UpgradeState>, HttpError> {
    let records = &service.context.records;
    records.put_upgrade(finished).await?;

    let action = if finished { "upgrade.finished" } else { "upgrade.reopened" };
    caller.record_change(records, action, env!("CARGO_PKG_VERSION"), "").await;
    Ok(Json(UpgradeState { finished }))
}
