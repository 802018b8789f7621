//! The ballot log and the ledger: one trait per job, which [`BallotStore`] combines. The implementations for MongoDB and
//! the embedded database pass the same contract tests.
//!
//! The log stores batches. The first ballot with an id claims it for its contest and the tenant of the sender's token,
//! which reveals duplicates; see `ids`. The ledger holds one immutable
//! entry per counted batch. Counters are derived from the ledger and live in the crate `counters`.
//!
//! A `contest` is the [log name](contests::round) of one of its rounds.
//!
//! If a contest limits the ballots per voter, each voter has that many numbered *places* in a period. A ballot counts
//! only if it claims a free one.

pub mod embedded;
mod ids;
mod key;
mod measure;
pub mod mongo;
mod page_reader;
mod pages;
mod query;
mod read_permits;
mod voter_limit;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use contests::{
    BallotVerdict, Batch, Definition, EntryNumbers, LedgerEntry, audit::ProducerSummary,
    forgetting::Forgetting, seal::Seal, standings::Totals,
};
use jiff::Timestamp;
pub use key::KeyDigest;
pub use pages::{EntryRange, EntryStream};
pub use query::{LogPage, LogQuery, LoggedBallot};
use uuid::Uuid;

/// The store did not answer, and the call may be retried; or a cursor was invalid ([`Error::is_invalid_cursor`]).
#[derive(Debug, Clone, thiserror::Error)]
#[error("the ballot log did not answer: {0}")]
pub struct Error(pub String);

impl From<serde_json::Error> for Error {
    /// Leaves out the parser's text, which may quote a ballot.
    fn from(error: serde_json::Error) -> Self {
        Self(format!(
            "a stored value has invalid JSON at column {}",
            error.column()
        ))
    }
}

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
    /// True if the standings became final without this batch. Its ballots are logged, and use up no id and no place.
    pub is_late: bool,
}

/// What the log has of a batch without a ledger entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnfinishedBatch {
    /// Its body, so it can still be counted.
    Whole(Bytes),
    /// Only the traces of the batch with this id.
    Claims(Uuid),
}

/// A ledger entry as stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredEntry {
    /// The entry as first written.
    pub entry: LedgerEntry,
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

/// The log of ballots, with the ids and places that they use up.
#[async_trait]
pub trait BallotLog: Send + Sync + 'static {
    /// Logs the batches' ballots and applies the limit per voter. Returns one verdict per ballot, in order. A repeated
    /// batch gets the same verdicts. Of several ballots with the same contest, tenant and id, only the first in the log
    /// can count.
    async fn log_batches(
        &self,
        batches: &[IncomingBatch<'_>],
    ) -> Result<Vec<Vec<BallotVerdict>>, Error>;

    /// Returns the time for which batches should be collected, because a write costs much more than a ballot in it.
    fn write_interval(&self) -> Duration {
        Duration::ZERO
    }

    /// Returns one page of a contest's log, newest first.
    async fn query_log(&self, contest: &str, query: &LogQuery) -> Result<LogPage, Error>;

    /// Returns the counted ballots of these entries' batches that the log still has, each batch in its order. Rows have no
    /// voter.
    async fn read_counted(
        &self,
        contest: &str,
        entries: &[&LedgerEntry],
    ) -> Result<Vec<LoggedBallot>, Error>;

    /// Returns the ballot with this id and without a token. `None` until it is decided whether it counts.
    async fn find_decided(&self, contest: &str, id: &str) -> Result<Option<LoggedBallot>, Error>;

    /// Counts the rows of a contest's log.
    async fn count_ballots(&self, contest: &str) -> Result<BallotCounts, Error>;

    /// Deletes some batches that ingest built before `before`, and frees their ids. Returns 0 once none is left.
    async fn delete_expired(&self, contest: &str, before: Timestamp) -> Result<u64, Error>;

    /// Deletes the places of voters whose period ended more than 30 days ago. Does nothing in stores that do this on
    /// their own.
    async fn delete_expired_places(&self, _contest: &str) -> Result<(), Error> {
        Ok(())
    }

    /// Lists the batches that have claimed ids, and lack an entry of their own in the ledger. Reads the whole round.
    async fn list_unfinished(&self, contest: &str) -> Result<Vec<UnfinishedBatch>, Error>;

    /// Returns those of these batches with ballots that the ledger has [given up](LedgerEntry::give_up). A store whose
    /// unfinished batches are whole has none.
    async fn find_given_up(&self, _batches: &BTreeSet<Uuid>) -> Result<BTreeSet<Uuid>, Error> {
        Ok(BTreeSet::new())
    }

    /// Frees the ids and places of the batches that were given up, and makes their logged ballots late.
    async fn release_given_up(&self, _contest: &str) -> Result<(), Error> {
        Ok(())
    }

    /// Removes a voter from the log of a round, and deletes the voter's places. Returns the number of changed rows. Reads
    /// the whole log.
    async fn forget_voter(&self, contest: &str, voter: &Forgetting) -> Result<u64, Error>;
}

