//! Notices that batches keep arriving, so that no audit could match the standings.

use std::time::{Duration, Instant};

/// Time within which the counters of a busy contest change twice. Shorter than the pause before a beat, after which an
/// audit can settle.
const BUSY_TIME: Duration = Duration::from_millis(900);

/// Last changes of the number of batches in a contest's counters.
#[derive(Default)]
pub(crate) struct BatchPace {
    batches: u64,
    last_change: Option<Instant>,
    change_before: Option<Instant>,
}

impl BatchPace {
    /// Notes the current number of batches. Returns true if the contest is busy.
    pub(crate) fn observe(&mut self, batches: u64, now: Instant) -> bool {
        if batches != self.batches {
            self.batches = batches;
            self.change_before = self.last_change.replace(now);
        }
        self.change_before.is_some_and(|at| now - at < BUSY_TIME)
    }
}
