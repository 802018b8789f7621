//! Time until which the holder of a lease may send.

use std::{pin::pin, sync::Arc, task::Poll, time::Duration};

use parking_lot::RwLock;
use tokio::time::Instant;

/// Time until which the holder of a lease may send. Clones share the time, so that a renewal reaches every request.
#[derive(Debug, Clone)]
pub struct SendDeadline(Arc<RwLock<Instant>>);

impl SendDeadline {
    /// Allows requests until `until`.
    pub fn new(until: Instant) -> Self {
        Self(Arc::new(RwLock::new(until)))
    }

    /// Allows requests without a limit, for reads and for callers without competing writers.
    pub fn unlimited() -> Self {
        Self::new(Instant::now() + Duration::from_secs(86_400 * 365))
    }

    /// Extends the time after the lease was renewed.
    pub fn extend(&self, until: Instant) {
        *self.0.write() = until;
    }

    /// Forbids further requests after the lease was lost.
    pub fn expire(&self) {
        self.extend(Instant::now());
    }

    pub(super) fn has_passed(&self) -> bool {
        Instant::now() >= *self.0.read()
    }

    /// Runs work that sends requests to other servers. Returns `None` if the deadline passes first, and then drops the
    /// work.
    pub async fn run_until_passed<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut work = pin!(work);
        let mut passed = pin!(self.wait_until_passed());
        std::future::poll_fn(|context| {
            // The time is checked before each poll, because the timer may fire late if the process was paused.
            if self.has_passed() || passed.as_mut().poll(context).is_ready() {
                return Poll::Ready(None);
            }
            work.as_mut().poll(context).map(Some)
        })
        .await
    }

    async fn wait_until_passed(&self) {
        while !self.has_passed() {
            let until = *self.0.read();
            tokio::time::sleep_until(until).await;
        }
    }
}
