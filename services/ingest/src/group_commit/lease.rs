//! Limits the time in which a contest's ballots are accepted, so that none is accepted after its standings are final.

use std::{
    sync::atomic::{AtomicI64, Ordering},
    time::Duration,
};

use contests::gate::GATE_LEASE;
use jiff::Timestamp;

use super::GateWarnings;

/// Permission to accept the ballots of a contest. It ends unless checks of the gate renew it.
#[derive(Debug)]
pub struct GateLease {
    /// Start of the last such check, in milliseconds since 1970. It may have failed.
    checked_at: AtomicI64,
    /// Start of the last successful read, in the same form.
    read_at: AtomicI64,
}

impl GateLease {
    /// Creates the lease after a read of the gate that began at this time.
    pub fn new(read_at: Timestamp) -> Self {
        Self {
            checked_at: read_at.as_millisecond().into(),
            read_at: read_at.as_millisecond().into(),
        }
    }

    /// Renews it after a check that began at this time.
    pub fn renew(&self, checked_at: Timestamp) {
        self.checked_at
            .store(checked_at.as_millisecond(), Ordering::Relaxed);
    }

    /// Returns when the last successful read of the gate began. Commands stored before then are known here.
    pub fn read_at(&self) -> Timestamp {
        Timestamp::from_millisecond(self.read_at.load(Ordering::Relaxed)).unwrap_or_default()
    }

    /// Records a successful read of the gate that began at this time.
    pub fn note_read(&self, began: Timestamp) {
        self.read_at
            .store(began.as_millisecond(), Ordering::Relaxed);
    }

    /// Returns true if it is valid at `now`, or has ended less than `grace` before.
    pub fn covers(&self, now: Timestamp, grace: Duration, warnings: &GateWarnings) -> bool {
        let age = now.as_millisecond() - self.checked_at.load(Ordering::Relaxed);
        u128::try_from(age).unwrap_or(0) < (GATE_LEASE + grace).as_millis()
            && warnings.prevent_final(self.read_at(), now)
    }
}
