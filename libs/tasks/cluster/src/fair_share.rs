//! Sends the pods of tasks through Kueue, which shares the cluster among tenants. Pure.
//!
//! The labels are added when an object is written, not when it is rendered, so that a revert also gets today's queue.

#[cfg(test)]
mod tests;

use domain::{Problem, api::Priority, object::QUEUED};
use manifests::annotations::{PRIORITY, QUEUE_GATE, QUEUE_LABEL, UPLOAD};
use schema::kinds::Kind;
use serde_json::Value;

use crate::{
    desired::{DesiredObject, ObjectPair},
    health::{Assessment, Phase, UNSCHEDULABLE},
    reservation::read_reserved,
    view,
};

/// Beginning of all labels and annotations of Kueue.
const KUEUE_PREFIX: &str = "kueue.x-k8s.io/";
/// Label with the name of a WorkloadPriorityClass.
const PRIORITY_LABEL: &str = "kueue.x-k8s.io/priority-class";
/// Beginning of the names of Marea's classes. The normal priority has none.
const CLASS_PREFIX: &str = "marea-";
/// The most that a coordinator may reserve without a place in the queue. It asks for the least that its namespace
/// allows, and a Job that only looks like one gains nothing.
const MAX_COORDINATOR_CPU: f64 = 0.1;
const MAX_COORDINATOR_GIB: f64 = 0.5;

/// Adds the labels of Kueue to a manifest that is about to be written.
pub(crate) fn add_labels(queue: &str, desired: &DesiredObject, live: Option<&Value>, manifest: &mut Value) {
    // Kueue refuses to adopt a Job or a pod that has started without it.
    let has_started = live.is_some_and(|live| view::label(live, QUEUE_LABEL).is_empty());
    let queued = match desired.kind.id {
        Kind::Deployment | Kind::StatefulSet => manifest.pointer_mut("/spec/template"),
        Kind::CronJob => manifest.pointer_mut("/spec/jobTemplate"),
        Kind::Job if is_coordinator(&desired.manifest) => None,
        Kind::Job | Kind::Pod | Kind::Other if !has_started => Some(manifest),
        _ => None,
    };
    // Kueue would start a Job that its owner has suspended.
    let Some(queued) = queued.filter(|queued| queued["spec"]["suspend"] != true) else { return };
    if desired.kind.id != Kind::Other
        && let Some(spec) = queued.get_mut("spec").and_then(Value::as_object_mut)
    {
        // The field belongs to Kueue now.
        spec.remove("suspend");
    }
    let labels = &mut queued["metadata"]["labels"];
    labels[QUEUE_LABEL] = queue.into();
    let priority = Priority::parse(view::annotation(&desired.manifest, PRIORITY)).unwrap_or_default();
    if priority != Priority::Normal {
        labels[PRIORITY_LABEL] = format!("{CLASS_PREFIX}{}", priority.as_str()).into();
    }
}

/// Returns the priority of a pod or a Job.
pub(crate) fn read_priority(live: &Value) -> Priority {
    view::label(live, PRIORITY_LABEL).strip_prefix(CLASS_PREFIX).and_then(Priority::parse).unwrap_or_default()
}

/// Returns true for the Job of a run's coordinator, which must not hold the share that its workers need.
fn is_coordinator(job: &Value) -> bool {
    let template = &job["spec"]["template"];
    let reserved = read_reserved(template);
    !view::annotation(job, UPLOAD).is_empty()
        && has_coordinator(template)
        && job["spec"]["parallelism"].is_null()
        && reserved.cpu <= MAX_COORDINATOR_CPU
        && reserved.gib <= MAX_COORDINATOR_GIB
        && reserved.gpu == 0.0
}

/// Returns true for the pod of a run's coordinator.
pub(crate) fn has_coordinator(pod: &Value) -> bool {
    view::text(pod, "/spec/containers/0/name") == "coordinator"
        && view::text(pod, "/spec/containers/0/args/0") == "coordinate"
}

/// Returns a problem for each object that has a label or an annotation of Kueue, or suspends a Job, if pods go through a
/// queue.
pub(crate) fn find_own_labels(queue: Option<&str>, pairs: &[ObjectPair]) -> Vec<Problem> {
    let with_pods = pairs
        .iter()
        .filter(|(desired, _)| queue.is_some() && (desired.kind.template.is_some() || desired.kind.is_extra));
    let problems = with_pods.filter_map(|(desired, _)| {
        let job =
            if desired.kind.id == Kind::CronJob { &desired.manifest["spec"]["jobTemplate"] } else { &desired.manifest };
        // Its pods would start without the queue when a later revision resumes it.
        if job["spec"]["suspend"] == true {
            let message = "the queue of this cluster suspends and resumes Jobs; remove `suspend`";
            return Some(desired.locate_problem(Problem::error("reserved_annotation", message)));
        }
        let key = find_kueue_key(&desired.manifest)?;
        let message =
            format!("Marea chooses the queue on this cluster; remove {key}, and order your tasks with {PRIORITY}");
        Some(desired.locate_problem(Problem::error("reserved_annotation", message)))
    });
    problems.collect()
}

/// Searches the metadata of an object and of all templates in it.
fn find_kueue_key(value: &Value) -> Option<&str> {
    match value {
        Value::Array(items) => items.iter().find_map(find_kueue_key),
        Value::Object(fields) => {
            let maps = ["labels", "annotations"].into_iter().filter_map(|map| value["metadata"][map].as_object());
            let own = maps.flat_map(|map| map.keys()).find(|key| key.starts_with(KUEUE_PREFIX));
            own.map(String::as_str).or_else(|| fields.values().find_map(find_kueue_key))
        }
        _ => None,
    }
}

/// Returns true for a Job that Kueue has not admitted.
pub(crate) fn is_queued_job(live: &Value) -> bool {
    live["spec"]["suspend"] == true && !view::label(live, QUEUE_LABEL).is_empty() && view::job_result(live).is_none()
}

/// Removes the deadline of objects that wait for Kueue, and names that as their reason.
pub(crate) fn allow_queueing(pairs: &[ObjectPair], assessments: &mut [Assessment]) {
    for ((desired, live), assessment) in pairs.iter().zip(assessments) {
        let is_gated = assessment.reason == UNSCHEDULABLE && assessment.message.contains(QUEUE_GATE);
        let state = match assessment.message.split_once(": ") {
            Some((state, _)) if is_gated => format!("{state}: "),
            _ if desired.is_job() && live.as_ref().is_some_and(is_queued_job) => String::new(),
            _ => continue,
        };
        assessment.message = format!("{state}waits for the tenant's share of the cluster; see `marea queue`");
        assessment.reason = QUEUED.to_owned();
        assessment.phase = Phase::Unbounded;
    }
}
