//! What deleted tenants leave behind.

use std::sync::Arc;

use blobs::{Blobs, Error};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use task_model::{TaskId, TenantName, api::KeptObjects};

use crate::{TENANT_CHANGES, keys, listing::read_all_under};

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

/// Deleted tenants, and the objects that they have left.
pub struct DeletedTenantRecords {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl DeletedTenantRecords {
    /// Records that a tenant is deleted, unless that is recorded already.
    pub async fn create(&self, name: &TenantName) -> Result<(), Error> {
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
    pub async fn put(&self, record: &DeletedTenant) -> Result<(), Error> {
        TENANT_CHANGES
            .announce(
                &*self.blobs,
                self.blobs.put_json(&deleted_key(&record.name), record),
            )
            .await
    }

    /// Returns the record of a deleted tenant.
    pub async fn read(&self, name: &TenantName) -> Result<Option<DeletedTenant>, Error> {
        self.blobs.read_json(&deleted_key(name)).await
    }

    /// Returns the records of all deleted tenants.
    pub async fn list(&self) -> Result<Vec<DeletedTenant>, Error> {
        read_all_under(&self.blobs, keys::DELETED_TENANTS).await
    }

    /// Deletes the record of a deleted tenant, because it is purged or has an heir.
    pub async fn forget(&self, name: &TenantName) -> Result<(), Error> {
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
        read_all_under(&self.blobs, &format!("{}{tenant}/", keys::KEPT_OBJECTS)).await
    }
}
