//! Cache of tokens or tenants, including the names of missing records.

use std::{
    collections::HashMap,
    hash::Hash,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use blobs::Error;
use futures::{StreamExt as _, stream};
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use super::follower::ReadHistory;

/// Time for which a value is used without reading it again. Streams of ballots check their token every second, so a
/// revocation takes effect within 10 s even for them.
const FRESH_TIME: Duration = Duration::from_secs(9);
/// Maximum number of missing keys to remember, so that guessed keys cannot fill the memory.
const MAX_ABSENT: usize = 10_000;
/// Maximum number of records that are read at the same time.
const CONCURRENT_READS: usize = 16;
/// Age above which the time of a record's last change identifies its version. A younger record may change again and
/// get the same time, because stores may round to whole seconds. The age also covers differences between clocks.
const UNIQUE_TIME_AGE: SignedDuration = SignedDuration::from_mins(1);

/// Cache of the records of one kind.
// Not `moka`: a list of all records confirms or replaces the values, and old ones stay usable during an outage.
pub(super) struct RecordCache<K, V>(Mutex<CacheEntries<K, V>>);

/// Read whose result goes to all callers that wait for it.
type SharedRead<V> = OnceCell<Result<Option<Arc<V>>, Error>>;

struct CacheEntries<K, V> {
    present: HashMap<K, CachedValue<V>>,
    absent: HashMap<K, Instant>,
    /// Invalid records that were logged, with the time of their last change.
    invalid: HashMap<K, Timestamp>,
    /// Reads that may still be running.
    reads: HashMap<K, Weak<SharedRead<V>>>,
    /// Entries read before this time may be outdated.
    outdated_before: Option<Instant>,
}

struct CachedValue<V> {
    value: Arc<V>,
    /// Time of the read.
    at: Instant,
    /// Time of the record's last change; `None` while another change could get the same time ([`UNIQUE_TIME_AGE`]).
    written: Option<Timestamp>,
}

impl<K, V> Default for RecordCache<K, V> {
    fn default() -> Self {
        let (present, absent, invalid, reads, outdated_before) = Default::default();
        Self(Mutex::new(CacheEntries {
            present,
            absent,
            invalid,
            reads,
            outdated_before,
        }))
    }
}

impl<K: Hash + Eq + Clone, V> RecordCache<K, V> {
    /// Returns the value of a key. Reads the record unless the cached value is fresh. While blob storage does not
    /// answer, returns the last value for as long as the read history trusts it.
    pub(super) async fn get<F>(
        &self,
        key: &K,
        read_history: &ReadHistory,
        read: impl FnOnce() -> F,
    ) -> Result<Option<Arc<V>>, Error>
    where
        F: Future<Output = Result<Option<V>, Error>>,
    {
        let cached = self.find_cached(key);
        let trusted = cached
            .as_ref()
            .is_some_and(|(at, _)| read_history.trusts(*at));
        if let Some((at, value)) = &cached
            && (at.elapsed() < FRESH_TIME || (trusted && read_history.has_failed_recently()))
        {
            return Ok(value.clone());
        }

        let shared = self.join_read(key);
        match shared
            .get_or_init(|| Box::pin(self.read_value(key, read())))
            .await
            .clone()
        {
            Err(error @ Error::Unavailable(_)) => match cached {
                Some((_, value)) if trusted => Ok(value),
                _ => Err(error),
            },
            result => result,
        }
    }

    /// Returns the running read of a key, or a new one.
    fn join_read(&self, key: &K) -> Arc<SharedRead<V>> {
        let reads = &mut self.0.lock().reads;
        if let Some(running) = reads.get(key).and_then(Weak::upgrade)
            && !running.initialized()
        {
            return running;
        }

        if reads.len() == reads.capacity() {
            reads.retain(|_, read| read.strong_count() > 0);
        }
        let new = Arc::default();
        reads.insert(key.clone(), Arc::downgrade(&new));
        new
    }

    async fn read_value(
        &self,
        key: &K,
        read: impl Future<Output = Result<Option<V>, Error>>,
    ) -> Result<Option<Arc<V>>, Error> {
        let started = Instant::now();
        let value = read.await?;

        match self.find_cached(key) {
            Some((at, newer)) if at > started => Ok(newer),
            _ => Ok(self.store_value(key, value, started)),
        }
    }

    /// Marks the entries that were valid at `since` as valid at `now`, because no record has changed in between.
    pub(super) fn confirm_since(&self, since: Instant, now: Instant) {
        let CacheEntries {
            present, absent, ..
        } = &mut *self.0.lock();
        for at in present
            .values_mut()
            .map(|entry| &mut entry.at)
            .chain(absent.values_mut())
        {
            if (since..now).contains(at) {
                *at = now;
            }
        }
    }

    /// Returns true if no record is known to exist.
    pub(super) fn is_empty(&self) -> bool {
        self.0.lock().present.is_empty()
    }

    /// Forces every value to be read again.
    pub(super) fn mark_outdated(&self) {
        let mut entries = self.0.lock();
        entries.absent.clear();
        entries.reads.clear();
        entries.outdated_before = Some(Instant::now());
    }

    /// Compares the cache with a list of all records and the times of their last changes. Reads the changed records.
    /// Skips invalid ones: their last values are not confirmed, so they soon expire and are no longer trusted.
    pub(super) async fn update<F>(
        &self,
        listed: Vec<(K, Timestamp)>,
        started: Instant,
        read: impl Fn(K) -> F,
    ) -> Result<(), Error>
    where
        F: Future<Output = Result<Option<V>, Error>>,
    {
        let changed = self.confirm_unchanged(&listed, started);
        let now = Timestamp::now();
        let reads = changed.into_iter().map(|(key, written)| {
            let reading = read(key.clone());
            async move { (key, written, reading.await) }
        });
        let mut reads = stream::iter(reads).buffer_unordered(CONCURRENT_READS);

        while let Some((key, written, value)) = reads.next().await {
            let value = match value {
                Err(error @ Error::Corrupt { .. }) => {
                    self.log_invalid(key, written, &error);
                    continue;
                }
                value => value?,
            };

            self.store_value(&key, value, started);
            if now.duration_since(written) > UNIQUE_TIME_AGE
                && let Some(entry) = self.0.lock().present.get_mut(&key)
            {
                entry.written = Some(written);
            }
        }
        Ok(())
    }

    /// Logs an invalid record once per change.
    fn log_invalid(&self, key: K, written: Timestamp, error: &Error) {
        let logged = self.0.lock().invalid.insert(key, written);
        if logged != Some(written) {
            tracing::error!(%error, "skipped an invalid record; its callers are refused");
        }
    }

    /// Marks unchanged and missing records as fresh, and returns the others.
    fn confirm_unchanged(
        &self,
        listed: &[(K, Timestamp)],
        started: Instant,
    ) -> Vec<(K, Timestamp)> {
        let mut entries = self.0.lock();
        let mut previous = std::mem::take(&mut entries.present);
        for (key, _) in listed {
            entries.absent.remove(key);
        }
        entries
            .absent
            .values_mut()
            .for_each(|at| *at = started.max(*at));

        let mut changed = Vec::new();
        for (key, written) in listed {
            let cached = previous.remove_entry(key);
            if cached
                .as_ref()
                .is_none_or(|(_, entry)| entry.written != Some(*written))
            {
                changed.push((key.clone(), *written));
            }
            entries.present.extend(cached.map(|(key, entry)| {
                let at = if entry.written == Some(*written) {
                    entry.at.max(started)
                } else {
                    entry.at
                };
                (key, CachedValue { at, ..entry })
            }));
        }

        for (key, entry) in previous {
            // Values read after the list was requested are newer than the list.
            if entry.at > started {
                entries.present.insert(key, entry);
            } else {
                entries.record_absent(key, started);
            }
        }
        changed
    }

    fn find_cached(&self, key: &K) -> Option<(Instant, Option<Arc<V>>)> {
        let entries = self.0.lock();
        let present = entries
            .present
            .get(key)
            .map(|entry| (entry.at, Some(entry.value.clone())));
        let cached = present.or_else(|| entries.absent.get(key).map(|at| (*at, None)));
        cached.filter(|(at, _)| entries.outdated_before.is_none_or(|changed| *at > changed))
    }

    fn store_value(&self, key: &K, value: Option<V>, at: Instant) -> Option<Arc<V>> {
        let value = value.map(Arc::new);
        let mut entries = self.0.lock();
        match &value {
            Some(value) => {
                entries.absent.remove(key);
                entries.present.insert(
                    key.clone(),
                    CachedValue {
                        value: value.clone(),
                        at,
                        written: None,
                    },
                );
            }
            None => {
                entries.present.remove(key);
                entries.record_absent(key.clone(), at);
            }
        }

        value
    }
}

impl<K: Hash + Eq, V> CacheEntries<K, V> {
    fn record_absent(&mut self, key: K, at: Instant) {
        if self.absent.len() >= MAX_ABSENT {
            self.absent.clear();
        }
        self.absent.insert(key, at);
    }
}
