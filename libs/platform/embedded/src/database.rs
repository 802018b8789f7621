//! Handle to the database.

use std::{path::Path, sync::Arc, thread::JoinHandle};

use rusqlite::{Connection, Transaction};
use tempfile::TempDir;
use tokio::sync::mpsc;

use crate::{
    Error,
    checkpointer::Checkpointer,
    fault::{FaultTracker, name_fault},
    file::DATABASE_FILE,
    format,
    lock::FolderLock,
    readers::ReaderPool,
    writer::{self, Atomicity, QueuedWrite, WriteClosure},
};

#[cfg(test)]
mod tests;

/// An open database. Cheap to clone; closed and unlocked when the last clone is dropped.
#[derive(Clone)]
pub struct Database {
    inner: Arc<Inner>,
    /// False if writes of this handle are not synced to the disk; see [`Database::without_sync`].
    syncs: bool,
}

struct Inner {
    // The writer ends first, in `drop`. The others are declared in the order in which they must end: readers, then the
    // lock, then the folder.
    readers: ReaderPool,
    writer: Option<WriterHandle>,
    _lock: FolderLock,
    /// Set for a temporary database. Removes the folder on drop.
    temporary: Option<TempDir>,
    faults: FaultTracker,
}

/// Queue of the writer's thread, and the thread.
type WriterHandle = (mpsc::Sender<Box<dyn QueuedWrite>>, JoinHandle<()>);

impl Database {
    /// Opens `marea.db` in `folder` and creates both if absent. Fails with [`Error::InUse`] if another process has it
    /// open, and with [`Error::Fault`] if it is emptied, damaged or of a newer format.
    pub fn open(folder: &Path) -> Result<Self, Error> {
        // FULL is the only level at which a commit in WAL mode survives power loss.
        Self::open_with(folder, "FULL", None)
    }

    /// Opens a database in a temporary folder, which is removed on close. Nothing is synced.
    pub fn open_temporary() -> Result<Self, Error> {
        let temporary = tempfile::Builder::new()
            .prefix("marea-")
            .tempdir()
            .map_err(|source| Error::Folder {
                path: std::env::temp_dir(),
                source: Arc::new(source),
            })?;
        let folder = temporary.path().to_owned();
        Self::open_with(&folder, "OFF", Some(temporary))
    }

    /// Opens the database. `synchronous` is SQLite's pragma of that name.
    fn open_with(
        folder: &Path,
        synchronous: &str,
        temporary: Option<TempDir>,
    ) -> Result<Self, Error> {
        let lock = FolderLock::acquire(folder)?;
        let path = folder.join(DATABASE_FILE);
        let mut connection =
            format::open_checked(&path, synchronous).map_err(|error| name_fault(error, &path))?;
        let checkpointer = Checkpointer::start(&mut connection, &path, synchronous)
            .map_err(|error| name_fault(error, &path))?;

        let (sender, receiver) = mpsc::channel(writer::MAX_QUEUED_WRITES);
        let thread = std::thread::Builder::new()
            .name("embedded-writer".to_owned())
            .spawn(move || writer::run_writer(connection, checkpointer, receiver))
            .map_err(|source| Error::from_io(folder, source))?;

        let readers = ReaderPool::new(&path);
        let faults = FaultTracker::new(path);
        let inner = Inner {
            readers,
            writer: Some((sender, thread)),
            _lock: lock,
            temporary,
            faults,
        };
        Ok(Self {
            inner: Arc::new(inner),
            syncs: true,
        })
    }

    /// Returns a handle whose writes do not wait for the disk. They survive a crash of the process. A power loss may
    /// undo the last ones, but only together with all later writes of any handle. So a handler of messages that are
    /// queued in this database can use it: a power loss that undoes its writes also undoes the acknowledgement, and the
    /// message is delivered again.
    #[must_use]
    pub fn without_sync(&self) -> Self {
        Self {
            syncs: false,
            ..self.clone()
        }
    }

