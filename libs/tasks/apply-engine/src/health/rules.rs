//! Health rules by kind.

use std::borrow::Cow;

use jiff::Timestamp;
use schema::kinds::Kind;
use serde_json::Value;
use task_model::annotations;

use super::{
    assessment::{Assessment, Phase},
    conditions::assess_conditions,
    status::{failure_reason, last_spec_change},
};
use crate::view::{
    annotation, condition, int, is_terminating, is_true, job_result, kind, text, time,
};

type Rule = fn(&Value) -> Assessment;

/// Everything about health that depends on the kind.
pub(crate) struct KindRules {
    /// `None` if an object is healthy once the API server has accepted it.
    assess: Option<Rule>,
    /// Kind of the objects through which an object owns its pods; `None` if it owns them directly.
    pub pod_owner: Option<&'static str>,
    /// Returns true if the pods of a ready object have to stay up.
    pub is_long_running: fn(&Value) -> bool,
    /// Returns true if the manifest asks to keep pods of an earlier template.
    keeps_pods: fn(&Value) -> bool,
    /// Returns the number of pods below which only events can show that the cluster refuses pods. 0 if the object's own
    /// status shows that.
    pub count_expected_pods: fn(&Value) -> i64,
}

const WITHOUT_RULES: KindRules = KindRules {
    assess: None,
    pod_owner: None,
    is_long_running: |_| false,
    keeps_pods: |_| false,
    count_expected_pods: |_| 0,
};

impl KindRules {
    /// Returns the rules of a kind. Some differ from kstatus, for example: a PersistentVolumeClaim is healthy before it
    /// is bound, because some claims are bound only when a pod uses them; a Job is healthy when complete, not when
    /// started.
    pub(crate) fn of(kind: Kind) -> Self {
        match kind {
            Kind::Deployment => Self {
                assess: Some(deployment),
                pod_owner: Some("ReplicaSet"),
                is_long_running: |live| !is_paused(live),
                keeps_pods: is_paused,
                count_expected_pods: |_| 0,
            },
            Kind::StatefulSet => Self {
                assess: Some(stateful_set),
                pod_owner: None,
                is_long_running: |_| true,
                keeps_pods: |live| updates_on_delete(live) || read_partition(live) > 0,
                count_expected_pods: desired_replicas,
            },
            Kind::DaemonSet => Self {
                assess: Some(daemon_set),
                is_long_running: |_| true,
                keeps_pods: updates_on_delete,
                count_expected_pods: |live| int(live, "/status/desiredNumberScheduled"),
                ..WITHOUT_RULES
            },
            Kind::ReplicaSet => Self {
                assess: Some(replica_set),
                is_long_running: |_| true,
                count_expected_pods: desired_replicas,
                ..WITHOUT_RULES
            },
            Kind::Pod => Self {
                assess: Some(pod),
                is_long_running: |live| text(live, "/spec/restartPolicy") == "Always",
                ..WITHOUT_RULES
            },
            Kind::Job => Self {
                assess: Some(job),
                count_expected_pods: |_| 1,
                ..WITHOUT_RULES
            },
            Kind::CronJob => Self {
                pod_owner: Some("Job"),
                ..WITHOUT_RULES
            },
            Kind::PersistentVolumeClaim => Self {
                assess: Some(claim),
                ..WITHOUT_RULES
            },
            Kind::Other => Self {
                assess: Some(extra_object),
                ..WITHOUT_RULES
            },
            Kind::ConfigMap
            | Kind::HorizontalPodAutoscaler
            | Kind::Ingress
            | Kind::NetworkPolicy
            | Kind::PodDisruptionBudget
            | Kind::Role
            | Kind::RoleBinding
            | Kind::Secret
            | Kind::Service
            | Kind::ServiceAccount => WITHOUT_RULES,
        }
    }
}

pub(super) fn apply_rule(live: &Value) -> Assessment {
    if is_terminating(live) {
        return Assessment::progress("Terminating", "is being deleted");
    }
    KindRules::of(kind(live))
        .assess
        .map_or_else(|| Assessment::current("", "applied"), |assess| assess(live))
}

/// Returns true if the controller has processed the newest spec.
pub(crate) fn is_observed(live: &Value) -> bool {
    int(live, "/status/observedGeneration") >= int(live, "/metadata/generation")
}

fn desired_replicas(live: &Value) -> i64 {
    live.pointer("/spec/replicas")
        .and_then(Value::as_i64)
        .unwrap_or(1)
}

fn format_ready(live: &Value) -> String {
    format!(
        "ready {}/{}",
        int(live, "/status/readyReplicas"),
        desired_replicas(live)
    )
}

