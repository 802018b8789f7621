//! Keeps the rate at which the pieces of a run start.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pieces::Rate;

use crate::Executor;

/// Keeps the [`Rate`] of all workers of a run.
pub trait Pacer: Sync {
    /// Returns true if an attempt may start. With `may_wait`, blocks until then, or until the executor is stopped.
    fn take_turn(&self, executor: &Executor, may_wait: bool) -> bool;
}

/// Keeps the rate of the workers in this process.
pub(crate) struct LocalPacer {
    interval: Duration,
    next_turn: Mutex<Instant>,
}

impl LocalPacer {
    pub fn new(rate: &Rate) -> Self {
        Self {
            interval: rate.interval,
            next_turn: Mutex::new(Instant::now()),
        }
    }
}

impl Pacer for LocalPacer {
    fn take_turn(&self, executor: &Executor, may_wait: bool) -> bool {
        // Held during the wait, so that the workers do not all start at once after a pause of the run.
        let next_turn = if may_wait {
            Some(self.next_turn.lock())
        } else {
            self.next_turn.try_lock()
        };
        let Some(mut next_turn) = next_turn.filter(|next| may_wait || **next <= Instant::now())
        else {
            return false;
        };
        executor.sleep(next_turn.saturating_duration_since(Instant::now()));
        *next_turn = Instant::now() + self.interval;
        true
    }
}
