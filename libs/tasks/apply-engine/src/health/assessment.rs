//! The health of an object.

use jiff::Timestamp;
use serde_json::Value;
use task_model::{Health, ObjectRef, ObjectStatus};

use super::{
    pod_problem::PodProblem,
    status::{last_change, last_spec_change},
};

/// Reason shown for an object that is not in the cluster.
pub const MISSING: &str = "Missing";

/// Health of an object, with a reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Assessment {
    pub phase: Phase,
    pub reason: String,
    pub message: String,
    /// Time of the last change of its pods that are not ready, if they may explain the state.
    pub pods_changed: Option<Timestamp>,
    /// Problem of a pod that the message names.
    pub cause: Option<PodProblem>,
    /// Time at which the health may change although no object changes.
    pub check_at: Option<Timestamp>,
    /// True if the object is ready, and its running containers only have to stay up.
    pub is_settling: bool,
}

/// States of kstatus, split by the effect of a deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Matches the manifest.
    Current,
    /// Not there yet. Fails at the deadline.
    InProgress,
    /// Not there yet, without a deadline: for example a running `kind: Job`, or an object that waits for others.
    Unbounded,
    /// Cannot become current by itself.
    Failed,
}

impl Assessment {
    pub(crate) fn new(phase: Phase, reason: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            phase,
            reason: reason.into(),
            message: message.into(),
            pods_changed: None,
            cause: None,
            check_at: None,
            is_settling: false,
        }
    }

    pub(crate) fn current(reason: &str, message: impl Into<String>) -> Self {
        Self::new(Phase::Current, reason, message)
    }

    pub(super) fn progress(reason: &str, message: impl Into<String>) -> Self {
        Self::new(Phase::InProgress, reason, message)
    }

    pub(super) fn failed(reason: &str, message: impl Into<String>) -> Self {
        Self::new(Phase::Failed, reason, message)
    }

    pub(crate) fn to_status(&self, object: &ObjectRef, live: Option<&Value>) -> ObjectStatus {
        let health = match self.phase {
            Phase::Current => Health::Healthy,
            Phase::InProgress | Phase::Unbounded => Health::Progressing,
            Phase::Failed => Health::Degraded,
        };
        let changed = live.and_then(last_change);
        let since = match self.phase {
            Phase::Current | Phase::Unbounded => changed,
            // A stuck update changes no condition of a Deployment, and StatefulSets have no conditions.
            Phase::InProgress | Phase::Failed => changed
                .max(live.and_then(last_spec_change))
                .max(self.pods_changed),
        };

        ObjectStatus {
            object: object.clone(),
            health,
            reason: self.reason.clone(),
            message: self.message.clone(),
            since,
        }
    }
}