/// Label by which a ReplicaSet recognizes its pods.
pub(crate) const TEMPLATE_LABEL: &str = "pod-template-hash";
/// Label of a StatefulSet's pod with the hash of its template.
pub(crate) const REVISION_LABEL: &str = "controller-revision-hash";
/// Reason shown for a paused Deployment.
pub(crate) const PAUSED: &str = "Paused";
/// Reason shown for a Deployment that missed its own deadline, if nothing explains it.
pub(super) const DEADLINE_EXCEEDED: &str = "ProgressDeadlineExceeded";

/// Returns true if pods of an earlier template stay because the manifest says so: in a paused Deployment, or in a
/// StatefulSet with `OnDelete` or a `partition`.
pub(crate) fn keeps_old_pods(live: &Value) -> bool {
    (KindRules::of(kind(live)).keeps_pods)(live) && count_old_pods(live) > 0
}

fn count_old_pods(live: &Value) -> i64 {
    if kind(live) == Kind::DaemonSet {
        return int(live, "/status/currentNumberScheduled")
            - int(live, "/status/updatedNumberScheduled");
    }

    int(live, "/status/replicas") - int(live, "/status/updatedReplicas")
}

fn is_paused(deployment: &Value) -> bool {
    deployment["spec"]["paused"] == true
}

/// Returns true if the pods of a StatefulSet get a new template only after somebody has deleted them.
pub(crate) fn updates_on_delete(stateful_set: &Value) -> bool {
    text(stateful_set, "/spec/updateStrategy/type") == "OnDelete"
}

/// Returns the number of pods of a StatefulSet that do not get a new template.
fn read_partition(stateful_set: &Value) -> i64 {
    int(stateful_set, "/spec/updateStrategy/rollingUpdate/partition")
}

fn deployment(live: &Value) -> Assessment {
    let assessment = rollout(live);
    let refused = condition(live, "ReplicaFailure").filter(|c| is_true(Some(c)));
    match refused {
        Some(why) if assessment.phase != Phase::Current => {
            let message = crate::problems::shorten(text(why, "/message"));
            Assessment::new(
                assessment.phase,
                text(why, "/reason"),
                format!("{}: {message}", assessment.message),
            )
        }
        _ => assessment,
    }
}

fn rollout(live: &Value) -> Assessment {
    let status = |field: &str| int(live, &format!("/status/{field}"));
    let wanted = desired_replicas(live);
    let updated = status("updatedReplicas");

    if !is_observed(live) {
        return Assessment::progress("", format_ready(live));
    }
    if is_paused(live) {
        let message = format!(
            "{}, paused: new pods start after `paused` is removed",
            format_ready(live)
        );
        return Assessment::current(PAUSED, message);
    }

    let late = condition(live, "Progressing").filter(|c| c["reason"] == DEADLINE_EXCEEDED);
    if late.is_some_and(|condition| !is_stale(condition, live)) {
        let message = format!(
            "{}: no progress within `progressDeadlineSeconds`",
            format_ready(live)
        );
        return Assessment::failed(DEADLINE_EXCEEDED, message);
    }

    let old = count_old_pods(live);
    if old > 0 {
        return Assessment::progress("", format!("{}, {old} old to remove", format_ready(live)));
    }

    let complete = updated >= wanted
        && status("availableReplicas") >= wanted
        && status("readyReplicas") >= wanted;
    let available = wanted == 0 || is_true(condition(live, "Available"));
    if complete && available {
        Assessment::current("", format_ready(live))
    } else {
        Assessment::progress("", format_ready(live))
    }
}

/// Returns true if a condition is older than the spec. The controller keeps the condition of an earlier rollout until
/// pods change.
fn is_stale(condition: &Value, live: &Value) -> bool {
    let updated = time(condition, "/lastUpdateTime");
    last_spec_change(live)
        .zip(updated)
        .is_some_and(|(changed, updated)| updated <= changed)
}

/// Returns a Deployment without its missed deadline if that deadline began before `since`. The condition stays until a
/// pod changes, although a revision may have removed the cause without touching the Deployment.
pub(crate) fn forget_earlier_deadline(live: &Value, since: Timestamp) -> Cow<'_, Value> {
    let missed = condition(live, "Progressing")
        .filter(|c| kind(live) == Kind::Deployment && c["reason"] == DEADLINE_EXCEEDED)
        .and_then(|c| time(c, "/lastUpdateTime"));
    let seconds = int(live, "/spec/progressDeadlineSeconds");
    if missed.is_none_or(|missed| missed.as_second() - seconds >= since.as_second()) {
        return Cow::Borrowed(live);
    }

    let mut live = live.clone();
    if let Some(conditions) = live["status"]["conditions"].as_array_mut() {
        conditions.retain(|c| c["type"] != "Progressing");
    }
    Cow::Owned(live)
}

