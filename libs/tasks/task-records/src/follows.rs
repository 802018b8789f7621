//! Last check of the repository that a task follows. It is deleted with the task.

use std::sync::Arc;

use blobs::{Blobs, Error};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use task_model::{TaskId, TaskKey, TenantName, api::FollowStatus};

use crate::{
    keys::FOLLOWS,
    listing::{CONCURRENT_READS, skip_invalid},
};

fn follow_key(key: &TaskKey) -> String {
    format!("{FOLLOWS}{}/{}", key.tenant, key.id)
}

/// Last checks of the repositories that tasks follow.
pub struct FollowRecords {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl FollowRecords {
    /// Returns the last check; `None` if there is none, or if it is damaged.
    pub async fn read_follow(&self, key: &TaskKey) -> Result<Option<FollowStatus>, Error> {
        Ok(skip_invalid(self.blobs.read_json(&follow_key(key)).await)?.flatten())
    }

    /// Returns the last check of each followed task of a tenant.
    pub async fn list_follows(
        &self,
        tenant: &TenantName,
    ) -> Result<Vec<(TaskId, FollowStatus)>, Error> {
        let listed = self
            .blobs
            .list(&format!("{FOLLOWS}{tenant}/"), None, usize::MAX)
            .await?;
        let ids: Vec<TaskId> = listed
            .iter()
            .filter_map(|blob| blob.key.rsplit('/').next()?.parse().ok())
            .collect();

        let reads = ids.into_iter().map(|id| async move {
            let status = self
                .read_follow(&TaskKey {
                    tenant: tenant.clone(),
                    id,
                })
                .await?;
            Ok::<_, Error>(status.map(|status| (id, status)))
        });
        let found: Vec<_> = stream::iter(reads)
            .buffered(CONCURRENT_READS)
            .try_collect()
            .await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// Replaces the last check.
    pub async fn put_follow(&self, key: &TaskKey, status: &FollowStatus) -> Result<(), Error> {
        self.blobs.put_json(&follow_key(key), status).await
    }

    /// Deletes the last check.
    pub async fn delete_follow(&self, key: &TaskKey) -> Result<(), Error> {
        self.blobs.delete(&follow_key(key)).await
    }
}
