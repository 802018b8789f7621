//! Checks the gates of all contests once a second. One read of the catalog shows which of them may have changed.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use contest_records::{Catalog, RecordsVersion};
use futures::{StreamExt as _, stream};
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::{ActiveContest, ActiveContests, CONCURRENT_CALLS, OutageLog, REFRESH_INTERVAL};

/// Timeout for reading one change of a gate. Afterwards the last known gates stay in force.
const READ_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for reading the catalog. Afterwards every gate is read.
const CATALOG_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum time for an attempt to read all gates. Longer than [`READ_TIMEOUT`], so that a store that does not answer is
/// noticed.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(1_250);
/// Maximum time since the start of the last completed attempt to read the gates. Beyond it, ballots are refused: the
/// process was probably paused, and may have missed that a contest closed. More than twice [`ATTEMPT_TIMEOUT`], because
/// the last attempt counts until the next one has ended.
const MAX_ATTEMPT_AGE: Duration = Duration::from_secs(3);
/// Gate age above which this process warns tally, because the process may not know the latest commands. Usually gates
/// are one second old. The warning arrives in time, because even without one, no contest becomes final within five
/// seconds after its close.
const REPORTED_GATE_AGE: SignedDuration = SignedDuration::from_secs(2);
/// Interval between reports of stale gates.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// A catalog with all changes that were stored before `began`.
struct CatalogRead {
    catalog: Arc<Catalog>,
    began: Timestamp,
}

/// Progress of reading the gates.
pub(super) struct GateReads {
    created: Instant,
    /// Start of the last completed attempt, in milliseconds since `created`. Every vote compares it with the clock.
    began: AtomicU64,
    /// True once an attempt has completed.
    has_completed: AtomicBool,
    outages: OutageLog,
}

impl Default for GateReads {
    fn default() -> Self {
        Self {
            created: Instant::now(),
            began: AtomicU64::default(),
            has_completed: AtomicBool::new(false),
            outages: OutageLog::default(),
        }
    }
}

impl GateReads {
    /// Returns the time since the start of the last completed attempt, even if it failed.
    fn attempt_age(&self) -> Duration {
        self.created
            .elapsed()
            .saturating_sub(Duration::from_millis(self.began.load(Ordering::Relaxed)))
    }

    /// Records the end of an attempt that began at this time.
    fn record_attempt(&self, began: Instant) {
        let millis = began.duration_since(self.created).as_millis();
        self.began
            .store(u64::try_from(millis).unwrap_or(u64::MAX), Ordering::Relaxed);
        self.has_completed.store(true, Ordering::Release);
    }

    /// Returns true once an attempt has completed. Before, the time of a slow start counts as the age of the gates, so
    /// they can become overdue at any moment.
    pub(super) fn has_completed_attempt(&self) -> bool {
        self.has_completed.load(Ordering::Acquire)
    }
}

impl ActiveContests {
    /// Returns true if the last completed attempt to read the gates began too long ago, usually because this process
    /// was paused. Failed attempts count, too: if the store is down, the last known gates stay in force. After a pause,
    /// attempts count only once every gate was read again.
    pub fn are_gate_reads_overdue(&self) -> bool {
        self.gates.attempt_age() >= MAX_ATTEMPT_AGE
    }

    pub(super) async fn follow_gates(&self, shutdown: &CancellationToken) {
        let mut reads = tokio::time::interval(REFRESH_INTERVAL);
        reads.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut last_began = self.gates.created;
        let mut resumed_at = None;
        let mut last_read = None;
        while shutdown.run_until_cancelled(reads.tick()).await.is_some() {
            let began = Instant::now();
            if began.duration_since(last_began) >= MAX_ATTEMPT_AGE {
                resumed_at = Some(Timestamp::now());
                if self.gates.has_completed_attempt() {
                    tracing::warn!(
                        "gates not read for {MAX_ATTEMPT_AGE:?}; refusing ballots until all are read again"
                    );
                }
            }
            last_began = began;

            let deadline = began + ATTEMPT_TIMEOUT;
            let (read, failure) = if last_read.is_some() {
                let read = self.read_catalog(last_read.as_ref()).await;
                let failure = self.read_gates(read.as_ref(), deadline).await;
                (read, failure)
            } else {
                // The gates do not wait for a catalog that is slow.
                tokio::join!(
                    self.read_catalog(last_read.as_ref()),
                    self.read_gates(None, deadline)
                )
            };
            last_read = read;

            // After a pause, ballots stay refused until every gate was read again, which can take several attempts. A
            // failed one proves nothing: a contest may have closed during the pause, and its standings may be final.
            if resumed_at.is_none_or(|resumed_at| self.were_gates_read_since(resumed_at)) {
                resumed_at = None;
                self.gates.record_attempt(began);
            }
            self.gates
                .outages
                .record_result("gates", failure.as_deref());
            self.measure_gates();
        }
    }

