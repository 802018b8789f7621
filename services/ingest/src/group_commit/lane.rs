//! Publishes the ballots of one contest and routing key in batches.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use contests::{
    batch::BatchHeader,
    gate::{GATE_LEASE, MIN_TIME_TO_FINAL},
};
use futures::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use jiff::Timestamp;
use messaging::topology::QueueSet;
use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    task::yield_now,
    time::{Instant, sleep_until},
};
use tokio_util::sync::CancellationToken;

use super::{
    BatchNumbers, BatchOutcome, BatchTicket, GateLease, GroupCommit, MAX_ANSWER_DELAY,
    batch_buffer::{BatchBuffer, BufferedBatch},
    pacer::Pacer,
    publish::{LaneAddress, Turn},
};

/// Collects ballots and publishes them as batches.
pub struct Lane {
    commit: Arc<GroupCommit>,
    batch_numbers: Arc<BatchNumbers>,
    address: LaneAddress,
    buffer: Mutex<BatchBuffer>,
    arrived: Notify,
    /// True once a [`LaneDriver`] publishes the lane's batches.
    has_driver: AtomicBool,
    /// Cancelled when the contest is removed or another revision replaces the definition.
    ended: CancellationToken,
    /// `None` for the organizer's rulings, which a closed contest accepts too.
    lease: Option<Arc<GateLease>>,
}

impl Lane {
    /// Creates a lane; `header` has the fields that all its batches share.
    pub fn new(
        commit: &Arc<GroupCommit>,
        batch_numbers: &Arc<BatchNumbers>,
        key: &str,
        group: &'static QueueSet,
        header: BatchHeader,
        ended: &CancellationToken,
        lease: Option<Arc<GateLease>>,
    ) -> Arc<Self> {
        Arc::new(Self {
            commit: commit.clone(),
            batch_numbers: batch_numbers.clone(),
            address: LaneAddress {
                key: key.into(),
                group,
                header,
            },
            buffer: Mutex::default(),
            arrived: Notify::new(),
            has_driver: AtomicBool::new(false),
            ended: ended.clone(),
            lease,
        })
    }

    fn has_lease(&self, now: Timestamp, grace: Duration) -> bool {
        self.lease
            .as_ref()
            .is_none_or(|lease| lease.covers(now, grace, &self.commit.gate_warnings))
    }

    /// Adds ballots to the next batch. Returns `None` if the lane has ended.
    pub fn add_ballots(
        self: &Arc<Self>,
        estimated_bytes: usize,
        ballots: u32,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> Option<Arc<BatchTicket>> {
        let added = self
            .buffer
            .lock()
            .add_ballots(estimated_bytes, ballots, write)?;
        self.commit.backpressure.add_unconfirmed(added.bytes);

        if added.wakes_driver {
            self.arrived.notify_one();
            if !self.has_driver.swap(true, Ordering::Relaxed) {
                self.commit
                    .spawn_tracked(LaneDriver::new(self.clone()).publish_batches());
            }
        }

        Some(added.ticket)
    }

    /// Publishes a beat if tally does not know yet that the last ballots are confirmed, and no batch was sent for
    /// `quiet`. If `last` is true, publishes this process's last beat, unless the contest never had a batch.
    pub async fn publish_beat(&self, quiet: Duration, last: bool) {
        let is_needed = if last {
            self.batch_numbers.has_batches()
        } else {
            self.batch_numbers.needs_beat(quiet)
        };
        if !is_needed {
            return;
        }

        let numbers = self.batch_numbers.number_next_batch(0);
        let turn = Turn::by_number(rand::random_range(0..usize::from(u16::MAX)));
        let batch =
            self.commit
                .prepare_batch(&self.address, numbers, 0, &[], Timestamp::now(), last);
        self.commit.publish_until_confirmed(&batch, turn).await;
        self.batch_numbers.record_confirm(batch.number, 0);
    }
}

/// A published, unconfirmed batch.
struct UnconfirmedBatch {
    number: u64,
    ticket: Arc<BatchTicket>,
    ballots: u32,
    bytes: usize,
    since: Instant,
    overdue: bool,
}

/// Reason why the next batch is not published yet.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Hold {
    /// The pacer expects further ballots until this time.
    Until(Instant),
    /// Requests that have arrived, but are not read yet, may join it.
    ForReadyRequests,
}

/// Publishes a lane's batches and waits for their confirms.
struct LaneDriver {
    lane: Arc<Lane>,
    unconfirmed: Vec<UnconfirmedBatch>,
    publishing: FuturesUnordered<BoxFuture<'static, u64>>,
    /// Round-robin position that selects the queue. Starts at random, so that processes do not use the same one
    /// at the same time.
    turn: usize,
    pacer: Pacer,
    /// Last time from which the driver let all other tasks run.
    yielded_at: Instant,
}

impl LaneDriver {
    fn new(lane: Arc<Lane>) -> Self {
        let turn = rand::random_range(0..usize::from(u16::MAX));
        let now = Instant::now();
        Self {
            lane,
            unconfirmed: Vec::new(),
            publishing: FuturesUnordered::new(),
            turn,
            pacer: Pacer::new(now),
            yielded_at: now,
        }
    }

