//! The ballot log and ledger in MongoDB.
//!
//! Writes use `w: majority, j: true` and reads go to the primary with read concern `majority`, so confirmed data
//! survives every fail-over. No transactions are needed: unique keys decide between concurrent writers. Collections:
//! `ballots`, `claims` (places of voters), `keys` (of tallies), `ledger`, `contests`, `producers`, `deleted`, `leases`,
//! and `hands` for reports, which need not be durable.

mod claims;
mod collections;
mod connect;
mod connect_error;
mod erasure;
mod errors;
mod fields;
mod indexes;
mod insert;
mod leases;
mod ledger;
mod log;
mod receipts;
mod replacement;
mod reports;
mod sharding;
mod sums;
mod tally_keys;
mod unique;

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use async_trait::async_trait;
pub use connect_error::ConnectError;
use contests::{BallotVerdict, LedgerEntry, forgetting::Forgetting};
use futures::{
    StreamExt, TryFutureExt, TryStreamExt,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use jiff::Timestamp;
use mongodb::{Cursor, action::Find, bson::Document, options::ClientOptions};
use parking_lot::Mutex;
use uuid::Uuid;

use crate::{
    BallotCounts, BallotLog, Error, InFlightReport, IncomingBatch, KeyDigest, LedgerContest,
    LedgerSums, LogPage, LogQuery, LoggedBallot, StoredEntry,
    measure::measure_operation,
    read_permits::{PERMIT_TIMEOUT, ReadPermits},
};

/// Timeout of one operation. Shorter than the 10 s after which a consumer gives up its subscription.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(8);
/// Timeout of long reads, which no consumer waits for, and of each part of a stream.
const LONG_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout of changes that go through the whole log of a round, which may have a hundred million ballots.
const ERASURE_TIMEOUT: Duration = Duration::from_mins(30);
/// Rows per part of a stream.
const STREAM_BATCH_ROWS: u32 = 500;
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

    /// Streams the rows of a query.
    fn stream_rows<'a, T: Send + 'a>(
        &'a self,
        operation: &'static str,
        find: Find<'a, Document>,
        read: impl Fn(&Document) -> Result<T, Error> + Send + 'a,
    ) -> BoxStream<'a, Result<T, Error>> {
        let opened = self.run_within(LONG_TIMEOUT, operation, async move {
            Ok(find.batch_size(STREAM_BATCH_ROWS).await?)
        });
        let next = |mut rows: Cursor<Document>| async move {
            let row = apply_timeout(LONG_TIMEOUT, async { Ok(rows.try_next().await?) }).await?;
            Ok(row.map(|row| (row, rows)))
        };
        let rows = opened
            .map_ok(move |rows| stream::try_unfold(rows, next))
            .try_flatten_stream();
        rows.map(move |row| read(&row?)).boxed()
    }
}

/// Fails if the work takes longer than `deadline`.
async fn apply_timeout<T>(
    deadline: Duration,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let timeout_error = |_| Error(format!("no answer within {} s", deadline.as_secs()));
    tokio::time::timeout(deadline, work)
        .await
        .map_err(timeout_error)?
}

#[async_trait]
impl BallotLog for MongoBallots {
    fn write_interval(&self) -> Duration {
        WRITE_INTERVAL
    }

