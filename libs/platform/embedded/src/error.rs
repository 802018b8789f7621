//! Errors of the embedded database.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use rusqlite::ErrorCode;

use document::version::STORED_FORMAT;

use crate::file::DATABASE_FILE;

/// Remedy for data that is lost.
const RESTORE: &str = "restore a backup into an empty folder, or delete all data with the option --reset of `marea up`";

/// Error of a database operation.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// Another process has the data folder open.
    #[error("the data folder is in use by process {pid}; stop it, or choose another folder")]
    InUse {
        /// Process id, or 0 if unknown.
        pid: u32,
    },
    /// The data folder cannot be created, opened or locked.
    #[error("the data folder {} cannot be used: {source}", path.display())]
    Folder {
        /// The folder.
        path: PathBuf,
        /// Error of the operating system.
        source: Arc<io::Error>,
    },
    /// The database file cannot be used until somebody repairs it. No change of the closure was kept.
    #[error("the database {} {fault}", path.display())]
    Fault {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        fault: Fault,
    },
    /// SQLite refused a statement. No change of its closure was kept.
    #[error("the embedded database failed: {0}")]
    Sqlite(#[source] Arc<rusqlite::Error>),
    /// The commit failed. No change of its batch was kept.
    #[error("the embedded database could not commit: {0}")]
    Commit(#[source] Arc<rusqlite::Error>),
    /// The closure panicked. None of its changes were kept.
    #[error("a write to the embedded database panicked")]
    Panicked,
    /// The writer has stopped.
    #[error("the embedded database is closed")]
    Closed,
}

impl Error {
    /// Converts the error of an operation on a file in the data folder.
    pub fn from_io(folder: &Path, error: io::Error) -> Self {
        if matches!(
            error.kind(),
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
        ) {
            return Fault::DiskFull.into_error(&folder.join(DATABASE_FILE));
        }
        Self::Folder {
            path: folder.to_owned(),
            source: Arc::new(error),
        }
    }
}

impl From<rusqlite::Error> for Error {
    fn from(error: rusqlite::Error) -> Self {
        Self::Sqlite(Arc::new(error))
    }
}

/// Fault of the database file, which lasts until somebody repairs it. The message continues a sentence that names the
/// file, and gives the remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// A later version of Marea wrote the file.
    #[error(
        "has format {found}, but this version of Marea reads only formats up to {known}; use the newer version that \
         wrote it, or another data folder",
        known = STORED_FORMAT
    )]
    NewerFormat {
        /// Format of the file.
        found: u32,
    },
    /// The folder had a database, but its contents are gone.
    #[error("was emptied or deleted, or has lost its file marea.db-wal; {remedy}", remedy = RESTORE)]
    Emptied,
    /// SQLite cannot read the structure of the file.
    #[error("is damaged ({reason}); {remedy}", remedy = RESTORE)]
    Damaged {
        /// Message of SQLite.
        reason: String,
    },
    /// A row has a value that Marea never writes.
    #[error("has a record that cannot be read ({reason}); {remedy}", remedy = RESTORE)]
    UnreadableRecord {
        /// Message of the decoder.
        reason: String,
    },
    /// The disk has no space left.
    #[error("cannot be written, because its disk is full; free some space")]
    DiskFull,
    /// The operating system refuses to read or write the file.
    #[error(
        "cannot be read or written ({reason}); check its permissions, and the space and health of its disk"
    )]
    Inaccessible {
        /// Message of SQLite.
        reason: String,
    },
}

impl Fault {
    /// Returns the fault that caused an error, or `None` if the error concerns only its statement.
    pub(crate) fn from_sqlite(error: &rusqlite::Error) -> Option<Self> {
        use rusqlite::Error::{
            FromSqlConversionFailure, IntegralValueOutOfRange, InvalidColumnType, Utf8Error,
        };

        let reason = error.to_string();
        match error {
            FromSqlConversionFailure(_, _, cause) => Some(Self::UnreadableRecord {
                reason: cause.to_string(),
            }),
            IntegralValueOutOfRange(..) | InvalidColumnType(..) | Utf8Error(..) => {
                Some(Self::UnreadableRecord { reason })
            }
            _ => match error.sqlite_error_code()? {
                ErrorCode::DiskFull => Some(Self::DiskFull),
                ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase => {
                    Some(Self::Damaged { reason })
                }
                ErrorCode::SystemIoFailure
                | ErrorCode::CannotOpen
                | ErrorCode::PermissionDenied
                | ErrorCode::ReadOnly => Some(Self::Inaccessible { reason }),
                _ => None,
            },
        }
    }

    /// Returns the error for this fault of a file. The path is absolute, because clients see it in other folders.
    pub(crate) fn into_error(self, path: &Path) -> Error {
        Error::Fault {
            path: std::path::absolute(path).unwrap_or_else(|_| path.to_owned()),
            fault: self,
        }
    }
}
