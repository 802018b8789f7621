//! Stores blobs in a table of the embedded database.

use async_trait::async_trait;
use bytes::Bytes;
use embedded::Database;
use jiff::Timestamp;
use rusqlite::{Connection, OptionalExtension, params};

use crate::{BlobEntry, Blobs, Error};

/// SQLite reads a row from its start. `body` is the last column, so lists need not read it.
const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS blobs (
        key TEXT NOT NULL PRIMARY KEY,
        modified INTEGER NOT NULL,
        body BLOB NOT NULL
    );";

/// The number of inserted rows shows whether the key existed. `RETURNING` would cost a second step of the statement.
const CREATE: &str =
    "INSERT INTO blobs (key, modified, body) VALUES (?1, ?2, ?3) ON CONFLICT DO NOTHING";
const PUT: &str = "INSERT INTO blobs (key, modified, body) VALUES (?1, ?2, ?3)
    ON CONFLICT DO UPDATE SET modified = excluded.modified, body = excluded.body";
const GET: &str = "SELECT body FROM blobs WHERE key = ?1";
const LIST: &str =
    "SELECT key, modified FROM blobs WHERE key > ?1 AND key < ?2 ORDER BY key LIMIT ?3";
const DELETE: &str = "DELETE FROM blobs WHERE key = ?1";

/// Number of entries that a list reads on the caller's thread. A task has fewer records, and a short read is faster
/// than a switch to another thread.
const MAX_INLINE_ENTRIES: usize = 64;

/// Prefix of the autoscaler's records, which it deletes all the time. They are no reason to write a large file again.
const ROTATING_PREFIX: &str = "_scaling/";

/// Blobs in a data folder.
#[derive(Debug, Clone)]
pub struct EmbeddedBlobs(Database);

impl From<embedded::Error> for Error {
    fn from(error: embedded::Error) -> Self {
        Self::Unavailable(error.to_string())
    }
}

impl EmbeddedBlobs {
    /// Opens the store and creates the table if absent.
    pub async fn open(database: Database) -> Result<Self, Error> {
        database.create_tables(SCHEMA).await?;
        Ok(Self(database))
    }

    async fn insert(&self, statement: &'static str, key: &str, body: Bytes) -> Result<bool, Error> {
        let key = key.to_owned();
        let modified = Timestamp::now().as_millisecond();
        let inserted = self.0.write_statement(move |tx| {
            tx.prepare_cached(statement)?
                .execute(params![key, modified, &*body])
        });
        Ok(inserted.await? == 1)
    }
}

/// Returns the end of the key range of a prefix. `0` follows `/`, and every key sorts before `~`.
fn range_end(prefix: &str) -> String {
    prefix
        .strip_suffix('/')
        .map_or_else(|| "~".to_owned(), |stem| format!("{stem}0"))
}

fn list_entries(
    db: &Connection,
    from: &str,
    end: &str,
    limit: usize,
) -> rusqlite::Result<Vec<BlobEntry>> {
    let limit = i64::try_from(limit).unwrap_or(i64::MAX);
    db.prepare_cached(LIST)?
        .query_map(params![from, end, limit], |row| {
            let modified = Timestamp::from_millisecond(row.get(1)?).unwrap_or_default();
            Ok(BlobEntry {
                key: row.get(0)?,
                modified,
            })
        })?
        .collect()
}

#[async_trait]
impl Blobs for EmbeddedBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        self.insert(CREATE, key, body).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        self.insert(PUT, key, body).await.map(drop)
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        let body = self.0.read(|db| {
            db.prepare_cached(GET)?
                .query_row([key], |row| row.get::<_, Vec<u8>>(0))
                .optional()
        })?;
        Ok(body.map(Bytes::from))
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        let from = after.filter(|a| *a > prefix).unwrap_or(prefix);
        let end = range_end(prefix);
        let few = self
            .0
            .read(|db| list_entries(db, from, &end, limit.min(MAX_INLINE_ENTRIES)))?;
        if few.len() < MAX_INLINE_ENTRIES || few.len() == limit {
            return Ok(few);
        }
        let from = from.to_owned();
        Ok(self
            .0
            .scan(move |db| list_entries(db, &from, &end, limit))
            .await?)
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        let key = key.to_owned();
        Ok(self
            .0
            .write(move |tx| {
                let has_deleted = tx.prepare_cached(DELETE)?.execute([&key])? > 0;
                if has_deleted && !key.starts_with(ROTATING_PREFIX) {
                    embedded::note_erasure(tx)
                } else {
                    Ok(())
                }
            })
            .await?)
    }
}
