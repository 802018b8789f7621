//! Contest counters in the embedded database.

use std::time::Duration;

use ::embedded::Database;
use async_trait::async_trait;
use contests::{LedgerEntry, standings::Counts};
use jiff::Timestamp;
use rusqlite::{Connection, OptionalExtension, Transaction, params};
use state_base::{Error, measure};
use uuid::Uuid;

use crate::{
    AppliedPart, CounterSlot, CounterStore, EntryOutcome, VERSION_FIELD, collect_counts,
    list_increments,
};

const SCHEMA: &str = "
CREATE TABLE IF NOT EXISTS tally (
  contest TEXT NOT NULL, generation INTEGER NOT NULL, slot INTEGER NOT NULL, field TEXT NOT NULL,
  value INTEGER NOT NULL, PRIMARY KEY (contest, generation, slot, field)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS tally_batch (
  contest TEXT NOT NULL, generation INTEGER NOT NULL, slot INTEGER NOT NULL, batch BLOB NOT NULL,
  time INTEGER NOT NULL, PRIMARY KEY (contest, generation, slot, batch)) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS tally_batch_time ON tally_batch (contest, generation, slot, time);
";

/// Contest counters of a data folder.
#[derive(Debug, Clone)]
pub struct EmbeddedCounterStore {
    database: Database,
}

impl EmbeddedCounterStore {
    /// Opens the store and creates its tables if absent.
    pub async fn open(database: Database) -> Result<Self, Error> {
        database.create_tables(SCHEMA).await?;
        Ok(Self { database })
    }

    async fn write<T, F>(&self, operation: &'static str, write: F) -> Result<T, Error>
    where
        F: FnOnce(&Transaction<'_>) -> rusqlite::Result<T> + Send + 'static,
        T: Send + 'static,
    {
        measure(operation, async { Ok(self.database.write(write).await?) }).await
    }
}

struct PreparedEntry {
    contest: String,
    slot: u16,
    batch: Uuid,
    fields: Vec<(String, i64)>,
}

fn apply_entry(
    tx: &Transaction<'_>,
    generation: u32,
    entry: &PreparedEntry,
    until: i64,
) -> rusqlite::Result<EntryOutcome> {
    let slot = entry.slot;
    let batch = entry.batch.as_bytes();
    let now = Timestamp::now().as_millisecond();
    let since = "SELECT time FROM tally_batch WHERE contest = ?1 AND generation = ?2 AND slot = ?3 AND batch = ?4";
    let parameters = params![entry.contest, generation, slot, batch];
    let since: Option<i64> = tx
        .prepare_cached(since)?
        .query_row(parameters, |row| row.get(0))
        .optional()?;
    if let Some(since) = since {
        return Ok(EntryOutcome::AlreadyApplied(Duration::from_millis(
            u64::try_from(now - since).unwrap_or(0),
        )));
    }
    if now > until {
        return Ok(EntryOutcome::TooLate);
    }
    // As in Redis, counters stop at 2^53, and those with `MAXIMUM_PREFIX` keep their highest amount.
    let add = "INSERT INTO tally (contest, generation, slot, field, value) VALUES (?1, ?2, ?3, ?4, ?5)
               ON CONFLICT DO UPDATE SET value = CASE WHEN substr(field, 1, 1) = '^' THEN max(value, excluded.value)
               ELSE max(-(1 << 53), min(1 << 53, value + excluded.value)) END";
    let mut add = tx.prepare_cached(add)?;
    for (field, amount) in &entry.fields {
        add.execute(params![entry.contest, generation, slot, field, amount])?;
    }
    let remember = "INSERT INTO tally_batch (contest, generation, slot, batch, time) VALUES (?1, ?2, ?3, ?4, ?5)";
    tx.prepare_cached(remember)?
        .execute(params![entry.contest, generation, slot, batch, now])?;
    Ok(EntryOutcome::Applied)
}

fn read_version(db: &Connection, slot: &CounterSlot) -> rusqlite::Result<u64> {
    let sql = "SELECT value FROM tally WHERE contest = ?1 AND generation = ?2 AND slot = ?3 AND field = ?4";
    let parameters = params![slot.contest, slot.generation, slot.slot, VERSION_FIELD];
    let found: Option<i64> = db
        .prepare_cached(sql)?
        .query_row(parameters, |row| row.get(0))
        .optional()?;
    Ok(found
        .and_then(|version| u64::try_from(version).ok())
        .unwrap_or(0))
}

fn read_counts(db: &Connection, slot: &CounterSlot) -> rusqlite::Result<Counts> {
    let sql = "SELECT field, value FROM tally WHERE contest = ?1 AND generation = ?2 AND slot = ?3";
    let mut statement = db.prepare_cached(sql)?;
    let rows = statement.query_map(params![slot.contest, slot.generation, slot.slot], |row| {
        Ok((row.get(0)?, row.get(1)?))
    })?;
    Ok(collect_counts(
        rows.collect::<rusqlite::Result<Vec<_>>>()?.into_iter(),
    ))
}

fn list_applied_parts(
    db: &Connection,
    slot: &CounterSlot,
    before: i64,
    limit: usize,
) -> rusqlite::Result<Vec<AppliedPart>> {
    let sql = "SELECT batch FROM tally_batch WHERE contest = ?1 AND generation = ?2 AND slot = ?3 AND time <= ?4
               ORDER BY time LIMIT ?5";
    let limit = i64::try_from(limit).unwrap_or(i64::MAX);
    let parameters = params![slot.contest, slot.generation, slot.slot, before, limit];
    let mut statement = db.prepare_cached(sql)?;
    let parts = statement.query_map(parameters, |row| {
        Ok(AppliedPart {
            batch: Uuid::from_bytes(row.get(0)?),
            part: 0,
        })
    })?;
    parts.collect()
}

#[async_trait]
impl CounterStore for EmbeddedCounterStore {
    async fn apply_entries(
        &self,
        generation: u32,
        entries: &[LedgerEntry],
        until: Timestamp,
    ) -> Result<Vec<EntryOutcome>, Error> {
        let prepare = |entry: &LedgerEntry| PreparedEntry {
            contest: entry.contest.clone(),
            slot: entry.slot,
            batch: entry.batch,
            fields: list_increments(entry).collect(),
        };
        let prepared: Vec<_> = entries.iter().map(prepare).collect();
        let until = until.as_millisecond();
        self.write("tally_apply", move |tx| {
            prepared
                .iter()
                .map(|entry| apply_entry(tx, generation, entry, until))
                .collect()
        })
        .await
    }

    async fn read_version(&self, slot: &CounterSlot) -> Result<u64, Error> {
        measure("tally_version", async {
            Ok(self.database.read(|db| read_version(db, slot))?)
        })
        .await
    }

    async fn read_counts(&self, slot: &CounterSlot) -> Result<Counts, Error> {
        let slot = slot.clone();
        measure("tally_counts", async {
            Ok(self.database.scan(move |db| read_counts(db, &slot)).await?)
        })
        .await
    }

    async fn list_applied_parts(
        &self,
        slot: &CounterSlot,
        before: Timestamp,
        limit: usize,
    ) -> Result<Vec<AppliedPart>, Error> {
        let slot = slot.clone();
        let before = before.as_millisecond();
        let read = self
            .database
            .scan(move |db| list_applied_parts(db, &slot, before, limit));
        measure("tally_remembered", async { Ok(read.await?) }).await
    }

    async fn forget_parts(&self, slot: &CounterSlot, parts: &[AppliedPart]) -> Result<(), Error> {
        let slot = slot.clone();
        let parts = parts.to_vec();
        self.write("tally_forget", move |tx| {
            let sql = "DELETE FROM tally_batch WHERE contest = ?1 AND generation = ?2 AND slot = ?3 AND batch = ?4";
            let mut delete = tx.prepare_cached(sql)?;
            parts.iter().try_for_each(|part| {
                delete.execute(params![slot.contest, slot.generation, slot.slot, part.batch.as_bytes()]).map(drop)
            })
        })
        .await
    }

    async fn delete_slot(&self, slot: &CounterSlot) -> Result<(), Error> {
        let slot = slot.clone();
        self.write("tally_drop", move |tx| {
            for table in ["tally", "tally_batch"] {
                let sql = format!(
                    "DELETE FROM {table} WHERE contest = ?1 AND generation = ?2 AND slot = ?3"
                );
                tx.execute(&sql, params![slot.contest, slot.generation, slot.slot])?;
            }
            Ok(())
        })
        .await
    }

    /// Constant, because a running process never loses committed writes. If an older backup was restored before the
    /// start, the first sweep of `tally` finds the missing batches.
    async fn read_incarnation(&self) -> Result<String, Error> {
        Ok(String::new())
    }

    async fn check_ready(&self) -> Result<(), Error> {
        Ok(self
            .database
            .read(|db| db.query_row("SELECT 1", [], |_| Ok(())))?)
    }
}
