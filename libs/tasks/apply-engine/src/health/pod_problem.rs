//! Problems of pods.

use serde::{Deserialize, Serialize};
use task_model::PodFailure;

/// Problem of a pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PodProblem {
    pub severity: Severity,
    pub reason: String,
    pub message: String,
    /// True if the pod cannot recover by itself.
    pub permanent: bool,
    /// Container whose log may explain the problem.
    pub ended: Option<EndedContainer>,
    /// True if the pod has an earlier template than its workload.
    pub is_outdated: bool,
    /// True if Kueue holds the pod back.
    pub is_queued: bool,
}

/// Severity of a problem, worst last. Only the worst problem is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    /// A probe fails, but the container may still be starting.
    Starting,
    /// A container or pod has ended. Its successor may do better.
    Ended,
    ProbeFails,
    Unschedulable,
    /// The node cannot prepare the pod, for example its volumes.
    Unprepared,
    /// A container waits, because of this failure.
    Waiting(PodFailure),
}

/// Container whose run has failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EndedContainer {
    pub pod: String,
    pub name: String,
    /// True if the container has been restarted since, or waits for that.
    pub is_previous: bool,
}

impl PodProblem {
    pub(crate) fn new(severity: Severity, reason: &str, message: String) -> Self {
        let reason = reason.to_owned();
        Self {
            severity,
            reason,
            message,
            permanent: false,
            ended: None,
            is_outdated: false,
            is_queued: false,
        }
    }

    pub(crate) fn classify(&self) -> Option<PodFailure> {
        PodFailure::classify(&self.reason, &self.message)
    }

    /// Returns true if something of the current template has ended. The cluster may forget that at any time.
    pub(crate) fn is_crash(&self) -> bool {
        (self.severity == Severity::Ended || self.ended.is_some()) && !self.is_outdated
    }
}
