//! Administration of tenants, tokens and dead letters.

mod audit_log;
mod dead_letters;
mod extra_kinds;
mod namespaces;
mod owned_namespaces;
mod remains;
mod tenant_purge;
mod tenant_use;
mod tenants;
mod tokens;

use std::sync::Arc;

use bootstrap::{ApplierClient, Context};
use contest_records::CatalogLog;
use utoipa_axum::{router::OpenApiRouter, routes};

use self::{namespaces::TenantRegistry, remains::TenantRetirement, tenant_purge::TenantPurger};
use crate::{EntrypointService, task_writer::TaskWriter};

/// The jobs that create, delete and purge tenants.
pub struct TenantAdministration {
    registry: TenantRegistry,
    retirement: Arc<TenantRetirement>,
    /// Also works in the background.
    pub purger: TenantPurger,
}

impl TenantAdministration {
    /// Creates the jobs, which share one copy of the catalog of contests.
    pub fn new(context: &Context, applier: &ApplierClient, writer: Arc<TaskWriter>) -> Self {
        let catalog = Arc::new(CatalogLog::new(&context.contest_records()));
        let retirement = Arc::new(TenantRetirement {
            context: context.clone(),
            applier: applier.clone(),
            catalog: catalog.clone(),
        });

        Self {
            registry: TenantRegistry {
                records: context.records.clone(),
                retirement: retirement.clone(),
            },
            purger: TenantPurger {
                context: context.clone(),
                applier: applier.clone(),
                catalog,
                retirement: retirement.clone(),
                writer,
            },
            retirement,
        }
    }
}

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
