//! The writer's thread: runs all waiting writes in one transaction, with one fsync, then answers their callers.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
    time::Instant,
};

use rusqlite::{Connection, Transaction, TransactionBehavior, ffi};
use tokio::sync::{mpsc, oneshot};

use crate::{Error, checkpointer::Checkpointer};

/// Limit of queued writes. Further callers wait, which bounds memory.
pub(crate) const MAX_QUEUED_WRITES: usize = 4_096;
/// Limit of writes per commit, which bounds the wait of the first write.
const MAX_BATCH_SIZE: usize = 1_024;

/// Means of applying a write completely or not at all.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Atomicity {
    /// With a savepoint.
    Savepoint,
    /// By SQLite itself, because the write is a single statement.
    SingleStatement,
}

/// A write that waits for the writer's thread, whatever the type of its result.
pub(crate) trait QueuedWrite: Send {
    fn atomicity(&self) -> Atomicity;
    /// Returns true if the caller expects the write to survive a power loss.
    fn needs_sync(&self) -> bool;
    /// Runs the closure and stores the result. Returns true if the changes must be kept.
    fn execute(&mut self, transaction: &Transaction<'_>) -> bool;
    /// Returns the error of SQLite with which the closure has failed, if any.
    fn sqlite_error(&self) -> Option<ffi::Error>;
    /// Sends the closure's result to the caller, or the error if the commit failed.
    fn answer_caller(self: Box<Self>, committed: Result<(), Error>);
}

/// The closure of a write, its result, and the way back to its caller.
pub(crate) struct WriteClosure<F, T> {
    closure: Option<F>,
    atomicity: Atomicity,
    needs_sync: bool,
    result: Result<T, Error>,
    caller: oneshot::Sender<Result<T, Error>>,
}

impl<F, T> WriteClosure<F, T> {
    pub(crate) fn new(
        closure: F,
        atomicity: Atomicity,
        needs_sync: bool,
    ) -> (Self, oneshot::Receiver<Result<T, Error>>) {
        let (caller, result) = oneshot::channel();
        (
            Self {
                closure: Some(closure),
                atomicity,
                needs_sync,
                result: Err(Error::Closed),
                caller,
            },
            result,
        )
    }
}

impl<F, T> QueuedWrite for WriteClosure<F, T>
where
    F: FnOnce(&Transaction<'_>) -> rusqlite::Result<T> + Send,
    T: Send,
{
    fn atomicity(&self) -> Atomicity {
        self.atomicity
    }

    fn needs_sync(&self) -> bool {
        self.needs_sync
    }

    fn execute(&mut self, transaction: &Transaction<'_>) -> bool {
        let closure = self.closure.take().expect("a write runs once");
        self.result = match catch_unwind(AssertUnwindSafe(|| closure(transaction))) {
            Ok(result) => result.map_err(Error::from),
            Err(_panic) => Err(Error::Panicked),
        };
        self.result.is_ok()
    }

    fn sqlite_error(&self) -> Option<ffi::Error> {
        match &self.result {
            Err(Error::Sqlite(error)) => error.sqlite_error().copied(),
            _ => None,
        }
    }

    fn answer_caller(self: Box<Self>, committed: Result<(), Error>) {
        // The caller may have stopped waiting. The write is kept.
        let _stopped_waiting = self.caller.send(committed.and(self.result));
    }
}

/// Runs until all senders are dropped.
pub(crate) fn run_writer(
    mut connection: Connection,
    mut checkpointer: Checkpointer,
    mut waiting: mpsc::Receiver<Box<dyn QueuedWrite>>,
) {
    let mut batch: Vec<Box<dyn QueuedWrite>> = Vec::with_capacity(MAX_BATCH_SIZE);
    // True if SQLite currently syncs each commit. `None` for a temporary database, which is never synced.
    let mut synced = is_synced(&connection).then_some(true);

    while waiting.blocking_recv_many(&mut batch, MAX_BATCH_SIZE) > 0 {
        let began = Instant::now();
        let committed = set_sync(
            &connection,
            &mut synced,
            batch.iter().any(|write| write.needs_sync()),
        );
        let committed = committed.and_then(|()| commit_batch(&mut connection, &mut batch)).map_err(|e| {
            tracing::error!(error = %e, batch.size = batch.len(), "a commit to the embedded database failed");
            Error::Commit(Arc::new(e))
        });
        metrics::histogram!("embedded_commit_batch_size").record(batch.len() as f64);
        metrics::histogram!("embedded_commit_seconds").record(began.elapsed());

        batch
            .drain(..)
            .for_each(|write| write.answer_caller(committed.clone()));
        checkpointer.advance_checkpoint(&connection);
    }
    drop(checkpointer);
}

/// Returns true if SQLite syncs each commit.
fn is_synced(connection: &Connection) -> bool {
    const FULL: i32 = 2;
    connection
        .pragma_query_value(None, "synchronous", |row| row.get(0))
        .is_ok_and(|level: i32| level == FULL)
}

/// Sets whether SQLite syncs the next commit, unless `synced` is `None`. Syncing a commit also syncs all earlier ones,
/// because they are in the same log.
fn set_sync(
    connection: &Connection,
    synced: &mut Option<bool>,
    needed: bool,
) -> rusqlite::Result<()> {
    if synced.is_some_and(|synced| synced != needed) {
        connection.pragma_update(None, "synchronous", if needed { "FULL" } else { "NORMAL" })?;
        *synced = Some(needed);
    }
    Ok(())
}

fn commit_batch(
    connection: &mut Connection,
    batch: &mut [Box<dyn QueuedWrite>],
) -> rusqlite::Result<()> {
    let transaction = Transaction::new(connection, TransactionBehavior::Immediate)?;
    for write in batch {
        match write.atomicity() {
            Atomicity::Savepoint => run_in_savepoint(&transaction, write.as_mut())?,
            Atomicity::SingleStatement => run_single_statement(&transaction, write.as_mut())?,
        }
    }
    transaction.commit()
}

/// Runs a single-statement write. If it fails, the others are unaffected.
fn run_single_statement(
    transaction: &Transaction<'_>,
    write: &mut dyn QueuedWrite,
) -> rusqlite::Result<()> {
    if write.execute(transaction) {
        Ok(())
    } else {
        check_transaction(transaction, write)
    }
}

/// Runs a write in a savepoint, which is rolled back if the write fails.
fn run_in_savepoint(
    transaction: &Transaction<'_>,
    write: &mut dyn QueuedWrite,
) -> rusqlite::Result<()> {
    let execute = |sql| transaction.prepare_cached(sql)?.execute([]).map(drop);
    execute("SAVEPOINT queued_write")?;
    if !write.execute(transaction) {
        check_transaction(transaction, write)?;
        execute("ROLLBACK TO queued_write")?;
    }
    execute("RELEASE queued_write")
}

/// Fails the batch with the error of a write, if that error made SQLite roll back the whole transaction, as a full
/// disk does.
fn check_transaction(
    transaction: &Transaction<'_>,
    failed: &dyn QueuedWrite,
) -> rusqlite::Result<()> {
    // SQLite is in autocommit mode again only if it has rolled back.
    if !transaction.is_autocommit() {
        return Ok(());
    }
    let cause = failed
        .sqlite_error()
        .unwrap_or_else(|| ffi::Error::new(ffi::SQLITE_ABORT));
    Err(rusqlite::Error::SqliteFailure(cause, None))
}
