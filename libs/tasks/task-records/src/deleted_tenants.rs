//! What deleted tenants leave behind, and its removal.

use std::collections::BTreeSet;

use blobs::Error;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use task_model::{TaskId, TenantName, api::KeptObjects};

use crate::{Records, TENANT_CHANGES, keys};

/// A tenant that is deleted, but not purged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedTenant {
    /// Its name.
    pub name: TenantName,
    /// Time of the deletion.
    pub deleted: Timestamp,
    /// True once an administrator has asked to purge it.
    pub is_purging: bool,
    /// True if the purge has deleted contests, whose data `tally` erases.
    pub had_contests: bool,
}

fn deleted_key(name: &TenantName) -> String {
    format!("{}{name}", keys::DELETED_TENANTS)
}

fn kept_key(tenant: &TenantName, task: TaskId) -> String {
    format!("{}{tenant}/{task}", keys::KEPT_OBJECTS)
}

impl Records {
    /// Records that a tenant is deleted, unless that is recorded already.
    pub async fn create_deleted_tenant(&self, name: &TenantName) -> Result<(), Error> {
        let record = DeletedTenant {
            name: name.clone(),
            deleted: Timestamp::now(),
            is_purging: false,
            had_contests: false,
        };
        self.blobs
            .create_json(&deleted_key(name), &record)
            .await
            .map(drop)
    }

    /// Replaces the record of a deleted tenant.
    pub async fn put_deleted_tenant(&self, record: &DeletedTenant) -> Result<(), Error> {
        TENANT_CHANGES
            .announce(
                &*self.blobs,
                self.blobs.put_json(&deleted_key(&record.name), record),
            )
            .await
    }

    /// Returns the record of a deleted tenant.
    pub async fn read_deleted_tenant(
        &self,
        name: &TenantName,
    ) -> Result<Option<DeletedTenant>, Error> {
        self.blobs.read_json(&deleted_key(name)).await
    }

    /// Returns the records of all deleted tenants.
    pub async fn list_deleted_tenants(&self) -> Result<Vec<DeletedTenant>, Error> {
        self.read_all_under(keys::DELETED_TENANTS).await
    }

    /// Deletes the record of a deleted tenant, because it is purged or has an heir.
    pub async fn forget_deleted_tenant(&self, name: &TenantName) -> Result<(), Error> {
        self.blobs.delete(&deleted_key(name)).await
    }

    /// Records the objects that a deleted task has left in a cluster.
    pub async fn put_kept_objects(&self, kept: &KeptObjects) -> Result<(), Error> {
        self.blobs
            .put_json(&kept_key(&kept.tenant, kept.task), kept)
            .await
    }

    /// Returns these records of a tenant.
    pub async fn list_kept_objects(&self, tenant: &TenantName) -> Result<Vec<KeptObjects>, Error> {
        self.read_all_under(&format!("{}{tenant}/", keys::KEPT_OBJECTS))
            .await
    }

    /// Returns the number of days on which a tenant has usage.
    pub async fn count_usage_days(&self, tenant: &TenantName) -> Result<usize, Error> {
        let pages = self.list_with_tenant(keys::USAGE, tenant).await?;
        Ok(pages
            .iter()
            .filter_map(|key| key.split('/').nth(1))
            .collect::<BTreeSet<_>>()
            .len())
    }

    /// Returns the keys under a prefix that have the tenant after a time.
    async fn list_with_tenant(
        &self,
        prefix: &str,
        tenant: &TenantName,
    ) -> Result<Vec<String>, Error> {
        let keys = self
            .blobs
            .list(prefix, None, usize::MAX)
            .await?
            .into_iter()
            .map(|entry| entry.key);
        Ok(keys
            .filter(|key| key.split('/').nth(2) == Some(tenant.as_str()))
            .collect())
    }

    /// Deletes all records of a tenant whose tasks are purged, except the audit log and the record that it is deleted.
    pub async fn erase_tenant(&self, tenant: &TenantName) -> Result<(), Error> {
        for token in self.list_tokens_of(tenant).await? {
            self.revoke_token(&token.id).await?;
        }
        let revoked = format!("{}{tenant}/", keys::REVOKED_TOKENS);
        let ids = self.blobs.list(&revoked, None, usize::MAX).await?;
        let notes = ids
            .iter()
            .map(|entry| format!("{}{}", keys::REVOKED_NOTES, &entry.key[revoked.len()..]));
        self.blobs.delete_all(notes.collect()).await?;

        self.delete_receivers(tenant).await?;
        self.erase_namespace_claims(tenant).await?;
        self.blobs
            .delete_all(self.list_with_tenant(keys::EXPIRIES, tenant).await?)
            .await?;
        self.delete_usage(self.list_with_tenant(keys::USAGE, tenant).await?)
            .await?;
        self.delete_version_histories(self.list_version_histories(tenant).await?)
            .await?;

        let of_tasks = [
            keys::LOGS,
            keys::SECRETS,
            keys::TASK_KEYS,
            keys::FOLLOWS,
            keys::APPLICATIONS,
            keys::ANNOUNCED_TASKS,
        ];
        for prefix in of_tasks
            .into_iter()
            .chain([keys::REVOKED_TOKENS, keys::KEPT_OBJECTS])
        {
            self.blobs
                .delete_folder(&format!("{prefix}{tenant}/"))
                .await?;
        }

        for prefix in [
            keys::tasks_prefix(tenant),
            keys::names_prefix(tenant),
            keys::idempotency_prefix(tenant),
        ] {
            self.blobs.delete_folder(&prefix).await?;
        }
        Ok(())
    }
}
