//! Assesses the health of objects by the rules of kstatus (a library in `sigs.k8s.io/cli-utils`), with exceptions.
//! Reads nothing but the time.

mod conditions;
mod containers;
mod pod_events;
mod pods;
mod rules;
mod stability;
#[cfg(test)]
mod tests;

pub(crate) use containers::OUT_OF_MEMORY;
pub use domain::object::STARTING;
use domain::{Health, ObjectRef, ObjectStatus};
use jiff::Timestamp;
pub(crate) use pod_events::needs_events;
pub(crate) use pods::{EndedContainer, PodProblem, Severity, UNSCHEDULABLE, belongs_to, find_pod_problem};
pub(crate) use rules::{
    KindRules, PAUSED, REVISION_LABEL, TEMPLATE_LABEL, is_observed, keeps_old_pods, updates_on_delete,
};
use serde_json::Value;
pub use stability::StableTime;

use crate::view;

/// Reason shown for an object that is not in the cluster.
pub const MISSING: &str = "Missing";
/// Reason shown for an object that waits for others.
pub const WAITING: &str = "Waiting";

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

    fn current(reason: &str, message: impl Into<String>) -> Self {
        Self::new(Phase::Current, reason, message)
    }

    fn progress(reason: &str, message: impl Into<String>) -> Self {
        Self::new(Phase::InProgress, reason, message)
    }

    fn failed(reason: &str, message: impl Into<String>) -> Self {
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
            Phase::InProgress | Phase::Failed => {
                changed.max(live.and_then(rules::last_spec_change)).max(self.pods_changed)
            }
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

/// Returns the time when a condition of the object last changed, or its creation time if it has no conditions.
fn last_change(live: &Value) -> Option<Timestamp> {
    let conditions = view::list(live, "/status/conditions").iter();
    let changed = conditions.filter_map(|c| view::time(c, "/lastTransitionTime")).max();
    changed.or_else(|| view::time(live, "/metadata/creationTimestamp"))
}

/// Time after its last change in which a pod counts as new. It covers the usual stable times.
const NEW_POD_TIME: jiff::SignedDuration = jiff::SignedDuration::from_mins(2);

/// Returns true for a pod that has changed so recently that it may still have to stay up.
pub(crate) fn is_new_pod(object: &Value) -> bool {
    let is_recent = |at: Timestamp| Timestamp::now().duration_since(at) < NEW_POD_TIME;
    object["kind"] == "Pod" && object["status"]["phase"] == "Running" && last_change(object).is_some_and(is_recent)
}

/// Data about the pods of a task.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PodData<'a> {
    pub pods: &'a [Value],
    /// Warnings about the pods.
    pub events: &'a [Value],
    pub stable_time: StableTime,
    pub now: Timestamp,
}

/// Assesses a live object by the rules. The pods can explain why it is not ready.
pub(crate) fn assess(live: &Value, pods: &[Value]) -> Assessment {
    assess_with(live, &PodData { pods, events: &[], stable_time: StableTime::default(), now: Timestamp::now() })
}

/// Like [`assess`], but also uses events, and requires the containers of a ready object to stay up.
pub(crate) fn assess_with(live: &Value, data: &PodData<'_>) -> Assessment {
    let assessment = rules::apply_rule(live);
    let own = || data.pods.iter().filter(|pod| belongs_to(pod, live)).collect::<Vec<_>>();
    if assessment.phase == Phase::Current {
        return match data.stable_time.applies_to(live) {
            true => stability::require_stability(assessment, &own(), data),
            false => assessment,
        };
    }
    let own = own();
    let unready = own.iter().filter(|pod| rules::apply_rule(pod).phase == Phase::InProgress);
    let assessment = Assessment {
        pods_changed: unready.filter_map(|pod| last_change(pod)).max(),
        check_at: own.iter().filter_map(|pod| pod_events::find_next_read(pod, data.now)).min(),
        ..assessment
    };
    match pods::find_workload_problem(&own, live, data) {
        Some(problem) => problem.add_to(assessment),
        None => assessment,
    }
}
