//! Logs failures to accept connections.

use std::{
    io, mem,
    time::{Duration, Instant},
};

use crate::open_files::read_open_files_limit;

#[cfg(test)]
mod tests;

/// Minimum time between two lines in the log. A server without free file descriptors fails 20 times per second.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Number of failures to accept a connection since the last line in the log.
#[derive(Debug, Default)]
pub(super) struct AcceptFailures {
    unlogged: u64,
    logged_at: Option<Instant>,
}

impl AcceptFailures {
    /// Counts a failure, and logs all since the last line if that is long enough ago.
    pub(super) fn record(&mut self, error: &io::Error) {
        if let Some(failures) = self.count_failure(Instant::now()) {
            let max_open_files = read_open_files_limit();
            tracing::warn!(error = %error, failures, max_open_files, "cannot accept a connection");
        }
    }

    /// Counts a failure. Returns the number of failures to log, if a line is due.
    fn count_failure(&mut self, now: Instant) -> Option<u64> {
        self.unlogged += 1;
        if self
            .logged_at
            .is_some_and(|logged_at| now.duration_since(logged_at) < LOG_INTERVAL)
        {
            return None;
        }
        self.logged_at = Some(now);
        Some(mem::take(&mut self.unlogged))
    }
}
