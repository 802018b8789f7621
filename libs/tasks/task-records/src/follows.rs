//! Last check of the repository that a task follows. It is deleted with the task.

use blobs::Error;
use task_model::{TaskKey, api::FollowStatus};

use crate::{Records, keys::FOLLOWS, skip_invalid};

fn follow_key(key: &TaskKey) -> String {
    format!("{FOLLOWS}{}/{}", key.tenant, key.id)
}

impl Records {
    /// Returns the last check; `None` if there is none, or if it is damaged.
    pub async fn read_follow(&self, key: &TaskKey) -> Result<Option<FollowStatus>, Error> {
        Ok(skip_invalid(self.blobs.read_json(&follow_key(key)).await)?.flatten())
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
