//! Runs checkpoints, which copy the pages of SQLite's write-ahead log into the database file. After a complete
//! checkpoint, SQLite overwrites the log from its beginning.
//!
//! A checkpoint writes and syncs much more than a commit, so a separate thread copies most pages while commits
//! continue. These commits add further pages. The writer's thread copies the last ones between two commits, because the
//! log would otherwise grow as long as the load lasts.

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicI32, Ordering},
        mpsc::{Receiver, Sender, channel},
    },
    thread::JoinHandle,
    time::Duration,
};

use rusqlite::Connection;

use crate::{Error, file::open_write_connection};

/// Number of pages in the log at which a checkpoint begins: 16 MiB. A longer log would make reads slower.
const CHECKPOINT_START_PAGES: i32 = 4_000;
/// Number of pages in the log at which commits wait for the checkpoint: 64 MiB. On a busy machine, its thread may fall
/// behind.
const MAX_LOG_PAGES: i32 = 16_000;
/// Number of pages that the writer's thread copies without a noticeable delay.
const MAX_LAST_PAGES: i32 = 200;
/// Pause after an error, for example on a full disk.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Starts and completes checkpoints for the writer. Owns the thread that copies most pages.
pub(crate) struct Checkpointer {
    /// Number of pages in the log after the last commit.
    log_pages: Arc<AtomicI32>,
    /// Asks the thread to copy pages. `None` only while this value is dropped.
    requests: Option<Sender<()>>,
    /// Gets a message when the thread has copied most pages.
    answers: Receiver<()>,
    /// True from a request to its answer.
    is_copying: bool,
    thread: Option<JoinHandle<()>>,
}

impl Checkpointer {
    /// Starts the thread. `writer` is the connection that commits.
    pub(crate) fn start(
        writer: &mut Connection,
        path: &Path,
        synchronous: &str,
    ) -> Result<Self, Error> {
        let connection = open_write_connection(path, synchronous)?;
        let log_pages = Arc::new(AtomicI32::new(0));
        let committed = log_pages.clone();
        // Replaces SQLite's own checkpoints, which make a commit wait.
        writer.wal_hook(Some(move |_: &mut _, pages| {
            committed.store(pages, Ordering::Relaxed);
            Ok(())
        }))?;

        let (requests, requested) = channel();
        let (answer, answers) = channel();
        let pages = log_pages.clone();
        let thread = std::thread::Builder::new()
            .name("embedded-checkpoint".to_owned())
            .spawn(move || copy_on_request(&connection, &pages, requested, answer));
        let thread = thread.map_err(|source| Error::Folder {
            path: path.to_owned(),
            source: Arc::new(source),
        })?;

        Ok(Self {
            log_pages,
            requests: Some(requests),
            answers,
            is_copying: false,
            thread: Some(thread),
        })
    }

    /// Begins or completes a checkpoint if it is time. The writer calls this after each commit.
    pub(crate) fn advance_checkpoint(&mut self, writer: &Connection) {
        let pages = self.log_pages.load(Ordering::Relaxed);
        if self.is_copying {
            if self.answers.try_recv().is_ok()
                || (pages >= MAX_LOG_PAGES && self.answers.recv().is_ok())
            {
                self.is_copying = false;
                if let Err(error) = copy_pages(writer) {
                    warn(&error);
                }
            }
        } else if pages >= CHECKPOINT_START_PAGES {
            self.is_copying = self
                .requests
                .as_ref()
                .is_some_and(|requests| requests.send(()).is_ok());
        }
    }
}

impl Drop for Checkpointer {
    /// Waits for the thread, so that its connection is closed before the folder is unlocked.
    fn drop(&mut self) {
        self.requests = None;
        if let Some(thread) = self.thread.take() {
            let _panicked = thread.join();
        }
    }
}

/// Copies pages until only a few are left, or until commits add them nearly as fast as they are copied. Does not sync
/// the database file, because commits wait while the disk writes so many pages at once.
fn copy_most_pages(connection: &Connection, log_pages: &AtomicI32) -> rusqlite::Result<()> {
    let mut left = log_pages.load(Ordering::Relaxed);
    loop {
        let copied = copy_pages(connection)?;
        let before = std::mem::replace(&mut left, log_pages.load(Ordering::Relaxed) - copied);
        if left <= MAX_LAST_PAGES || left > before / 2 {
            return Ok(());
        }
    }
}

/// Copies most pages for each request and answers it, until the writer ends.
#[expect(
    clippy::disallowed_methods,
    reason = "this thread runs no asynchronous code"
)]
fn copy_on_request(
    connection: &Connection,
    log_pages: &AtomicI32,
    requests: Receiver<()>,
    answers: Sender<()>,
) {
    for () in requests {
        if let Err(error) = copy_most_pages(connection, log_pages) {
            warn(&error);
            std::thread::sleep(RETRY_PAUSE);
        }
        // The writer has ended if it does not listen.
        let _ended = answers.send(());
    }
}

/// Copies the pages of all commits that every active reader already sees. Returns how many pages of the log are copied
/// now.
fn copy_pages(connection: &Connection) -> rusqlite::Result<i32> {
    connection.query_row("PRAGMA wal_checkpoint(PASSIVE)", [], |row| {
        row.get("checkpointed")
    })
}

fn warn(error: &rusqlite::Error) {
    tracing::warn!(%error, "a checkpoint of the embedded database failed; the next one will retry");
}
