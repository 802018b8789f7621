//! `GET /tenants/{name}/use`: how much of its limits a tenant uses.

use axum::{Json, extract::State};
use bootstrap::{
    ApplierClient, Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use task_model::{
    Tenant, TenantName,
    access::Scope,
    api::{NamespaceState, TenantUse},
};

use crate::{EntrypointService, visible::tenant_not_found};

/// Get what a tenant uses
///
/// Returns the number of its tasks, this month's usage, and its namespaces with their quotas.
#[utoipa::path(
    get, path = "/tenants/{name}/use", tag = "administration", operation_id = "read_tenant_use",
    params(("name" = String, Path, description = "Name of the tenant.")),
    responses((status = 200, description = "Its use.", body = TenantUse), Denied, Invalid, Absent),
)]
pub async fn read_use(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(name): Path<TenantName>,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<TenantUse>, HttpError> {
    caller.require_scope(Scope::Admin)?;

    let tenant = service
        .context
        .records
        .access()
        .read_tenant(&name)
        .await?
        .ok_or_else(|| tenant_not_found(&name))?;
    let (tasks, month) = tokio::try_join!(
        service.quotas.count_tasks(&name),
        service.accounting.report_month(&name)
    )?;
    let (namespaces, cluster_problem) = match read_namespace_states(&service.applier, &tenant).await
    {
        Ok(namespaces) => (namespaces, None),
        Err(error) => (vec![], Some(error.detail().to_owned())),
    };

    Ok(Json(TenantUse {
        tasks: tasks as u64,
        month,
        namespaces,
        cluster_problem,
    }))
}

async fn read_namespace_states(
    applier: &ApplierClient,
    tenant: &Tenant,
) -> Result<Vec<NamespaceState>, HttpError> {
    bootstrap::read_answer(applier.post("/internal/namespaces", tenant).await?).await
}
