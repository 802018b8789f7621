//! Contest counters in the embedded database.

use ::embedded::Database;
use async_trait::async_trait;
use contests::{EntryNumbers, LedgerEntry};
use rusqlite::{Connection, OptionalExtension, Transaction, params};
use state_base::{Error, measure};
use uuid::Uuid;

use crate::{
    CounterCursor, CounterPage, CounterSet, CounterStore, VERSION_FIELD, merge_increments,
};

/// Number of fields that one page has.
const PAGE_FIELDS: u16 = 5_000;
/// Number of changes that a set can have. Its first one has a random multiple of this as its number, so a reader notices
/// if the set was deleted meanwhile.
const MAX_CHANGES: i64 = 1 << 36;

/// `change` is the number of the write that has last changed a counter.
/// `counter_range` has the numbers of the applied entries, and `counter_filled` the sets that are filled. The two
/// dropped tables have the counters of formats up to 7.
const SCHEMA: &str = "
CREATE TABLE IF NOT EXISTS counter (
  contest TEXT NOT NULL, generation INTEGER NOT NULL, field TEXT NOT NULL, value INTEGER NOT NULL,
  change INTEGER NOT NULL, PRIMARY KEY (contest, generation, field)) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS counter_change ON counter (contest, generation, change);
CREATE TABLE IF NOT EXISTS counter_range (
  contest TEXT NOT NULL, generation INTEGER NOT NULL, producer BLOB NOT NULL, first INTEGER NOT NULL,
  last INTEGER NOT NULL, PRIMARY KEY (contest, generation, producer, first)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS counter_filled (
  contest TEXT NOT NULL, generation INTEGER NOT NULL, PRIMARY KEY (contest, generation)) WITHOUT ROWID;
DROP TABLE IF EXISTS tally;
DROP TABLE IF EXISTS tally_batch;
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

    async fn write<T: Send + 'static>(
        &self,
        operation: &'static str,
        set: &CounterSet,
        write: impl FnOnce(&Transaction<'_>, &CounterSet) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, Error> {
        let set = set.clone();
        let written = self.database.write(move |tx| write(tx, &set));
        measure(operation, async { Ok(written.await?) }).await
    }
}

/// Adds the number of an entry to the ranges. Returns false if one has it already.
fn add_number(
    tx: &Transaction<'_>,
    set: &CounterSet,
    entry: &LedgerEntry,
) -> rusqlite::Result<bool> {
    let (producer, number) = (entry.producer.as_bytes(), entry.number.cast_signed());
    let key = params![set.contest, set.generation, producer, number];

    let select = "SELECT first, last FROM counter_range
                  WHERE contest = ?1 AND generation = ?2 AND producer = ?3 AND first <= ?4 ORDER BY first DESC LIMIT 1";
    let mut select = tx.prepare_cached(select)?;
    let before: Option<(i64, i64)> = select.query_row(key, |row| row.try_into()).optional()?;
    let first = match before {
        Some((_, last)) if last >= number => return Ok(false),
        Some((first, last)) if last + 1 == number => first,
        _ => number,
    };

    let delete = "DELETE FROM counter_range
                  WHERE contest = ?1 AND generation = ?2 AND producer = ?3 AND first = ?4 + 1 RETURNING last";
    let mut delete = tx.prepare_cached(delete)?;
    let last: Option<i64> = delete.query_row(key, |row| row.get(0)).optional()?;

    let last = last.unwrap_or(number);
    let range = params![set.contest, set.generation, producer, first, last];
    tx.prepare_cached("REPLACE INTO counter_range VALUES (?1, ?2, ?3, ?4, ?5)")?
        .execute(range)?;
    Ok(true)
}

fn apply_entries(
    tx: &Transaction<'_>,
    set: &CounterSet,
    entries: &[LedgerEntry],
) -> rusqlite::Result<Vec<bool>> {
    let added = entries.iter().map(|entry| add_number(tx, set, entry));
    let is_new: Vec<bool> = added.collect::<rusqlite::Result<_>>()?;

    let new = entries.iter().zip(&is_new).filter(|(_, is_new)| **is_new);
    let mut fields = Vec::from_iter(merge_increments(new.map(|(entry, _)| entry)));
    fields.sort_unstable();

    let change = match find_last_change(tx, set)? {
        Some(last) => last + 1,
        None => tx.query_row("SELECT abs(random() / 2) / ?1 * ?1", [MAX_CHANGES], |row| {
            row.get(0)
        })?,
    };

    // As in Redis, counters stop at 2^53, and those with `MAXIMUM_PREFIX` keep their highest amount.
    let add = "INSERT INTO counter (contest, generation, field, value, change) VALUES (?1, ?2, ?3, ?4, ?5)
               ON CONFLICT DO UPDATE SET change = ?5,
               value = CASE WHEN substr(field, 1, 1) = '^' THEN max(value, excluded.value)
               ELSE max(-(1 << 53), min(1 << 53, value + excluded.value)) END";
    let mut add = tx.prepare_cached(add)?;
    for (field, amount) in fields {
        add.execute(params![set.contest, set.generation, field, amount, change])?;
    }
    Ok(is_new)
}