    async fn publish_batches(mut self) {
        let lane = self.lane.clone();
        let mut ending = false;
        loop {
            let hold = self.publish_waiting(ending);
            if ending && self.unconfirmed.is_empty() && lane.buffer.lock().close_if_empty() {
                return;
            }

            let held_until = match hold {
                Some(Hold::Until(time)) => Some(time),
                _ => None,
            };
            let deadline = self.next_deadline();
            let now = Instant::now();
            tokio::select! {
                biased;
                Some(number) = self.publishing.next() => self.confirm_batch(number),
                () = lane.arrived.notified() => {}
                () = yield_now(), if hold == Some(Hold::ForReadyRequests) => self.yielded_at = now,
                () = sleep_until(held_until.unwrap_or(now)), if held_until.is_some() => {}
                () = sleep_until(deadline.unwrap_or(now)), if deadline.is_some() => self.expire_overdue(),
                () = lane.ended.cancelled(), if !ending => ending = true,
                () = lane.commit.stop.cancelled(), if !ending => ending = true,
            }
        }
    }

    /// Publishes batches up to the limit of unconfirmed ones. Leaves overdue ballots to [`LaneDriver::expire_overdue`],
    /// which discards them: if this process was paused, the contest may be closed and final by now.
    fn publish_waiting(&mut self, ending: bool) -> Option<Hold> {
        while self.unconfirmed.len() < self.lane.commit.settings.in_flight.max(1) {
            let mut buffer = self.lane.buffer.lock();
            let since = buffer.oldest_arrival()?;
            let now = Instant::now();
            if now >= since + MAX_ANSWER_DELAY {
                return None;
            }

            let held_until = if ending || buffer.is_next_full() {
                None
            } else {
                self.pacer.hold_until(since)
            };
            if held_until.is_some_and(|until| until > now) {
                return held_until.map(Hold::Until);
            }
            if buffer.is_next_growing(self.yielded_at, now) {
                return Some(Hold::ForReadyRequests);
            }

            // The process may have been paused after it admitted these ballots.
            let built = Timestamp::now();
            if !self.lane.has_lease(built, MAX_ANSWER_DELAY) {
                drop(buffer);
                self.discard_waiting();
                return None;
            }

            let next = buffer.take_next()?;
            drop(buffer);
            self.pacer
                .record_batch(next.ballots, next.last_arrival, now);
            let turn = self.choose_turn(held_until.is_some());
            self.publish_batch(next, built, turn);
        }
        None
    }

    /// Batches that were held are few and small, so one queue at a time can take those of all replicas.
    fn choose_turn(&mut self, was_held: bool) -> Turn {
        if was_held {
            return Turn::by_time(&self.lane.address.key, Timestamp::now());
        }
        self.turn = self.turn.wrapping_add(1);
        Turn::by_number(self.turn)
    }

    fn publish_batch(&mut self, buffered: BufferedBatch, built: Timestamp, turn: Turn) {
        let BufferedBatch {
            ticket,
            segments,
            ballots,
            since,
            ..
        } = buffered;
        let lane = &self.lane;
        let commit = self.lane.commit.clone();
        let numbers = lane.batch_numbers.number_next_batch(ballots);
        let batch = commit.prepare_batch(&lane.address, numbers, ballots, &segments, built, false);
        commit.meters.record_batch(ballots, segments.len());

        let number = batch.number;
        let bytes = segments.len();
        self.unconfirmed.push(UnconfirmedBatch {
            number,
            ticket,
            ballots,
            bytes,
            since,
            overdue: false,
        });
        self.publishing.push(Box::pin(async move {
            commit.publish_until_confirmed(&batch, turn).await;
            number
        }));
    }

    fn confirm_batch(&mut self, number: u64) {
        let at = self
            .unconfirmed
            .iter()
            .position(|batch| batch.number == number);
        let batch = self
            .unconfirmed
            .swap_remove(at.expect("a confirm belongs to an unconfirmed batch"));

        let commit = &self.lane.commit;
        commit.backpressure.release_unconfirmed(batch.bytes);
        let outcome = if batch.overdue {
            commit.backpressure.note_late_confirm();
            BatchOutcome::Unknown
        } else if self
            .lane
            .has_lease(Timestamp::now(), MIN_TIME_TO_FINAL - GATE_LEASE)
        {
            commit.meters.accepted.increment(batch.ballots.into());
            BatchOutcome::Confirmed
        } else {
            // The process was paused, so the broker may have got the batch after the standings became final.
            commit.meters.unknown.increment(batch.ballots.into());
            BatchOutcome::Unknown
        };

        self.lane
            .batch_numbers
            .record_confirm(number, batch.ballots);
        batch.ticket.resolve(outcome);
        commit.meters.confirm_seconds.record(batch.since.elapsed());
    }

    /// Returns the time at which the next batch is overdue.
    fn next_deadline(&self) -> Option<Instant> {
        let unconfirmed = self
            .unconfirmed
            .iter()
            .filter(|batch| !batch.overdue)
            .map(|batch| batch.since);
        let buffer = self.lane.buffer.lock().oldest_arrival();
        unconfirmed
            .chain(buffer)
            .min()
            .map(|since| since + MAX_ANSWER_DELAY)
    }

    /// Answers the requests whose batches are overdue. Also refuses all ballots of the lane that still wait, even new
    /// ones. Clients can safely send these again, even without ids, because they were never published.
    fn expire_overdue(&mut self) {
        let commit = &self.lane.commit;
        for batch in self
            .unconfirmed
            .iter_mut()
            .filter(|batch| !batch.overdue && batch.since.elapsed() >= MAX_ANSWER_DELAY)
        {
            batch.overdue = true;
            commit.backpressure.note_overdue();
            commit.meters.unknown.increment(batch.ballots.into());
            batch.ticket.resolve(BatchOutcome::Unknown);
        }

        self.discard_waiting();
    }

    fn discard_waiting(&self) {
        let commit = &self.lane.commit;
        let discarded = self.lane.buffer.lock().discard_all();
        commit.backpressure.release_unconfirmed(discarded.bytes);
        commit.meters.not_accepted.increment(discarded.count);
    }
}
