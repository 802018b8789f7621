//! Sends the pods of tasks through Kueue, which shares the cluster among tenants. Pure.
//!
//! The labels are added when an object is written, not when it is rendered, so that a revert also gets today's queue.

#[cfg(test)]
mod tests;

use manifests::{
    annotations::{PRIORITY, QUEUE_LABEL, UPLOAD},
    read_reserved,
};
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{
    Problem,
    api::{Priority, Reserved},
    object::QUEUED,
};

use crate::{
    computations::is_worker,
    desired::{DesiredObject, ObjectPair},
    health::{Assessment, Phase},
    view,
};

/// Beginning of all labels and annotations of Kueue.
const KUEUE_PREFIX: &str = "kueue.x-k8s.io/";
/// Queue into which Kueue puts all pods without one, such as those that operators create.
const DEFAULT_QUEUE: &str = "default";
/// Label with the name of a WorkloadPriorityClass.
const PRIORITY_LABEL: &str = "kueue.x-k8s.io/priority-class";
/// Beginning of the names of Marea's classes. The normal priority has none, except for workers.
const CLASS_PREFIX: &str = "marea-";
/// End of the classes for the workers of computations, which come after the other pods of their priority.
const WORKERS_SUFFIX: &str = "-workers";
/// Longest grace period of a pod, which keeps its room for that long after Kueue has preempted it.
const MAX_GRACE_SECONDS: i64 = 120;

/// Adds the labels of Kueue to a manifest that is about to be written.
pub(crate) fn add_labels(
    queue: &str,
    desired: &DesiredObject,
    live: Option<&Value>,
    manifest: &mut Value,
) {
    // Kueue refuses to adopt a Job or a pod that has started without it, or to move one out of the default queue.
    let has_started =
        live.is_some_and(|live| matches!(view::label(live, QUEUE_LABEL), "" | DEFAULT_QUEUE));
    let queued = match desired.kind.id {
        Kind::Deployment | Kind::StatefulSet => manifest.pointer_mut("/spec/template"),
        Kind::CronJob => manifest.pointer_mut("/spec/jobTemplate"),
        Kind::Job if is_coordinator(desired) => {
            if !has_started && let Some(live) = live {
                manifest["metadata"]["labels"][QUEUE_LABEL] = view::label(live, QUEUE_LABEL).into();
            }
            None
        }
        Kind::Job | Kind::Pod | Kind::Other
            if !has_started && desired.kind.may_have_pods() && desired.kind.is_namespaced =>
        {
            Some(manifest)
        }
        _ => None,
    };

    // Kueue would start a Job that its owner has suspended.
    let Some(queued) = queued.filter(|queued| queued["spec"]["suspend"] != true) else {
        return;
    };
    if desired.kind.id != Kind::Other
        && let Some(spec) = queued.get_mut("spec").and_then(Value::as_object_mut)
    {
        // The field belongs to Kueue now.
        spec.remove("suspend");
    }

    let labels = &mut queued["metadata"]["labels"];
    labels[QUEUE_LABEL] = queue.into();
    let priority =
        Priority::parse(view::annotation(&desired.manifest, PRIORITY)).unwrap_or_default();
    if is_worker(desired) {
        labels[PRIORITY_LABEL] =
            format!("{CLASS_PREFIX}{}{WORKERS_SUFFIX}", priority.as_str()).into();
    } else if priority != Priority::Normal {
        labels[PRIORITY_LABEL] = format!("{CLASS_PREFIX}{}", priority.as_str()).into();
    }
}

/// Returns the priority of a pod or a Job.
pub(crate) fn read_priority(live: &Value) -> Priority {
    let class = view::label(live, PRIORITY_LABEL).trim_end_matches(WORKERS_SUFFIX);
    class
        .strip_prefix(CLASS_PREFIX)
        .and_then(Priority::parse)
        .unwrap_or_default()
}

/// Returns true for the Job of a run's coordinator, which must not hold the share that its workers need. It reserves
/// nothing, so a Job that only looks like one gains nothing.
pub(crate) fn is_coordinator(desired: &DesiredObject) -> bool {
    let job = &desired.manifest;
    let template = &job["spec"]["template"];
    let containers = view::list(template, "/spec/containers")
        .iter()
        .chain(view::list(template, "/spec/initContainers"));
    let amounts = containers.flat_map(|container| {
        ["requests", "limits"].map(|bound| container["resources"][bound].as_object())
    });

    desired.is_job()
        && !view::annotation(job, UPLOAD).is_empty()
        && has_coordinator(template)
        && job["spec"]["parallelism"].is_null()
        && template["spec"]["resources"].is_null()
        && amounts
            .flatten()
            .flat_map(|amounts| amounts.keys())
            .all(|resource| resource == "cpu" || resource == "memory")
        && ["cpu", "memory"].iter().all(|resource| {
            !template["spec"]["containers"][0]["resources"]["requests"][resource].is_null()
        })
        && read_reserved(template) == Reserved::default()
}

