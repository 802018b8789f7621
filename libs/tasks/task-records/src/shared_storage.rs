//! The tenant that has the key of a storage for tasks, if that storage cannot give each task its own.

use std::sync::Arc;

use blobs::{Blobs, Error};
use task_model::TenantName;
use tls::SealingKey;

use crate::keys::STORAGE_TENANT;

/// Claim of a storage that has one key for all tasks.
pub struct SharedStorageClaim {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl SharedStorageClaim {
    /// Returns true if this tenant was the first to ask. The claim outlives the tenant, whose people still know the key.
    pub async fn claim(&self, tenant: &TenantName) -> Result<bool, Error> {
        // The record must not name a purged tenant. So it is an empty text that only this name decrypts.
        let name = SealingKey::derive(tenant.as_str(), STORAGE_TENANT);
        let mut claim: Option<String> = self.blobs.read_json(STORAGE_TENANT).await?;
        if claim.is_none() {
            self.blobs
                .create_json(STORAGE_TENANT, &name.seal(Vec::new()))
                .await?;
            claim = self.blobs.read_json(STORAGE_TENANT).await?;
        }
        Ok(claim.is_some_and(|claim| name.unseal(&claim).is_some()))
    }
}