/// The ledger: one entry per batch or supplement, from which the counters are made.
#[async_trait]
pub trait Ledger: Send + Sync + 'static {
    /// Writes entries for batches that have none, and returns the stored entry of each batch, in order. Also registers
    /// their contests.
    async fn write_entries(&self, entries: &[LedgerEntry]) -> Result<Vec<StoredEntry>, Error>;

    /// Returns the first entries of a range; none only if it is empty.
    async fn read_entries(
        &self,
        contest: &str,
        range: &EntryRange,
    ) -> Result<Vec<LedgerEntry>, Error>;

    /// Streams a range of entries. Includes every entry that exists when the stream starts.
    fn stream_range(&self, contest: &str, range: EntryRange) -> EntryStream<'_> {
        pages::stream_range(self, contest, range)
    }

    /// Streams a contest's entries after `after`, ordered by batch id.
    fn stream_entries(&self, contest: &str, after: Option<Uuid>) -> EntryStream<'_> {
        self.stream_range(contest, EntryRange::After(after))
    }

    /// Returns the entry of a batch, unless that was given up.
    async fn find_entry(&self, contest: &str, batch: Uuid) -> Result<Option<LedgerEntry>, Error>;

    /// Returns the numbers of a contest's entries. Includes every entry that exists when the call begins.
    async fn list_numbers(&self, contest: &str) -> Result<EntryNumbers, Error>;

    /// Sums up a contest's ledger. Entries written meanwhile may be missing.
    async fn sum_ledger(&self, contest: &str) -> Result<LedgerSums, Error>;

    /// Sums up the ballots in a producer's entries up to a batch number.
    async fn sum_ballots_up_to(
        &self,
        contest: &str,
        producer: Uuid,
        number: u64,
    ) -> Result<u64, Error>;

    /// Replaces the increments of a stored entry, after a voter was removed from them.
    async fn replace_increments(&self, entry: &LedgerEntry) -> Result<(), Error>;

    /// Lists the contests in the ledger.
    async fn list_contests(&self) -> Result<Vec<LedgerContest>, Error>;

    /// Starts the generation after `from`. Returns `false` if `from` is not the current one.
    async fn start_generation(&self, contest: &str, from: u32) -> Result<bool, Error>;

    /// Returns the seal of a round, as of a moment during the call.
    async fn read_seal(&self, contest: &str) -> Result<Option<Seal>, Error>;

    /// Stores a seal, unless the round has another one than `old`.
    async fn replace_seal(
        &self,
        contest: &str,
        old: Option<&Seal>,
        new: &Seal,
    ) -> Result<(), Error>;
}

/// The keys for which tallies have counters.
#[async_trait]
pub trait KeyRegistry: Send + Sync + 'static {
    /// Registers keys of a tally, which gives each key its own counter. Registered keys are numbered from 0, without
    /// gaps. `from` is the number of keys that earlier calls have returned to the caller, and `keys` are none of those.
    /// Registers nothing if another process has taken that number, and may register only the first of very many keys.
    /// Returns the registered keys from number `from` on. Without `keys`, it only reads them.
    async fn register_keys(
        &self,
        contest: &str,
        tally: &str,
        from: usize,
        keys: &[KeyDigest],
    ) -> Result<Vec<KeyDigest>, Error>;

    /// Returns true if any key of a tally is registered.
    async fn has_keys(&self, contest: &str, tally: &str) -> Result<bool, Error>;
}

/// What counting processes share about their work. A store of a single process needs none of it.
#[async_trait]
pub trait Coordination: Send + Sync + 'static {
    /// Takes or extends the lease of some work for `time` from now; zero gives it up. Returns `false` while another
    /// holder has it. Leases only save work: processes whose clocks differ may still work at the same time.
    async fn set_lease(&self, _work: &str, _holder: Uuid, _time: Duration) -> Result<bool, Error> {
        Ok(true)
    }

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
}

/// A database with all of the above. Confirmed writes survive its crash, and every call may be repeated.
#[async_trait]
pub trait BallotStore: BallotLog + Ledger + KeyRegistry + Coordination {
    /// Deletes everything of a round: log, ledger, seal, places and registered keys. Works in chunks, and begins no further
    /// one after `time`. Returns true if nothing is left. A later call continues, also after an interruption.
    async fn delete_round(&self, contest: &str, time: Duration) -> Result<bool, Error>;

    /// Converts the data of older formats that opening the store has left. Any number of processes may do so, and each
    /// continues where the last one has stopped.
    async fn migrate(&self) -> Result<(), Error> {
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

    /// Checks that the store answers, for `/readyz`.
    async fn check_ready(&self) -> Result<(), Error>;

    /// Returns the reason if the store answers, but refuses writes.
    async fn find_write_refusal(&self) -> Option<String> {
        None
    }
}

/// A contest in the ledger, with the current generation of its counters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LedgerContest {
    /// Name of the contest.
    pub name: String,
    /// Current generation of its counters, from 1.
    pub generation: u32,
}

/// Report of a counting process about the batches delivered to it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct InFlightReport {
    /// Id of the process.
    pub process: Uuid,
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
