//! Follows the catalog of contests, and decides which rounds this process works on without a request.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use bootstrap::Periodic;
use contest_records::{Catalog, CatalogLog, ContestRecords, Rest};
use contests::round::strip_round;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// Interval between two reads of the catalog.
pub(crate) const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// Time for which a resting contest is swept and audited after a request or a batch. Longer than the pause between two
/// regular audits.
const ATTENTION_TIME: Duration = Duration::from_secs(70);

/// The catalog, and the resting contests that are in use all the same.
pub(crate) struct ContestCatalog {
    pub(crate) log: Arc<CatalogLog>,
    /// Time of the last use of any contest, by name.
    last_uses: Mutex<HashMap<String, Instant>>,
    /// Time of the last use of resting contests, by name.
    used: Mutex<HashMap<String, Instant>>,
    /// True if such a contest has come into use since the last sweep. Its counters may have been lost.
    needs_sweep: AtomicBool,
    /// Notified at the same time, because the contest has no history.
    pub(crate) needs_history: Notify,
}

impl ContestCatalog {
    pub(crate) fn new(records: &ContestRecords) -> Self {
        Self {
            log: records.catalog(),
            last_uses: Mutex::default(),
            used: Mutex::default(),
            needs_sweep: AtomicBool::default(),
            needs_history: Notify::new(),
        }
    }

    /// Returns a catalog that is as recent as following keeps it.
    pub(crate) async fn read_recent(&self) -> Result<Arc<Catalog>, blobs::Error> {
        let max_age = FOLLOW_INTERVAL + FOLLOW_INTERVAL / 10;
        self.log.read_recent(max_age).await
    }

    /// Reads the catalog regularly, until `shutdown`.
    pub(crate) async fn follow_changes(&self, shutdown: &CancellationToken) {
        let reads =
            Periodic::every("contest_catalog", FOLLOW_INTERVAL).retry_within(FOLLOW_INTERVAL);
        reads.run(shutdown, || self.refresh()).await;
    }

    async fn refresh(&self) -> Result<(), blobs::Error> {
        for uses in [&self.used, &self.last_uses] {
            uses.lock().retain(|_, at| at.elapsed() < ATTENTION_TIME);
        }
        self.log.read().await.map(drop)
    }

    /// Returns true if this process recently had a request or a batch for a round's contest.
    pub(crate) fn is_in_use(&self, log_name: &str) -> bool {
        self.last_uses.lock().contains_key(strip_round(log_name))
    }

    /// Returns true if a round belongs to a contest that is known to be deleted.
    pub(crate) fn is_deleted(&self, log_name: &str) -> bool {
        self.log.last().is_deleted(log_name)
    }

    /// Notes a request for a contest, or a batch. Takes log names, too.
    pub(crate) fn note_use(&self, contest: &str) {
        let (name, now) = (strip_round(contest), Instant::now());
        self.last_uses.lock().insert(name.to_owned(), now);
        let is_resting = self.log.last().find_rest(name).is_some();
        if is_resting && self.used.lock().insert(name.to_owned(), now).is_none() {
            self.needs_sweep.store(true, Ordering::Relaxed);
            self.needs_history.notify_one();
        }
    }

    /// Returns true once after a resting contest has come into use.
    pub(crate) fn take_sweep_request(&self) -> bool {
        self.needs_sweep.swap(false, Ordering::Relaxed)
    }

    /// Returns the rest of a round's contest, unless that is in use.
    pub(crate) fn find_unused_rest(&self, log_name: &str) -> Option<Rest> {
        let name = strip_round(log_name);
        let rest = self.log.last().find_rest(name).copied()?;
        (!self.used.lock().contains_key(name)).then_some(rest)
    }

    /// Returns true if this process audits a round, and keeps it in memory.
    pub(crate) fn is_active(&self, log_name: &str) -> bool {
        !self.is_deleted(log_name) && self.find_unused_rest(log_name).is_none()
    }
}
