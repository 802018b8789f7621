//! The ballot log and ledger in the embedded database.
//!
//! A ballot takes one small row, its key. Its content stays in the body of its batch, which is decoded again for
//! queries. Generated ids sort by time, so the rows of new ballots are stored next to each other.

mod claims;
mod erasure;
mod insert;
mod ledger;
mod log;
mod tally_keys;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ::embedded::Database;
use async_trait::async_trait;
use contests::{BallotVerdict, LedgerEntry, forgetting::Forgetting};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use jiff::Timestamp;
use uuid::Uuid;

use crate::{
    BallotCounts, BallotLog, Error, IncomingBatch, KeyDigest, LedgerContest, LedgerSums, LogPage,
    LogQuery, LoggedBallot, StoredEntry,
    measure::measure_operation,
    read_permits::{PERMIT_TIMEOUT, ReadPermits},
};

/// Maximum number of entries read per query.
const MAX_PAGE_ENTRIES: usize = 500;

/// `ballot`: keys of logged ballots. `log`: batches as they arrived, with a verdict per ballot. `claim`: places of
/// voters. `claim_period`: periods that end, with the time in milliseconds since 1970 from which their places may be
/// deleted. `entry`: the ledger, with the batch number in `place` and the [`StoredEntry::durable_generation`] in
/// `mark`. `tally_key`: keys for which a tally has counters.
const SCHEMA: &str = "
CREATE TABLE IF NOT EXISTS contest (
  number INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, generation INTEGER NOT NULL DEFAULT 1);
