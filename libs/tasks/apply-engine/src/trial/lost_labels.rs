//! Makes the variables and the scheduling rules of a copy independent of the labels that its pods lack. Pure.
//!
//! A variable or a file that exposes such a label still gets its value; only a file that lists all labels lacks it.
//! Rules for affinity and spreading that select by such a label apply among the pods of the copy.

use serde_json::{Value, json};
use task_model::trial::COPY_LABEL;

use super::selectors::{matches_labels, read_pod_labels};
use crate::view;

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

/// Gives a pod template the `labels` of its copy. `others` are the other workloads of the revision.
pub(super) fn replace_labels(template: &mut Value, labels: &Value, others: &[&Value]) {
    let own = std::mem::replace(&mut template["metadata"]["labels"], labels.clone());
    let lost = own
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(key, _)| labels.get(key).is_none());

    for (index, (key, value)) in lost.enumerate() {
        let annotation = format!("marea.dev/label-{index}");
        let path = format!("metadata.annotations['{annotation}']");
        let mut is_read = false;
        visit_objects(&mut template["spec"], &mut |field| {
            if field["fieldPath"] == format!("metadata.labels['{key}']") {
                field["fieldPath"] = path.as_str().into();
                is_read = true;
            }
        });
        if is_read {
            template["metadata"]["annotations"][annotation] = value.clone();
        }
    }

    for (pointer, attracts) in [
        ("/affinity/podAffinity", true),
        ("/affinity/podAntiAffinity", false),
        ("/topologySpreadConstraints", false),
    ] {
        let Some(rules) = template["spec"].pointer_mut(pointer) else {
            continue;
        };
        visit_objects(rules, &mut |term| {
            // The pods of other workloads still attract the copy.
            if misses_copy(&term["labelSelector"], &own, labels)
                && !(attracts && selects_any(&term["labelSelector"], others))
            {
                term["labelSelector"] = json!({"matchLabels": {COPY_LABEL: labels[COPY_LABEL]}});
            }
            if let Some(Value::Array(keys)) = term.get_mut("matchLabelKeys") {
                keys.retain(|key| {
                    key.as_str()
                        .is_none_or(|key| own.get(key).is_none() || labels.get(key).is_some())
                });
            }
        });
    }
}

fn selects_any(selector: &Value, others: &[&Value]) -> bool {
    others
        .iter()
        .any(|other| matches_labels(selector, read_pod_labels(other)))
}

/// Returns why a copy with these `labels` would break a rule that keeps its pods apart from those of another workload.
pub(super) fn find_scheduling_obstacle(
    original: &Value,
    labels: &Value,
    others: &[&Value],
) -> Option<String> {
    let list_broken = |workload: &Value| {
        let terms = view::list(
            workload,
            &format!("/spec/template/spec/affinity/podAntiAffinity/{REQUIRED}"),
        )
        .iter();
        let selectors = terms.map(|term| term["labelSelector"].clone());
        selectors
            .filter(|selector| misses_copy(selector, read_pod_labels(original), labels))
            .collect::<Vec<_>>()
    };

    let own = list_broken(original);
    let avoided = others.iter().find(|other| {
        own.iter()
            .any(|selector| matches_labels(selector, read_pod_labels(other)))
            || !list_broken(other).is_empty()
    })?;

    let other = view::object_ref(avoided);
    Some(format!(
        "a required anti-affinity keeps its pods apart from those of {other} by a label that a copy lacks"
    ))
}

fn misses_copy(selector: &Value, own: &Value, labels: &Value) -> bool {
    selector.is_object() && matches_labels(selector, own) && !matches_labels(selector, labels)
}

fn visit_objects(value: &mut Value, visit: &mut dyn FnMut(&mut Value)) {
    if value.is_object() {
        visit(value);
    }
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| visit_objects(item, visit)),
        Value::Object(fields) => fields
            .values_mut()
            .for_each(|field| visit_objects(field, visit)),
        _ => {}
    }
}