/// Returns true for the pod of a run's coordinator.
pub(crate) fn has_coordinator(pod: &Value) -> bool {
    view::text(pod, "/spec/containers/0/name") == "coordinator"
        && view::text(pod, "/spec/containers/0/args/0") == "coordinate"
}

/// Returns a problem for each object that would get around the queue, if pods go through one.
pub(crate) fn find_queue_problems(queue: Option<&str>, pairs: &[ObjectPair]) -> Vec<Problem> {
    if queue.is_none() {
        return vec![];
    }

    let checked = pairs
        .iter()
        .map(|(desired, _)| desired)
        .filter(|desired| desired.kind.template.is_some() || desired.kind.is_extra);
    checked
        .filter_map(|desired| Some(desired.locate_problem(find_queue_problem(desired)?)))
        .collect()
}

fn find_queue_problem(desired: &DesiredObject) -> Option<Problem> {
    let manifest = &desired.manifest;
    if let Some(key) = find_kueue_key(manifest) {
        let message = format!(
            "Marea chooses the queue on this cluster; remove {key}, and order your tasks with {PRIORITY}"
        );
        return Some(Problem::error("reserved_annotation", message));
    }

    let owner = if desired.kind.id == Kind::CronJob {
        &manifest["spec"]["jobTemplate"]
    } else {
        manifest
    };
    // Its pods would start without the queue when a later revision resumes it.
    if owner["spec"]["suspend"] == true {
        return Some(Problem::error(
            "not_allowed",
            "the queue of this cluster suspends and resumes Jobs; remove `suspend`",
        ));
    }

    let pod = if desired.kind.id == Kind::Pod {
        owner
    } else {
        &owner["spec"]["template"]
    };
    (view::int(pod, "/spec/terminationGracePeriodSeconds") > MAX_GRACE_SECONDS).then(|| {
        let message = format!(
            "on this cluster, a pod has to give way to other tenants within {MAX_GRACE_SECONDS} s; lower \
             terminationGracePeriodSeconds"
        );
        Problem::error("not_allowed", message)
    })
}

/// Searches the metadata of an object and of all templates in it, and fields of extra kinds such as `podLabels`.
fn find_kueue_key(value: &Value) -> Option<&str> {
    match value {
        Value::Array(items) => items.iter().find_map(find_kueue_key),
        Value::Object(fields) => {
            let maps = fields
                .iter()
                .filter(|(name, _)| is_metadata_map(name))
                .filter_map(|(_, map)| map.as_object());
            let own = maps
                .flat_map(|map| map.keys())
                .find(|key| key.starts_with(KUEUE_PREFIX));
            own.map(String::as_str)
                .or_else(|| fields.values().find_map(find_kueue_key))
        }
        _ => None,
    }
}

fn is_metadata_map(name: &str) -> bool {
    name != "matchLabels"
        && ["labels", "annotations"]
            .iter()
            .any(|end| name.to_lowercase().ends_with(end))
}

/// Returns true for a Job that Kueue has not admitted.
pub(crate) fn is_queued_job(live: &Value) -> bool {
    live["spec"]["suspend"] == true
        && !view::label(live, QUEUE_LABEL).is_empty()
        && view::job_result(live).is_none()
}

/// Removes the deadline of objects that wait for Kueue, and names that as their reason.
pub(crate) fn allow_queueing(pairs: &[ObjectPair], assessments: &mut [Assessment]) {
    for ((desired, live), assessment) in pairs.iter().zip(assessments) {
        let gated = assessment
            .cause
            .as_ref()
            .filter(|cause| cause.is_queued && cause.reason == assessment.reason);
        let state = match gated {
            Some(cause) => assessment
                .message
                .trim_end_matches(&cause.message)
                .to_owned(),
            _ if desired.is_job() && live.as_ref().is_some_and(is_queued_job) => String::new(),
            _ => continue,
        };
        assessment.message =
            format!("{state}waits for the tenant's share of the cluster; see `marea queue`");
        assessment.reason = QUEUED.to_owned();
        assessment.phase = Phase::Unbounded;
    }
}
