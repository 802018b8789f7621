//! Keeps every token and tenant in memory, so that callers are recognized while blob storage does not answer.
//!
//! During an outage no token can be revoked, unless only this process is cut off. Known tokens are therefore trusted
//! for hours, but not forever.

use std::time::{Duration, Instant};

use blobs::Error;
use parking_lot::Mutex;
use task_records::ACCESS_CHANGES;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::{Access, Inner};
use crate::{ChangeWatch, Periodic};

/// Pause between two checks for changes. If blob storage stops answering, the next read fails while the last values
/// are still fresh. From then on, requests use these values without waiting for the store.
const READ_INTERVAL: Duration = Duration::from_secs(4);
/// Time limit for listing all records, and for reading a changed record.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// Time after a failed read during which known callers are not looked up in blob storage. The next read ends before
/// this time is over, so an outage has no gap in which requests wait for the store.
const RECENT_FAILURE_AGE: Duration = Duration::from_secs(10);
/// Time for which known tokens are accepted while blob storage does not answer. Longer than the longest outages of the
/// large clouds' object storage.
const TRUST_PERIOD: Duration = Duration::from_hours(12);

/// Times of the last successful and the last failed read of all tokens and tenants.
#[derive(Default)]
pub(super) struct ReadHistory {
    state: Mutex<ReadState>,
    /// Notified when this process has changed a record.
    changed: Notify,
}

#[derive(Default)]
struct ReadState {
    /// Start of the last complete read.
    last_complete: Option<Instant>,
    /// Time of the last failure, unless a read succeeded since.
    last_failure: Option<Instant>,
}

impl ReadHistory {
    /// Returns true if a value that was read at this time may be used while blob storage does not answer. Values from
    /// before the last complete read are not trusted, because that read confirmed or replaced every valid one.
    pub(super) fn trusts(&self, at: Instant) -> bool {
        self.state
            .lock()
            .last_complete
            .is_some_and(|complete| at >= complete && complete.elapsed() < TRUST_PERIOD)
    }

    /// Returns true if blob storage has recently failed to answer.
    pub(super) fn has_failed_recently(&self) -> bool {
        self.state
            .lock()
            .last_failure
            .is_some_and(|at| at.elapsed() < RECENT_FAILURE_AGE)
    }

    #[cfg(test)]
    pub(super) fn is_complete_since(&self, then: Instant) -> bool {
        self.state
            .lock()
            .last_complete
            .is_some_and(|complete| complete >= then)
    }

    /// Requests a read at once.
    pub(super) fn request_read(&self) {
        self.changed.notify_one();
    }

    fn record_result(&self, started: Instant, result: &Result<(), Error>) {
        let mut state = self.state.lock();
        match result {
            Ok(()) => {
                if state.last_failure.take().is_some() {
                    tracing::info!(
                        "blob storage answers again; revoked tokens are refused within seconds"
                    );
                }
                state.last_complete = Some(started);
            }
            Err(error) => {
                if state.last_failure.replace(Instant::now()).is_none() {
                    tracing::warn!(%error, "blob storage does not answer; known tokens stay valid");
                }
            }
        }
    }
}

impl Access {
    /// Keeps every token and tenant in memory until `shutdown`. Without this, callers are refused while blob storage
    /// does not answer.
    pub async fn follow_records(&self, shutdown: &CancellationToken) {
        let read_history = &self.0.read_history;
        let watch = ChangeWatch::new(self.0.records.blobs(), ACCESS_CHANGES);
        let schedule = Periodic::every("access", READ_INTERVAL)
            .retry_within(READ_INTERVAL)
            .woken_by(&read_history.changed);

        schedule
            .run(shutdown, || async {
                let started = Instant::now();
                let result = self.0.read_changes(&watch, started).await;
                read_history.record_result(started, &result);
                result
            })
            .await;
    }
}

impl Inner {
    async fn read_changes(&self, watch: &ChangeWatch, started: Instant) -> Result<(), Error> {
        if let Some(read) = with_timeout(watch.begin_read()).await? {
            self.read_all(started).await?;
            watch.complete_read(read);
            return Ok(());
        }

        // A full store takes no mark, but tokens can still be deleted from it.
        if watch.is_mark_missing() && !self.tokens.is_empty() {
            return self.read_all(started).await;
        }

        let last_complete = self.read_history.state.lock().last_complete;
        if let Some(last_complete) = last_complete {
            self.tokens.confirm_since(last_complete, started);
            self.tenants.confirm_since(last_complete, started);
        }
        Ok(())
    }

    async fn read_all(&self, started: Instant) -> Result<(), Error> {
        let records = &self.records;
        let lists = async {
            tokio::try_join!(
                records.access().list_token_changes(),
                records.access().list_tenant_changes()
            )
        };
        let (tokens, tenants) = with_timeout(lists).await?;
        self.tokens
            .update(tokens, started, |id| async move {
                with_timeout(records.access().read_token(&id)).await
            })
            .await?;
        self.tenants
            .update(tenants, started, |name| async move {
                with_timeout(records.access().read_tenant(&name)).await
            })
            .await
    }
}

async fn with_timeout<T>(answer: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    tokio::time::timeout(READ_TIMEOUT, answer)
        .await
        .map_err(|_elapsed| {
            Error::Unavailable(format!("no answer within {} s", READ_TIMEOUT.as_secs()))
        })?
}
