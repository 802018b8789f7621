//! Stores tenants. Each namespace belongs to only one. A new tenant gets no tokens of a deleted one with the same name,
//! and everything else only on request.
//!
//! A tenant's namespaces are claimed before its record is written. Until the record lists a namespace, another tenant
//! may take over the claim. So the claims are checked again after the write, and the record loses the namespaces that
//! another tenant has by then. A crash can leave a claim without a record. The same tenant can use that claim at once,
//! any other after a minute.

use std::sync::Arc;

use bootstrap::HttpError;
use jiff::Timestamp;
use task_model::{Problem, Tenant, TenantName, access::Token};
use task_records::{NamespaceClaim, Records};

use super::{owned_namespaces::read_namespaces, remains::TenantRetirement};

/// Reason why the namespaces could not be claimed.
enum Refusal {
    /// This namespace belongs to another tenant.
    Taken(String, HttpError),
    /// The store is unavailable.
    Failed(HttpError),
}

impl From<blobs::Error> for Refusal {
    fn from(error: blobs::Error) -> Self {
        Self::Failed(error.into())
    }
}

impl From<Refusal> for HttpError {
    fn from(refusal: Refusal) -> Self {
        let (Refusal::Taken(_, error) | Refusal::Failed(error)) = refusal;
        error
    }
}

/// Writes and deletes tenants, with the claims of their namespaces.
pub struct TenantRegistry {
    pub(super) records: Records,
    pub(super) retirement: Arc<TenantRetirement>,
}

impl TenantRegistry {
    /// Writes a tenant if no other tenant owns its namespaces. Returns true if the tenant existed before. It gets what
    /// deleted tenants have left only if `inherit_tasks` is true.
    pub async fn write_tenant(
        &self,
        tenant: &Tenant,
        inherit_tasks: bool,
    ) -> Result<bool, HttpError> {
        let before = read_namespaces(&self.records, &tenant.name).await?;
        let old_namespaces = before.as_deref().unwrap_or_default();
        if tenant
            .namespaces
            .iter()
            .any(|namespace| !old_namespaces.contains(namespace))
        {
            self.retirement.retire_missing_tenants().await?;
        }

        if before.is_none() {
            self.prepare_creation(&tenant.name, inherit_tasks).await?;
        }
        if !inherit_tasks {
            self.retirement
                .check_left_objects(tenant, old_namespaces)
                .await?;
        }

        self.claim_namespaces(tenant).await?;
        self.records.access().put_tenant(tenant).await?;
        self.verify_claims(tenant).await?;

        self.retirement.adopt_remains(&tenant.name).await?;
        self.release_namespaces(
            &tenant.name,
            old_namespaces
                .iter()
                .filter(|n| !tenant.namespaces.contains(n)),
        )
        .await?;
        Ok(before.is_some())
    }

    /// Separates a new tenant from a deleted one of the same name. Deletes the tokens that the deleted tenant has left.
    /// Unless `inherit_tasks` is true, also deletes the histories of its services, and refuses the name if it has left
    /// tasks, usage or contests.
    async fn prepare_creation(
        &self,
        name: &TenantName,
        inherit_tasks: bool,
    ) -> Result<(), HttpError> {
        let records = &self.records;
        let (deleted, remains, kept, tokens, histories) = tokio::try_join!(
            records.deleted_tenants().read(name),
            self.retirement.count_remains(name),
            records.deleted_tenants().list_kept_objects(name),
            records.access().list_tokens_of(name),
            records.version_histories().list(name)
        )?;

        // Checked after the lists were read: if another request has just created the tenant, they may contain its own
        // tasks, tokens and histories.
        if read_namespaces(&self.records, name).await?.is_some() {
            return Ok(());
        }
        if deleted.is_some_and(|deleted| deleted.is_purging) {
            let detail = format!(
                "the deleted tenant `{name}` is being purged; try again when that has finished"
            );
            return Err(HttpError::conflict("tenant-name-used", detail));
        }

        if !inherit_tasks {
            if remains.tasks > 0
                || remains.usage_days > 0
                || !remains.contests.is_empty()
                || !kept.is_empty()
            {
                return Err(name_used_error(name));
            }
            // `versions` deletes them only if it runs while the tenant does not exist.
            records.version_histories().delete(histories).await?;
        }

        Ok(self.delete_tokens(&tokens).await?)
    }

    async fn delete_tokens(&self, tokens: &[Token]) -> Result<(), blobs::Error> {
        for token in tokens {
            self.records.access().revoke_token(&token.id).await?;
        }
        Ok(())
    }

    /// Deletes a tenant with its tokens, and releases its namespaces.
    pub async fn delete_tenant(
        &self,
        name: &TenantName,
        namespaces: &[String],
    ) -> Result<(), HttpError> {
        self.delete_tokens(&self.records.access().list_tokens_of(name).await?)
            .await?;
        self.records.receivers().delete_receivers(name).await?;
        for namespace in namespaces {
            self.records.scaling().add_erasure(namespace).await?;
        }

        self.records.access().delete_tenant(name).await?;
        self.release_namespaces(name, namespaces.iter()).await
    }

