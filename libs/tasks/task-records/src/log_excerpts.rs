//! Last lines of a task's crashed containers. Unlike the records of its commands, they are deleted with the task.

use std::sync::Arc;

use blobs::{Blobs, Error};
use task_model::{LogExcerpt, LogExcerpts, Revision, TaskKey};

use crate::{keys, listing::skip_invalid};

/// Last lines of crashed containers.
pub struct LogExcerptRecords {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl LogExcerptRecords {
    /// Returns the excerpts of a task. Empty if there are none, or if they are damaged.
    pub async fn read(&self, key: &TaskKey) -> Result<LogExcerpts, Error> {
        Ok(
            skip_invalid(self.blobs.read_json(&keys::log_excerpts_key(key)).await)?
                .flatten()
                .unwrap_or_default(),
        )
    }

    /// Adds excerpts of a revision, and drops those of other revisions. Needs the lease of the task.
    pub async fn add(
        &self,
        key: &TaskKey,
        revision: Revision,
        newer: Vec<LogExcerpt>,
    ) -> Result<(), Error> {
        let mut excerpts = self.read(key).await?;
        excerpts.add(revision, newer);
        self.blobs
            .put_json(&keys::log_excerpts_key(key), &excerpts)
            .await
    }

    /// Deletes the excerpts of a task.
    pub async fn delete(&self, key: &TaskKey) -> Result<(), Error> {
        self.blobs.delete(&keys::log_excerpts_key(key)).await
    }
}
