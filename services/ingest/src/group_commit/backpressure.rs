//! Refuses requests while too many ballots are in memory or confirms are overdue.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

#[cfg(test)]
mod tests;

/// Maximum number of bytes of unconfirmed batches. Above it, new requests are refused.
const MAX_UNCONFIRMED_BYTES: usize = 32 << 20;
/// Maximum number of bytes of incomplete bodies, lines and messages. A separate budget, so that slow clients cannot
/// displace complete votes.
const MAX_INCOMPLETE_BYTES: usize = 16 << 20;
/// Size up to which incomplete data is always accepted. A vote is smaller, and every connection takes more memory
/// anyway.
const ALWAYS_ACCEPTED_BYTES: usize = 1 << 10;

/// Counters of the ballots in memory, by which requests are refused.
#[derive(Debug, Default)]
pub struct Backpressure {
    unconfirmed_bytes: AtomicUsize,
    incomplete_bytes: AtomicUsize,
    overdue_batches: AtomicUsize,
}

/// Memory share of one incomplete body, line or message, released on drop.
#[derive(Debug)]
pub struct IncompleteUpload {
    backpressure: Arc<Backpressure>,
    bytes: usize,
}

impl Backpressure {
    /// Returns true if new requests are accepted: no confirm is overdue and memory is left.
    pub fn accepts_requests(&self) -> bool {
        self.overdue_batches() == 0 && self.unconfirmed_bytes() < MAX_UNCONFIRMED_BYTES
    }

    /// Returns the bytes of unconfirmed batches.
    pub fn unconfirmed_bytes(&self) -> usize {
        self.unconfirmed_bytes.load(Ordering::Relaxed)
    }

    /// Returns the bytes of incomplete bodies, lines and messages.
    pub fn incomplete_bytes(&self) -> usize {
        self.incomplete_bytes.load(Ordering::Relaxed)
    }

    /// Returns the number of batches whose confirm is overdue.
    pub fn overdue_batches(&self) -> usize {
        self.overdue_batches.load(Ordering::Relaxed)
    }

    pub(super) fn add_unconfirmed(&self, bytes: usize) {
        self.unconfirmed_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(super) fn release_unconfirmed(&self, bytes: usize) {
        self.unconfirmed_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Counts a batch whose confirm is overdue.
    pub(super) fn note_overdue(&self) {
        self.overdue_batches.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts the confirm of an overdue batch.
    pub(super) fn note_late_confirm(&self) {
        self.overdue_batches.fetch_sub(1, Ordering::Relaxed);
    }
}

impl IncompleteUpload {
    /// Starts with zero bytes.
    pub fn new(backpressure: &Arc<Backpressure>) -> Self {
        Self {
            backpressure: backpressure.clone(),
            bytes: 0,
        }
    }

    /// Adds received bytes. Returns `false` if the budget is used up and the sender must be refused.
    pub fn add_bytes(&mut self, bytes: usize) -> bool {
        let before = self
            .backpressure
            .incomplete_bytes
            .fetch_add(bytes, Ordering::Relaxed);
        self.bytes += bytes;
        self.bytes <= ALWAYS_ACCEPTED_BYTES || before + bytes <= MAX_INCOMPLETE_BYTES
    }

    /// Releases all bytes, because the data is complete.
    pub fn release_bytes(&mut self) {
        self.backpressure
            .incomplete_bytes
            .fetch_sub(std::mem::take(&mut self.bytes), Ordering::Relaxed);
    }
}

impl Drop for IncompleteUpload {
    fn drop(&mut self) {
        self.release_bytes();
    }
}