    /// Claims all namespaces of a tenant, or none.
    async fn claim_namespaces(&self, tenant: &Tenant) -> Result<(), Refusal> {
        self.check_other_tenants(tenant).await?;

        let records = &self.records;
        let mut claimed = Vec::new();
        for namespace in &tenant.namespaces {
            let refusal = match records
                .namespaces()
                .claim_namespace(namespace, &tenant.name, Timestamp::now())
                .await
            {
                Ok(NamespaceClaim::Kept) => continue,
                Ok(NamespaceClaim::Claimed) => {
                    claimed.push(namespace);
                    continue;
                }
                Ok(NamespaceClaim::Taken(owner)) => taken_refusal(namespace, &owner),
                Ok(NamespaceClaim::BeingClaimed(owner)) => being_claimed_refusal(namespace, &owner),
                Err(error) => error.into(),
            };
            self.release_namespaces(&tenant.name, claimed.into_iter())
                .await
                .map_err(Refusal::Failed)?;
            return Err(refusal);
        }

        Ok(())
    }

    /// Checks that no other tenant has the namespaces. Claims alone do not show that, because tenants that an earlier
    /// version stored have no claims.
    async fn check_other_tenants(&self, tenant: &Tenant) -> Result<(), Refusal> {
        let records = &self.records;
        let names = records
            .access()
            .list_tenant_changes()
            .await?
            .into_iter()
            .map(|(name, _)| name);
        let valid = records.access().list_tenants().await?;
        let mut others = valid.iter().filter(|other| other.name != tenant.name);
        let shared =
            others.find_map(|t| Some((t, tenant.namespaces.iter().find(|n| t.owns_namespace(n))?)));
        if let Some((owner, namespace)) = shared {
            return Err(taken_refusal(namespace, &owner.name));
        }

        for name in names {
            let is_valid = valid.iter().any(|other| other.name == name);
            if name != tenant.name && !is_valid {
                self.check_invalid_tenant(&name, tenant).await?;
            }
        }
        Ok(())
    }

    /// Checks that `tenant` takes no namespace of a tenant whose record is invalid.
    async fn check_invalid_tenant(
        &self,
        invalid: &TenantName,
        tenant: &Tenant,
    ) -> Result<(), Refusal> {
        // The tenant may have been deleted in the meantime.
        let Some(owned) = read_namespaces(&self.records, invalid).await? else {
            return Ok(());
        };

        for namespace in &tenant.namespaces {
            if owned.contains(namespace) {
                return Err(taken_refusal(namespace, invalid));
            }
            // If the invalid tenant has no claims, its namespaces are unknown: it may have any that `tenant` has not
            // claimed.
            let holder = self
                .records
                .namespaces()
                .find_namespace_holder(namespace)
                .await?;
            if owned.is_empty() && holder.as_ref() != Some(&tenant.name) {
                return Err(unknown_owner_refusal(namespace, invalid));
            }
        }
        Ok(())
    }

    /// Claims the namespaces again, and withdraws those that another tenant has claimed in the meantime.
    async fn verify_claims(&self, tenant: &Tenant) -> Result<(), HttpError> {
        let records = &self.records;
        let mut stored = tenant.clone();

        let mut lost = None;
        while !stored.namespaces.is_empty() {
            match self.claim_namespaces(&stored).await {
                Ok(()) => break,
                Err(Refusal::Failed(error)) => return Err(error),
                Err(Refusal::Taken(namespace, error)) => {
                    stored.namespaces.retain(|n| *n != namespace);
                    lost = Some(error);
                    if stored.namespaces.is_empty() {
                        records.access().delete_tenant(&stored.name).await?;
                    } else {
                        records.access().put_tenant(&stored).await?;
                    }
                }
            }
        }

        lost.map_or(Ok(()), Err)
    }

    async fn release_namespaces(
        &self,
        tenant: &TenantName,
        namespaces: impl Iterator<Item = &String>,
    ) -> Result<(), HttpError> {
        for namespace in namespaces {
            self.records
                .namespaces()
                .release_namespace(namespace, tenant)
                .await?;
        }
        Ok(())
    }
}

fn name_used_error(name: &TenantName) -> HttpError {
    let detail = format!(
        "a deleted tenant had the name `{name}`, and its tasks, usage or contests are still stored; choose another name, \
         remove them with `marea tenant delete {name} --purge`, or give them to the new tenant: `?inherit_tasks=true`, \
         or `--inherit-tasks` on the command line"
    );
    HttpError::conflict("tenant-name-used", detail)
}

fn taken_refusal(namespace: &str, owner: &TenantName) -> Refusal {
    let detail = format!(
        "the namespace `{namespace}` already belongs to tenant `{owner}`; choose another, or remove it from `{owner}` \
         first"
    );
    create_refusal(namespace, detail)
}

fn being_claimed_refusal(namespace: &str, owner: &TenantName) -> Refusal {
    let detail = format!(
        "the namespace `{namespace}` is being claimed for tenant `{owner}`; try again in a minute, or choose another"
    );
    create_refusal(namespace, detail)
}

fn unknown_owner_refusal(namespace: &str, invalid: &TenantName) -> Refusal {
    let detail = format!(
        "the namespace `{namespace}` may belong to tenant `{invalid}`, whose stored record is invalid; replace or delete \
         `{invalid}` first"
    );
    create_refusal(namespace, detail)
}

fn create_refusal(namespace: &str, detail: String) -> Refusal {
    let problem = Problem::error("namespace_taken", detail.clone()).at("namespaces");
    Refusal::Taken(
        namespace.to_owned(),
        HttpError::conflict("namespace-taken", detail).with_problems(vec![problem]),
    )
}