fn stateful_set(live: &Value) -> Assessment {
    let status = |field: &str| int(live, &format!("/status/{field}"));
    let wanted = desired_replicas(live);
    let old = count_old_pods(live);
    if !is_observed(live) || status("readyReplicas") < wanted || status("replicas") != wanted {
        let message = if updates_on_delete(live) && old > 0 {
            format!(
                "{}, {old} old, which stay until you delete them (`OnDelete`)",
                format_ready(live)
            )
        } else {
            format_ready(live)
        };
        return Assessment::progress("", message);
    }

    let updated = match read_partition(live) {
        _ if updates_on_delete(live) => true,
        0 => text(live, "/status/currentRevision") == text(live, "/status/updateRevision"),
        partition => status("updatedReplicas") >= wanted - partition,
    };
    if updated {
        Assessment::current("", format_ready(live))
    } else {
        Assessment::progress("", format!("{}, update in progress", format_ready(live)))
    }
}

fn pod(live: &Value) -> Assessment {
    let has_to_end = annotation(live, annotations::WAIT) == "complete"
        && text(live, "/spec/restartPolicy") != "Always";
    match text(live, "/status/phase") {
        "Succeeded" => Assessment::current("Completed", "complete"),
        "Failed" => Assessment::failed(failure_reason(live), "failed"),
        "Running" if has_to_end => Assessment::new(Phase::Unbounded, "Running", "running"),
        "Running" if is_true(condition(live, "Ready")) => Assessment::current("", "ready"),
        "Running" => Assessment::progress("", "running, not ready"),
        _ => Assessment::progress("", "pending"),
    }
}

fn job(live: &Value) -> Assessment {
    match job_result(live) {
        Some(true) => return Assessment::current("Complete", "complete"),
        Some(false) => {
            let failed = condition(live, "Failed").unwrap_or(&Value::Null);
            return Assessment::failed(
                text(failed, "/reason"),
                format!("failed: {}", text(failed, "/message")),
            );
        }
        None => {}
    }

    let active = int(live, "/status/active");
    let done = int(live, "/status/succeeded");
    if live["spec"]["suspend"] == true {
        return Assessment::new(Phase::Unbounded, "Suspended", "suspended");
    }
    if active + done > 0 && annotation(live, annotations::WAIT) == "started" {
        return Assessment::current("Started", "started");
    }

    match (active, done) {
        (0, 0) if int(live, "/status/failed") == 0 => Assessment::progress("", "starting"),
        (0, 0) => Assessment::new(
            Phase::Unbounded,
            "Retrying",
            format!("{} failed, retrying", int(live, "/status/failed")),
        ),
        (_, 0) => Assessment::new(Phase::Unbounded, "Running", format!("{active} running")),
        _ => Assessment::new(
            Phase::Unbounded,
            "Running",
            format!("{active} running, {done} succeeded"),
        ),
    }
}

fn claim(live: &Value) -> Assessment {
    match text(live, "/status/phase") {
        "Bound" => Assessment::current("Bound", "bound"),
        "Lost" => Assessment::failed("Lost", "its volume no longer exists"),
        _ => Assessment::current("", "applied; will be bound when a pod uses it"),
    }
}

fn extra_object(live: &Value) -> Assessment {
    assess_conditions(live, Timestamp::now())
}

fn daemon_set(live: &Value) -> Assessment {
    let status = |field: &str| int(live, &format!("/status/{field}"));
    let wanted = status("desiredNumberScheduled");
    let ready = format!("ready {}/{wanted}", status("numberReady"));

    if !is_observed(live) || status("numberReady").min(status("numberAvailable")) < wanted {
        Assessment::progress("", ready)
    } else if status("updatedNumberScheduled") < wanted && !updates_on_delete(live) {
        Assessment::progress("", format!("{ready}, update in progress"))
    } else {
        Assessment::current("", ready)
    }
}

fn replica_set(live: &Value) -> Assessment {
    let wanted = desired_replicas(live);
    if is_observed(live)
        && int(live, "/status/availableReplicas") >= wanted
        && int(live, "/status/replicas") == wanted
    {
        Assessment::current("", format_ready(live))
    } else {
        Assessment::progress("", format_ready(live))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_the_active_kinds_have_a_rule() {
        for kind in schema::kinds::ALLOWED_KINDS
            .iter()
            .map(|known| known.id)
            .chain([Kind::Other])
        {
            assert_eq!(
                KindRules::of(kind).assess.is_some(),
                kind.is_active(),
                "{kind:?}"
            );
        }
    }
}
