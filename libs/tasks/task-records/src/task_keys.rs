//! The random key of each task, which encrypts its Secrets. The setting `secrets_key` wraps it.
//!
//! A task has further keys only if the setting of the first was lost. So the task still accepts new revisions, and the
//! old ones open again if the setting is found.

use std::sync::Arc;

use blobs::{Blobs, Error};
use task_model::TaskKey;
use tls::{SealingKey, generate_secret};

use crate::{
    keys::{RECEIVER_SECRETS, TASK_KEYS},
    listing::skip_invalid,
};

/// Shortest entry of `secrets_key`. Anybody with a backup could try shorter ones.
const MIN_SECRET_LENGTH: usize = 32;

/// Reason and remedy for the refusal of a secret value.
pub const KEY_MISSING: &str = "this installation has no key to encrypt secret values, and stores none in plain text; \
    ask an administrator to set `secrets_key` (MAREA_SECRETS_KEY) to the output of `openssl rand -hex 32`, the same \
    for all services";

/// Entries of the setting `secrets_key`. The first wraps, and all unwrap. Without `Debug`, so that no log has them.
#[derive(Default)]
pub struct WrappingKeys(Vec<String>);

impl WrappingKeys {
    /// Reads the setting, which may be empty.
    ///
    /// # Errors
    /// If an entry is too short.
    pub fn parse(setting: &str) -> Result<Self, String> {
        let entries = setting
            .split(',')
            .map(str::trim)
            .filter(|entry| !entry.is_empty());
        let entries: Vec<_> = entries.map(str::to_owned).collect();
        if entries.iter().any(|entry| entry.len() < MIN_SECRET_LENGTH) {
            return Err(format!(
                "the setting `secrets_key`: expected at least {MIN_SECRET_LENGTH} random characters per entry, for \
                 example from `openssl rand -hex 32`"
            ));
        }
        Ok(Self(entries))
    }

    /// Encrypts a text for one record. Returns `None` without the setting.
    pub(crate) fn wrap_text(&self, record: &str, text: &str) -> Option<String> {
        Some(SealingKey::derive(self.0.first()?, record).seal(text.into()))
    }

    /// Like [`Self::wrap_text`], for a text that must not be stored without the setting.
    pub(crate) fn wrap_secret(&self, record: &str, text: &str) -> Result<String, Error> {
        self.wrap_text(record, text)
            .ok_or_else(|| Error::Refused(KEY_MISSING.to_owned()))
    }

    pub(crate) fn unwrap_text(&self, record: &str, wrapped: &str) -> Option<String> {
        self.0.iter().find_map(|secret| {
            String::from_utf8(SealingKey::derive(secret, record).unseal(wrapped)?).ok()
        })
    }

    /// Like [`Self::unwrap_text`], but also accepts a JSON object, which was stored without the setting.
    pub(crate) fn open_text(&self, record: &str, stored: String) -> Option<String> {
        if stored.starts_with('{') {
            Some(stored)
        } else {
            self.unwrap_text(record, &stored)
        }
    }

    fn is_current(&self, record: &str, wrapped: &str) -> bool {
        self.0
            .first()
            .is_some_and(|secret| SealingKey::derive(secret, record).unseal(wrapped).is_some())
    }
}

/// Result of [`RecordEncryption::rewrap_task_keys`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RewrapReport {
    /// Keys that another entry than the first had wrapped.
    pub rewrapped: u64,
    /// Keys that no entry unwraps.
    pub unreadable: u64,
}

fn keys_prefix(task: &TaskKey) -> String {
    format!("{TASK_KEYS}{}/{}/", task.tenant, task.id)
}

/// Keys of tasks, and the encryption of records with them.
pub struct RecordEncryption {
    pub(crate) blobs: Arc<dyn Blobs>,
    pub(crate) wrapping_keys: Arc<WrappingKeys>,
}

impl RecordEncryption {
    /// Returns true if the setting `secrets_key` is there. Without it, Secrets and receivers are refused.
    pub fn encrypts_secrets(&self) -> bool {
        !self.wrapping_keys.0.is_empty()
    }

    /// Returns a key of a task; `None` if it is deleted or cannot be unwrapped.
    pub(crate) async fn read_task_key(
        &self,
        task: &TaskKey,
        number: u32,
    ) -> Result<Option<String>, Error> {
        let record = format!("{}{number}", keys_prefix(task));
        let wrapped = skip_invalid(self.blobs.read_json::<String>(&record).await)?.flatten();
        Ok(wrapped.and_then(|wrapped| self.wrapping_keys.unwrap_text(&record, &wrapped)))
    }

    /// Returns the first usable key of a task with its number, or creates it. Fails without the setting.
    pub(crate) async fn provide_task_key(&self, task: &TaskKey) -> Result<(u32, String), Error> {
        let fresh = generate_secret();
        let mut number = 1;
        loop {
            let record = format!("{}{number}", keys_prefix(task));
            let wrapped = self.wrapping_keys.wrap_secret(&record, &fresh)?;
            if self.blobs.create_json(&record, &wrapped).await? {
                return Ok((number, fresh));
            }
            if let Some(known) = self.read_task_key(task, number).await? {
                return Ok((number, known));
            }
            number += 1;
        }
    }

    /// Deletes the keys of a task, after which nobody can read the Secrets in its records.
    pub async fn delete_task_keys(&self, task: &TaskKey) -> Result<(), Error> {
        for entry in self
            .blobs
            .list(&keys_prefix(task), None, usize::MAX)
            .await?
        {
            self.blobs.delete(&entry.key).await?;
        }
        Ok(())
    }

    /// Wraps all keys and the secrets of receivers with the first entry of the setting. If that restores the key of a
    /// task that is being deleted, the next sweep deletes it.
    pub async fn rewrap_task_keys(&self) -> Result<RewrapReport, Error> {
        let keys = &self.wrapping_keys;
        let mut report = RewrapReport::default();
        let mut entries = self.blobs.list(TASK_KEYS, None, usize::MAX).await?;
        entries.extend(self.blobs.list(RECEIVER_SECRETS, None, usize::MAX).await?);

        for entry in entries {
            let wrapped = skip_invalid(self.blobs.read_json::<String>(&entry.key).await)?.flatten();
            let Some(wrapped) = wrapped.filter(|wrapped| !keys.is_current(&entry.key, wrapped))
            else {
                continue;
            };

            match keys
                .open_text(&entry.key, wrapped)
                .and_then(|key| keys.wrap_text(&entry.key, &key))
            {
                Some(rewrapped) => {
                    self.blobs.put_json(&entry.key, &rewrapped).await?;
                    report.rewrapped += 1;
                }
                None => report.unreadable += 1,
            }
        }
        Ok(report)
    }
}
