//! The pods that an assessment sees, and the requirements that they must meet.

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::{containers::Container, rules};
use crate::view::kind;

/// Data about the pods of a task.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PodData<'a> {
    pub pods: &'a [Value],
    /// Warnings about the pods.
    pub events: &'a [Value],
    pub stable_time: StableTime,
    pub now: Timestamp,
}

/// Time for which new containers have to stay up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StableTime {
    /// For containers without a readiness probe.
    WithoutProbe(SignedDuration),
    /// For all containers.
    All(SignedDuration),
}

impl Default for StableTime {
    fn default() -> Self {
        Self::All(SignedDuration::ZERO)
    }
}

impl StableTime {
    /// Returns the time, whichever containers it applies to.
    pub fn duration(self) -> SignedDuration {
        let (Self::WithoutProbe(time) | Self::All(time)) = self;
        time
    }

    /// Returns true if the pods of this object have to be read even if it is ready.
    pub(crate) fn applies_to(self, live: &Value) -> bool {
        (rules::KindRules::of(kind(live)).is_long_running)(live) && self.duration().is_positive()
    }

    pub(super) fn covers(self, container: Container<'_>) -> bool {
        container.is_long_running
            && (matches!(self, Self::All(_)) || !container.has_probe("readinessProbe"))
    }
}
