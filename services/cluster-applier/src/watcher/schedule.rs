//! Decides when changed tasks are checked. Does no I/O.

use std::{collections::BTreeMap, time::Duration};

use back_off::Backoff;
use task_model::TaskKey;
use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// Time to wait for further changes, because several objects of a task often change together.
const GATHER_TIME: Duration = Duration::from_millis(40);
/// Pause between two checks of a task whose last command has ended.
pub(super) const CHECK_PAUSE: Duration = Duration::from_secs(1);
/// Longest pause between two checks without a result.
pub(super) const MAX_PAUSE: Duration = Duration::from_mins(1);

/// Times of the next checks by task. A task is not checked again while a check is running.
#[derive(Default)]
pub(super) struct Schedule {
    due: BTreeMap<TaskKey, Instant>,
    /// End of each task's pause. `None` while a check is running.
    pauses: BTreeMap<TaskKey, Option<Instant>>,
    /// Number of consecutive checks without a result.
    inconclusive: BTreeMap<TaskKey, u32>,
}

/// Result of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CheckResult {
    /// The check need not be repeated. If the task changes again, its next check follows after this pause at the
    /// earliest.
    Conclusive(Duration),
    /// Like `Conclusive`, but the check is repeated after `lifetime` even without a change.
    Temporary { pause: Duration, lifetime: Duration },
    /// The health could not be reported yet. There may be no further event, so the check is repeated.
    Inconclusive,
}

impl Schedule {
    /// Adds a task that has changed.
    pub(super) fn add_change(&mut self, key: TaskKey, now: Instant) {
        let earliest = self.pauses.get(&key).copied().flatten().unwrap_or(now);
        let at = earliest.max(now + GATHER_TIME);
        let due = self.due.entry(key).or_insert(at);
        *due = at.min(*due);
    }

    /// Returns the time of the next check.
    pub(super) fn next_check_time(&self) -> Option<Instant> {
        self.due
            .iter()
            .filter(|(key, _)| !self.is_running(key))
            .map(|(_, at)| *at)
            .min()
    }

    /// Starts the check that has been due for the longest time, so that tasks with constant changes do not block
    /// others.
    pub(super) fn start_check(&mut self, now: Instant) -> Option<TaskKey> {
        let due = self
            .due
            .iter()
            .filter(|(key, at)| **at <= now && !self.is_running(key));
        let key = due.min_by_key(|(_, at)| **at).map(|(key, _)| key.clone())?;

        self.due.remove(&key);
        self.pauses
            .retain(|_, until| until.is_none_or(|until| now < until));
        self.pauses.insert(key.clone(), None);
        Some(key)
    }

    /// Records the end of a check and starts the task's pause. Checks without a result are repeated, with growing
    /// delays.
    pub(super) fn end_check(&mut self, key: TaskKey, result: CheckResult, now: Instant) {
        let pause = match result {
            CheckResult::Conclusive(pause) => {
                self.inconclusive.remove(&key);
                pause
            }
            CheckResult::Temporary { pause, lifetime } => {
                self.inconclusive.remove(&key);
                self.due.entry(key.clone()).or_insert(now + lifetime);
                pause
            }
            CheckResult::Inconclusive => {
                let repeats = self.inconclusive.entry(key.clone()).or_default();
                let again = now + Backoff::new(CHECK_PAUSE, MAX_PAUSE).pause_after(*repeats);
                *repeats += 1;
                self.due.entry(key.clone()).or_insert(again);
                CHECK_PAUSE
            }
        };

        if let Some(due) = self.due.get_mut(&key) {
            *due = (now + pause).max(*due);
        }
        self.pauses.insert(key, Some(now + pause));
    }

    fn is_running(&self, key: &TaskKey) -> bool {
        self.pauses.get(key) == Some(&None)
    }
}