    async fn log_batches(
        &self,
        batches: &[IncomingBatch<'_>],
    ) -> Result<Vec<Vec<BallotVerdict>>, Error> {
        let prepared = insert::prepare_batches(batches)?;
        self.run_operation("insert", insert::insert_ballots(&self.0, prepared))
            .await
    }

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

    async fn write_entries(&self, entries: &[LedgerEntry]) -> Result<Vec<StoredEntry>, Error> {
        self.run_operation("freeze", ledger::write_entries(&self.0, entries))
            .await
    }

    fn stream_entries<'a>(
        &'a self,
        contest: &str,
        after: Option<Uuid>,
    ) -> BoxStream<'a, Result<StoredEntry, Error>> {
        self.stream_rows(
            "entries",
            ledger::find_entries(&self.0, contest, after),
            |row| ledger::read_stored_entry(row, false),
        )
    }

    async fn find_entry(&self, contest: &str, batch: Uuid) -> Result<Option<StoredEntry>, Error> {
        self.run_operation("entry", ledger::find_entry(&self.0, contest, batch))
            .await
    }

    fn stream_entries_by_durable_generation<'a>(
        &'a self,
        contest: &str,
        generation: u32,
        before: Timestamp,
    ) -> BoxStream<'a, Result<LedgerEntry, Error>> {
        let find = ledger::find_entries_by_durable_generation(&self.0, contest, generation, before);
        self.stream_rows("marked", find, ledger::read_entry)
    }

    async fn mark_durable(
        &self,
        contest: &str,
        generation: u32,
        batches: &[Uuid],
    ) -> Result<(), Error> {
        self.run_operation(
            "mark",
            ledger::mark_durable(&self.0, contest, generation, batches),
        )
        .await
    }

    async fn register_entries(&self, entries: &[LedgerEntry]) -> Result<(), Error> {
        self.run_operation(
            "mark",
            ledger::register_sources(&self.0, &self.0.memory(), entries),
        )
        .await
    }

    async fn claim_sweep(&self, contest: &str, every: Duration) -> Result<bool, Error> {
        self.run_operation("take_sweep", ledger::claim_sweep(&self.0, contest, every))
            .await
    }

    async fn set_lease(&self, work: &str, holder: Uuid, time: Duration) -> Result<bool, Error> {
        self.run_operation("lease", leases::set_lease(&self.0, work, holder, time))
            .await
    }

    async fn count_durable_entries(
        &self,
        contest: &str,
        generation: u32,
    ) -> Result<BTreeMap<u16, u64>, Error> {
        self.run_within(
            LONG_TIMEOUT,
            "slots",
            ledger::count_durable_entries(&self.0, contest, generation),
        )
        .await
    }

    async fn list_contests(&self) -> Result<Vec<LedgerContest>, Error> {
        self.run_operation("contests", ledger::list_contests(&self.0))
            .await
    }

    async fn start_generation(&self, contest: &str, from: u32) -> Result<bool, Error> {
        self.run_operation("advance", ledger::start_generation(&self.0, contest, from))
            .await
    }

    async fn query_log(&self, contest: &str, query: &LogQuery) -> Result<LogPage, Error> {
        // Outside of `run_operation`, which would log an outage.
        let start = log::LogPosition::from_query(query)?;
        let _permit = self.0.searches.acquire(PERMIT_TIMEOUT).await?;
        self.run_operation("query", log::query_log(&self.0, contest, query, start))
            .await
    }

    async fn read_counted(
        &self,
        contest: &str,
        entries: &[&LedgerEntry],
    ) -> Result<Vec<LoggedBallot>, Error> {
        self.run_within(
            LONG_TIMEOUT,
            "batches",
            log::read_counted(&self.0, contest, entries),
        )
        .await
    }

    async fn find_decided(&self, contest: &str, id: &str) -> Result<Option<LoggedBallot>, Error> {
        self.0.receipts.find(self, format!("{contest}//{id}")).await
    }

    async fn count_ballots(&self, contest: &str) -> Result<BallotCounts, Error> {
        let _permit = self.0.audits.acquire(OPERATION_TIMEOUT).await?;
        self.run_within(LONG_TIMEOUT, "logged", log::count_ballots(&self.0, contest))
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

    async fn delete_expired(&self, contest: &str, before: Timestamp) -> Result<u64, Error> {
        self.run_operation("expire", log::delete_expired(&self.0, contest, before))
            .await
    }

    async fn delete_round(&self, contest: &str, time: Duration) -> Result<bool, Error> {
        self.run_within(
            ERASURE_TIMEOUT,
            "erase",
            erasure::delete_round(&self.0, contest, time),
        )
        .await
    }

    async fn forget_voter(&self, contest: &str, voter: &Forgetting) -> Result<u64, Error> {
        self.run_within(
            ERASURE_TIMEOUT,
            "erase",
            erasure::forget_voter(&self.0, contest, voter),
        )
        .await
    }

    async fn replace_increments(&self, entry: &LedgerEntry) -> Result<(), Error> {
        self.run_operation("erase", erasure::replace_increments(&self.0, entry))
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

    async fn find_write_refusal(&self) -> Option<String> {
        let written = tokio::time::timeout(OPERATION_TIMEOUT, reports::try_write(&self.0)).await;
        errors::find_refusal(&written.ok()?.err()?)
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
