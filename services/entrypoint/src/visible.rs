//! Decides whose usage and queue a caller sees.

use bootstrap::{Access, Caller, HttpError};
use task_model::{TenantName, access::Scope};

/// Returns the tenant to show; `None` for all. Only an administrator sees other tenants.
pub fn choose_tenant(
    caller: &Caller,
    wanted: Option<TenantName>,
) -> Result<Option<TenantName>, HttpError> {
    match caller.require_scope(Scope::Admin) {
        Ok(()) => Ok(wanted),
        Err(refusal) if wanted.is_some_and(|name| name != caller.tenant.name) => Err(refusal),
        Err(_) => caller
            .require_scope(Scope::Read)
            .map(|()| Some(caller.tenant.name.clone())),
    }
}

/// Returns 404 unless the tenant exists.
pub async fn require_tenant(access: &Access, name: &TenantName) -> Result<(), HttpError> {
    let tenant = access.find_tenant(name).await?;
    tenant.map(drop).ok_or_else(|| tenant_not_found(name))
}

/// Returns the 404 for a tenant that does not exist.
pub fn tenant_not_found(name: &TenantName) -> HttpError {
    HttpError::not_found(format!("tenant `{name}` not found"))
}
