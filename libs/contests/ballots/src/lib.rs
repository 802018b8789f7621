//! The ballot log and the ledger: one trait, [`BallotLog`], with a MongoDB and an embedded implementation that pass the
//! same contract tests.
//!
//! The log's unique key (contest, tenant of the sender's token, id) reveals duplicates. The ledger holds one immutable
//! entry per counted batch. Counters are derived from the ledger and live in the crate `counters`.
//!
//! A `contest` is the [log name](contests::round) of one of its rounds.
//!
//! If a contest limits the ballots per voter, each voter has that many numbered *places* in a period. A ballot counts
//! only if it claims a free one.

pub mod embedded;
mod key;
mod measure;
pub mod mongo;
mod query;
mod read_permits;
mod voter_limit;

use std::{collections::BTreeMap, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use contests::{
    BallotVerdict, Batch, Definition, LedgerEntry, audit::ProducerSummary, forgetting::Forgetting,
    standings::Totals,
};
use futures::stream::BoxStream;
use jiff::Timestamp;
pub use key::KeyDigest;
pub use query::{LogPage, LogQuery, LoggedBallot};
use uuid::Uuid;

/// The store did not answer, and the call may be retried; or a cursor was invalid ([`Error::is_invalid_cursor`]).
#[derive(Debug, Clone, thiserror::Error)]
#[error("the ballot log did not answer: {0}")]
pub struct Error(pub String);

/// A batch to log.
#[derive(Debug, Clone)]
pub struct IncomingBatch<'a> {
    /// The decoded batch.
    pub batch: &'a Batch<'a>,
    /// Body that the batch was decoded from.
    pub body: Bytes,
    /// Positions of invalid ballots in ascending order. They are not logged.
    pub dead: &'a [usize],
    /// Definition that ingest checked the ballots against. Sets voter limits and retention.
    pub definition: &'a Definition,
}

/// A ledger entry as stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredEntry {
    /// The entry as first written.
    pub entry: LedgerEntry,
    /// Newest generation of counters that is known to include the entry permanently; 0 if there is none.
    pub durable_generation: u32,
    /// True if this call wrote the entry.
    pub is_new: bool,
}

/// Number of rows in a contest's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct BallotCounts {
    /// Ballots that count.
    pub counted: u64,
    /// Ballots above their voter's limit.
    pub over_limit: u64,
}

/// Sums over one contest's ledger.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LedgerSums {
    /// Sums over all entries.
    pub totals: Totals,
    /// Sums per producer, ordered by its id.
    pub producers: Vec<ProducerSummary>,
}

