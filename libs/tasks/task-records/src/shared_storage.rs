//! The tenant that has the key of a storage for tasks, if that storage cannot give each task its own.

use blobs::Error;
use task_model::TenantName;
use tls::SealingKey;

use crate::{Records, keys::STORAGE_TENANT};

impl Records {
    /// Returns true if this tenant was the first to ask. The claim outlives the tenant, whose people still know the key.
    pub async fn claim_shared_storage(&self, tenant: &TenantName) -> Result<bool, Error> {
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
