//! Deletes the histories that the service `versions` has stored for a tenant. Only that service reads and writes them.

use std::sync::Arc;

use blobs::{Blobs, Error};
use task_model::TenantName;

use crate::VERSION_CHANGES;

/// Prefix of the histories of all tenants.
pub const VERSION_HISTORIES: &str = "_versions/";

/// Histories of the version board.
pub struct VersionHistories {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl VersionHistories {
    /// Returns the keys of a tenant's histories.
    pub async fn list(&self, tenant: &TenantName) -> Result<Vec<String>, Error> {
        let entries = self
            .blobs
            .list(&format!("{VERSION_HISTORIES}{tenant}/"), None, usize::MAX)
            .await?;
        Ok(entries.into_iter().map(|entry| entry.key).collect())
    }

    /// Deletes histories by their keys.
    pub async fn delete(&self, keys: Vec<String>) -> Result<(), Error> {
        if keys.is_empty() {
            return Ok(());
        }
        VERSION_CHANGES
            .announce(&*self.blobs, self.blobs.delete_all(keys))
            .await
    }
}
