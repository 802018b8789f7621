//! Claims namespaces. A namespace belongs to a single tenant.
//!
//! Like claims of names, those of a namespace are numbered records that are created once, and the last one is valid. A
//! claim counts only if the tenant's record lists the namespace. Other claims were left by a crash, and may be taken
//! over after [`CLAIM_TAKEOVER_AGE`].
//!
//! Checking the other tenants would not be enough, because one of them may be written at the same moment. A tenant
//! without claims is found by its record, and claims its namespaces when it is stored again.

use std::sync::Arc;

use blobs::{Blobs, Error, json::encode};
use futures::{StreamExt, TryStreamExt, stream};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use task_model::{Tenant, TenantName};

use crate::{
    access::AccessRecords,
    keys,
    listing::{CONCURRENT_READS, skip_invalid},
};

/// Maximum number of attempts to claim a namespace while others claim it too.
const MAX_ATTEMPTS: usize = 8;

/// Age after which others may take over an unconfirmed claim. The claim of a namespace is confirmed by the tenant's
/// record, and that of a task's name by a stored command. Longer than any request takes.
pub const CLAIM_TAKEOVER_AGE: SignedDuration = SignedDuration::from_secs(60);

/// Result of claiming a namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NamespaceClaim {
    /// The namespace now belongs to the tenant.
    Claimed,
    /// The namespace already belonged to the tenant.
    Kept,
    /// The namespace belongs to another tenant.
    Taken(TenantName),
    /// Another tenant has just claimed the namespace, but the tenant's record is not stored yet.
    BeingClaimed(TenantName),
}

/// Stored claim of a namespace.
#[derive(Serialize, Deserialize)]
struct StoredNamespaceClaim {
    /// Tenant that has the namespace. `None` if the namespace was released.
    tenant: Option<TenantName>,
}

/// Last claim of a namespace.
struct LastNamespaceClaim {
    number: u32,
    holder: Option<TenantName>,
    made: Timestamp,
}

/// Claims of namespaces.
pub struct NamespaceClaims {
    pub(crate) blobs: Arc<dyn Blobs>,
    pub(crate) access: AccessRecords,
}

impl NamespaceClaims {
    /// Claims a namespace for a tenant, as of `now`. Repeated claims of the same tenant succeed.
    pub async fn claim_namespace(
        &self,
        namespace: &str,
        tenant: &TenantName,
        now: Timestamp,
    ) -> Result<NamespaceClaim, Error> {
        for _ in 0..MAX_ATTEMPTS {
            let last = self.read_last_namespace_claim(namespace).await?;
            if let Some(LastNamespaceClaim {
                holder: Some(holder),
                made,
                ..
            }) = &last
            {
                if holder == tenant {
                    return Ok(NamespaceClaim::Kept);
                }
                if self
                    .access
                    .read_tenant(holder)
                    .await?
                    .is_some_and(|t| lists_namespace(&t, namespace))
                {
                    return Ok(NamespaceClaim::Taken(holder.clone()));
                }
                if now.duration_since(*made) <= CLAIM_TAKEOVER_AGE {
                    return Ok(NamespaceClaim::BeingClaimed(holder.clone()));
                }
            }

            let number = last.map_or(0, |last| last.number) + 1;
            // `self.create` would also return `true` for an identical claim of another request, but callers must know
            // which request made the claim.
            if self
                .blobs
                .create(
                    &keys::namespace_claim_key(namespace, number),
                    encode(&new_claim(Some(tenant))),
                )
                .await?
            {
                return Ok(NamespaceClaim::Claimed);
            }
        }

        Err(Error::Unavailable(format!(
            "the namespace `{namespace}` is being claimed by others; try again"
        )))
    }

    /// Returns the tenant with the last claim of a namespace, even if the tenant's record does not list the namespace.
    pub async fn find_namespace_holder(
        &self,
        namespace: &str,
    ) -> Result<Option<TenantName>, Error> {
        Ok(self
            .read_last_namespace_claim(namespace)
            .await?
            .and_then(|last| last.holder))
    }

