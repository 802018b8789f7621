//! The ballot log and ledger in MongoDB.
//!
//! Writes use `w: majority, j: true` and reads go to the primary with read concern `majority`, so confirmed data
//! survives every fail-over. No transactions are needed: unique keys decide between concurrent writers.

mod batch_document;
mod claims;
mod collections;
mod commands;
mod connect;
mod connect_error;
mod erasure;
mod errors;
mod fields;
mod ids;
mod indexes;
mod insert;
mod leases;
mod ledger;
mod log;
mod lost_batches;
mod migration;
mod receipts;
mod replacement;
mod reports;
mod seals;
mod sharding;
mod sums;
mod tally_keys;
mod upgrade;
mod view;

use std::{
    collections::BTreeSet,
    ops::RangeInclusive,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use async_trait::async_trait;
pub use connect_error::ConnectError;
use contests::{BallotVerdict, EntryNumbers, LedgerEntry, forgetting::Forgetting, seal::Seal};
use futures::{future::BoxFuture, stream::BoxStream};
use jiff::Timestamp;
use mongodb::options::ClientOptions;
use parking_lot::Mutex;
use uuid::Uuid;

use self::commands::apply_timeout;
use crate::{
    BallotCounts, BallotLog, BallotStore, Coordination, Error, InFlightReport, IncomingBatch,
    KeyDigest, KeyRegistry, Ledger, LedgerContest, LedgerSums, LogPage, LogQuery, LoggedBallot,
    StoredEntry, UnfinishedBatch,
    measure::measure_operation,
    page_reader::PageReader,
    pages::stream_pages,
    read_permits::{PERMIT_TIMEOUT, ReadPermits},
};

/// Timeout of one operation. Shorter than the 10 s after which a consumer gives up its subscription.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(8);
/// Timeout of long reads, which no consumer waits for.
const LONG_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout of operations that go through the whole log of a round, which may have a hundred million ballots.
const ERASURE_TIMEOUT: Duration = Duration::from_mins(30);
/// Error code for an `_id` or unique key that exists already.
const DUPLICATE_KEY: i32 = 11_000;
/// Documents per insert command. Large enough that the round trip costs little, small enough that commands overlap.
const MAX_COMMAND_DOCUMENTS: usize = 1_000;
/// Concurrent commands of one operation.
const MAX_CONCURRENT_COMMANDS: usize = 2;
/// Time for which few ballots wait for further ones. Leaves the standings time to show a vote within 300 ms.
const WRITE_INTERVAL: Duration = Duration::from_millis(150);

/// Ballots in MongoDB.
#[derive(Debug, Clone)]
pub struct MongoBallots(Arc<Store>);

#[derive(Debug)]
struct Store {
    options: ClientOptions,
    first_collections: collections::Collections,
    memory: Mutex<Arc<replacement::DatabaseMemory>>,
    /// True from a replacement of the database until its indexes are made.
    lacks_indexes: AtomicBool,
    /// True until the log of an older format is converted.
    has_old_log: AtomicBool,
    /// True after a failed operation, so that an outage is logged once.
    down: AtomicBool,
    /// Permits for searches of the log.
    searches: ReadPermits,
    /// Questions of phones, which anybody may ask.
    receipts: receipts::Questions,
    /// Permits for audits and verifications.
    audits: ReadPermits,
}

impl MongoBallots {
    /// Runs an operation with a timeout and metrics, and logs outages. `operation` is the label of the metrics; some
    /// labels are older than the names of the methods. Boxed, because the driver's futures are large. Functions that
    /// run several commands return boxed futures too, so that the compiler checks their types only once.
    fn run_operation<'a, T: 'a>(
        &'a self,
        operation: &'static str,
        work: impl Future<Output = Result<T, Error>> + Send + 'a,
    ) -> BoxFuture<'a, Result<T, Error>> {
        self.run_within(OPERATION_TIMEOUT, operation, work)
    }

    fn run_within<'a, T: 'a>(
        &'a self,
        deadline: Duration,
        operation: &'static str,
        work: impl Future<Output = Result<T, Error>> + Send + 'a,
    ) -> BoxFuture<'a, Result<T, Error>> {
        Box::pin(async move {
            let result = measure_operation(operation, apply_timeout(deadline, work)).await;
            self.0.log_outage(operation, result.as_ref().err());
            result
        })
    }
}

