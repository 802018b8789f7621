//! Decides by a [`ChangeMark`] whether a group of records has to be read again.

use std::sync::Arc;

use axum::body::Bytes;
use blobs::{Blobs, ChangeMark, Error};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::CoreContext;

#[cfg(test)]
mod tests;

/// One reader's view of a mark.
pub struct ChangeWatch {
    blobs: Arc<dyn Blobs>,
    mark: ChangeMark,
    seen: Mutex<Option<SeenMark>>,
    /// Start of the last complete read.
    last_read: Mutex<Option<Instant>>,
}

struct SeenMark {
    body: Option<Bytes>,
    /// Time from which all changes that it announces are stored.
    settled: Instant,
}

impl<B> CoreContext<B> {
    /// Returns a new watch of a mark.
    pub fn watch_changes(&self, mark: ChangeMark) -> ChangeWatch {
        ChangeWatch::new(self.records.blobs(), mark)
    }
}

impl ChangeWatch {
    pub(crate) fn new(blobs: Arc<dyn Blobs>, mark: ChangeMark) -> Self {
        Self {
            blobs,
            mark,
            seen: Mutex::default(),
            last_read: Mutex::default(),
        }
    }

    /// Returns the start of a read, for [`Self::complete_read`]; `None` if nothing has changed since the last one.
    pub async fn begin_read(&self) -> Result<Option<Instant>, Error> {
        let body = self.blobs.get(self.mark.key).await?;
        let now = Instant::now();
        let mut seen = self.seen.lock();
        seen.take_if(|seen| seen.body != body);
        let settled = seen
            .get_or_insert(SeenMark {
                body,
                settled: now + ChangeMark::CHANGE_TIME,
            })
            .settled;

        let is_due = self
            .last_read
            .lock()
            .is_none_or(|read| read < settled || now - read >= self.mark.max_read_age);
        Ok(is_due.then_some(now))
    }

    /// Returns true if the last check found no mark.
    pub(crate) fn is_mark_missing(&self) -> bool {
        self.seen
            .lock()
            .as_ref()
            .is_some_and(|seen| seen.body.is_none())
    }

    /// Notes that a read has succeeded. Until then, it stays due.
    pub fn complete_read(&self, started: Instant) {
        *self.last_read.lock() = Some(started);
    }

    /// Runs `read` if anything may have changed since it last succeeded.
    pub async fn read_if_changed<T>(
        &self,
        read: impl Future<Output = Result<T, Error>>,
    ) -> Result<Option<T>, Error> {
        let Some(started) = self.begin_read().await? else {
            return Ok(None);
        };
        let value = read.await?;
        self.complete_read(started);
        Ok(Some(value))
    }

    /// Returns true if anything may have changed since the last call, and also if the store does not answer.
    pub async fn may_have_changed(&self) -> bool {
        !matches!(
            self.read_if_changed(std::future::ready(Ok(()))).await,
            Ok(None)
        )
    }
}