    /// Returns the namespaces whose last claim is that of the tenant, even if the tenant's record does not list them.
    /// Reads the claims of all tenants.
    pub async fn list_claimed_namespaces(&self, tenant: &TenantName) -> Result<Vec<String>, Error> {
        let claims = self.blobs.list(keys::NAMESPACES, None, usize::MAX).await?;
        let mut namespaces: Vec<String> = claims
            .iter()
            .filter_map(|claim| {
                let (namespace, _) = claim.key.strip_prefix(keys::NAMESPACES)?.split_once('/')?;
                Some(namespace.to_owned())
            })
            .collect();
        namespaces.dedup();
        let reads = namespaces.into_iter().map(|namespace| async move {
            let holder = self.find_namespace_holder(&namespace).await?;
            Ok::<_, Error>((holder.as_ref() == Some(tenant)).then_some(namespace))
        });
        let claimed: Vec<_> = stream::iter(reads)
            .buffered(CONCURRENT_READS)
            .try_collect()
            .await?;
        Ok(claimed.into_iter().flatten().collect())
    }

    /// Releases a namespace if the tenant still has it. Adds a claim without a tenant instead of deleting the last
    /// claim, whose number could then be used twice.
    pub async fn release_namespace(
        &self,
        namespace: &str,
        tenant: &TenantName,
    ) -> Result<(), Error> {
        match self.read_last_namespace_claim(namespace).await? {
            Some(LastNamespaceClaim {
                number,
                holder: Some(holder),
                ..
            }) if holder == *tenant => self
                .blobs
                .create_json(
                    &keys::namespace_claim_key(namespace, number + 1),
                    &new_claim(None),
                )
                .await
                .map(drop),
            _ => Ok(()),
        }
    }

    /// Removes a deleted tenant from all claims, and deletes those of the namespaces that nobody has claimed since.
    pub(crate) async fn erase_namespace_claims(&self, tenant: &TenantName) -> Result<(), Error> {
        let all = self.blobs.list(keys::NAMESPACES, None, usize::MAX).await?;
        for claims in
            all.chunk_by(|one, other| one.key.split('/').nth(2) == other.key.split('/').nth(2))
        {
            let mut holders = Vec::new();
            for claim in claims {
                let stored = skip_invalid(
                    self.blobs
                        .read_json::<StoredNamespaceClaim>(&claim.key)
                        .await,
                )?;
                holders.push(stored.flatten().and_then(|stored| stored.tenant));
            }

            let Some(own) = holders
                .iter()
                .rposition(|holder| holder.as_ref() == Some(tenant))
            else {
                continue;
            };
            if holders[own + 1..].iter().all(Option::is_none) {
                // The tenant's claim goes last, so that a repetition finds the others.
                let mut others: Vec<String> =
                    claims.iter().map(|claim| claim.key.clone()).collect();
                let own = others.remove(own);
                self.blobs.delete_all(others).await?;
                self.blobs.delete(&own).await?;
                continue;
            }

            for (claim, _) in claims
                .iter()
                .zip(&holders)
                .filter(|(_, holder)| holder.as_ref() == Some(tenant))
            {
                self.blobs.put_json(&claim.key, &new_claim(None)).await?;
            }
        }
        Ok(())
    }

    async fn read_last_namespace_claim(
        &self,
        namespace: &str,
    ) -> Result<Option<LastNamespaceClaim>, Error> {
        let claims = self
            .blobs
            .list(&keys::namespace_claims_prefix(namespace), None, usize::MAX)
            .await?;
        let Some(entry) = claims.last() else {
            return Ok(None);
        };
        let Some(number) = entry
            .key
            .rsplit('/')
            .next()
            .and_then(|number| number.parse().ok())
        else {
            return Ok(None);
        };

        let claim = self
            .blobs
            .read_json::<StoredNamespaceClaim>(&entry.key)
            .await?;
        Ok(claim.map(|claim| LastNamespaceClaim {
            number,
            holder: claim.tenant,
            made: entry.modified,
        }))
    }
}

fn new_claim(tenant: Option<&TenantName>) -> StoredNamespaceClaim {
    StoredNamespaceClaim {
        tenant: tenant.cloned(),
    }
}

fn lists_namespace(tenant: &Tenant, namespace: &str) -> bool {
    tenant.namespaces.iter().any(|own| own == namespace)
}
