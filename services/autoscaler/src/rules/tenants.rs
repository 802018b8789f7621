//! Limits of the tenants that own namespaces.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use bootstrap::{ChangeWatch, RecordsContext};
use task_model::Tenant;
use task_records::TENANT_CHANGES;

#[cfg(test)]
mod tests;

/// Time between two checks for changed tenants.
const MAX_AGE: Duration = Duration::from_secs(60);
/// Pause before the next attempt to read a limit that is still unknown. Until then, rules above the default limit are
/// not in force.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// Limits by namespace.
#[derive(Default)]
pub(super) struct TenantLimits {
    known: HashMap<String, KnownLimit>,
    changes: Option<ChangeWatch>,
    last_check: Option<Instant>,
}

#[derive(Clone, Copy)]
struct KnownLimit {
    /// Time at which the limit is read again; `None` until a tenant changes.
    expires: Option<Instant>,
    /// Maximum number of replicas of a workload; `None` if it could not be read yet.
    max_replicas: Option<u32>,
}

impl TenantLimits {
    /// Returns the maximum number of replicas that a tenant's rule may ask for. During an outage, it is the last known
    /// one or, if there is none, that of a new tenant.
    pub async fn find_max_replicas(&mut self, context: &RecordsContext, namespace: &str) -> u32 {
        self.expire_after_changes(context).await;

        // Also applies to a namespace without a tenant.
        let default = Tenant::local().max_replicas;
        let known = self.known.get(namespace).copied();
        if let Some(known) = known
            && known.expires.is_none_or(|expires| Instant::now() < expires)
        {
            return known.max_replicas.unwrap_or(default);
        }

        let read = read_max_replicas(context, namespace).await;
        let max_replicas = match &read {
            Ok(max_replicas) => Some(max_replicas.unwrap_or(default)),
            Err(error) => {
                // The frequent attempts after a first failure are not logged.
                if known.is_none_or(|known| known.max_replicas.is_some()) {
                    tracing::warn!(namespace, %error, "could not read the limits of a tenant; retrying");
                }
                known.and_then(|known| known.max_replicas)
            }
        };
        let max_age = if max_replicas.is_some() {
            MAX_AGE
        } else {
            RETRY_PAUSE
        };
        let expires = read.is_err().then(|| Instant::now() + max_age);
        self.known.insert(
            namespace.to_owned(),
            KnownLimit {
                expires,
                max_replicas,
            },
        );
        max_replicas.unwrap_or(default)
    }

    async fn expire_after_changes(&mut self, context: &RecordsContext) {
        if self.last_check.is_some_and(|at| at.elapsed() < MAX_AGE) {
            return;
        }
        self.last_check = Some(Instant::now());

        if self
            .changes
            .get_or_insert_with(|| context.watch_changes(TENANT_CHANGES))
            .may_have_changed()
            .await
        {
            for known in self.known.values_mut() {
                known.expires = self.last_check;
            }
        }
    }
}

/// Returns the limit of the tenant that owns a namespace, if there is one.
async fn read_max_replicas(
    context: &RecordsContext,
    namespace: &str,
) -> Result<Option<u32>, blobs::Error> {
    let Some(name) = context
        .records
        .namespaces()
        .find_namespace_holder(namespace)
        .await?
    else {
        return Ok(None);
    };
    Ok(context
        .access
        .find_tenant(&name)
        .await?
        .map(|tenant| tenant.max_replicas))
}
