//! The ballot log and ledger in the embedded database.
//!
//! Ballots stay in the body of their batch, which is decoded again for queries.

mod claims;
mod erasure;
mod ids;
mod insert;
mod ledger;
mod log;
mod migration;
mod seals;
mod tally_keys;

use std::{ops::RangeInclusive, sync::Arc, time::Duration};

use ::embedded::Database;
use async_trait::async_trait;
use contests::{BallotVerdict, EntryNumbers, LedgerEntry, forgetting::Forgetting, seal::Seal};
use futures::stream::BoxStream;
use jiff::Timestamp;
use uuid::Uuid;

use crate::{
    BallotCounts, BallotLog, BallotStore, Coordination, Error, IncomingBatch, KeyDigest,
    KeyRegistry, Ledger, LedgerContest, LedgerSums, LogPage, LogQuery, LoggedBallot, StoredEntry,
    UnfinishedBatch,
    measure::measure_operation,
    page_reader::PageReader,
    pages::stream_pages,
    read_permits::{PERMIT_TIMEOUT, ReadPermits},
    seal_text::{decode_seal, encode_seal},
};

/// `id_bucket`: used ids. `log`: batches as they arrived, with a verdict per ballot. `claim`: places of
/// voters. `claim_period`: periods that end, with the time in milliseconds since 1970 from which their places may be
/// deleted. `entry`: the ledger, with the batch number in `place`; `slot` and `added` are unused, but dropping
/// them would copy the table. `tally_key`: keys for which a tally has counters.
const SCHEMA: &str = "
CREATE TABLE IF NOT EXISTS contest (
  number INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, generation INTEGER NOT NULL DEFAULT 1);
CREATE TABLE IF NOT EXISTS id_bucket (
  contest INTEGER NOT NULL, key TEXT NOT NULL, ids BLOB NOT NULL, PRIMARY KEY (contest, key)) WITHOUT ROWID;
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
CREATE TABLE IF NOT EXISTS seal (contest TEXT PRIMARY KEY, body TEXT NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS entry (
  number INTEGER PRIMARY KEY, batch BLOB NOT NULL UNIQUE, contest INTEGER NOT NULL, slot INTEGER NOT NULL,
  producer BLOB NOT NULL, place INTEGER NOT NULL, cumulative INTEGER NOT NULL, confirmed INTEGER NOT NULL,
  last INTEGER NOT NULL, time INTEGER NOT NULL, ballots INTEGER NOT NULL, counted INTEGER NOT NULL,
  duplicate INTEGER NOT NULL, conflicting INTEGER NOT NULL, over_limit INTEGER NOT NULL, dead INTEGER NOT NULL,
  added INTEGER NOT NULL, body BLOB NOT NULL);
CREATE INDEX IF NOT EXISTS entry_order ON entry (contest, batch);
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
    /// Creates missing tables, and converts those of older formats.
    pub async fn open(database: Database) -> Result<Self, Error> {
        database.write(create_tables).await?;
        while !database.write(migration::migrate_next_ids).await? {}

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
    migration::migrate_ledger(tx)?;
    if has_periods {
        Ok(())
    } else {
        claims::register_earlier_periods(tx)
    }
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

    async fn query_log(&self, contest: &str, query: &LogQuery) -> Result<LogPage, Error> {
        let reader = PageReader::new(query)?;
        let _permit = self.searches.acquire(PERMIT_TIMEOUT).await?;
        let contest = contest.to_owned();
        self.scan("query", move |db| log::query_log(db, &contest, reader))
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
        let reader = PageReader::new(&query)?;
        let _permit = self.receipts.acquire(PERMIT_TIMEOUT).await?;
        let page = self
            .scan("query", move |db| log::query_log(db, &contest, reader))
            .await?;
        let public = page.rows.into_iter().filter(|row| row.tenant.is_empty());
        Ok(public.min_by_key(|row| row.is_late))
    }

    async fn count_ballots(&self, contest: &str) -> Result<BallotCounts, Error> {
        let contest = contest.to_owned();
        self.scan("logged", move |db| log::count_ballots(db, &contest))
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

    async fn list_unfinished(&self, contest: &str) -> Result<Vec<UnfinishedBatch>, Error> {
        let contest = contest.to_owned();
        self.scan("batches", move |db| log::list_unfinished(db, &contest))
            .await
    }

    async fn forget_voter(&self, contest: &str, voter: &Forgetting) -> Result<u64, Error> {
        erasure::forget_voter(self, contest, voter).await
    }
}

#[async_trait]
impl Ledger for EmbeddedBallots {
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
    ) -> BoxStream<'a, Result<LedgerEntry, Error>> {
        let contest = contest.to_owned();
        let page = move |after| {
            let contest = contest.clone();
            self.scan("entries", move |db| {
                ledger::list_entries(db, &contest, after)
            })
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
            let contest = contest.clone();
            self.scan("entries", move |db| {
                ledger::list_numbered(db, &contest, producer, first..=last)
            })
        };
        stream_pages(first, page, |entry: &LedgerEntry| entry.number + 1)
    }

    async fn find_entry(&self, contest: &str, batch: Uuid) -> Result<Option<LedgerEntry>, Error> {
        let contest = contest.to_owned();
        self.scan("entry", move |db| ledger::find_entry(db, &contest, batch))
            .await
    }

    async fn list_numbers(&self, contest: &str) -> Result<EntryNumbers, Error> {
        let contest = contest.to_owned();
        self.scan("numbers", move |db| ledger::list_numbers(db, &contest))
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

    async fn replace_increments(&self, entry: &LedgerEntry) -> Result<(), Error> {
        erasure::replace_increments(self, entry).await
    }

    async fn list_contests(&self) -> Result<Vec<LedgerContest>, Error> {
        self.scan("contests", ledger::list_contests).await
    }

    async fn read_seal(&self, contest: &str) -> Result<Option<Seal>, Error> {
        let text = self.database.read(|db| seals::read_seal(db, contest))?;
        text.as_deref().map(decode_seal).transpose()
    }

    async fn replace_seal(
        &self,
        contest: &str,
        old: Option<&Seal>,
        new: &Seal,
    ) -> Result<(), Error> {
        let (contest, old, new) = (contest.to_owned(), old.map(encode_seal), encode_seal(new));
        self.write("seal", move |tx| {
            seals::replace_seal(tx, &contest, old.as_deref(), &new)
        })
        .await
    }

    async fn start_generation(&self, contest: &str, from: u32) -> Result<bool, Error> {
        let contest = contest.to_owned();
        self.write("advance", move |tx| {
            ledger::start_generation(tx, &contest, from)
        })
        .await
    }
}

#[async_trait]
impl KeyRegistry for EmbeddedBallots {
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
}

impl Coordination for EmbeddedBallots {}

#[async_trait]
impl BallotStore for EmbeddedBallots {
    async fn delete_round(&self, contest: &str, time: Duration) -> Result<bool, Error> {
        erasure::delete_round(self, contest, time).await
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
