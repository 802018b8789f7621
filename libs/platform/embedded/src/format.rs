//! Checks the database file before it is used, and stores the version of its format.

use std::{
    fs::{self, File},
    path::Path,
};

use document::version::STORED_FORMAT;
use rusqlite::{Connection, config::DbConfig};

use crate::{Error, Fault, file::open_write_connection};

#[cfg(test)]
mod tests;

/// Size up to which every page is checked at the start, which takes a fraction of a second. Damage in a larger file is
/// reported when a request reads that page.
const MAX_CHECKED_BYTES: u64 = 64 << 20;

/// Opens the connection that writes, and creates the database if the folder has none. A file that is refused stays
/// unchanged.
pub(crate) fn open_checked(path: &Path, synchronous: &str) -> Result<Connection, Error> {
    let failed = |error| Error::from_io(path.parent().unwrap_or(path), error);
    // Exists until a new database has its format. Without it, one whose creation was interrupted would seem emptied.
    let unfinished = path.with_extension("creating");
    let has_log = fs::metadata(path.with_extension("db-wal")).is_ok_and(|log| log.len() > 0);
    let is_new = unfinished.exists() || !(has_log || path.exists());
    if is_new {
        File::create(&unfinished).map_err(failed)?;
    } else if let Some(fault) = find_fault(path)? {
        return Err(fault.into_error(path));
    }
    let connection = open_write_connection(path, synchronous)?;
    if read_format(&connection)? < STORED_FORMAT {
        connection.pragma_update(None, "user_version", STORED_FORMAT)?;
    }
    if is_new {
        fs::remove_file(&unfinished).map_err(failed)?;
    }
    Ok(connection)
}

/// Returns the reason why an existing database must not be used, if there is one.
fn find_fault(path: &Path) -> rusqlite::Result<Option<Fault>> {
    let bytes = fs::metadata(path).map_or(0, |file| file.len());
    // SQLite takes such a file for a new database and deletes its log, which may hold all the data.
    if bytes <= 1 {
        return Ok(Some(Fault::Emptied));
    }

    let connection = Connection::open(path)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    let found = read_format(&connection)?;
    if found > STORED_FORMAT {
        return Ok(Some(Fault::NewerFormat { found }));
    }

    let has_tables: bool =
        connection.query_row("SELECT EXISTS (SELECT 1 FROM sqlite_schema)", [], |row| {
            row.get(0)
        })?;
    if found == 0 && !has_tables {
        return Ok(Some(Fault::Emptied));
    }

    if bytes > MAX_CHECKED_BYTES {
        return Ok(None);
    }
    let report: String = connection.query_row("PRAGMA quick_check(1)", [], |row| row.get(0))?;
    // A line with the name of the database may precede the problem.
    Ok(report
        .lines()
        .next_back()
        .filter(|line| *line != "ok")
        .map(|line| Fault::Damaged {
            reason: line.to_owned(),
        }))
}

/// Returns SQLite's `user_version`. It is 0 in formats 1 and 2, and 3 in formats 3 to 7.
fn read_format(connection: &Connection) -> rusqlite::Result<u32> {
    connection.pragma_query_value(None, "user_version", |row| row.get(0))
}
