//! Buffers a lane's ballots until they are published.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use tokio::time::Instant;

use super::{BatchOutcome, BatchTicket, pacer::FULL_BATCH_BALLOTS};

#[cfg(test)]
mod tests;

/// Maximum number of bytes of segments per batch.
pub(super) const MAX_SEGMENTS_BYTES: usize =
    contests::batch::MAX_BYTES - contests::batch::MAX_HEADER_BYTES;

/// Number of ballots and age at which a batch stops waiting for the requests that a busy process has yet to read.
const MAX_GATHERED_BALLOTS: u32 = 128;
const MAX_GATHER_TIME: Duration = Duration::from_millis(8);

/// Ballots that will form one batch.
pub(super) struct BufferedBatch {
    pub(super) ticket: Arc<BatchTicket>,
    pub(super) segments: Vec<u8>,
    pub(super) ballots: u32,
    /// Arrival of the first ballot.
    pub(super) since: Instant,
    /// Arrival of the last ballot.
    pub(super) last_arrival: Instant,
}

/// A lane's unpublished batches. Only the last one accepts ballots.
#[derive(Default)]
pub(super) struct BatchBuffer {
    batches: VecDeque<BufferedBatch>,
    /// True after the lane ended: nobody would publish further ballots.
    closed: bool,
}

/// Result of adding ballots.
pub(super) struct AddedBallots {
    pub(super) ticket: Arc<BatchTicket>,
    pub(super) bytes: usize,
    /// True if these ballots began the next batch, or made it full.
    pub(super) wakes_driver: bool,
}

/// Ballots that were never published.
#[derive(Default)]
pub(super) struct DiscardedBallots {
    pub(super) bytes: usize,
    pub(super) count: u64,
}

impl BatchBuffer {
    /// Adds ballots; returns `None` if the lane has ended. If they turn out larger than `estimated_bytes` and too large
    /// for the batch, they start the next one. Otherwise, the bus would refuse the oversized batch at every attempt.
    /// The batch would become overdue, and then all new requests are refused.
    pub(super) fn add_ballots(
        &mut self,
        estimated_bytes: usize,
        ballots: u32,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> Option<AddedBallots> {
        if self.closed {
            return None;
        }

        let was_empty = self.batches.is_empty();
        let now = Instant::now();
        let was_full = self.is_next_full();
        if self
            .batches
            .back()
            .is_none_or(|open| open.segments.len() + estimated_bytes > MAX_SEGMENTS_BYTES)
        {
            let segments = Vec::with_capacity(estimated_bytes.max(1 << 10));
            let ticket = Arc::default();
            self.batches.push_back(BufferedBatch {
                ticket,
                segments,
                ballots: 0,
                since: now,
                last_arrival: now,
            });
        }

        let open = self
            .batches
            .back_mut()
            .expect("a batch was added if there was none");
        let before = open.segments.len();
        write(&mut open.segments);

        if open.segments.len() > MAX_SEGMENTS_BYTES && before > 0 {
            let segments = open.segments.split_off(before);
            let ticket: Arc<BatchTicket> = Arc::default();
            let bytes = segments.len();
            self.batches.push_back(BufferedBatch {
                ticket: ticket.clone(),
                segments,
                ballots,
                since: now,
                last_arrival: now,
            });
            return Some(AddedBallots {
                ticket,
                bytes,
                wakes_driver: !was_full,
            });
        }

        open.ballots += ballots;
        open.last_arrival = now;
        let ticket = open.ticket.clone();
        let bytes = open.segments.len() - before;
        Some(AddedBallots {
            ticket,
            bytes,
            wakes_driver: was_empty || (!was_full && self.is_next_full()),
        })
    }

    /// Returns true if holding the next batch back would gain nothing.
    pub(super) fn is_next_full(&self) -> bool {
        self.batches.len() > 1
            || self
                .batches
                .front()
                .is_some_and(|next| next.ballots >= FULL_BATCH_BALLOTS)
    }

    /// Returns true if the next batch is small and young, and has got a ballot after `looked_at`.
    pub(super) fn is_next_growing(&self, looked_at: Instant, now: Instant) -> bool {
        self.batches.len() == 1
            && self.batches.front().is_some_and(|next| {
                next.ballots < MAX_GATHERED_BALLOTS
                    && now < next.since + MAX_GATHER_TIME
                    && next.last_arrival > looked_at
            })
    }

    /// Removes the next batch.
    pub(super) fn take_next(&mut self) -> Option<BufferedBatch> {
        self.batches.pop_front()
    }

    /// Returns the arrival of the oldest waiting ballot.
    pub(super) fn oldest_arrival(&self) -> Option<Instant> {
        self.batches.front().map(|first| first.since)
    }

    /// Closes the buffer if it is empty.
    pub(super) fn close_if_empty(&mut self) -> bool {
        self.closed = self.batches.is_empty();
        self.closed
    }

    /// Discards all unpublished batches.
    pub(super) fn discard_all(&mut self) -> DiscardedBallots {
        let mut discarded = DiscardedBallots::default();
        for batch in self.batches.drain(..) {
            discarded.bytes += batch.segments.len();
            discarded.count += u64::from(batch.ballots);
            batch.ticket.resolve(BatchOutcome::NotAccepted);
        }
        discarded
    }
}
