//! Index of the times at which tasks expire, earliest first. Only a task's last command says whether it does.

use std::sync::Arc;

use blobs::{Blobs, Error};
use jiff::Timestamp;
use task_model::{Revision, TaskKey};

use crate::keys::EXPIRIES;

/// Number of entries per list call.
const PAGE_SIZE: usize = 100;

/// Time at which a command lets its task expire.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expiry {
    /// The time, to the second.
    pub time: Timestamp,
    /// The task.
    pub task: TaskKey,
    /// Number of the command.
    pub revision: Revision,
}

impl Expiry {
    fn key(&self) -> String {
        format!(
            "{EXPIRIES}{:012}/{}/{}/{}",
            self.time.as_second(),
            self.task.tenant,
            self.task.id,
            self.revision
        )
    }

    fn parse_key(key: &str) -> Option<Self> {
        let mut parts = key.split('/').skip(1);
        let time = Timestamp::from_second(parts.next()?.parse().ok()?).ok()?;
        let task = TaskKey {
            tenant: parts.next()?.parse().ok()?,
            id: parts.next()?.parse().ok()?,
        };
        Some(Self {
            time,
            task,
            revision: parts.next()?.parse().ok()?,
        })
    }
}

/// Index of the times at which tasks expire.
pub struct ExpiryIndex {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl ExpiryIndex {
    /// Adds an entry. Must be called before its command is stored, so that no crash leaves a task without one.
    pub async fn add_expiry(&self, expiry: &Expiry) -> Result<(), Error> {
        self.blobs.put_json(&expiry.key(), &true).await
    }

    /// Returns the entries that are due, and the time of the next one.
    pub async fn list_expiries(
        &self,
        now: Timestamp,
    ) -> Result<(Vec<Expiry>, Option<Timestamp>), Error> {
        let mut due = Vec::new();
        let mut after = None;
        loop {
            let page = self
                .blobs
                .list(EXPIRIES, after.as_deref(), PAGE_SIZE)
                .await?;
            for expiry in page
                .iter()
                .filter_map(|entry| Expiry::parse_key(&entry.key))
            {
                if expiry.time > now {
                    return Ok((due, Some(expiry.time)));
                }
                due.push(expiry);
            }

            if page.len() < PAGE_SIZE {
                return Ok((due, None));
            }
            after = page.into_iter().next_back().map(|last| last.key);
        }
    }

    /// Deletes an entry.
    pub async fn delete_expiry(&self, expiry: &Expiry) -> Result<(), Error> {
        self.blobs.delete(&expiry.key()).await
    }
}
