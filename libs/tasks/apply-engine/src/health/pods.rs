//! Finds the problems that pods report. Pure.

use jiff::Timestamp;
use manifests::annotations::QUEUE_GATE;
use serde_json::Value;
use task_model::{
    PodFailure,
    pod_failure::{Shortage, UNSCHEDULABLE},
};

use super::{
    assessment::{Assessment, Phase},
    containers::list_containers,
    pod_problem::{PodProblem, Severity},
    rules,
    status::{has_ended, last_change},
};
use crate::{
    problems::shorten,
    view::{condition, controller, is_terminating, kind, list, text},
};

/// Returns true if a pod belongs to a workload, directly or through a ReplicaSet or a Job.
pub(crate) fn belongs_to(pod: &Value, workload: &Value) -> bool {
    let Some(owner) = controller(pod) else {
        return pod["metadata"]["uid"] == workload["metadata"]["uid"];
    };
    if text(pod, "/metadata/namespace") != text(workload, "/metadata/namespace") {
        return false;
    }
    let name = text(workload, "/metadata/name");
    match rules::KindRules::of(kind(workload)).pod_owner {
        Some(between) => {
            text(owner, "/kind") == between && is_generated_from(text(owner, "/name"), name)
        }
        None => owner["uid"] == workload["metadata"]["uid"],
    }
}

fn is_generated_from(parent: &str, name: &str) -> bool {
    parent
        .strip_prefix(name)
        .and_then(|r| r.strip_prefix('-'))
        .is_some_and(|r| !r.contains('-'))
}

/// Returns the worst problem that a pod reports in its status.
pub(crate) fn find_pod_problem(pod: &Value) -> Option<PodProblem> {
    let problem = describe_removal(pod)
        .or_else(|| {
            list_containers(pod)
                .filter_map(|c| c.find_problem())
                .max_by_key(|problem| problem.severity)
        })
        .or_else(|| scheduling_problem(pod))?;
    // The containers of a deleted pod are meant to end.
    (problem.severity != Severity::Ended || !is_terminating(pod) || find_shortage(pod).is_some())
        .then_some(problem)
}

/// Returns why the kubelet has ended or refused a whole pod, for example by an eviction.
pub(super) fn describe_removal(pod: &Value) -> Option<PodProblem> {
    let reason =
        Some(text(pod, "/status/reason")).filter(|reason| !reason.is_empty() && has_ended(pod))?;
    let verb = if find_shortage(pod).is_some() {
        "was evicted"
    } else {
        "was stopped by its node"
    };
    let message = format!(
        "a pod {verb}: {}",
        shorten(text(pod, "/status/message").trim_end_matches([' ', '.']))
    );
    Some(PodProblem::new(Severity::Ended, reason, message))
}

/// Returns the time at which a pod was evicted because it exceeded its own limit for local storage. Its successors will
/// probably do the same, unlike after an eviction because a node is short of something.
pub(super) fn find_eviction_for_limit(pod: &Value) -> Option<Timestamp> {
    if find_shortage(pod) == Some(Shortage::StorageLimit) {
        last_change(pod)
    } else {
        None
    }
}

/// Returns why a pod was evicted, if it was.
fn find_shortage(pod: &Value) -> Option<Shortage> {
    match PodFailure::classify(text(pod, "/status/reason"), text(pod, "/status/message"))? {
        PodFailure::Evicted(shortage) => Some(shortage),
        _ => None,
    }
}

fn scheduling_problem(pod: &Value) -> Option<PodProblem> {
    let scheduled = condition(pod, "PodScheduled").filter(|c| c["status"] == "False")?;
    let gates: Vec<&str> = list(pod, "/spec/schedulingGates")
        .iter()
        .map(|gate| text(gate, "/name"))
        .collect();
    let message = if gates.is_empty() {
        shorten(text(scheduled, "/message"))
    } else {
        shorten(&format!("held by the scheduling gate {}", gates.join(", ")))
    };
    Some(PodProblem {
        is_queued: gates.contains(&QUEUE_GATE),
        ..PodProblem::new(Severity::Unschedulable, UNSCHEDULABLE, message)
    })
}

impl PodProblem {
    /// Adds the problem to the workload's health. A running Job has no deadline, but gets one if a pod cannot run. An
    /// attempt that has ended changes neither that nor the Job's reason.
    pub(crate) fn add_to(self, assessment: Assessment) -> Assessment {
        let is_decided =
            assessment.phase == Phase::Failed && assessment.reason != rules::DEADLINE_EXCEEDED;
        let is_attempt =
            assessment.phase == Phase::Unbounded && self.severity <= Severity::ProbeFails;

        let (phase, reason) = match assessment.phase {
            _ if is_decided || (is_attempt && !self.permanent) => {
                (assessment.phase, assessment.reason)
            }
            Phase::Failed => (Phase::Failed, self.reason.clone()),
            _ => (
                if self.permanent {
                    Phase::Failed
                } else {
                    Phase::InProgress
                },
                self.reason.clone(),
            ),
        };

        let separator = if assessment.message.is_empty() {
            ""
        } else {
            ": "
        };
        let message = format!("{}{separator}{}", assessment.message, self.message);
        Assessment {
            phase,
            reason,
            message,
            cause: Some(self),
            ..assessment
        }
    }
}
