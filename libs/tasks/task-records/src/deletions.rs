//! Index of the tasks whose deletion has begun, by time. With it, the check of `max_tasks` reads only these tasks.

use std::sync::Arc;

use blobs::{Blobs, Error};
use jiff::{SignedDuration, Timestamp};
use task_model::TaskId;

use crate::listing::MAX_KEYS_PER_LIST;

const DELETIONS: &str = "_deletions/";
/// Time for which readers rely on an entry.
const READ_TIME: SignedDuration = SignedDuration::from_hours(7 * 24);
/// Time after which the sweep deletes an entry. Longer, because clocks differ.
const LIFETIME: SignedDuration = SignedDuration::from_hours(8 * 24);
/// Number of entries from which it is probably faster to read a tenant's tasks.
const MAX_LISTED: usize = 10 * MAX_KEYS_PER_LIST;

/// Returns a key before the entries of this second, and after all earlier ones.
fn time_key(time: Timestamp) -> String {
    format!("{DELETIONS}{:012}", time.as_second())
}

/// Index of the tasks whose deletion has begun.
#[derive(Clone)]
pub struct DeletionIndex {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl DeletionIndex {
    /// Adds an entry. Must be called before the records of the task change, so that no crash hides a deletion.
    pub(crate) async fn note_deletion(&self, id: TaskId) -> Result<(), Error> {
        self.blobs
            .create_json(&format!("{}-{id}", time_key(Timestamp::now())), &true)
            .await
            .map(drop)
    }

    /// Returns the tasks of all tenants whose deletion may have begun since then. `None` if that is too long ago, or if
    /// there are too many.
    pub async fn list_deletions(&self, since: Timestamp) -> Result<Option<Vec<TaskId>>, Error> {
        if Timestamp::now().duration_since(since) > READ_TIME {
            return Ok(None);
        }

        let entries = self
            .blobs
            .list(DELETIONS, Some(&time_key(since)), MAX_LISTED)
            .await?;
        if entries.len() == MAX_LISTED {
            return Ok(None);
        }
        Ok(Some(
            entries
                .iter()
                .filter_map(|entry| entry.key.split_once('-')?.1.parse().ok())
                .collect(),
        ))
    }

    /// Deletes the entries that nobody reads any more.
    pub(crate) async fn sweep_deletions(&self, now: Timestamp) -> Result<(), Error> {
        let end = time_key(now - LIFETIME);
        loop {
            let page = self.blobs.list(DELETIONS, None, MAX_KEYS_PER_LIST).await?;
            let old: Vec<_> = page
                .into_iter()
                .map(|entry| entry.key)
                .filter(|key| *key < end)
                .collect();
            let is_last = old.len() < MAX_KEYS_PER_LIST;

            self.blobs.delete_all(old).await?;
            if is_last {
                return Ok(());
            }
        }
    }
}
