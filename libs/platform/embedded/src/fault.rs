//! Recognizes faults of the database file among the errors of SQLite, and remembers the latest one.

use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use crate::{Error, Fault};

/// Time for which a fault counts as current. Other requests that succeed do not show that it is over: a small write may
/// still fit on a full disk.
const FAULT_LIFETIME: Duration = Duration::from_secs(30);

/// Replaces an error of SQLite by the fault of the file that caused it, if any.
pub(crate) fn name_fault(error: Error, path: &Path) -> Error {
    let fault = match &error {
        Error::Sqlite(cause) | Error::Commit(cause) => Fault::from_sqlite(cause),
        _ => None,
    };
    fault.map_or(error, |fault| fault.into_error(path))
}

/// Remembers the latest fault of an open database.
pub(crate) struct FaultTracker {
    path: PathBuf,
    latest: Mutex<Option<(Instant, Error)>>,
}

impl FaultTracker {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self {
            path,
            latest: Mutex::new(None),
        }
    }

    /// Like [`name_fault`]. Also remembers the fault, and logs it unless one is current.
    pub(crate) fn track(&self, error: Error) -> Error {
        let error = name_fault(error, &self.path);
        if matches!(error, Error::Fault { .. }) {
            if self.current().is_none() {
                tracing::error!(%error, "the data folder needs repair");
            }
            *self.latest.lock() = Some((Instant::now(), error.clone()));
        }
        error
    }

    /// Returns the latest fault, unless it is older than [`FAULT_LIFETIME`].
    pub(crate) fn current(&self) -> Option<Error> {
        let latest = self.latest.lock().clone();
        latest
            .filter(|(seen, _)| seen.elapsed() < FAULT_LIFETIME)
            .map(|(_, error)| error)
    }
}
