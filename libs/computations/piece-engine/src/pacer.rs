//! Keeps the rate at which the pieces of a run start.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pieces::Rate;

use crate::Executor;

/// Keeps the [`Rate`] of all workers of a run.
pub trait Pacer: Sync {
    /// Blocks until an attempt may start, or the executor is stopped.
    fn await_turn(&self, executor: &Executor);
}

/// Keeps the rate of the workers in this process.
pub(crate) struct LocalPacer {
    interval: Duration,
    next_turn: Mutex<Instant>,
}

impl LocalPacer {
    pub fn new(rate: &Rate) -> Self {
        Self { interval: rate.interval, next_turn: Mutex::new(Instant::now()) }
    }
}

impl Pacer for LocalPacer {
    fn await_turn(&self, executor: &Executor) {
        // Held during the wait, so that the workers do not all start at once after a pause of the run.
        let mut next_turn = self.next_turn.lock();
        executor.sleep(next_turn.saturating_duration_since(Instant::now()));
        *next_turn = Instant::now() + self.interval;
    }
}
