//! `GET /queue`: the tasks whose pods run or wait.

use std::collections::BTreeSet;

use axum::{Json, body::Bytes, extract::State, http::Method};
use bootstrap::{
    ApplierClient, Caller, HttpError,
    http::{
        Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde::Deserialize;
use task_model::{TenantName, api::QueuedTask};
use utoipa::IntoParams;

use crate::{
    EntrypointService,
    error_responses::Busy,
    visible::{choose_tenant, require_tenant},
};

/// Number of tenants whose queues are read at the same time.
const CONCURRENT_TENANTS: usize = 4;

/// Query parameters of `GET /queue`.
#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct QueueQuery {
    /// Show only this tenant.
    #[param(value_type = Option<String>, nullable = false, pattern = "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$")]
    tenant: Option<TenantName>,
}

/// List what runs and waits
///
/// Returns the tasks with pods that run or wait, by tenant and in the order in which they get room. An administrator
/// sees all tenants.
#[utoipa::path(
    get, path = "/queue", tag = "tasks", operation_id = "queue",
    params(QueueQuery),
    responses((status = 200, description = "The tasks.", body = Vec<QueuedTask>), Denied, Invalid, Absent, Busy),
)]
pub async fn list_queue(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(query): Query<QueueQuery>,
) -> Result<Json<Vec<QueuedTask>>, HttpError> {
    let tenants = match choose_tenant(&caller, query.tenant)? {
        Some(name) => {
            require_tenant(&service.context.access, &name).await?;
            BTreeSet::from([name])
        }
        None => {
            // The tenant of `marea up` has no record.
            let stored = service
                .context
                .records
                .access()
                .list_tenants()
                .await?
                .into_iter()
                .map(|tenant| tenant.name);
            stored.chain([caller.tenant.name.clone()]).collect()
        }
    };

    let queues = stream::iter(tenants)
        .map(|name| read_queue(&service.applier, name))
        .buffered(CONCURRENT_TENANTS);
    Ok(Json(queues.try_concat().await?))
}

/// Returns a tenant's tasks with pods that run or wait.
pub(crate) async fn read_queue(
    applier: &ApplierClient,
    tenant: TenantName,
) -> Result<Vec<QueuedTask>, HttpError> {
    let path = ["queue", tenant.as_str()];
    bootstrap::read_answer(
        applier
            .call_storage(Method::GET, &path, &[], Bytes::new())
            .await?,
    )
    .await
}
