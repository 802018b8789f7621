//! The ballot log and ledger in the embedded database.
//!
//! Ballots stay in the body of their batch, which is decoded again for queries.

mod batch_row;
mod claims;
mod erasure;
mod ids;
mod insert;
mod ledger;
mod log;
mod migration;
mod tally_keys;

use std::{sync::Arc, time::Duration};

use ::embedded::Database;
use async_trait::async_trait;
use rusqlite::{Connection, OptionalExtension as _, Transaction};

use crate::{
    BallotStore, Coordination, Error, measure::measure_operation, read_permits::ReadPermits,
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
    async fn write<T: Send + 'static>(
        &self,
        operation: &'static str,
        write: impl FnOnce(&Transaction<'_>) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        measure_operation(operation, async { Ok(self.database.write(write).await?) }).await
    }

    /// Like [`Self::write`], for a contest, which gets a number if it is new.
    async fn write_contest<T: Send + 'static>(
        &self,
        operation: &'static str,
        contest: &str,
        write: impl FnOnce(&Transaction<'_>, i64) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        let contest = contest.to_owned();
        self.write(operation, move |tx| {
            write(tx, find_or_add_contest(tx, &contest)?)
        })
        .await
    }

    /// Reads the rows of a contest by its number. Returns the default if the database lacks the contest.
    async fn scan<T: Default + Send + 'static>(
        &self,
        operation: &'static str,
        contest: &str,
        read: impl FnOnce(&Connection, i64) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        let contest = contest.to_owned();
        let scan = self
            .database
            .scan(move |db| match find_contest(db, &contest)? {
                Some(number) => read(db, number),
                None => Ok(T::default()),
            });
        measure_operation(operation, async { Ok(scan.await?) }).await
    }
}

fn create_tables(tx: &Transaction<'_>) -> rusqlite::Result<()> {
    let has_periods = tx.table_exists(None, "claim_period")?;
    tx.execute_batch(SCHEMA)?;
    migration::migrate_ledger(tx)?;
    if !has_periods {
        claims::register_earlier_periods(tx)?;
    }
    Ok(())
}

impl Coordination for EmbeddedBallots {}

#[async_trait]
impl BallotStore for EmbeddedBallots {
    async fn delete_round(&self, contest: &str, time: Duration) -> Result<bool, Error> {
        erasure::delete_round(self, contest, time).await
    }

    async fn check_ready(&self) -> Result<(), Error> {
        Ok(self.database.read(|db| db.execute_batch("SELECT 1"))?)
    }
}

/// Returns the number of a contest, if the database has it.
fn find_contest(db: &Connection, contest: &str) -> rusqlite::Result<Option<i64>> {
    db.prepare_cached("SELECT number FROM contest WHERE name = ?1")?
        .query_row([contest], |row| row.get(0))
        .optional()
}

/// Returns the number of a contest, and assigns one if it is new.
fn find_or_add_contest(tx: &Transaction<'_>, contest: &str) -> rusqlite::Result<i64> {
    if let Some(known) = find_contest(tx, contest)? {
        return Ok(known);
    }
    tx.prepare_cached("INSERT INTO contest (name) VALUES (?1) RETURNING number")?
        .query_row([contest], |row| row.get(0))
}

/// Converts a number for SQLite. Those from 2^63 on, which no valid producer reaches, are capped.
fn to_i64(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

/// Reads a count or sum, which is never negative. The sum of no rows is 0.
fn read_count(row: &rusqlite::Row<'_>, column: usize) -> rusqlite::Result<u64> {
    let count: Option<i64> = row.get(column)?;
    Ok(count.unwrap_or(0).try_into().unwrap_or(0))
}

/// Converts the error of a value that cannot be decoded.
fn to_sql_error(error: impl std::error::Error + Send + Sync + 'static) -> rusqlite::Error {
    rusqlite::Error::FromSqlConversionFailure(0, rusqlite::types::Type::Blob, Box::new(error))
}