CREATE TABLE IF NOT EXISTS contest_slot (
  contest INTEGER NOT NULL, slot INTEGER NOT NULL, PRIMARY KEY (contest, slot)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS ballot (
  contest INTEGER NOT NULL, key BLOB NOT NULL, log INTEGER NOT NULL, digest INTEGER NOT NULL,
  PRIMARY KEY (contest, key)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS log (
  number INTEGER PRIMARY KEY, contest INTEGER NOT NULL, batch BLOB NOT NULL UNIQUE, time INTEGER NOT NULL,
  body BLOB NOT NULL, verdicts BLOB NOT NULL, counted INTEGER NOT NULL, over_limit INTEGER NOT NULL);
CREATE INDEX IF NOT EXISTS log_time ON log (contest, time, number);
CREATE TABLE IF NOT EXISTS claim (
  contest INTEGER NOT NULL, voter TEXT NOT NULL, period INTEGER NOT NULL, place INTEGER NOT NULL,
  PRIMARY KEY (contest, voter, period, place)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS claim_period (
  contest INTEGER NOT NULL, period INTEGER NOT NULL, expires INTEGER NOT NULL,
  PRIMARY KEY (contest, period)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS tally_key (
  contest INTEGER NOT NULL, tally TEXT NOT NULL, place INTEGER NOT NULL, key BLOB NOT NULL,
  PRIMARY KEY (contest, tally, place), UNIQUE (contest, tally, key)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS entry (
  number INTEGER PRIMARY KEY, batch BLOB NOT NULL UNIQUE, contest INTEGER NOT NULL, slot INTEGER NOT NULL,
  producer BLOB NOT NULL, place INTEGER NOT NULL, cumulative INTEGER NOT NULL, confirmed INTEGER NOT NULL,
  last INTEGER NOT NULL, time INTEGER NOT NULL, ballots INTEGER NOT NULL, counted INTEGER NOT NULL,
  duplicate INTEGER NOT NULL, conflicting INTEGER NOT NULL, over_limit INTEGER NOT NULL, dead INTEGER NOT NULL,
  added INTEGER NOT NULL, mark INTEGER NOT NULL DEFAULT 0, body BLOB NOT NULL);
CREATE INDEX IF NOT EXISTS entry_order ON entry (contest, batch);
CREATE INDEX IF NOT EXISTS entry_mark ON entry (contest, mark, batch, added);
CREATE INDEX IF NOT EXISTS entry_slot ON entry (contest, slot, mark);
CREATE INDEX IF NOT EXISTS entry_producer ON entry (contest, producer, place, confirmed, cumulative, ballots, time);
";

/// Ballots in the embedded database.
#[derive(Debug, Clone)]
pub struct EmbeddedBallots {
    database: Database,
    searches: Arc<ReadPermits>,
    /// Apart from the searches, because anybody may ask for a receipt.
    receipts: Arc<ReadPermits>,
}

impl From<::embedded::Error> for Error {
    fn from(error: ::embedded::Error) -> Self {
        Self(error.to_string())
    }
}

impl EmbeddedBallots {
    /// Creates missing tables.
    pub async fn open(database: Database) -> Result<Self, Error> {
        database.write(create_tables).await?;
        Ok(Self {
            database,
            searches: Arc::default(),
            receipts: Arc::default(),
        })
    }

    /// Runs a transaction. `operation` is the label of the metrics; some labels are older than the names of the
    /// methods.
    async fn write<T, F>(&self, operation: &'static str, write: F) -> Result<T, Error>
    where
        F: FnOnce(&rusqlite::Transaction<'_>) -> rusqlite::Result<T> + Send + 'static,
        T: Send + 'static,
    {
        measure_operation(operation, async { Ok(self.database.write(write).await?) }).await
    }

    async fn scan<T, F>(&self, operation: &'static str, read: F) -> Result<T, Error>
    where
        F: FnOnce(&rusqlite::Connection) -> rusqlite::Result<T> + Send + 'static,
        T: Send + 'static,
    {
        measure_operation(operation, async { Ok(self.database.scan(read).await?) }).await
    }
}

fn create_tables(tx: &rusqlite::Transaction<'_>) -> rusqlite::Result<()> {
    let has_periods = tx.table_exists(None, "claim_period")?;
    tx.execute_batch(SCHEMA)?;
    if has_periods {
        Ok(())
    } else {
        claims::register_earlier_periods(tx)
    }
}

/// Next page of a stream.
enum NextPage {
    /// Starts after this item, or at the first one.
    After(Option<Uuid>),
    End,
}

/// Streams all items after `start`, page by page. `read_page` returns the items after an id; an empty page ends the
/// stream.
fn stream_pages<'a, T: Send + 'a, F>(
    start: Option<Uuid>,
    read_page: impl Fn(Option<Uuid>) -> F + Send + 'a,
    id: fn(&T) -> Uuid,
) -> BoxStream<'a, Result<T, Error>>
where
    F: Future<Output = Result<Vec<T>, Error>> + Send + 'a,
{
    let read_next = move |next: NextPage| {
        let page = match next {
            NextPage::After(last) => Some(read_page(last)),
            NextPage::End => None,
        };
        async move {
            let Some(page) = page else {
                return Ok::<_, Error>(None);
            };
            let rows = page.await?;
            let next = rows
                .last()
                .map_or(NextPage::End, |last| NextPage::After(Some(id(last))));
            Ok(Some((stream::iter(rows.into_iter().map(Ok)), next)))
        }
    };
    stream::try_unfold(NextPage::After(start), read_next)
        .try_flatten()
        .boxed()
}

#[async_trait]
impl BallotLog for EmbeddedBallots {
    async fn log_batches(
        &self,
        batches: &[IncomingBatch<'_>],
    ) -> Result<Vec<Vec<BallotVerdict>>, Error> {
        let prepared: Vec<_> = batches.iter().map(insert::PreparedBatch::new).collect();
        self.write("insert", move |tx| {
            prepared
                .into_iter()
                .map(|batch| insert::log_batch(tx, batch))
                .collect()
        })
        .await
    }

    async fn register_keys(
        &self,
        contest: &str,
        tally: &str,
        from: usize,
        keys: &[KeyDigest],
    ) -> Result<Vec<KeyDigest>, Error> {
        let contest = contest.to_owned();
        let tally = tally.to_owned();
        let keys = keys.to_vec();
        self.write("places", move |tx| {
            tally_keys::register_keys(tx, &contest, &tally, from, &keys)
        })
        .await
    }

    async fn has_keys(&self, contest: &str, tally: &str) -> Result<bool, Error> {
        let contest = contest.to_owned();
        let tally = tally.to_owned();
        self.scan("places", move |db| {
            tally_keys::has_keys(db, &contest, &tally)
        })
        .await
    }

    async fn write_entries(&self, entries: &[LedgerEntry]) -> Result<Vec<StoredEntry>, Error> {
        let rows: Vec<_> = entries.iter().map(ledger::EntryRow::new).collect();
        self.write("freeze", move |tx| {
            rows.into_iter()
                .map(|row| ledger::write_entry(tx, row))
                .collect()
        })
        .await
    }

    fn stream_entries<'a>(
        &'a self,
        contest: &str,
        after: Option<Uuid>,
    ) -> BoxStream<'a, Result<StoredEntry, Error>> {
        let contest = contest.to_owned();
        let page = move |after| {
            let contest = contest.clone();
            self.scan("entries", move |db| {
                ledger::list_entries(db, &contest, after, MAX_PAGE_ENTRIES)
            })
        };
        stream_pages(after, page, |stored: &StoredEntry| stored.entry.batch)
    }

    async fn find_entry(&self, contest: &str, batch: Uuid) -> Result<Option<StoredEntry>, Error> {
        let contest = contest.to_owned();
        self.scan("entry", move |db| ledger::find_entry(db, &contest, batch))
            .await
    }

    fn stream_entries_by_durable_generation<'a>(
        &'a self,
        contest: &str,
        generation: u32,
        before: Timestamp,
    ) -> BoxStream<'a, Result<LedgerEntry, Error>> {
        let contest = contest.to_owned();
        let page = move |after| {
            let contest = contest.clone();
            self.scan("marked", move |db| {
                ledger::list_entries_by_durable_generation(
                    db,
                    &contest,
                    generation,
                    before,
                    after,
                    MAX_PAGE_ENTRIES,
                )
            })
        };
        stream_pages(None, page, |entry: &LedgerEntry| entry.batch)
    }

    async fn mark_durable(
        &self,
        contest: &str,
        generation: u32,
        batches: &[Uuid],
    ) -> Result<(), Error> {
        let contest = contest.to_owned();
        let batches = batches.to_vec();
        self.write("mark", move |tx| {
            ledger::mark_durable(tx, &contest, generation, &batches)
        })
        .await
    }

    async fn count_durable_entries(
        &self,
        contest: &str,
        generation: u32,
    ) -> Result<BTreeMap<u16, u64>, Error> {
        let contest = contest.to_owned();
        self.scan("slots", move |db| {
            ledger::count_durable_entries(db, &contest, generation)
        })
        .await
    }

    async fn list_contests(&self) -> Result<Vec<LedgerContest>, Error> {
        self.scan("contests", ledger::list_contests).await
    }

    async fn start_generation(&self, contest: &str, from: u32) -> Result<bool, Error> {
        let contest = contest.to_owned();
        self.write("advance", move |tx| {
            ledger::start_generation(tx, &contest, from)
        })
        .await
    }

    async fn query_log(&self, contest: &str, query: &LogQuery) -> Result<LogPage, Error> {
        let start = log::LogPosition::from_query(query)?;
        let _permit = self.searches.acquire(PERMIT_TIMEOUT).await?;
        let contest = contest.to_owned();
        let query = query.clone();
        self.scan("query", move |db| {
            log::query_log(db, &contest, &query, &start)
        })
        .await
    }

    async fn read_counted(
        &self,
        _contest: &str,
        entries: &[&LedgerEntry],
    ) -> Result<Vec<LoggedBallot>, Error> {
        let batches: Vec<Uuid> = entries.iter().map(|entry| entry.batch).collect();
        self.scan("batches", move |db| log::read_counted(db, &batches))
            .await
    }

    async fn find_decided(&self, contest: &str, id: &str) -> Result<Option<LoggedBallot>, Error> {
        // One transaction logs a ballot and decides on it. An id has one row per tenant.
        let query = LogQuery {
            id: Some(id.to_owned()),
            limit: usize::MAX,
            ..LogQuery::default()
        };
        let contest = contest.to_owned();
        let start = log::LogPosition::from_query(&query)?;
        let _permit = self.receipts.acquire(PERMIT_TIMEOUT).await?;
        let page = self
            .scan("query", move |db| {
                log::query_log(db, &contest, &query, &start)
            })
            .await?;
        Ok(page.rows.into_iter().find(|row| row.tenant.is_empty()))
    }

    async fn count_ballots(&self, contest: &str) -> Result<BallotCounts, Error> {
        let contest = contest.to_owned();
        self.scan("logged", move |db| log::count_ballots(db, &contest))
            .await
    }

    async fn sum_ledger(&self, contest: &str) -> Result<LedgerSums, Error> {
        let contest = contest.to_owned();
        self.scan("snapshot", move |db| ledger::sum_ledger(db, &contest))
            .await
    }

    async fn sum_ballots_up_to(
        &self,
        contest: &str,
        producer: Uuid,
        number: u64,
    ) -> Result<u64, Error> {
        let contest = contest.to_owned();
        self.scan("snapshot", move |db| {
            ledger::sum_ballots_up_to(db, &contest, producer, number)
        })
        .await
    }

    async fn delete_expired(&self, contest: &str, before: Timestamp) -> Result<u64, Error> {
        let contest = contest.to_owned();
        self.write("expire", move |tx| {
            log::delete_expired(tx, &contest, before)
        })
        .await
    }

    async fn delete_expired_places(&self, contest: &str) -> Result<(), Error> {
        claims::delete_expired_places(self, contest).await
    }

    async fn delete_round(&self, contest: &str, time: Duration) -> Result<bool, Error> {
        erasure::delete_round(self, contest, time).await
    }

    async fn forget_voter(&self, contest: &str, voter: &Forgetting) -> Result<u64, Error> {
        erasure::forget_voter(self, contest, voter).await
    }

    async fn replace_increments(&self, entry: &LedgerEntry) -> Result<(), Error> {
        erasure::replace_increments(self, entry).await
    }

    async fn check_ready(&self) -> Result<(), Error> {
        Ok(self
            .database
            .read(|db| db.query_row("SELECT 1", [], |_| Ok(())))?)
    }
}

/// Returns the number of a contest, if the database has it.
fn find_contest(db: &rusqlite::Connection, contest: &str) -> rusqlite::Result<Option<i64>> {
    use rusqlite::OptionalExtension;
    db.prepare_cached("SELECT number FROM contest WHERE name = ?1")?
        .query_row([contest], |row| row.get(0))
        .optional()
}

/// Returns the number of a contest, and assigns one if it is new.
fn find_or_add_contest(tx: &rusqlite::Transaction<'_>, contest: &str) -> rusqlite::Result<i64> {
    if let Some(known) = find_contest(tx, contest)? {
        return Ok(known);
    }
    tx.prepare_cached("INSERT INTO contest (name) VALUES (?1) RETURNING number")?
        .query_row([contest], |row| row.get(0))
}
