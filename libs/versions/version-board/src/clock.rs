//! Time at which the board is computed, and the time until which the result stays the same.

use jiff::{SignedDuration, Timestamp};

/// Clock that remembers the next time at which an answer will differ.
#[derive(Debug, Clone, Copy)]
pub struct BoardClock {
    now: Timestamp,
    next_change: Option<Timestamp>,
}

impl BoardClock {
    /// Creates a clock that shows this time.
    pub fn new(now: Timestamp) -> Self {
        Self {
            now,
            next_change: None,
        }
    }

    /// Returns true if a time has passed. Otherwise, the answer changes then: see [`Self::next_change`].
    pub fn has_passed(&mut self, time: Timestamp) -> bool {
        let passed = self.now >= time;
        if !passed {
            self.next_change = Some(self.next_change.map_or(time, |next| next.min(time)));
        }
        passed
    }

    /// Returns the number of whole days since a time.
    pub fn count_days(&mut self, since: Timestamp) -> u32 {
        let days = self.now.duration_since(since).as_hours().max(0) / 24;
        // An overflow is millions of years away.
        if let Ok(next) = since.checked_add(SignedDuration::from_hours((days + 1) * 24)) {
            self.has_passed(next);
        }
        u32::try_from(days).unwrap_or(u32::MAX)
    }

    /// Returns the first time at which one of the answers changes. `None` if all are final.
    pub fn next_change(&self) -> Option<Timestamp> {
        self.next_change
    }
}
