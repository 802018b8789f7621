//! Name and format of the database file, and the settings of connections that write to it.

use std::path::Path;

use rusqlite::Connection;

use crate::readers::configure_statement_cache;

pub(crate) const DATABASE_FILE: &str = "marea.db";

pub(crate) fn open_write_connection(
    path: &Path,
    synchronous: &str,
) -> rusqlite::Result<Connection> {
    let connection = Connection::open(path)?;
    configure_statement_cache(&connection)?;
    connection.pragma_update(None, "journal_mode", "WAL")?;
    connection.pragma_update(None, "synchronous", synchronous)?;
    // On macOS, fsync alone leaves data in the drive's cache.
    connection.pragma_update(None, "fullfsync", true)?;
    connection.pragma_update(None, "checkpoint_fullfsync", true)?;
    // Shrinks a WAL that grew large while a long read was running.
    connection.pragma_update(None, "journal_size_limit", 64 << 20)?;
    Ok(connection)
}
