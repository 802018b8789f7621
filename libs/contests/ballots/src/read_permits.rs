//! Limits concurrent searches and audits, so that counting always finds a free connection.

use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::Error;

/// Maximum number of concurrent reads of one kind. A search can take seconds, because fields have no index.
pub(crate) const MAX_CONCURRENT_READS: usize = 3;
/// Timeout for a search to get its permit.
pub(crate) const PERMIT_TIMEOUT: Duration = Duration::from_secs(2);
/// Error text if no permit becomes free in time.
const BUSY_MESSAGE: &str = "too many concurrent searches; try again in a moment";

/// Permits for one kind of read.
#[derive(Debug)]
pub(crate) struct ReadPermits(Semaphore);

impl Default for ReadPermits {
    fn default() -> Self {
        Self(Semaphore::new(MAX_CONCURRENT_READS))
    }
}

impl ReadPermits {
    /// Waits for a permit. On timeout returns an error for which [`Error::is_busy`] is true.
    pub(crate) async fn acquire(&self, timeout: Duration) -> Result<SemaphorePermit<'_>, Error> {
        match tokio::time::timeout(timeout, self.0.acquire()).await {
            Ok(Ok(permit)) => Ok(permit),
            _ => Err(Error(BUSY_MESSAGE.to_owned())),
        }
    }
}

impl Error {
    /// Returns true if too many other reads were running. The store itself may be healthy.
    pub fn is_busy(&self) -> bool {
        self.0 == BUSY_MESSAGE
    }
}
