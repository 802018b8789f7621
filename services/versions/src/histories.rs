//! Summaries of all histories in memory, and changes of the stored ones.

use std::{
    collections::{BTreeMap, HashMap},
    sync::atomic::{AtomicBool, Ordering},
};

use blobs::Error;
use futures::{StreamExt as _, stream};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
use task_model::TenantName;
use version_board::{Name, ServiceHistory, ServiceSummary};

use crate::history_store::{CreateOutcome, HistoryStore, ServiceKey};

#[cfg(test)]
mod tests;

/// Attempts to change a history against concurrent changes, which are rare.
const MAX_TRIES: usize = 32;
/// Number of histories that are read at the same time.
const CONCURRENT_READS: usize = 16;

/// Summary of a history, and the number of that history.
#[derive(Debug, Clone)]
pub struct KnownHistory {
    number: u64,
    /// Summary.
    pub summary: ServiceSummary,
}

impl KnownHistory {
    /// Summarizes the history with this number.
    pub fn new(number: u64, history: &ServiceHistory) -> Self {
        Self {
            number,
            summary: ServiceSummary::new(history),
        }
    }
}

/// Services of each tenant.
type ServicesByTenant = HashMap<TenantName, BTreeMap<Name, KnownHistory>>;

/// Histories of all services.
pub struct Histories {
    store: HistoryStore,
    known: RwLock<ServicesByTenant>,
    /// Set if [`Self::refresh`] has read a change and not returned it yet, because a later read failed.
    has_changed: AtomicBool,
    /// Numbers of the invalid histories that were logged.
    logged: Mutex<HashMap<ServiceKey, u64>>,
}

impl Histories {
    /// Creates an empty set. [`Self::refresh`] reads the stored histories.
    pub fn new(store: HistoryStore) -> Self {
        Self {
            store,
            known: RwLock::default(),
            has_changed: AtomicBool::new(false),
            logged: Mutex::default(),
        }
    }

    /// Returns the summaries. No history can change while they are in use.
    pub fn summaries(&self) -> RwLockReadGuard<'_, ServicesByTenant> {
        self.known.read()
    }

    /// Reads the histories that other processes have changed or deleted. Returns true if there are any since the last
    /// success.
    ///
    /// # Errors
    /// If the store does not answer.
    pub async fn refresh(&self) -> Result<bool, Error> {
        let last = self.store.list_last().await?;
        let mut changed = self.find_deleted(&last);
        changed.extend(
            last.into_iter()
                .filter(|(key, number)| self.find_number(key) != *number),
        );

        let reads = changed.into_iter().map(|(key, listed)| async move {
            let known = self.find_number(&key);
            let read = self.store.read_last(&key).await;
            (key, listed, known, read)
        });
        let mut reads = stream::iter(reads).buffer_unordered(CONCURRENT_READS);
        while let Some((key, listed, known, read)) = reads.next().await {
            match read {
                Ok((number, history)) => {
                    if self.remember(&key, known, number, &history) {
                        self.has_changed.store(true, Ordering::Relaxed);
                    }
                }
                // One invalid record must not hide all other services.
                Err(error @ Error::Corrupt { .. }) => self.log_invalid(&key, listed, &error),
                Err(error) => return Err(error),
            }
        }

        Ok(self.has_changed.swap(false, Ordering::Relaxed))
    }

    /// Logs an invalid history once, although each [`Self::refresh`] reads it again.
    fn log_invalid(&self, key: &ServiceKey, number: u64, error: &Error) {
        if self.logged.lock().insert(key.clone(), number) != Some(number) {
            tracing::warn!(%error, tenant = %key.tenant, service = %key.service, "skipped an invalid history");
        }
    }

    /// Returns the whole history of a service. It is empty for an unknown one.
    ///
    /// # Errors
    /// If the store does not answer, or the history is invalid.
    pub async fn read(&self, key: &ServiceKey) -> Result<ServiceHistory, Error> {
        self.store.read_last(key).await.map(|(_, history)| history)
    }

    /// Changes the history of a service, and returns the answer of `change`. Calls `change` again on the new history if
    /// another process was faster.
    ///
    /// # Errors
    /// If the store does not answer, or the history is invalid.
    pub async fn change<T: Copy>(
        &self,
        key: &ServiceKey,
        change: impl Fn(&mut ServiceHistory) -> T,
    ) -> Result<T, Error> {
        let mut overtaken_answer = None;
        for _ in 0..MAX_TRIES {
            let known = self.find_number(key);
            let (number, before) = self.store.read_last(key).await?;
            let mut history = before.clone();
            let answer = change(&mut history);

            // If an earlier attempt was overtaken, it stored this change, but another process stored a newer history
            // right after it. If the newer history contains the change, as usual, the current attempt adds nothing.
            // Then the answer of the earlier attempt is returned.
            let answer = match overtaken_answer {
                Some(earlier) if history.deployments().eq(before.deployments()) => earlier,
                _ => answer,
            };
            if history == before {
                return Ok(answer);
            }

            match self.store.create_next(key, number, &history).await? {
                CreateOutcome::Created => {
                    self.remember(key, known, number + 1, &history);
                    return Ok(answer);
                }
                CreateOutcome::Overtaken => overtaken_answer = Some(answer),
                CreateOutcome::NumberTaken => {}
            }
        }

        Err(Error::Unavailable(format!(
            "the history of `{}` is being changed by others; try again",
            key.service
        )))
    }

    /// Forgets the summaries of a tenant.
    pub fn forget_tenant(&self, tenant: &TenantName) {
        self.known.write().remove(tenant);
    }

    /// Deletes all stored histories of a tenant.
    ///
    /// # Errors
    /// If the store does not answer. Some histories may be deleted.
    pub async fn delete_tenant(&self, tenant: &TenantName) -> Result<(), Error> {
        self.store.delete_tenant(tenant).await
    }

    /// Returns the known services whose histories are not listed any more, each with the number 0.
    fn find_deleted(&self, listed: &HashMap<ServiceKey, u64>) -> Vec<(ServiceKey, u64)> {
        let known = self.known.read();
        let keys = known.iter().flat_map(|(tenant, services)| {
            services.keys().map(move |service| ServiceKey {
                tenant: tenant.clone(),
                service: service.clone(),
            })
        });
        keys.filter(|key| !listed.contains_key(key))
            .map(|key| (key, 0))
            .collect()
    }

    /// Returns the number of the known history of a service. 0 if none is known.
    fn find_number(&self, key: &ServiceKey) -> u64 {
        let known = self.known.read();
        known
            .get(&key.tenant)
            .and_then(|services| services.get(&key.service))
            .map_or(0, |known| known.number)
    }

    /// Replaces the summary of a service, unless a newer one is known. Returns true if it was replaced.
    ///
    /// `before` is the number that was known before the history was read. If it still is, a lower number replaces it,
    /// because histories were deleted or restored from a backup. The number 0 stands for no history.
    fn remember(
        &self,
        key: &ServiceKey,
        before: u64,
        number: u64,
        history: &ServiceHistory,
    ) -> bool {
        let new = KnownHistory::new(number, history);
        let mut known = self.known.write();
        let services = known.entry(key.tenant.clone()).or_default();
        let current = services.get(&key.service).map_or(0, |known| known.number);
        let is_replaced = number > current || (number < current && current == before);
        if is_replaced && number == 0 {
            services.remove(&key.service);
        } else if is_replaced {
            services.insert(key.service.clone(), new);
        }
        is_replaced
    }
}