#[async_trait]
impl BallotLog for MongoBallots {
    async fn log_batches(
        &self,
        batches: &[IncomingBatch<'_>],
    ) -> Result<Vec<Vec<BallotVerdict>>, Error> {
        self.run_operation("insert", insert::log_batches(&self.0, batches))
            .await
    }

    fn write_interval(&self) -> Duration {
        WRITE_INTERVAL
    }

    async fn query_log(&self, contest: &str, query: &LogQuery) -> Result<LogPage, Error> {
        // Outside of `run_operation`, which would log an outage.
        let reader = PageReader::new(query)?;
        self.0.require_migrated()?;
        let _permit = self.0.searches.acquire(PERMIT_TIMEOUT).await?;
        self.run_operation("query", log::query_log(&self.0, contest, reader))
            .await
    }

    async fn read_counted(
        &self,
        _contest: &str,
        entries: &[&LedgerEntry],
    ) -> Result<Vec<LoggedBallot>, Error> {
        self.0.require_migrated()?;
        let batches = entries.iter().map(|entry| entry.batch).collect();
        self.run_within(LONG_TIMEOUT, "batches", log::read_counted(&self.0, batches))
            .await
    }

    async fn find_decided(&self, contest: &str, id: &str) -> Result<Option<LoggedBallot>, Error> {
        self.0
            .receipts
            .find(self, (contest.to_owned(), id.to_owned()))
            .await
    }

    async fn count_ballots(&self, contest: &str) -> Result<BallotCounts, Error> {
        self.0.require_migrated()?;
        let _permit = self.0.audits.acquire(OPERATION_TIMEOUT).await?;
        self.run_within(LONG_TIMEOUT, "logged", log::count_ballots(&self.0, contest))
            .await
    }

    async fn delete_expired(&self, contest: &str, before: Timestamp) -> Result<u64, Error> {
        if self.0.require_migrated().is_err() {
            return Ok(0);
        }
        self.run_operation("expire", log::delete_expired(&self.0, contest, before))
            .await
    }

    async fn list_unfinished(&self, contest: &str) -> Result<Vec<UnfinishedBatch>, Error> {
        self.0.require_migrated()?;
        let work = lost_batches::list_unfinished(&self.0, contest);
        apply_timeout(ERASURE_TIMEOUT, work).await
    }

    async fn find_given_up(&self, batches: &BTreeSet<Uuid>) -> Result<BTreeSet<Uuid>, Error> {
        self.run_operation("entry", lost_batches::find_given_up(&self.0, batches))
            .await
    }

    async fn release_given_up(&self, contest: &str) -> Result<(), Error> {
        let work = lost_batches::release_given_up(&self.0, contest);
        apply_timeout(ERASURE_TIMEOUT, work).await
    }

    async fn forget_voter(&self, contest: &str, voter: &Forgetting) -> Result<u64, Error> {
        self.0.require_migrated()?;
        self.run_within(
            ERASURE_TIMEOUT,
            "erase",
            erasure::forget_voter(&self.0, contest, voter),
        )
        .await
    }
}

#[async_trait]
impl Ledger for MongoBallots {
    async fn write_entries(&self, entries: &[LedgerEntry]) -> Result<Vec<StoredEntry>, Error> {
        self.run_operation("freeze", ledger::write_entries(&self.0, entries))
            .await
    }

    fn stream_entries<'a>(
        &'a self,
        contest: &str,
        after: Option<Uuid>,
    ) -> BoxStream<'a, Result<LedgerEntry, Error>> {
        let contest = contest.to_owned();
        let page = move |after| {
            self.run_operation(
                "entries",
                ledger::list_entries(&self.0, contest.clone(), after),
            )
        };
        stream_pages(after, page, |entry: &LedgerEntry| Some(entry.batch))
    }

    fn stream_numbered<'a>(
        &'a self,
        contest: &str,
        producer: Uuid,
        numbers: RangeInclusive<u64>,
    ) -> BoxStream<'a, Result<LedgerEntry, Error>> {
        let (contest, (first, last)) = (contest.to_owned(), numbers.into_inner());
        let page = move |first| {
            self.run_operation(
                "entries",
                ledger::list_numbered(&self.0, contest.clone(), producer, first..=last),
            )
        };
        stream_pages(first, page, |entry: &LedgerEntry| entry.number + 1)
    }

    async fn find_entry(&self, contest: &str, batch: Uuid) -> Result<Option<LedgerEntry>, Error> {
        self.run_operation("entry", ledger::find_entry(&self.0, contest, batch))
            .await
    }

    async fn list_numbers(&self, contest: &str) -> Result<EntryNumbers, Error> {
        let _permit = self.0.audits.acquire(OPERATION_TIMEOUT).await?;
        self.run_operation("numbers", sums::list_numbers(&self.0, contest))
            .await
    }

    async fn sum_ledger(&self, contest: &str) -> Result<LedgerSums, Error> {
        let _permit = self.0.audits.acquire(OPERATION_TIMEOUT).await?;
        self.run_operation("snapshot", sums::sum_ledger(&self.0, contest))
            .await
    }

    async fn sum_ballots_up_to(
        &self,
        contest: &str,
        producer: Uuid,
        number: u64,
    ) -> Result<u64, Error> {
        let _permit = self.0.audits.acquire(OPERATION_TIMEOUT).await?;
        self.run_operation(
            "snapshot",
            sums::sum_ballots_up_to(&self.0, contest, producer, number),
        )
        .await
    }

    async fn replace_increments(&self, entry: &LedgerEntry) -> Result<(), Error> {
        self.run_operation("erase", erasure::replace_increments(&self.0, entry))
            .await
    }

    async fn list_contests(&self) -> Result<Vec<LedgerContest>, Error> {
        self.run_operation("contests", ledger::list_contests(&self.0))
            .await
    }

    async fn read_seal(&self, contest: &str) -> Result<Option<Seal>, Error> {
        self.run_operation("seal", seals::read_seal(&self.0, contest))
            .await
    }

    async fn replace_seal(
        &self,
        contest: &str,
        old: Option<&Seal>,
        new: &Seal,
    ) -> Result<(), Error> {
        self.run_operation("seal", seals::replace_seal(&self.0, contest, old, new))
            .await
    }

    async fn start_generation(&self, contest: &str, from: u32) -> Result<bool, Error> {
        self.run_operation("advance", ledger::start_generation(&self.0, contest, from))
            .await
    }
}

