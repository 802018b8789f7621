//! Marks the tasks whose records are being removed.
//!
//! A purge begins with a marker that has only the task's id. With it, a sweep finishes an interrupted purge, and
//! services tell a late message from one whose records are lost.

use std::{collections::HashMap, sync::Arc};

use blobs::{Blobs, Error};
use jiff::Timestamp;
use task_model::TaskId;

use crate::{deletions::DeletionIndex, keys};

fn marker_key(id: TaskId) -> String {
    format!("{}{id}", keys::PURGED)
}

/// Markers of purged tasks.
pub struct PurgeMarkers {
    pub(crate) blobs: Arc<dyn Blobs>,
    pub(crate) deletions: DeletionIndex,
}

impl PurgeMarkers {
    /// Records that a task is being purged.
    pub async fn mark_purged(&self, id: TaskId) -> Result<(), Error> {
        self.deletions.note_deletion(id).await?;
        self.blobs.put_json(&marker_key(id), &true).await
    }

    /// Returns true if a task was purged within the last week.
    pub async fn is_purged(&self, id: TaskId) -> Result<bool, Error> {
        Ok(self.blobs.get(&marker_key(id)).await?.is_some())
    }

    /// Returns the marked tasks, with the times of their markers.
    pub(crate) async fn list_purged(&self) -> Result<HashMap<TaskId, Timestamp>, Error> {
        let entries = self.blobs.list(keys::PURGED, None, usize::MAX).await?;
        Ok(entries
            .iter()
            .filter_map(|entry| {
                Some((
                    entry.key[keys::PURGED.len()..].parse().ok()?,
                    entry.modified,
                ))
            })
            .collect())
    }

    /// Deletes the markers of tasks for which no message can be left.
    pub(crate) async fn unmark_purged(
        &self,
        ids: impl Iterator<Item = TaskId>,
    ) -> Result<(), Error> {
        self.blobs.delete_all(ids.map(marker_key).collect()).await
    }
}