    /// Removes the folder of a temporary database while clones still exist. Call this at the end of a process that
    /// abandons the tasks that own them.
    pub fn remove_temporary_folder(&self) {
        if let Some(temporary) = &self.inner.temporary
            && let Err(error) = std::fs::remove_dir_all(temporary.path())
        {
            tracing::warn!(%error, folder = %temporary.path().display(), "could not remove the temporary data folder");
        }
    }

    /// Returns the [`Error::Fault`] with which a read or write has failed within the last 30 s, if any.
    pub fn current_fault(&self) -> Option<Error> {
        self.inner.faults.current()
    }

    /// Reports a record that a reader has skipped, like one on which a read has failed.
    pub fn note_unreadable_record(&self, reason: String) {
        let cause = rusqlite::Error::FromSqlConversionFailure(
            0,
            rusqlite::types::Type::Text,
            reason.into(),
        );
        self.inner.faults.track(Error::Sqlite(cause.into()));
    }

    /// Creates tables. The statements must say `IF NOT EXISTS`.
    pub async fn create_tables(&self, schema: &'static str) -> Result<(), Error> {
        self.write(move |transaction| transaction.execute_batch(schema))
            .await
    }

    /// Runs a write and returns after its group commit. The write is then durable, unless this handle is [without
    /// sync](Database::without_sync). If the closure returns an error or panics, none of its changes are kept. Dropping
    /// the returned future does not cancel the write.
    ///
    /// The closure runs on the writer's thread and delays all other writes: prepare data beforehand, and use
    /// `prepare_cached`.
    pub async fn write<T, F>(&self, write: F) -> Result<T, Error>
    where
        F: FnOnce(&Transaction<'_>) -> rusqlite::Result<T> + Send + 'static,
        T: Send + 'static,
    {
        self.enqueue_write(write, Atomicity::Savepoint).await
    }

    /// Like [`Database::write`], for a closure whose only change is one statement at its end. SQLite applies a
    /// statement completely or not at all, so the savepoint, which costs as much as a small write, is omitted. An error
    /// or panic after the statement does not undo it.
    pub async fn write_statement<T, F>(&self, write: F) -> Result<T, Error>
    where
        F: FnOnce(&Transaction<'_>) -> rusqlite::Result<T> + Send + 'static,
        T: Send + 'static,
    {
        self.enqueue_write(write, Atomicity::SingleStatement).await
    }

    async fn enqueue_write<T, F>(&self, write: F, atomicity: Atomicity) -> Result<T, Error>
    where
        F: FnOnce(&Transaction<'_>) -> rusqlite::Result<T> + Send + 'static,
        T: Send + 'static,
    {
        let (queued, result) = WriteClosure::new(write, atomicity, self.syncs);
        let (sender, _) = self
            .inner
            .writer
            .as_ref()
            .expect("the writer ends with the last handle");
        sender
            .send(Box::new(queued))
            .await
            .map_err(|_closed| Error::Closed)?;
        result
            .await
            .map_err(|_closed| Error::Closed)?
            .map_err(|error| self.inner.faults.track(error))
    }

    /// Reads on the caller's thread and sees every completed write. Only for look-ups that take microseconds.
    pub fn read<T>(
        &self,
        read: impl FnOnce(&Connection) -> rusqlite::Result<T>,
    ) -> Result<T, Error> {
        self.inner
            .readers
            .read(read)
            .map_err(|error| self.inner.faults.track(error.into()))
    }

    /// Reads on a thread that may block. For scans of many rows.
    pub async fn scan<T, F>(&self, read: F) -> Result<T, Error>
    where
        F: FnOnce(&Connection) -> rusqlite::Result<T> + Send + 'static,
        T: Send + 'static,
    {
        let this = self.clone();
        tokio::task::spawn_blocking(move || this.read(read))
            .await
            .unwrap_or(Err(Error::Panicked))
    }
}

impl std::fmt::Debug for Database {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Database")
    }
}

impl Drop for Inner {
    /// Waits for queued writes, so that the folder can be opened again immediately.
    fn drop(&mut self) {
        let Some((sender, thread)) = self.writer.take() else {
            return;
        };
        drop(sender);
        // A closure may own the last handle, and the writer's thread cannot join itself.
        if thread.thread().id() != std::thread::current().id() {
            let _panicked = thread.join();
        }
    }
}