    /// Reports to tally while this process uses old gates, until `shutdown`.
    pub(super) async fn report_stale_gates_regularly(&self, shutdown: &CancellationToken) {
        let reports = async {
            loop {
                tokio::time::sleep(REFRESH_INTERVAL).await;
                if let Some(read_at) = self.oldest_gate_read_at()
                    && Timestamp::now().duration_since(read_at) > REPORTED_GATE_AGE
                {
                    self.commit.report_stale_gates(read_at).await;
                    tokio::time::sleep(REPORT_INTERVAL - REFRESH_INTERVAL).await;
                }
            }
        };
        shutdown.run_until_cancelled(reports).await;
    }

    fn oldest_gate_read_at(&self) -> Option<Timestamp> {
        self.contests
            .load()
            .values()
            .map(|contest| contest.gate_read_at())
            .min()
    }

    /// Returns true if every gate was read at this time or later.
    fn were_gates_read_since(&self, time: Timestamp) -> bool {
        // The times of reads have no fractions of a millisecond.
        self.oldest_gate_read_at()
            .is_none_or(|read_at| read_at.as_millisecond() >= time.as_millisecond())
    }

    fn measure_gates(&self) {
        let age = self
            .oldest_gate_read_at()
            .map_or(0.0, |at| Timestamp::now().duration_since(at).as_secs_f64());
        metrics::gauge!("ingest_gates_age_seconds").set(age);
    }

    /// Reads the catalog, and starts a refresh of the contests if they may have changed since the `last` read.
    async fn read_catalog(&self, last: Option<&CatalogRead>) -> Option<CatalogRead> {
        let began = Timestamp::now();
        let Ok(Ok(catalog)) = tokio::time::timeout(CATALOG_TIMEOUT, self.catalog.read()).await
        else {
            // The refresh waits longer for the catalog, and reports its errors.
            if last.is_some() {
                self.refresh_due.notify_one();
            }
            return None;
        };

        if last.is_none_or(|last| catalog.has_decisions_since(&last.catalog)) {
            self.refresh_due.notify_one();
        }
        Some(CatalogRead { catalog, began })
    }

    /// Returns the contests whose gates must be read. For the others, the read of the catalog counts.
    fn select_gates(&self, read: Option<&CatalogRead>) -> Vec<Arc<ActiveContest>> {
        let mut selected = Vec::new();
        for contest in self.contests.load().values() {
            // A contest that is taking ballots does not rely on notices, which costs little beside its other requests.
            if let Some(CatalogRead { catalog, began }) = read
                && self
                    .find_version(catalog, contest)
                    .is_same_as(*contest.gate_version.lock())
                && self.is_idle(&contest.log_name())
            {
                contest.note_gate_read(*began);
            } else {
                selected.push(contest.clone());
            }
        }
        selected
    }

    fn find_version(&self, catalog: &Catalog, contest: &ActiveContest) -> RecordsVersion {
        catalog.find_version(&contest.definition.name)
    }

    /// Reads the gates and returns the last error. Starts no further read if the store fails, because each would wait
    /// until its timeout. If the time does not suffice for all gates, the next attempt begins with the remaining ones.
    async fn read_gates(&self, read: Option<&CatalogRead>, deadline: Instant) -> Option<String> {
        let mut contests = self.select_gates(read);
        contests.sort_by_key(|contest| contest.gate_read_at());

        let failure = Mutex::new(None);
        let has_store_failed = AtomicBool::new(false);
        let reads = stream::iter(contests).for_each_concurrent(CONCURRENT_CALLS, async |contest| {
            if has_store_failed.load(Ordering::Relaxed) {
                return;
            }
            let began = Timestamp::now();
            let Err(error) = self.read_gate(&contest, began).await else {
                return;
            };
            match error {
                // Nobody can read this command, so the one before it stays in force everywhere.
                blobs::Error::Corrupt { .. } => contest.note_gate_read(began),
                _ => has_store_failed.store(true, Ordering::Relaxed),
            }
            *failure.lock() = Some(error.to_string());
        });

        // Gates that were not read in time stay in force.
        let _ = tokio::time::timeout_at(deadline.into(), reads).await;
        failure.into_inner()
    }

    /// Applies the new commands of a gate. `began` is the time at which this read begins.
    async fn read_gate(
        &self,
        contest: &ActiveContest,
        began: Timestamp,
    ) -> Result<(), blobs::Error> {
        let records = self.records.in_edition(contest.edition);
        let version = self.find_version(&self.catalog.last(), contest);

        loop {
            let read =
                records.read_next_gate(&contest.definition.name, contest.known_gate().number);
            match tokio::time::timeout(READ_TIMEOUT, read).await {
                // Applied at once, because a slow store may not return the next change before the attempt ends.
                Ok(Ok(Some(changed))) => contest.set_gate(&changed),
                Ok(Ok(None)) => {
                    *contest.gate_version.lock() = version;
                    contest.note_gate_read(began);
                    return Ok(());
                }
                Ok(Err(error)) => return Err(error),
                Err(_elapsed) => {
                    return Err(blobs::Error::Unavailable(format!(
                        "no response within {READ_TIMEOUT:?}"
                    )));
                }
            }
        }
    }
}
