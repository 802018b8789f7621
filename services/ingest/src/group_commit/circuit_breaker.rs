//! Circuit breaker for queues that do not confirm: skips them for a while, then probes them with a copy.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// Time that a silent queue is skipped before it is probed.
const SKIP_TIME: Duration = Duration::from_secs(5);

/// Minimum interval between warnings about one queue.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);

/// Identifies a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct QueueId {
    /// Name of the queue's group.
    group: &'static str,
    /// Index in the group.
    index: usize,
}

/// Tracks queues that do not confirm.
#[derive(Debug, Default)]
pub(super) struct CircuitBreaker {
    /// Time of the next probe, by silent queue.
    next_probes: Mutex<BTreeMap<QueueId, Instant>>,
    /// Time of the last warning, by queue.
    last_warnings: Mutex<BTreeMap<QueueId, Instant>>,
}

/// Queue for a batch.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct QueueChoice {
    pub(super) index: usize,
    /// True if another working queue is available.
    pub(super) has_alternative: bool,
    /// Silent queue that should get a copy.
    pub(super) probe: Option<usize>,
}

impl CircuitBreaker {
    /// Chooses the queue with the index `turn % queues`, or the next one that is not silent. `queues` is the number of
    /// queues. If all are silent, none is skipped.
    pub(super) fn choose_queue(
        &self,
        group: &'static str,
        queues: usize,
        turn: usize,
    ) -> QueueChoice {
        let first = turn % queues;
        let mut silent = self.next_probes.lock();
        if silent.is_empty() {
            return QueueChoice {
                index: first,
                has_alternative: queues > 1,
                probe: None,
            };
        }

        let in_turn = (0..queues).map(|n| (turn + n) % queues);
        let mut working = in_turn.filter(|&index| !silent.contains_key(&QueueId { group, index }));
        let Some(index) = working.next() else {
            return QueueChoice {
                index: first,
                has_alternative: false,
                probe: None,
            };
        };
        let has_alternative = working.next().is_some();

        let now = Instant::now();
        let due = silent
            .get_mut(&QueueId {
                group,
                index: first,
            })
            .filter(|next_probe| **next_probe <= now);
        let probe = due.map(|next_probe| {
            *next_probe = now + SKIP_TIME;
            first
        });

        QueueChoice {
            index,
            has_alternative,
            probe,
        }
    }

    /// Records a missing confirm.
    pub(super) fn record_silence(&self, group: &'static str, index: usize) {
        let queue = QueueId { group, index };
        let now = Instant::now();
        let was_working = self
            .next_probes
            .lock()
            .insert(queue, now + SKIP_TIME)
            .is_none();
        if was_working && self.should_warn(queue, now) {
            tracing::warn!(
                queue = group,
                index,
                "queue does not confirm; ballots go to other queues, and no accepted one is lost"
            );
        }
    }

    /// Records a confirm.
    pub(super) fn record_confirm(&self, group: &'static str, index: usize) {
        let mut silent = self.next_probes.lock();
        if !silent.is_empty() && silent.remove(&QueueId { group, index }).is_some() {
            tracing::debug!(queue = group, index, "queue confirms again");
        }
    }

    fn should_warn(&self, queue: QueueId, now: Instant) -> bool {
        let mut last_warnings = self.last_warnings.lock();
        let is_due = last_warnings
            .get(&queue)
            .is_none_or(|at| now.duration_since(*at) >= WARNING_INTERVAL);
        if is_due {
            last_warnings.insert(queue, now);
        }
        is_due
    }
}
