//! Pool of read-only connections. In WAL mode, readers never wait for the writer.

use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use rusqlite::{Connection, OpenFlags, config::DbConfig};

/// Idle connections to keep. Reads run on the runtime's threads, so more connections are rarely needed at once.
const MAX_IDLE_CONNECTIONS: usize = 8;
/// Page cache of a connection, in KiB: holds the inner B-tree pages of some 100,000 tasks, so that a look-up reads few
/// other pages. SQLite's default is 2 MiB. Memory is taken only as pages are read.
const PAGE_CACHE_KIB: i64 = 8 << 10;
/// Maximum number of prepared statements to keep per connection.
const MAX_CACHED_STATEMENTS: usize = 128;

pub(crate) struct ReaderPool {
    path: PathBuf,
    idle: Mutex<Vec<Connection>>,
}

impl ReaderPool {
    pub(crate) fn new(path: &Path) -> Self {
        Self {
            path: path.to_owned(),
            idle: Mutex::new(Vec::new()),
        }
    }

    /// Runs the closure in one read transaction: all its statements see the same state.
    pub(crate) fn read<T>(
        &self,
        read: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> rusqlite::Result<T> {
        let pooled = self.idle.lock().pop();
        let connection = pooled.map_or_else(|| self.open_connection(), Ok)?;
        // Cached statements, because parsing takes longer than many look-ups. A panic drops the connection.
        execute_cached(&connection, "BEGIN")?;
        let answer = read(&connection);
        execute_cached(&connection, "COMMIT")?;
        self.return_connection(connection);
        answer
    }

    fn return_connection(&self, connection: Connection) {
        let mut idle = self.idle.lock();
        if idle.len() < MAX_IDLE_CONNECTIONS {
            idle.push(connection);
        }
    }

    fn open_connection(&self) -> rusqlite::Result<Connection> {
        let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let connection = Connection::open_with_flags(&self.path, flags)?;
        configure_statement_cache(&connection)?;
        // Negative: kibibytes, not pages.
        connection.pragma_update(None, "cache_size", -PAGE_CACHE_KIB)?;
        Ok(connection)
    }
}

fn execute_cached(connection: &Connection, sql: &str) -> rusqlite::Result<()> {
    connection.prepare_cached(sql)?.execute([]).map(drop)
}

/// Caches prepared statements. Without SQLite's query planner stability guarantee (QPSG), statements with a bound
/// `LIMIT` or range are prepared again at each use, because another plan may suit the new values. Marea's statements
/// suit all values.
pub(crate) fn configure_statement_cache(connection: &Connection) -> rusqlite::Result<()> {
    connection.set_prepared_statement_cache_capacity(MAX_CACHED_STATEMENTS);
    connection
        .set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)
        .map(drop)
}
