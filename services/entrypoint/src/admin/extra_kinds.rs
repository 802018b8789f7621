//! Completes the definitions of a tenant's extra kinds: kinds that only some tenants may use. cluster-applier looks
//! them up in the cluster.

use axum::{body::to_bytes, http::StatusCode};
use bootstrap::{ApplierClient, HttpError};
use task_history::KindDefinitions;
use task_model::Tenant;
use task_records::Records;

/// Maximum size of cluster-applier's response. Definitions are short.
const MAX_RESPONSE_BYTES: usize = 1 << 20;

/// Returns the tenant with complete definitions of its extra kinds. Asks the cluster only if the kinds have
/// changed, or the namespaces or the policy that they depend on.
pub async fn complete_extra_kinds(
    records: &Records,
    applier: &ApplierClient,
    tenant: Tenant,
) -> Result<Tenant, HttpError> {
    if tenant.list_granted_kinds().is_empty() && !tenant.cluster_wide {
        return Ok(Tenant {
            marea_namespace: None,
            ..tenant
        });
    }

    let before = match records.access().read_tenant(&tenant.name).await {
        // An administrator replaces the invalid record.
        Err(blobs::Error::Corrupt { .. }) => None,
        before => before?,
    };
    if before.is_some_and(|before| has_same_kinds(&before, &tenant)) {
        return Ok(tenant);
    }

    let KindDefinitions {
        kinds,
        problems,
        marea_namespace,
    } = look_up_kinds(applier, &tenant).await?;
    if !problems.is_empty() {
        return Err(
            HttpError::unprocessable("invalid-tenant", "the tenant is not valid")
                .with_problems(problems),
        );
    }
    Ok(Tenant {
        extra_kinds: kinds,
        marea_namespace: if tenant.cluster_wide {
            marea_namespace
        } else {
            None
        },
        ..tenant
    })
}

async fn look_up_kinds(
    applier: &ApplierClient,
    tenant: &Tenant,
) -> Result<KindDefinitions, HttpError> {
    let response = applier.post("/internal/kinds", tenant).await?;
    if response.status() != StatusCode::OK {
        return Err(cluster_unavailable());
    }

    let body = to_bytes(response.into_body(), MAX_RESPONSE_BYTES)
        .await
        .map_err(|_| cluster_unavailable())?;
    serde_json::from_slice(&body).map_err(|_| cluster_unavailable())
}

/// Compares the extra kinds, and the settings that their definitions depend on.
fn has_same_kinds(before: &Tenant, after: &Tenant) -> bool {
    before.extra_kinds == after.extra_kinds
        && before.list_granted_kinds() == after.list_granted_kinds()
        && before.namespaces == after.namespaces
        && before.policy == after.policy
        && (before.cluster_wide, &before.marea_namespace)
            == (after.cluster_wide, &after.marea_namespace)
}

fn cluster_unavailable() -> HttpError {
    HttpError::unavailable("the cluster cannot be asked for the kinds; try again")
}
