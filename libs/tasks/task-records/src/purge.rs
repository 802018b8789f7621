//! Removes the records of deleted tasks, and old revisions of others.
//!
//! A purge begins with a marker that has only the task's id. With it, a sweep finishes an interrupted purge, and
//! services tell a late message from one whose records are lost.

use std::collections::HashMap;

use blobs::Error;
use jiff::Timestamp;
use task_model::{Revision, TaskId, TaskKey, TaskName};

use crate::{Records, keys};

fn marker_key(id: TaskId) -> String {
    format!("{}{id}", keys::PURGED)
}

impl Records {
    /// Records that a task is being purged.
    pub async fn mark_purged(&self, id: TaskId) -> Result<(), Error> {
        self.note_deletion(id).await?;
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

    /// Deletes all records of a marked task. Its last command goes last, so that a repetition still finds its name.
    pub async fn erase_task(&self, key: &TaskKey, name: Option<&TaskName>) -> Result<(), Error> {
        if let Some(name) = name {
            self.erase_name_claims(key, name).await?;
        }

        let single = [
            keys::LOGS,
            keys::SECRETS,
            keys::FOLLOWS,
            keys::ANNOUNCED_TASKS,
        ];
        self.blobs
            .delete_all(
                single
                    .map(|prefix| format!("{prefix}{}/{}", key.tenant, key.id))
                    .into(),
            )
            .await?;
        self.delete_task_keys(key).await?;

        let last = self
            .list_existing_records(key)
            .await?
            .into_keys()
            .next_back()
            .unwrap_or_default();
        self.delete_revisions(key, |revision| revision < last)
            .await?;
        self.delete_revisions(key, |_| true).await
    }

    /// Deletes the selected revisions of a task. The commands go first, because one without other records would count as
    /// unprocessed.
    pub async fn delete_revisions(
        &self,
        key: &TaskKey,
        is_selected: impl Fn(Revision) -> bool,
    ) -> Result<(), Error> {
        let mut commands = Vec::new();
        let mut others = Vec::new();
        for entry in self
            .blobs
            .list(&keys::task_prefix(key), None, usize::MAX)
            .await?
        {
            match keys::parse_record_key(&entry.key) {
                Some((_, revision, keys::COMMAND)) if is_selected(revision) => {
                    commands.push(entry.key)
                }
                Some((_, revision, _)) if is_selected(revision) => others.push(entry.key),
                _ => {}
            }
        }

        self.blobs.delete_all(commands).await?;
        self.blobs.delete_all(others).await
    }
}
