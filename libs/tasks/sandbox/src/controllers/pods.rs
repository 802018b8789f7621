//! Functions that all controllers of pods use.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::{
    MANAGER, Reconciliation, View, controller_reference, find_condition, is_condition_true,
    is_terminating, parse_time,
};
use crate::{
    api::{Call, Verb, generate_name, template_hash},
    json::{at, entries, int, put, text},
    resource::resource_of_kind,
    selector::matches_labels,
    store::Key,
};

/// Annotation by which a ReplicaSet chooses between pods of the same state, lowest first.
const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";

/// Returns true if a pod has not ended and is not being deleted.
pub(super) fn is_active(pod: &Value) -> bool {
    !has_ended(pod) && !is_terminating(pod)
}

pub(super) fn has_ended(pod: &Value) -> bool {
    matches!(text(pod, "status.phase"), "Succeeded" | "Failed")
}

pub(super) fn is_ready(pod: &Value) -> bool {
    is_condition_true(pod, "Ready") && !is_terminating(pod)
}

/// Returns the pods of a namespace that a `metav1.LabelSelector` selects, sorted by name. Searches the rarest of its
/// labels, so that the pods of other workloads cost nothing.
pub(super) fn select_pods<'a>(
    view: View<'a>,
    namespace: &str,
    selector: &Value,
) -> Vec<&'a Arc<Value>> {
    let store = view.store;
    let pod = resource_of_kind("Pod");
    let labels = entries(selector, "matchLabels")
        .map(|(k, v)| format!("{k}={}", v.as_str().unwrap_or_default()));
    let found = labels
        .map(|label| store.list_by_label(pod, namespace, &label))
        .min_by_key(Vec::len);
    let found = found.unwrap_or_else(|| store.list(pod, namespace).collect());
    found
        .into_iter()
        .map(|(_, pod)| pod)
        .filter(|pod| matches_labels(selector, pod))
        .collect()
}

/// Counts the pods that have been ready for their owner's `minReadySeconds`. Also plans a reconciliation for the time
/// at which the next pod becomes available.
pub(super) fn count_available(
    view: View,
    plan: &mut Reconciliation,
    owner: &Value,
    pods: &[(&Key, &Arc<Value>)],
) -> i64 {
    let seconds = int(owner, "spec.minReadySeconds", 0);
    let mut available = 0;
    for (_, pod) in pods.iter().filter(|(_, pod)| is_ready(pod)) {
        match available_from(pod, seconds).filter(|from| *from > view.now()) {
            Some(from) => plan.reconcile_at(from),
            None => available += 1,
        }
    }
    available
}

fn available_from(pod: &Value, seconds: i64) -> Option<Timestamp> {
    if seconds <= 0 {
        return None;
    }

    let ready = find_condition(pod, "Ready")?;
    parse_time(ready, "lastTransitionTime")?
        .checked_add(SignedDuration::from_secs(seconds))
        .ok()
}

/// Returns a call that creates a pod from a template. A `name` that ends with `-` gets a generated suffix, which also
/// depends on `nth` because one reconciliation may create many pods.
pub(super) fn create_pod(
    view: View,
    owner: (&Key, &Value),
    template: &Value,
    name: &str,
    nth: usize,
) -> Call {
    let (key, object) = owner;
    let mut pod = json!({"metadata": at(template, "metadata"), "spec": at(template, "spec")});
    let seed = format!("{}{}{name}{nth}", view.store.version(), view.context.seed);
    let generated = name.ends_with('-');
    let full = if generated {
        generate_name(name, &seed)
    } else {
        name.to_owned()
    };

    put(&mut pod, "metadata.name", full.clone());
    if generated {
        put(&mut pod, "metadata.generateName", name);
    }
    put(
        &mut pod,
        "metadata.ownerReferences",
        controller_reference(key, object),
    );

    let pod_key = Key::new(resource_of_kind("Pod"), &key.namespace, &full);
    Call::new(Verb::Create, &pod_key, MANAGER).with_body(pod)
}

/// Returns the hash that identifies a version of a template.
pub(super) fn hash_template(template: &Value) -> String {
    template_hash(&template.to_string())
}

/// Sorts pods by the order in which they are removed: those that are not running first, then those with the lowest
/// deletion cost, then the youngest.
pub(super) fn sort_by_removal<'a>(
    pods: &[(&'a Key, &'a Arc<Value>)],
) -> Vec<(&'a Key, &'a Arc<Value>)> {
    let mut sorted = pods.to_vec();
    sorted.sort_by_key(|(_, pod)| {
        let scheduled = !text(pod, "spec.nodeName").is_empty();
        (
            scheduled,
            text(pod, "status.phase") == "Running",
            is_ready(pod),
            deletion_cost(pod),
            std::cmp::Reverse(text(pod, "metadata.creationTimestamp").to_owned()),
        )
    });
    sorted
}

fn deletion_cost(pod: &Value) -> i32 {
    let cost = at(pod, "metadata.annotations")
        .get(DELETION_COST)
        .and_then(Value::as_str);
    cost.and_then(|cost| cost.parse().ok()).unwrap_or_default()
}

/// Returns the number that `value` stands for: a plain number, or a percentage of `whole`, rounded up or down.
pub(super) fn resolve_percentage(value: &Value, whole: i64, round_up: bool) -> i64 {
    let percent = value
        .as_str()
        .and_then(|v| v.strip_suffix('%'))
        .and_then(|v| v.parse::<i64>().ok());
    match percent {
        Some(percent) if round_up => (whole * percent + 99) / 100,
        Some(percent) => whole * percent / 100,
        None => value
            .as_i64()
            .or_else(|| value.as_str()?.parse().ok())
            .unwrap_or(0),
    }
}

/// Counts the pods that match.
pub(super) fn count_pods(pods: &[(&Key, &Arc<Value>)], matches: impl Fn(&Value) -> bool) -> i64 {
    i64::try_from(pods.iter().filter(|(_, pod)| matches(pod)).count()).unwrap_or(i64::MAX)
}
