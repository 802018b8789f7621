//! Stores the objects of the sandbox in the embedded database. They survive a restart, and most of them need no memory.

use std::{ops::RangeInclusive, sync::Arc};

use async_trait::async_trait;
use embedded::{Database, rusqlite};
use rusqlite::{OptionalExtension as _, Transaction};
use sandbox::{
    Archive, Error, IndexBuilder, IndexChange, IndexRow, Journal, ObjectChange, Options, SavedState,
};

#[cfg(test)]
mod tests;

/// `sandbox_index_version` is the version of the objects that the index describes. Releases without an index change
/// only `sandbox_version`, so that the next one with an index knows that it is outdated.
const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS sandbox_objects (key TEXT PRIMARY KEY, object TEXT NOT NULL) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS sandbox_version (only_row INTEGER PRIMARY KEY CHECK (only_row = 1), version INTEGER NOT NULL);
    CREATE TABLE IF NOT EXISTS sandbox_index (entry TEXT NOT NULL, key TEXT NOT NULL, PRIMARY KEY (entry, key)) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS sandbox_index_version (only_row INTEGER PRIMARY KEY CHECK (only_row = 1), version INTEGER NOT NULL);
";

/// Journal and archive of the sandbox in the embedded database.
pub struct EmbeddedJournal(Database);

/// A changed object: its key, its JSON unless it was removed, and the changes of the index.
type ChangedRow = (String, Option<String>, IndexChange);

/// Opens the journal, and returns the options of a sandbox that continues from it.
pub async fn open_sandbox_options(database: Database) -> Result<Options, embedded::Error> {
    database.create_tables(SCHEMA).await?;
    let version = database.write(update_index).await?;
    let restored = version.map(|version| SavedState {
        version: version.cast_unsigned(),
        objects: vec![],
    });
    let journal = Arc::new(EmbeddedJournal(database));
    Ok(Options {
        journal: Some(journal.clone()),
        archive: Some(journal),
        restored,
        ..Options::default()
    })
}

/// Builds the index again if it is missing or outdated. Returns the version of the stored objects, if there are any.
fn update_index(transaction: &Transaction<'_>) -> rusqlite::Result<Option<i64>> {
    let read_version = |table: &str| {
        let select = format!("SELECT version FROM {table}");
        transaction
            .query_row(&select, [], |row| row.get::<_, i64>(0))
            .optional()
    };

    let version = read_version("sandbox_version")?;
    let Some(stored) = version else {
        return Ok(None);
    };
    if version == read_version("sandbox_index_version").unwrap_or(None) {
        return Ok(version);
    }

    tracing::info!(target: "marea", "building the index of the simulated cluster");
    transaction.execute("DELETE FROM sandbox_index", [])?;
    let mut index = IndexBuilder::default();
    let mut select = transaction.prepare("SELECT key, object FROM sandbox_objects")?;
    let mut rows = select.query([])?;
    while let Some(row) = rows.next()? {
        insert_rows(
            transaction,
            &index.index_object(row.get_ref(0)?.as_str()?, row.get_ref(1)?.as_str()?),
        )?;
    }

    insert_rows(transaction, &index.finish())?;
    set_version(transaction, "sandbox_index_version", stored)?;
    Ok(version)
}

#[async_trait]
impl Journal for EmbeddedJournal {
    async fn append(&self, changes: &[ObjectChange]) -> Result<(), Error> {
        let rows: Vec<ChangedRow> = changes
            .iter()
            .map(|change| {
                (
                    change.key.clone(),
                    change.object.as_ref().map(|object| object.to_string()),
                    change.index.clone(),
                )
            })
            .collect();

        // SQLite has signed integers; the version stays far below their limit.
        let version = changes
            .iter()
            .map(|c| c.version)
            .max()
            .unwrap_or(0)
            .cast_signed();

        self.0
            .write(move |transaction| write_changes(transaction, &rows, version))
            .await
            .map_err(to_error)
    }
}

fn write_changes(
    transaction: &Transaction<'_>,
    rows: &[ChangedRow],
    version: i64,
) -> rusqlite::Result<()> {
    let mut put = transaction
        .prepare_cached("INSERT OR REPLACE INTO sandbox_objects (key, object) VALUES (?1, ?2)")?;
    let mut remove = transaction.prepare_cached("DELETE FROM sandbox_objects WHERE key = ?1")?;
    let mut remove_row =
        transaction.prepare_cached("DELETE FROM sandbox_index WHERE entry = ?1 AND key = ?2")?;

    for (key, object, index) in rows {
        match object {
            Some(object) => put.execute((key, object))?,
            None => remove.execute([key])?,
        };
        for row in &index.removed {
            remove_row.execute([&row.entry, &row.key])?;
        }
        insert_rows(transaction, &index.added)?;
    }

    set_version(transaction, "sandbox_version", version)?;
    set_version(transaction, "sandbox_index_version", version)
}

fn insert_rows(transaction: &Transaction<'_>, rows: &[IndexRow]) -> rusqlite::Result<()> {
    let mut insert = transaction
        .prepare_cached("INSERT OR IGNORE INTO sandbox_index (entry, key) VALUES (?1, ?2)")?;
    rows.iter()
        .try_for_each(|row| insert.execute([&row.entry, &row.key]).map(drop))
}

/// Stores a version, unless a higher one is stored.
fn set_version(transaction: &Transaction<'_>, table: &str, version: i64) -> rusqlite::Result<()> {
    let keep = format!(
        "INSERT INTO {table} (only_row, version) VALUES (1, ?1)
         ON CONFLICT (only_row) DO UPDATE SET version = max(version, excluded.version)"
    );
    transaction
        .prepare_cached(&keep)?
        .execute([version])
        .map(drop)
}

impl Archive for EmbeddedJournal {
    fn read_object(&self, key: &str) -> Result<Option<String>, Error> {
        let select = "SELECT object FROM sandbox_objects WHERE key = ?1";
        self.0
            .read(|connection| {
                connection
                    .prepare_cached(select)?
                    .query_row([key], |row| row.get(0))
                    .optional()
            })
            .map_err(to_error)
    }

    fn list_objects(&self, prefix: &str) -> Result<Vec<(String, String)>, Error> {
        let select = "SELECT key, object FROM sandbox_objects WHERE key BETWEEN ?1 AND ?2";
        let last = format!("{prefix}{}", char::MAX);
        self.0
            .read(|connection| {
                let mut select = connection.prepare_cached(select)?;
                let rows =
                    select.query_map([prefix, &last], |row| Ok((row.get(0)?, row.get(1)?)))?;
                rows.collect()
            })
            .map_err(to_error)
    }

    fn find_keys(&self, entries: RangeInclusive<&str>) -> Result<Vec<String>, Error> {
        let select = "SELECT key FROM sandbox_index WHERE entry BETWEEN ?1 AND ?2";
        self.0
            .read(|connection| {
                let mut select = connection.prepare_cached(select)?;
                let rows = select.query_map([entries.start(), entries.end()], |row| row.get(0))?;
                rows.collect()
            })
            .map_err(to_error)
    }
}

fn to_error(error: embedded::Error) -> Error {
    Error(error.to_string())
}
