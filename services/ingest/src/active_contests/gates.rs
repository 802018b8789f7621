//! Checks the gates of all contests once a second. One read of the catalog shows which of them may have changed.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use contest_records::{Catalog, RecordsVersion};
use contests::gate::{ContestState, GATE_LEASE};
use futures::{StreamExt as _, stream};
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::{
    ActiveContest, ActiveContests, CONCURRENT_CALLS, ContestsByName, OutageLog, REFRESH_INTERVAL,
};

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
const MAX_ATTEMPT_AGE: Duration = GATE_LEASE;
/// Interval at which an attempt checks that this process is running.
const PULSE_INTERVAL: Duration = Duration::from_millis(100);
/// Pause of this process after which an attempt begins again, because its timeouts would blame the store.
const MAX_PAUSE: Duration = CATALOG_TIMEOUT;
/// Time for which a request waits for the attempt that renews the lease of its contest.
const RENEWAL_TIMEOUT: Duration = Duration::from_millis(1_500);
const RENEWAL_POLL_PAUSE: Duration = Duration::from_millis(20);
/// Gate age above which this process warns tally, because the process may not know the latest commands. Usually gates
/// are one second old. The warning arrives in time, because even without one, no contest becomes final within five
/// seconds after its close.
const REPORTED_GATE_AGE: SignedDuration = SignedDuration::from_secs(2);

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
    pub(super) fn are_gate_reads_overdue(&self) -> bool {
        self.gates.attempt_age() >= MAX_ATTEMPT_AGE
    }

    /// Returns true if a contest may have been closed without this process knowing, so that it must refuse ballots.
    pub fn may_have_missed_close(&self, contest: &ActiveContest) -> bool {
        !self.has_lease(contest) || self.are_gate_reads_overdue()
    }

    fn has_lease(&self, contest: &ActiveContest) -> bool {
        let warnings = &self.commit.gate_warnings;
        contest
            .lease
            .covers(Timestamp::now(), Duration::ZERO, warnings)
    }

    /// Returns true if no gate can be trusted, because neither the store nor the broker answered for a while.
    pub(super) fn has_missed_warnings(&self) -> bool {
        let warnings = &self.commit.gate_warnings;
        let contests = self.contests.load();
        let newest = contests.values().map(|one| one.lease.read_at()).max();
        newest.is_some_and(|read_at| !warnings.prevent_final(read_at, Timestamp::now()))
    }

    /// Waits a moment if an open contest has no lease, because it has just been opened, loaded or replaced.
    pub(super) async fn wait_for_lease(&self, name: &str) {
        let began = Instant::now();
        while let Some(contest) = self.find_contest(name)
            && !self.has_lease(&contest)
            && contest.current_state() == ContestState::Open
            && !self.are_gate_reads_overdue()
            && !self.has_missed_warnings()
            && began.elapsed() < RENEWAL_TIMEOUT
        {
            tokio::time::sleep(RENEWAL_POLL_PAUSE).await;
        }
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

            let checked_at = Timestamp::now();
            let contests = self.contests.load_full();
            let (read, failure) = tokio::select! {
                biased;
                () = notice_pause() => {
                    reads.reset_immediately();
                    continue;
                }
                ended = self.try_reading(last_read.as_ref(), began + ATTEMPT_TIMEOUT) => ended,
            };
            last_read = read;

            // After a pause, ballots stay refused until every gate was read again, which can take several attempts. A
            // failed one proves nothing: a contest may have closed during the pause, and its standings may be final.
            if resumed_at.is_none_or(|resumed_at| self.were_gates_read_since(resumed_at)) {
                resumed_at = None;
                self.renew_leases(&contests, checked_at);
                self.gates.record_attempt(began);
            }
            self.gates
                .outages
                .record_result("gates", failure.as_deref());
            self.measure_gates();
        }
    }

    /// Reads the catalog and the gates. Returns the catalog, and the last error of a gate.
    async fn try_reading(
        &self,
        last: Option<&CatalogRead>,
        deadline: Instant,
    ) -> (Option<CatalogRead>, Option<String>) {
        if last.is_none() {
            // The gates do not wait for a catalog that is slow.
            return tokio::join!(self.read_catalog(last), self.read_gates(None, deadline));
        }

        let read = self.read_catalog(last).await;
        let failure = self.read_gates(read.as_ref(), deadline).await;
        (read, failure)
    }

    /// Renews leases after an attempt that began at `checked_at`. If the store has failed, the last gate stays in force.
    fn renew_leases(&self, contests: &ContestsByName, checked_at: Timestamp) {
        let catalog = self.catalog.last();
        for contest in contests.values() {
            let was_read = contest.lease.read_at().as_millisecond() >= checked_at.as_millisecond();
            let has_ended = contest.current_state() == ContestState::Closed
                || (was_read && self.awaits_successor(contest, &catalog));
            if !has_ended {
                contest.lease.renew(checked_at);
            }
        }
    }

    /// Returns true if the next refresh ends a contest's round, or may close or remove the contest.
    fn awaits_successor(&self, contest: &ActiveContest, catalog: &Catalog) -> bool {
        let name = &contest.definition.name;
        if contest.known_gate().gate.round != contest.round
            || catalog.find_edition(name) != contest.edition
        {
            return true;
        }

        let Some(organized) = catalog.by_name.get(name) else {
            return false;
        };
        match organized.revision {
            // A contest with a problem keeps its definition.
            Some(revision) if !organized.is_orphaned => {
                revision != *contest.same_schedule_in.lock()
                    && !self.problems.lock().contains_key(name)
            }
            _ => true,
        }
    }

    /// Reports to tally while this process uses old gates, until `shutdown`.
    pub(super) async fn report_stale_gates_regularly(&self, shutdown: &CancellationToken) {
        let reports = async {
            let mut had_missed = false;
            loop {
                tokio::time::sleep(REFRESH_INTERVAL).await;
                if let Some(read_at) = self.oldest_gate_read_at()
                    && Timestamp::now().duration_since(read_at) > REPORTED_GATE_AGE
                {
                    self.commit.report_stale_gates(read_at).await;
                }

                let has_missed = self.has_missed_warnings();
                if has_missed && !had_missed {
                    tracing::warn!(
                        "a contest may have become final unnoticed; refusing ballots until object storage answers"
                    );
                }
                had_missed = has_missed;
            }
        };
        shutdown.run_until_cancelled(reports).await;
    }

    fn oldest_gate_read_at(&self) -> Option<Timestamp> {
        self.contests
            .load()
            .values()
            .map(|contest| contest.lease.read_at())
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
            // A contest that is taking ballots does not rely on notices. It makes many more requests anyway.
            if let Some(CatalogRead { catalog, began }) = read
                && self
                    .find_version(catalog, contest)
                    .is_same_as(*contest.gate_version.lock())
                && self.is_idle(&contest.log_name())
            {
                contest.lease.note_read(*began);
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
        contests.sort_by_key(|contest| contest.lease.read_at());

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
                blobs::Error::Corrupt { .. } => contest.lease.note_read(began),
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
                    contest.lease.note_read(began);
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

/// Returns once this process has not run for a while.
async fn notice_pause() {
    loop {
        let began = Instant::now();
        tokio::time::sleep(PULSE_INTERVAL).await;
        if began.elapsed() >= MAX_PAUSE {
            return;
        }
    }
}
