//! Deletes the histories that the service `versions` has stored for a tenant. Only that service reads and writes them.

use blobs::Error;
use task_model::TenantName;

use crate::{Records, VERSION_CHANGES};

/// Prefix of the histories of all tenants.
pub const VERSION_HISTORIES: &str = "_versions/";

impl Records {
    /// Returns the keys of a tenant's histories.
    pub async fn list_version_histories(&self, tenant: &TenantName) -> Result<Vec<String>, Error> {
        let entries = self
            .blobs
            .list(&format!("{VERSION_HISTORIES}{tenant}/"), None, usize::MAX)
            .await?;
        Ok(entries.into_iter().map(|entry| entry.key).collect())
    }

    /// Deletes histories by their keys.
    pub async fn delete_version_histories(&self, keys: Vec<String>) -> Result<(), Error> {
        if keys.is_empty() {
            return Ok(());
        }
        VERSION_CHANGES
            .announce(&*self.blobs, self.blobs.delete_all(keys))
            .await
    }
}
