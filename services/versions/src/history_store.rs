//! Stores the history of each service.
//!
//! ```text
//! _versions/<tenant>/<service>/<n>
//! ```
//!
//! Each change stores the whole history of the service again, under the next number. A number is created only once, and
//! the highest one is valid. So replicas can change a history at the same time, and no report is lost.

use std::{collections::HashMap, sync::Arc, time::Duration};

use back_off::Backoff;
use blobs::{Blobs, Error};
use bytes::Bytes;
use task_model::TenantName;
use task_records::{VERSION_CHANGES, VERSION_HISTORIES as PREFIX};
use version_board::{Name, ServiceHistory};

#[cfg(test)]
mod tests;

/// Number of histories of a service that are kept. Another process may still be reading an older one.
const KEPT_HISTORIES: u64 = 3;
/// Number of further attempts to read a history that was replaced, and the pauses before them: 0.6 s in total.
const REPLACED_RETRIES: u32 = 6;
const REPLACED_BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(10), Duration::from_millis(320));

/// Identifies a service. Tenants may use the same names.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServiceKey {
    /// Tenant whose pipelines report the service.
    pub tenant: TenantName,
    /// Name.
    pub service: Name,
}

impl ServiceKey {
    fn prefix(&self) -> String {
        format!("{PREFIX}{}/{}/", self.tenant, self.service)
    }

    fn path(&self, number: u64) -> String {
        format!("{}{number:012}", self.prefix())
    }

    fn parse(key: &str) -> Option<(Self, u64)> {
        let mut parts = key.strip_prefix(PREFIX)?.split('/');
        let key = Self {
            tenant: parts.next()?.parse().ok()?,
            service: parts.next()?.parse().ok()?,
        };
        Some((key, parts.next()?.parse().ok()?))
    }
}

/// Result of an attempt to store a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CreateOutcome {
    /// The history is the last one.
    Created,
    /// The history was stored, but there is already a newer one, which is usually based on it.
    Overtaken,
    /// Another process was faster and stored a different history under this number.
    NumberTaken,
}

/// Reason why the last history was not read.
enum ReadError {
    Store(Error),
    /// Another process deleted the history with this key after it was listed. Then there is a newer one.
    Replaced(String),
}

impl From<Error> for ReadError {
    fn from(error: Error) -> Self {
        Self::Store(error)
    }
}

/// Histories in object storage. Cheap to clone.
#[derive(Clone)]
pub struct HistoryStore(Arc<dyn Blobs>);

impl HistoryStore {
    /// Creates a store on top of the blobs.
    pub fn new(blobs: Arc<dyn Blobs>) -> Self {
        Self(blobs)
    }

    /// Returns the number of the last history of each service.
    ///
    /// # Errors
    /// If the store does not answer.
    pub async fn list_last(&self) -> Result<HashMap<ServiceKey, u64>, Error> {
        let entries = self.0.list(PREFIX, None, usize::MAX).await?;
        let mut last = HashMap::new();
        for (key, number) in entries
            .iter()
            .filter_map(|entry| ServiceKey::parse(&entry.key))
        {
            let known = last.entry(key).or_insert(number);
            *known = number.max(*known);
        }
        Ok(last)
    }

    /// Returns the last history of a service with its number. Without one, an empty history with the number 0.
    ///
    /// # Errors
    /// If the store does not answer, or the history is invalid or missing.
    pub async fn read_last(&self, key: &ServiceKey) -> Result<(u64, ServiceHistory), Error> {
        let mut read = self.try_read_last(key).await;
        for attempt in 0..REPLACED_RETRIES {
            if !matches!(read, Err(ReadError::Replaced(_))) {
                break;
            }
            tokio::time::sleep(REPLACED_BACKOFF.pause_after(attempt)).await;
            read = self.try_read_last(key).await;
        }
        read.map_err(|error| match error {
            ReadError::Store(error) => error,
            ReadError::Replaced(key) => Error::Corrupt {
                key,
                reason: "listed, but not found".to_owned(),
            },
        })
    }

    async fn try_read_last(&self, key: &ServiceKey) -> Result<(u64, ServiceHistory), ReadError> {
        let Some(number) = self.find_last(key).await? else {
            return Ok((0, ServiceHistory::default()));
        };
        let history = self
            .read(key, number)
            .await?
            .ok_or_else(|| ReadError::Replaced(key.path(number)))?;
        Ok((number, history))
    }

    /// Returns a history by its number. `None` if it was replaced.
    ///
    /// # Errors
    /// If the store does not answer, or the history is invalid.
    pub async fn read(
        &self,
        key: &ServiceKey,
        number: u64,
    ) -> Result<Option<ServiceHistory>, Error> {
        let path = key.path(number);
        let Some(body) = self.0.get(&path).await? else {
            return Ok(None);
        };
        serde_json::from_slice(&body)
            .map(Some)
            .map_err(|error| Error::Corrupt {
                key: path,
                reason: error.to_string(),
            })
    }

    /// Stores the history that follows number `last`.
    ///
    /// # Errors
    /// If the store does not answer. The history may be stored nevertheless.
    pub async fn create_next(
        &self,
        key: &ServiceKey,
        last: u64,
        history: &ServiceHistory,
    ) -> Result<CreateOutcome, Error> {
        let body =
            Bytes::from(serde_json::to_vec(history).expect("a history has string keys only"));
        let number = last + 1;
        let path = key.path(number);
        let is_created = VERSION_CHANGES
            .announce(&*self.0, self.0.create(&path, body.clone()))
            .await?;

        // An equal history may be this one, because the store may repeat the request.
        if !is_created
            && self
                .0
                .get(&path)
                .await?
                .is_some_and(|stored| stored != body)
        {
            return Ok(CreateOutcome::NumberTaken);
        }

        // If this process paused, others may have stored and already deleted a history with this number.
        if self.find_last(key).await? != Some(number) {
            self.0.delete(&path).await?;
            return Ok(CreateOutcome::Overtaken);
        }

        if let Some(old) = number.checked_sub(KEPT_HISTORIES).filter(|old| *old > 0) {
            // The new history is stored, so this must not count as a failure. An old one does no harm.
            let _ = self.0.delete(&key.path(old)).await;
        }
        Ok(CreateOutcome::Created)
    }

    /// Deletes all histories of a tenant.
    ///
    /// # Errors
    /// If the store does not answer.
    pub async fn delete_tenant(&self, tenant: &TenantName) -> Result<(), Error> {
        for entry in self
            .0
            .list(&format!("{PREFIX}{tenant}/"), None, usize::MAX)
            .await?
        {
            VERSION_CHANGES
                .announce(&*self.0, self.0.delete(&entry.key))
                .await?;
        }
        Ok(())
    }

    async fn find_last(&self, key: &ServiceKey) -> Result<Option<u64>, Error> {
        let entries = self.0.list(&key.prefix(), None, usize::MAX).await?;
        Ok(entries
            .iter()
            .filter_map(|entry| ServiceKey::parse(&entry.key))
            .map(|(_, number)| number)
            .max())
    }
}
