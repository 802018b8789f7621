//! The deadlines of a command.

use apply_engine::Observation;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use super::Situation;

/// Time that ready objects get beyond their stable time, because Kubernetes rounds its times.
const SETTLING_MARGIN: SignedDuration = SignedDuration::from_secs(2);

/// Time from which `ready_deadline` is counted. It does not run while a revision waits only for objects without a
/// deadline, for example running Jobs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct ReadyDeadline(Option<Timestamp>);

impl ReadyDeadline {
    pub(crate) fn starting(since: Timestamp) -> Self {
        Self(Some(since))
    }

    /// Lets the time begin again with the next check that finds an unready object.
    pub(super) fn clear(&mut self) {
        self.0 = None;
    }

    /// Gives work that began at `start` the whole time.
    pub(crate) fn postpone_to(&mut self, start: Timestamp) {
        self.0 = self.0.map(|since| since.max(start));
    }

    /// Starts the time unless it is running, and returns true if it is over.
    pub(super) fn has_passed(&mut self, at: &Situation) -> bool {
        self.has_passed_by(SignedDuration::ZERO, at)
    }

    /// Does the same for unready objects. Those that have become ready just in time may also stay up for long enough.
    pub(super) fn has_passed_for(&mut self, observation: &Observation, at: &Situation) -> bool {
        let extra = if observation.is_settling {
            at.stable_time + SETTLING_MARGIN
        } else {
            SignedDuration::ZERO
        };
        self.has_passed_by(extra, at)
    }

    fn has_passed_by(&mut self, extra: SignedDuration, at: &Situation) -> bool {
        at.now.duration_since(*self.0.get_or_insert(at.now))
            >= at.command.options.ready_deadline() + extra
    }
}

impl Situation<'_> {
    pub(super) fn is_deletion_overdue(&self) -> bool {
        self.now.duration_since(self.started) >= self.blocked_after
    }
}
