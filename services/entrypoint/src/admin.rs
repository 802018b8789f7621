//! Administration of tenants, tokens and dead letters.

mod audit_log;
mod dead_letters;
mod extra_kinds;
mod namespaces;
mod remains;
mod tenant_purge;
mod tenant_use;
mod tenants;
mod tokens;

use utoipa_axum::{router::OpenApiRouter, routes};

use crate::EntrypointService;

/// Returns the administrative routes. All require the scope `admin`.
pub fn routes() -> OpenApiRouter<EntrypointService> {
    OpenApiRouter::new()
        .routes(routes!(tenants::list_tenants))
        .routes(routes!(
            tenants::get_tenant,
            tenants::put_tenant,
            tenants::delete_tenant
        ))
        .routes(routes!(remains::list_remains))
        .routes(routes!(tenant_purge::purge_tenant))
        .routes(routes!(tenant_use::read_use))
        .routes(routes!(audit_log::read_audit_log))
        .routes(routes!(tokens::list_tokens, tokens::create_token))
        .routes(routes!(tokens::revoke_token))
        .routes(routes!(dead_letters::list_dead_letters))
        .routes(routes!(dead_letters::delete_dead_letter))
        .routes(routes!(dead_letters::requeue_dead_letter))
}
