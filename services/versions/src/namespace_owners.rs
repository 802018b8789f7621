//! Owners of namespaces. A tenant sees only the workloads in its own.

use std::collections::HashMap;

use blobs::Error;
use jiff::Timestamp;
use parking_lot::RwLock;
use task_model::{Tenant, TenantName};
use task_records::Records;

#[cfg(test)]
mod tests;

/// Tenant of the namespaces that no other tenant has, where services run with tokens.
const PLATFORM: &str = "platform";

/// Tenant of each namespace.
#[derive(Debug)]
pub struct NamespaceOwners {
    tenants: HashMap<String, TenantName>,
    /// Owner of all other namespaces.
    other: TenantName,
    /// Last change of each tenant. `None` until the tenants were read. Until then, no namespace has a known owner.
    changes: Option<Vec<(TenantName, Timestamp)>>,
}

impl NamespaceOwners {
    /// Creates owners that are not known yet. If requests need no token, the local tenant has every namespace without
    /// another tenant.
    pub fn new(is_local: bool) -> Self {
        let other = if is_local {
            Tenant::local().name
        } else {
            PLATFORM.parse().expect("`platform` is a label")
        };
        Self {
            tenants: HashMap::new(),
            other,
            changes: None,
        }
    }

    /// Replaces the tenants. `owned` has each of their namespaces, and `changes` the last change of each tenant.
    pub fn replace_tenants(
        &mut self,
        owned: Vec<(String, TenantName)>,
        changes: Vec<(TenantName, Timestamp)>,
    ) {
        (self.tenants, self.changes) = (owned.into_iter().collect(), Some(changes));
    }

    /// Returns the tenant of a namespace. `None` while the tenants are unknown.
    pub fn find_owner(&self, namespace: &str) -> Option<&TenantName> {
        self.changes.as_ref()?;
        Some(self.tenants.get(namespace).unwrap_or(&self.other))
    }

    /// Returns every tenant that may have workloads.
    pub fn tenants(&self) -> impl Iterator<Item = &TenantName> {
        self.changes
            .iter()
            .flatten()
            .map(|(tenant, _)| tenant)
            .chain([&self.other])
    }
}

/// Reads the tenants if any of them has changed. Returns true if so.
///
/// # Errors
/// If the records do not answer.
pub async fn refresh_owners(
    owners: &RwLock<NamespaceOwners>,
    records: &Records,
) -> Result<bool, Error> {
    let changes = records.access().list_tenant_changes().await?;
    if owners.read().changes.as_ref() == Some(&changes) {
        return Ok(false);
    }
    let owned = list_owned_namespaces(records, &changes).await?;
    owners.write().replace_tenants(owned, changes);
    Ok(true)
}

/// Lists the namespaces of all tenants in `changes`, each with its tenant.
async fn list_owned_namespaces(
    records: &Records,
    changes: &[(TenantName, Timestamp)],
) -> Result<Vec<(String, TenantName)>, Error> {
    let tenants = records.access().list_tenants().await?;
    let mut known: HashMap<_, _> = tenants
        .into_iter()
        .map(|tenant| (tenant.name, tenant.namespaces))
        .collect();

    let mut owned = Vec::new();
    for (name, _) in changes {
        let namespaces = match known.remove(name) {
            Some(namespaces) => namespaces,
            // The tenant's record is invalid. Without its claims, its workloads would appear on another board.
            None => records.namespaces().list_claimed_namespaces(name).await?,
        };
        owned.extend(
            namespaces
                .into_iter()
                .map(|namespace| (namespace, name.clone())),
        );
    }

    Ok(owned)
}
