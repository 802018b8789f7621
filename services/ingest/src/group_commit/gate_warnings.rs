//! Decides whether standings may have become final while this process could not read their gate. Reads no clock.

use std::{ops::Range, time::Duration};

use contests::gate::{DELIVERY_TIMEOUT, MIN_TIME_TO_FINAL, WARNING_TIME};
use jiff::Timestamp;
use parking_lot::Mutex;

#[cfg(test)]
mod tests;

/// Time for which a warning is relied on.
const WARNING_VALIDITY: Duration = WARNING_TIME.saturating_sub(DELIVERY_TIMEOUT);

/// The latest period in which tally was warned of stale gates without a gap.
#[derive(Debug, Default)]
pub struct GateWarnings(Mutex<Range<Timestamp>>);

impl GateWarnings {
    /// Records a warning that the broker has confirmed.
    pub(super) fn record(&self, sent: Timestamp, confirmed: Timestamp) {
        let mut warned = self.0.lock();
        if confirmed >= warned.end {
            warned.start = confirmed;
        }
        warned.end = sent + WARNING_VALIDITY;
    }

    /// Returns true if a close after `read_at` cannot have led to final standings by `now`.
    pub fn prevent_final(&self, read_at: Timestamp, now: Timestamp) -> bool {
        let needed_from = read_at + MIN_TIME_TO_FINAL;
        if now < needed_from {
            return true;
        }

        let warned = self.0.lock();
        warned.start < needed_from && now < warned.end
    }
}