/// A store of ballots. Confirmed writes survive a crash of the store, and every call may be repeated.
#[async_trait]
pub trait BallotLog: Send + Sync + 'static {
    /// Logs the batches' ballots and applies the limit per voter. Returns one verdict per ballot, in order. A repeated
    /// batch gets the same verdicts. Of several ballots with the same contest, tenant and id, only the first in the log
    /// can count.
    async fn log_batches(
        &self,
        batches: &[IncomingBatch<'_>],
    ) -> Result<Vec<Vec<BallotVerdict>>, Error>;

    /// Registers keys of a tally, which gives each key its own counter. Registered keys are numbered from 0, without
    /// gaps. `from` is the first number that the caller does not know yet, and the first of `keys` gets it. Stops at a
    /// key that another process has registered, or whose number another process has taken. Returns the registered keys
    /// from number `from` on, including those of other processes. Without `keys`, it only reads them.
    async fn register_keys(
        &self,
        contest: &str,
        tally: &str,
        from: usize,
        keys: &[KeyDigest],
    ) -> Result<Vec<KeyDigest>, Error>;

    /// Returns true if any key of a tally is registered.
    async fn has_keys(&self, contest: &str, tally: &str) -> Result<bool, Error>;

    /// Writes entries for batches that have none, and returns the stored entry of each batch, in order. Also registers
    /// their contests and slots.
    async fn write_entries(&self, entries: &[LedgerEntry]) -> Result<Vec<StoredEntry>, Error>;

    /// Streams a contest's entries after `after`, ordered by batch id. Includes every entry that exists when the stream
    /// starts.
    fn stream_entries<'a>(
        &'a self,
        contest: &str,
        after: Option<Uuid>,
    ) -> BoxStream<'a, Result<StoredEntry, Error>>;

    /// Returns the entry of a batch.
    async fn find_entry(&self, contest: &str, batch: Uuid) -> Result<Option<StoredEntry>, Error>;

    /// Streams the contest's entries that were written before `before` and whose [`StoredEntry::durable_generation`] is
    /// `generation`, in any order. Generation 0 selects the entries that were never durable. May omit entries whose
    /// generation changes meanwhile.
    fn stream_entries_by_durable_generation<'a>(
        &'a self,
        contest: &str,
        generation: u32,
        before: Timestamp,
    ) -> BoxStream<'a, Result<LedgerEntry, Error>>;

    /// Records that a generation of counters includes entries permanently. Has no effect on entries with a newer one.
    async fn mark_durable(
        &self,
        contest: &str,
        generation: u32,
        batches: &[Uuid],
    ) -> Result<(), Error>;

    /// Makes sure that sums and lists include these stored entries. They may not if the database was replaced while
    /// the entries were written. A store that writes in transactions has nothing to do.
    async fn register_entries(&self, _entries: &[LedgerEntry]) -> Result<(), Error> {
        Ok(())
    }

    /// Claims the next sweep of a contest for this process. Returns `false` while an earlier claim lasts, which is
    /// somewhat shorter than `every`. Claims only save work: processes whose clocks differ may still sweep at the same
    /// time. A store of a single process needs no claims.
    async fn claim_sweep(&self, _contest: &str, _every: Duration) -> Result<bool, Error> {
        Ok(true)
    }

    /// Takes or extends the lease of some work for `time` from now; zero gives it up. Returns `false` while another
    /// holder has it. Like claims, leases only save work.
    async fn set_lease(&self, _work: &str, _holder: Uuid, _time: Duration) -> Result<bool, Error> {
        Ok(true)
    }

    /// Counts the entries that are durable in this generation or a newer one, for every slot ever used.
    async fn count_durable_entries(
        &self,
        contest: &str,
        generation: u32,
    ) -> Result<BTreeMap<u16, u64>, Error>;

    /// Lists the contests in the ledger.
    async fn list_contests(&self) -> Result<Vec<LedgerContest>, Error>;

    /// Starts the generation after `from`. Returns `false` if `from` is not the current one.
    async fn start_generation(&self, contest: &str, from: u32) -> Result<bool, Error>;

    /// Returns one page of a contest's log, newest first.
    async fn query_log(&self, contest: &str, query: &LogQuery) -> Result<LogPage, Error>;

    /// Returns the counted ballots of these entries' batches that the log still has, in any order. Rows have no voter.
    async fn read_counted(
        &self,
        contest: &str,
        entries: &[&LedgerEntry],
    ) -> Result<Vec<LoggedBallot>, Error>;

    /// Returns the ballot with this id and without a token. `None` until it is decided whether it counts.
    async fn find_decided(&self, contest: &str, id: &str) -> Result<Option<LoggedBallot>, Error>;

    /// Counts the rows of a contest's log.
    async fn count_ballots(&self, contest: &str) -> Result<BallotCounts, Error>;

    /// Sums up a contest's ledger. Entries written meanwhile may be missing.
    async fn sum_ledger(&self, contest: &str) -> Result<LedgerSums, Error>;

    /// Sums up the ballots in a producer's entries up to a batch number.
    async fn sum_ballots_up_to(
        &self,
        contest: &str,
        producer: Uuid,
        number: u64,
    ) -> Result<u64, Error>;

    /// Deletes a limited number of ballots from batches that ingest built before `before`. Returns 0 once none is left.
    async fn delete_expired(&self, contest: &str, before: Timestamp) -> Result<u64, Error>;

    /// Deletes the places of voters whose period ended more than 30 days ago. Does nothing in stores that do this on
    /// their own.
    async fn delete_expired_places(&self, _contest: &str) -> Result<(), Error> {
        Ok(())
    }

    /// Deletes everything of a round: log, ledger, places and registered keys. Works in chunks, and begins no further
    /// one after `time`. Returns true if nothing is left. A later call continues, also after an interruption.
    async fn delete_round(&self, contest: &str, time: Duration) -> Result<bool, Error>;

    /// Removes a voter from the log of a round, and deletes the voter's places. Returns the number of changed rows. Reads
    /// the whole log.
    async fn forget_voter(&self, contest: &str, voter: &Forgetting) -> Result<u64, Error>;

    /// Replaces the increments of a stored entry, after a voter was removed from them.
    async fn replace_increments(&self, entry: &LedgerEntry) -> Result<(), Error>;

    /// Publishes this process's batches in flight and replaces its previous report. The report need not survive a
    /// crash. Stores of a single process ignore it.
    async fn publish_report(&self, _report: &InFlightReport) -> Result<(), Error> {
        Ok(())
    }

    /// Returns the latest report of every process, except withdrawn ones.
    async fn list_reports(&self) -> Result<Vec<InFlightReport>, Error> {
        Ok(vec![])
    }

    /// Removes the report of a process that has nothing in flight.
    async fn withdraw_report(&self, _process: Uuid) -> Result<(), Error> {
        Ok(())
    }

    /// Checks whether the database was emptied or replaced under this process, and if so, makes it usable again.
    async fn check_for_replacement(&self) -> Result<(), Error> {
        Ok(())
    }

    /// Returns how many replacements any operation has noticed. Whatever a caller remembers of the database is void
    /// when the number rises.
    fn count_replacements(&self) -> u64 {
        0
    }

    /// Returns the time for which batches should be collected, because a write costs much more than a ballot in it.
    fn write_interval(&self) -> Duration {
        Duration::ZERO
    }

    /// Checks that the store answers, for `/readyz`.
    async fn check_ready(&self) -> Result<(), Error>;

    /// Returns the reason if the store answers, but refuses writes.
    async fn find_write_refusal(&self) -> Option<String> {
        None
    }
}

