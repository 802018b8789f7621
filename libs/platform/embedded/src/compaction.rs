//! Removes deleted data from the files.
//!
//! SQLite leaves deleted rows in its file. Its option `secure_delete` would overwrite every message of a queue, and
//! still miss copies of rows that have moved to another page. So a clean stop writes the file again.

use std::path::Path;

use rusqlite::{Connection, Transaction};

use crate::{
    Error,
    file::{DATABASE_FILE, open_write_connection},
};

/// Size up to which a file is always written again, which takes less than a second.
const MAX_SMALL_BYTES: u64 = 64 << 20;

/// Records that a transaction deletes or replaces users' data, so that the next clean stop removes it from a large file.
///
/// # Errors
/// If SQLite fails.
pub fn note_erasure(transaction: &Transaction<'_>) -> rusqlite::Result<()> {
    transaction
        .prepare_cached("CREATE TABLE IF NOT EXISTS pending_erasure (unused)")?
        .execute([])
        .map(drop)
}

/// Writes the database in `folder` again if it is small, or has deleted data of users. Calls `announce` with the size
/// of a large one. The caller must have the folder's lock, and must have stopped writing.
///
/// # Errors
/// If SQLite fails, for example because the disk has no room for two copies. The database is unchanged then.
pub fn compact(folder: &Path, announce: impl FnOnce(u64)) -> Result<(), Error> {
    let path = folder.join(DATABASE_FILE);
    let bytes = std::fs::metadata(&path)
        .map_err(|error| Error::from_io(folder, error))?
        .len();
    let connection = open_write_connection(&path, "FULL")?;
    if bytes > MAX_SMALL_BYTES {
        if !connection.table_exists(None, "pending_erasure")? {
            return Ok(());
        }
        announce(bytes);
    }
    connection.execute_batch("VACUUM")?;
    empty_log(&connection)?;
    connection.execute_batch("DROP TABLE IF EXISTS pending_erasure")?;
    Ok(empty_log(&connection)?)
}

fn empty_log(connection: &Connection) -> rusqlite::Result<()> {
    let is_blocked: bool =
        connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get(0))?;
    if is_blocked {
        let busy = rusqlite::ffi::Error::new(rusqlite::ffi::SQLITE_BUSY);
        return Err(rusqlite::Error::SqliteFailure(
            busy,
            Some("another program is reading the database".to_owned()),
        ));
    }
    Ok(())
}
