//! Opens the database of a journal, and explains its errors.

use std::path::Path;

use cli_base::failure::Failure;
use rusqlite::{Connection, ErrorCode, TransactionBehavior};

/// Format of the journal. A program that does not know the format leaves the file alone.
const FORMAT_VERSION: i64 = 1;
/// Memory for pages of the database, in KiB.
const CACHE_KIB: i64 = 256;

const SCHEMA: &str = "
CREATE TABLE casts (
  id INTEGER PRIMARY KEY,
  contest TEXT NOT NULL,
  installation TEXT NOT NULL,
  digest TEXT NOT NULL,
  text_digest TEXT NOT NULL,
  only_new INTEGER NOT NULL,
  gave_ids INTEGER NOT NULL DEFAULT 0,
  next INTEGER NOT NULL DEFAULT 0,
  accepted INTEGER NOT NULL DEFAULT 0,
  rejected INTEGER NOT NULL DEFAULT 0,
  unlisted INTEGER NOT NULL DEFAULT 0,
  ended INTEGER NOT NULL DEFAULT 0
);
CREATE TABLE ballots (
  cast_id INTEGER NOT NULL,
  line INTEGER NOT NULL,
  content INTEGER NOT NULL,
  own_id INTEGER,
  accepted INTEGER NOT NULL,
  PRIMARY KEY (cast_id, line)
) WITHOUT ROWID;";

/// Opens the database, and creates its tables if it is new.
pub fn open_database(path: &Path) -> rusqlite::Result<Connection> {
    let mut database = Connection::open(path)?;
    // Only one cast of a file may run. Rows that a power failure removes from the journal are sent again with the same
    // ids.
    database.pragma_update(None, "locking_mode", "EXCLUSIVE")?;
    database.pragma_update(None, "synchronous", "OFF")?;
    // Rows are written in order, which needs no large cache.
    database.pragma_update(None, "cache_size", -CACHE_KIB)?;
    // Temporary tables may have millions of rows, so they are written to disk.
    database.pragma_update(None, "temp_store", "FILE")?;

    let transaction = database.transaction_with_behavior(TransactionBehavior::Immediate)?;
    let format: i64 = transaction.pragma_query_value(None, "user_version", |row| row.get(0))?;
    if format == 0 {
        transaction.execute_batch(SCHEMA)?;
        transaction.pragma_update(None, "user_version", FORMAT_VERSION)?;
    } else if format != FORMAT_VERSION {
        return Err(rusqlite::Error::IntegralValueOutOfRange(0, format));
    }

    transaction.commit()?;
    Ok(database)
}

/// Explains why the journal cannot be used.
pub fn journal_failure(path: &Path, error: &rusqlite::Error) -> Failure {
    let path = path.display();
    match error.sqlite_error_code() {
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => {
            Failure::failed("another cast of this file is running")
                .hint("wait until it has finished, or stop it")
        }
        Some(ErrorCode::CannotOpen | ErrorCode::ReadOnly | ErrorCode::PermissionDenied) => {
            Failure::failed(format!(
                "cannot write {path}, the journal of the cast: {error}"
            ))
            .hint("cast a copy of the file in a folder that you may write to")
        }
        Some(ErrorCode::NotADatabase | ErrorCode::DatabaseCorrupt) | None => {
            unreadable_journal(&path.to_string())
        }
        Some(_) => Failure::failed(format!("cannot write {path}: {error}")),
    }
}

/// Reports a journal that cannot be read: nobody knows which rows were cast.
pub fn unreadable_journal(path: &str) -> Failure {
    Failure::usage(format!(
        "cannot read {path}, the journal of earlier casts of this file"
    ))
    .hint(format_args!(
        "use the version of marea that wrote it, or delete {path} to cast every row again"
    ))
}