#[async_trait]
impl KeyRegistry for MongoBallots {
    async fn register_keys(
        &self,
        contest: &str,
        tally: &str,
        from: usize,
        keys: &[KeyDigest],
    ) -> Result<Vec<KeyDigest>, Error> {
        self.run_operation(
            "places",
            tally_keys::register_keys(&self.0, contest, tally, from, keys),
        )
        .await
    }

    async fn has_keys(&self, contest: &str, tally: &str) -> Result<bool, Error> {
        self.run_operation("places", tally_keys::has_keys(&self.0, contest, tally))
            .await
    }
}

#[async_trait]
impl Coordination for MongoBallots {
    async fn set_lease(&self, work: &str, holder: Uuid, time: Duration) -> Result<bool, Error> {
        self.run_operation("lease", leases::set_lease(&self.0, work, holder, time))
            .await
    }

    async fn publish_report(&self, report: &InFlightReport) -> Result<(), Error> {
        self.run_operation("report", reports::publish_report(&self.0, report))
            .await
    }

    async fn list_reports(&self) -> Result<Vec<InFlightReport>, Error> {
        self.run_operation("hands", reports::list_reports(&self.0))
            .await
    }

    async fn withdraw_report(&self, process: Uuid) -> Result<(), Error> {
        self.run_operation("withdraw", reports::withdraw_report(&self.0, process))
            .await
    }
}

#[async_trait]
impl BallotStore for MongoBallots {
    async fn delete_round(&self, contest: &str, time: Duration) -> Result<bool, Error> {
        self.0.require_migrated()?;
        self.run_within(
            ERASURE_TIMEOUT,
            "erase",
            erasure::delete_round(&self.0, contest, time),
        )
        .await
    }

    async fn migrate(&self) -> Result<(), Error> {
        Box::pin(migration::migrate(&self.0)).await
    }

    async fn check_for_replacement(&self) -> Result<(), Error> {
        let used = self.0.collections();
        let checked = self
            .run_within(
                LONG_TIMEOUT,
                "replacements",
                replacement::check_for_replacement(&self.0),
            )
            .await;
        if let Err(error) = &checked {
            Box::pin(self.0.reconnect_if_stale(used, error)).await?;
        }
        checked
    }

    fn count_replacements(&self) -> u64 {
        self.0.memory().replacements
    }

    async fn check_ready(&self) -> Result<(), Error> {
        self.run_operation("ready", async {
            self.0
                .collections()
                .database
                .run_command(mongodb::bson::doc! { "ping": 1 })
                .await?;
            Ok(())
        })
        .await
    }

    async fn find_write_refusal(&self) -> Option<String> {
        let written = tokio::time::timeout(OPERATION_TIMEOUT, reports::try_write(&self.0)).await;
        errors::find_refusal(&written.ok()?.err()?)
    }
}

/// Converts a UUID for documents.
fn to_binary(id: Uuid) -> mongodb::bson::Binary {
    mongodb::bson::Binary {
        subtype: mongodb::bson::spec::BinarySubtype::Uuid,
        bytes: id.as_bytes().to_vec(),
    }
}

/// Converts a number, which stays below 2^63 for every valid producer.
fn to_i64(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// Converts a time for documents, in whole milliseconds.
fn to_date(time: Timestamp) -> mongodb::bson::DateTime {
    mongodb::bson::DateTime::from_millis(time.as_millisecond())
}

/// Reports a document with a missing or invalid field.
fn invalid_field(field: &str) -> Error {
    Error(format!(
        "a document of the ballot log has no valid `{field}`"
    ))
}
