//! The values of a computation's secrets. Unlike its commands, they are replaced, and deleted with the task.

use std::collections::BTreeSet;

use blobs::Error;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use task_model::{Action, TaskKey};

use crate::{Records, keys::SECRETS, skip_invalid, tasks::MAX_KEYS_PER_LIST};

/// Time within which a request that has stored secrets also stores its command.
const REQUEST_TIME: SignedDuration = SignedDuration::from_mins(10);

/// Encrypted values, which only `cluster-applier` can open.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedSecrets {
    /// Their names.
    pub names: BTreeSet<String>,
    /// The values.
    pub sealed: String,
}

fn secrets_key(key: &TaskKey) -> String {
    format!("{SECRETS}{}/{}", key.tenant, key.id)
}

fn parse_secrets_key(key: &str) -> Option<TaskKey> {
    let mut parts = key.split('/').skip(1);
    Some(TaskKey {
        tenant: parts.next()?.parse().ok()?,
        id: parts.next()?.parse().ok()?,
    })
}

impl Records {
    /// Returns the secrets of a task; `None` if it has none, or if they are damaged.
    pub async fn read_secrets(&self, key: &TaskKey) -> Result<Option<SealedSecrets>, Error> {
        Ok(skip_invalid(self.blobs.read_json(&secrets_key(key)).await)?.flatten())
    }

    /// Replaces the secrets of a task.
    pub async fn put_secrets(&self, key: &TaskKey, secrets: &SealedSecrets) -> Result<(), Error> {
        self.blobs.put_json(&secrets_key(key), secrets).await
    }

    /// Deletes the secrets of a task.
    pub async fn delete_secrets(&self, key: &TaskKey) -> Result<(), Error> {
        self.blobs.delete(&secrets_key(key)).await
    }

    /// Deletes the records under `prefix` whose task was never stored, or was deleted meanwhile.
    pub(crate) async fn sweep_secrets(&self, prefix: &str, now: Timestamp) -> Result<(), Error> {
        let mut after = None;
        loop {
            let page = self
                .blobs
                .list(prefix, after.as_deref(), MAX_KEYS_PER_LIST)
                .await?;
            let old = page
                .iter()
                .filter(|entry| now.duration_since(entry.modified) > REQUEST_TIME);
            for entry in old {
                let Some(key) = parse_secrets_key(&entry.key) else {
                    continue;
                };
                if skip_invalid(self.is_gone(&key).await)? == Some(true) {
                    self.blobs.delete(&entry.key).await?;
                }
            }

            if page.len() < MAX_KEYS_PER_LIST {
                return Ok(());
            }
            after = page.into_iter().next_back().map(|last| last.key);
        }
    }

    /// Returns true if a task has no records, or its last command deletes it.
    pub(crate) async fn is_gone(&self, key: &TaskKey) -> Result<bool, Error> {
        let Some(last) = self
            .list_existing_records(key)
            .await?
            .into_keys()
            .next_back()
        else {
            return Ok(true);
        };
        Ok(self
            .read_command(key, last)
            .await?
            .is_some_and(|command| command.action == Action::Delete))
    }
}
