//! Fact 4: this process has counted the batches that it received.
//!
//! AMQP does not report messages that consumers have, so each process tracks its own batches and reports them. A batch
//! is tracked from delivery until it is counted. If an error postpones it, it is tracked until the ledger has it,
//! whichever process counts it.

use std::{
    collections::{BTreeMap, HashMap, btree_map::Entry},
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::InFlightReport;
use bytes::Bytes;
use contests::{Batch, audit::Signal, batch::SUBJECT_PREFIX};
use messaging::{DeliveryGuard, Message};
use parking_lot::Mutex;
use tokio::sync::Notify;
use uuid::Uuid;

use super::signals::{ReceivedSignals, read_signal};

/// Time for which reports contain a contest after it was last busy. Must be longer than a proof of completeness, which
/// takes a few seconds at most.
const REPORT_TIME: Duration = Duration::from_secs(60);
/// Time for which a contest is busy after one of its batches returned to the broker. A proof of completeness that began
/// before the return could miss the batch, but ends within this time. The same holds after a signal that ingest cannot
/// store its count, which it repeats twice per second.
const BUSY_AFTER_RETURN: Duration = Duration::from_secs(10);
/// Time for which a postponed batch is looked for in the ledger. It never appears there if another process gave it up,
/// or if its queue was purged. Longer than the three minutes after which RabbitMQ tries again to move a message out of
/// a delay. Whoever postpones the batch again tracks it from then on.
const MAX_POSTPONED_TIME: Duration = Duration::from_mins(4);

/// Last report of every counting process, including this one.
pub(crate) type Reports = BTreeMap<Uuid, InFlightReport>;

/// Tracks the batches in flight of this process, and the signals that it received.
#[derive(Default)]
pub struct InFlightTracker {
    /// One lock for all, so that a report with a marker also has the batches that were delivered before the marker.
    state: Mutex<TrackedDeliveries>,
    /// Time since which this process consumes batches or is about to. `None` if it does not.
    consuming_since: Mutex<Option<Instant>>,
    /// Wakes the reporting task when a marker arrives.
    pub(super) marker_arrived: Notify,
}

#[derive(Default)]
struct TrackedDeliveries {
    /// Number of the last check. Each report is based on a new check.
    check: u64,
    contests: HashMap<String, ContestActivity>,
    /// Messages by id, until the last of their deliveries ends.
    messages: HashMap<String, MessageInFlight>,
    /// Postponed batches by id.
    postponed: HashMap<Uuid, PostponedBatch>,
    signals: ReceivedSignals,
}

#[derive(Default)]
struct ContestActivity {
    /// Number of batches in flight, by the first check that found them.
    batches_in_flight: BTreeMap<u64, u32>,
    /// Number of the last check that found the contest busy.
    busy_at_check: u64,
    /// Time of that check.
    busy_at: Option<Instant>,
    /// Time at which one of its batches last returned to the broker, or ingest could not store its count.
    returned_at: Option<Instant>,
}

#[derive(Default)]
struct MessageInFlight {
    /// Number of deliveries that have not ended. The broker may deliver a message again before the first one ends.
    deliveries: u32,
    /// True if the message was counted or given up.
    is_handled: bool,
}

struct PostponedBatch {
    contest: String,
    /// First check that found it.
    first_check: u64,
    since: Instant,
}

/// A delivery of a batch, tracked until it is dropped.
struct BatchInFlight {
    tracker: Arc<InFlightTracker>,
    message: String,
    contest: String,
    body: Bytes,
    /// First check that finds it.
    first_check: u64,
    is_complete: bool,
}

impl DeliveryGuard for BatchInFlight {
    fn complete(mut self: Box<Self>) {
        self.is_complete = true;
    }
}

impl Drop for BatchInFlight {
    fn drop(&mut self) {
        let is_handled = self.tracker.state.lock().end_delivery(&self.message);
        // A delivery is also complete when its message was postponed, that is, neither counted nor given up: the broker
        // has then confirmed a copy of it in another queue. Decoded without the lock.
        let postponed = if self.is_complete && !is_handled {
            Batch::decode(&self.body).ok()
        } else {
            None
        };

        let mut state = self.tracker.state.lock();
        if let Some(batch) = postponed {
            let earlier = state.postponed.get(&batch.header.batch);
            let earlier = earlier.map_or(u64::MAX, |earlier| earlier.first_check);
            let postponed = PostponedBatch {
                contest: self.contest.clone(),
                first_check: earlier.min(self.first_check),
                since: Instant::now(),
            };
            state.postponed.insert(batch.header.batch, postponed);
        }

        let Some(activity) = state.contests.get_mut(&self.contest) else {
            return;
        };
        if let Entry::Occupied(mut batches) = activity.batches_in_flight.entry(self.first_check) {
            *batches.get_mut() -= 1;
            if *batches.get() == 0 {
                batches.remove();
            }
        }

        if !self.is_complete {
            activity.returned_at = Some(Instant::now());
        }
    }
}

impl InFlightTracker {
    /// Tracks a delivered batch until the returned value is dropped, or a signal for a while.
    pub(crate) fn note_delivery(
        self: &Arc<Self>,
        message: &Message,
    ) -> Option<Box<dyn DeliveryGuard>> {
        if let Some(signal) = read_signal(message) {
            let is_marker = matches!(signal, Signal::Marker { .. });
            let mut state = self.state.lock();
            if let Signal::UnstoredCount { contest, .. } = &signal {
                state.mark_busy(contest).returned_at = Some(Instant::now());
            }
            state.signals.add(signal);
            if is_marker {
                self.marker_arrived.notify_one();
            }
            return None;
        }

        let contest = message.subject()?.strip_prefix(SUBJECT_PREFIX)?;
        contests::round::parse_log_name(contest)?;

        let mut state = self.state.lock();
        let first_check = state.check + 1;
        let activity = state.mark_busy(contest);
        *activity.batches_in_flight.entry(first_check).or_default() += 1;
        let known = state.messages.entry(message.id.clone()).or_default();
        known.deliveries += 1;

        Some(Box::new(BatchInFlight {
            tracker: self.clone(),
            message: message.id.clone(),
            contest: contest.to_owned(),
            body: message.body.clone(),
            first_check,
            is_complete: false,
        }))
    }

    /// Notes that a message was counted or given up.
    pub(crate) fn note_handled(&self, id: &str) {
        if let Some(message) = self.state.lock().messages.get_mut(id) {
            message.is_handled = true;
        }
    }

    /// Checks the batches of this process and reports them.
    pub(super) fn create_report(&self, process: Uuid) -> InFlightReport {
        let mut state = self.state.lock();
        let now = Instant::now();
        state.signals.remove_old(now);
        let check = state.update_contests(now);

        let contests = state.contests.iter();
        let busy_contests = contests.map(|(name, activity)| (name.clone(), activity.busy_at_check));
        InFlightReport {
            process,
            check,
            busy_contests: busy_contests.collect(),
            busy_since: state.find_oldest_checks(now),
            markers: state.signals.highest_markers(),
            stale_gates: state.signals.oldest_gates(),
            ..InFlightReport::default()
        }
    }

    /// Returns the ids of postponed batches by contest.
    pub(super) fn list_postponed(&self) -> BTreeMap<String, Vec<Uuid>> {
        let mut by_contest = BTreeMap::<_, Vec<_>>::new();
        for (id, batch) in &self.state.lock().postponed {
            let contest = batch.contest.clone();
            by_contest.entry(contest).or_default().push(*id);
        }
        by_contest
    }

    /// Stops tracking a postponed batch, because the ledger has it.
    pub(super) fn forget_postponed(&self, batch: Uuid) {
        self.state.lock().postponed.remove(&batch);
    }

    pub(super) fn is_consuming(&self) -> bool {
        self.consuming_since.lock().is_some()
    }

    /// Returns for how long this process has consumed batches; 0 if it does not.
    pub(super) fn consuming_time(&self) -> Duration {
        let since = *self.consuming_since.lock();
        since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    pub(super) fn set_consuming(&self, is_consuming: bool) {
        *self.consuming_since.lock() = is_consuming.then(Instant::now);
    }
}

impl TrackedDeliveries {
    /// Makes the next check find a contest busy.
    fn mark_busy(&mut self, contest: &str) -> &mut ContestActivity {
        let activity = self.contests.entry(contest.to_owned()).or_default();
        activity.mark_busy(self.check + 1);
        activity
    }

    /// Returns for each contest the first check that found a batch which is still in flight; the next check if none is.
    fn find_oldest_checks(&self, now: Instant) -> BTreeMap<String, u64> {
        let mut checks = BTreeMap::new();
        for (name, activity) in &self.contests {
            let oldest = match activity.batches_in_flight.keys().next() {
                _ if activity.has_returned_batch(now) => 0,
                Some(check) => *check,
                None => self.check + 1,
            };
            checks.insert(name.clone(), oldest);
        }

        for batch in self.postponed.values() {
            if let Some(check) = checks.get_mut(&batch.contest) {
                *check = batch.first_check.min(*check);
            }
        }

        checks
    }

    /// Removes a delivery. Returns true if its message was counted or given up.
    fn end_delivery(&mut self, id: &str) -> bool {
        let Some(message) = self.messages.get_mut(id) else {
            return false;
        };
        let is_handled = message.is_handled;
        message.deliveries -= 1;
        if message.deliveries == 0 {
            self.messages.remove(id);
        }
        is_handled
    }

    /// Marks the contests that are busy now, forgets those that were last busy long ago, and returns the number of this
    /// check.
    fn update_contests(&mut self, now: Instant) -> u64 {
        self.check += 1;
        let check = self.check;

        self.postponed
            .retain(|_, batch| now.duration_since(batch.since) < MAX_POSTPONED_TIME);
        for batch in self.postponed.values() {
            let activity = self.contests.entry(batch.contest.clone());
            activity.or_default().mark_busy(check);
        }

        for activity in self.contests.values_mut() {
            if !activity.batches_in_flight.is_empty() || activity.has_returned_batch(now) {
                activity.mark_busy(check);
            }
        }

        self.contests
            .retain(|_, activity| activity.busy_at.is_some_and(|at| now - at < REPORT_TIME));
        check
    }
}

impl ContestActivity {
    fn mark_busy(&mut self, check: u64) {
        (self.busy_at_check, self.busy_at) = (check, Some(Instant::now()));
    }

    fn has_returned_batch(&self, now: Instant) -> bool {
        self.returned_at
            .is_some_and(|at| now.duration_since(at) < BUSY_AFTER_RETURN)
    }
}

#[cfg(test)]
mod tests;
