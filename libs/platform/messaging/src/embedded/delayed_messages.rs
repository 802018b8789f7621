//! Delayed messages.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::BusState;
use super::store::StoredMessage;
use crate::topology::{Delay, QueueSet};

#[cfg(test)]
mod tests;

/// Delayed messages, ordered by due time, then by number. Due times are instants, so that no delay grows if the clock
/// is set back.
#[derive(Default)]
pub(super) struct DelayedMessages {
    waiting: Mutex<BTreeMap<(Instant, i64), StoredMessage>>,
    first_due_changed: Notify,
}

impl DelayedMessages {
    pub(super) fn add(&self, due: Timestamp, row: StoredMessage) {
        let left =
            Duration::try_from(due.duration_since(Timestamp::now())).unwrap_or(Duration::ZERO);
        let key = (Instant::now() + left, row.seq);
        let mut waiting = self.waiting.lock();
        waiting.insert(key, row);
        if waiting
            .first_key_value()
            .is_some_and(|(first, _)| *first == key)
        {
            self.first_due_changed.notify_one();
        }
    }

    /// Passes due messages to `to` and returns the time at which the next message is due. Keeps the lock meanwhile, so
    /// that no message is missing from a count.
    fn take_due(&self, mut to: impl FnMut(StoredMessage)) -> Option<Instant> {
        let mut waiting = self.waiting.lock();
        let later = waiting.split_off(&(Instant::now(), i64::MAX));
        std::mem::replace(&mut *waiting, later)
            .into_values()
            .for_each(&mut to);
        waiting.first_key_value().map(|((due, _), _)| *due)
    }

    /// Counts messages for `queue` for which `delay` is the shortest one that covers the remaining delay. A broker's
    /// delay queue counts by the original delay, which is not stored here.
    pub(super) fn count(&self, queue: &QueueSet, delay: Delay) -> u64 {
        let now = Instant::now();
        let waiting = self.waiting.lock();
        waiting
            .iter()
            .filter(|(_, row)| row.queue == queue)
            .filter(|((due, _), _)| {
                let left = due.saturating_duration_since(now);
                let shortest = queue.delays().iter().find(|delay| left <= delay.duration());
                shortest.or(queue.delays().last()) == Some(&delay)
            })
            .count() as u64
    }
}

/// Moves delayed messages to their queues when due.
pub(super) async fn deliver_when_due(shared: &BusState) {
    loop {
        let next = shared.delayed.take_due(|mut row| {
            row.due = None;
            shared.memory_queue(row.queue).push(row);
        });
        let first_due_changed = shared.delayed.first_due_changed.notified();
        match next {
            Some(due) => drop(tokio::time::timeout_at(due, first_due_changed).await),
            None => first_due_changed.await,
        }
    }
}