/// A contest in the ledger, with the current generation and the slots of its counters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LedgerContest {
    /// Name of the contest.
    pub name: String,
    /// Current generation of its counters, from 1.
    pub generation: u32,
    /// Slots ever used, in ascending order.
    pub slots: Vec<u16>,
}

/// Report of a counting process about the batches delivered to it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct InFlightReport {
    /// Id of the process.
    pub process: Uuid,
    /// Number of times that the process has caught up with its deliveries. Each time, it notes the current time, reads
    /// everything that was delivered until then, and increases this number. Later deliveries may still be unread.
    pub times_caught_up: u64,
    /// Number of the check that this report is based on. For each report, the process checks its batches again.
    pub check: u64,
    /// Contests that recently had batches in flight, with the number of the last check that found one. Such a batch was
    /// delivered to the process, but may not be in the ledger yet.
    pub busy_contests: BTreeMap<String, u64>,
    /// For each of these contests, a check: no batch that an earlier check found is still in flight.
    pub busy_since: BTreeMap<String, u64>,
    /// Markers delivered to the process: the highest number by sender and queue.
    pub markers: BTreeMap<String, u64>,
    /// Number of subscriptions started so far. An increase means that deliveries may have been lost.
    pub subscriptions: u64,
    /// Set if ingest processes have recently told this process that they cannot read gates: the time of the oldest gate
    /// data that they still use.
    pub stale_gates: Option<Timestamp>,
}

impl InFlightReport {
    /// Returns true if a batch of the contest was in flight at check `since` or later.
    pub fn was_busy(&self, contest: &str, since: u64) -> bool {
        self.busy_contests
            .get(contest)
            .is_some_and(|last| *last >= since)
    }
}