fn read_numbers(db: &Connection, set: &CounterSet) -> rusqlite::Result<EntryNumbers> {
    let sql =
        "SELECT producer, first, last FROM counter_range WHERE contest = ?1 AND generation = ?2";
    let mut select = db.prepare_cached(sql)?;
    let mut rows = select.query(params![set.contest, set.generation])?;

    let mut numbers = EntryNumbers::default();
    while let Some(row) = rows.next()? {
        let (producer, first, last): ([u8; 16], i64, i64) = row.try_into()?;
        let range = first.cast_unsigned()..=last.cast_unsigned();
        numbers.insert(Uuid::from_bytes(producer), range);
    }
    Ok(numbers)
}

fn read_version(db: &Connection, set: &CounterSet) -> rusqlite::Result<Option<u64>> {
    let sql = "SELECT coalesce((SELECT value FROM counter WHERE contest = ?1 AND generation = ?2 AND field = ?3), 0)
               FROM counter_filled WHERE contest = ?1 AND generation = ?2";
    let parameters = params![set.contest, set.generation, VERSION_FIELD];
    db.prepare_cached(sql)?
        .query_row(parameters, |row| row.get(0).map(i64::cast_unsigned))
        .optional()
}

fn find_last_change(db: &Connection, set: &CounterSet) -> rusqlite::Result<Option<i64>> {
    db.prepare_cached("SELECT max(change) FROM counter WHERE contest = ?1 AND generation = ?2")?
        .query_row(params![set.contest, set.generation], |row| row.get(0))
}

/// Reads in the order of the changes, so a counter that changes meanwhile comes again.
fn read_page(
    db: &Connection,
    set: &CounterSet,
    after: CounterCursor,
) -> rusqlite::Result<CounterPage> {
    let last = find_last_change(db, set)?.unwrap_or(0);
    let first = last - last % MAX_CHANGES;
    let known = after.change.parse().ok();
    let known = known.filter(|change| (first..=last).contains(change));
    let (mut change, mut field) =
        known.map_or((first, String::new()), |known| (known, after.field));

    let sql = "SELECT change, field, value FROM counter
               WHERE contest = ?1 AND generation = ?2 AND (change, field) > (?3, ?4) AND change < ?5
               ORDER BY change, field LIMIT ?6";
    let end = first + MAX_CHANGES;
    let mut select = db.prepare_cached(sql)?;
    let mut rows = select.query((
        &set.contest,
        set.generation,
        change,
        &field,
        end,
        PAGE_FIELDS,
    ))?;

    let mut fields = Vec::new();
    while let Some(row) = rows.next()? {
        let amount;
        (change, field, amount) = row.try_into()?;
        fields.push((field.clone(), amount));
    }

    let change = change.to_string();
    Ok(CounterPage {
        is_first: known.is_none(),
        is_last: fields.len() < PAGE_FIELDS.into(),
        fields,
        size: None,
        cursor: CounterCursor { change, field },
    })
}

#[async_trait]
impl CounterStore for EmbeddedCounterStore {
    async fn apply_entries(
        &self,
        set: &CounterSet,
        entries: &[LedgerEntry],
    ) -> Result<Vec<bool>, Error> {
        let entries = entries.to_vec();
        self.write("tally_apply", set, move |tx, set| {
            apply_entries(tx, set, &entries)
        })
        .await
    }

    async fn read_numbers(&self, set: &CounterSet) -> Result<EntryNumbers, Error> {
        let set = set.clone();
        let read = self.database.scan(move |db| read_numbers(db, &set));
        measure("tally_remembered", async { Ok(read.await?) }).await
    }

    async fn mark_filled(&self, set: &CounterSet, entries: u64) -> Result<(), Error> {
        let sql = "INSERT OR IGNORE INTO counter_filled SELECT ?1, ?2
                   WHERE ?4 <= coalesce((SELECT value FROM counter WHERE contest = ?1 AND generation = ?2 AND field = ?3), 0)";
        let entries = entries.cast_signed();
        self.write("tally_filled", set, move |tx, set| {
            let parameters = (&set.contest, set.generation, VERSION_FIELD, entries);
            tx.execute(sql, parameters).map(drop)
        })
        .await
    }

    async fn read_version(&self, set: &CounterSet) -> Result<Option<u64>, Error> {
        let read = async { Ok(self.database.read(|db| read_version(db, set))?) };
        measure("tally_version", read).await
    }

    async fn read_page(
        &self,
        set: &CounterSet,
        after: &CounterCursor,
    ) -> Result<CounterPage, Error> {
        let (set, after) = (set.clone(), after.clone());
        let read = self.database.scan(move |db| read_page(db, &set, after));
        measure("tally_counts", async { Ok(read.await?) }).await
    }

    async fn read_counter(&self, set: &CounterSet, counter: &str) -> Result<i64, Error> {
        let sql = "SELECT coalesce(max(value), 0) FROM counter WHERE contest = ?1 AND generation = ?2 AND field = ?3";
        let key = params![set.contest, set.generation, counter];
        Ok(self
            .database
            .read(|db| db.query_row(sql, key, |row| row.get(0)))?)
    }

    async fn delete_set(&self, set: &CounterSet) -> Result<(), Error> {
        self.write("tally_drop", set, |tx, set| {
            for table in ["counter", "counter_range", "counter_filled"] {
                let sql = format!("DELETE FROM {table} WHERE contest = ?1 AND generation = ?2");
                tx.execute(&sql, params![set.contest, set.generation])?;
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
        Ok(self.database.read(|db| db.execute_batch("SELECT 1"))?)
    }
}
