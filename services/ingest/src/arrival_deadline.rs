//! Minimum speed for bodies and messages that arrive in pieces, so that slow clients do not hold memory.

use std::time::Duration;

use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// Time for the next [`WINDOW_BYTES`] or the end of the body: at least 6.4 KiB/s, which the slowest phones reach.
pub const WINDOW_TIME: Duration = Duration::from_secs(10);
/// Bytes per window.
const WINDOW_BYTES: usize = 64 << 10;

/// Deadline of one body or message.
#[derive(Debug, Clone, Copy)]
pub struct ArrivalDeadline {
    deadline: Instant,
    received: usize,
}

impl ArrivalDeadline {
    /// Starts the first window.
    pub fn start() -> Self {
        Self {
            deadline: Instant::now() + WINDOW_TIME,
            received: 0,
        }
    }

    /// Returns the time by which enough bytes, or the end, must have arrived.
    pub fn instant(&self) -> Instant {
        self.deadline
    }

    /// Records received bytes.
    pub fn record_bytes(&mut self, received: usize) {
        self.received += received;
        if self.received >= WINDOW_BYTES {
            *self = Self::start();
        }
    }
}
