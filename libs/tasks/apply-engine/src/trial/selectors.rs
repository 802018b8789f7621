//! Hides the pods of a copy from the selectors of its original. Pure.

use manifests::annotations::is_own_label;
use serde_json::{Value, json};
use task_model::trial::COPY_LABEL;

use crate::view;

/// Returns the labels of a copy's pods: those of the original, less one for each selector that would match.
pub(super) fn choose_labels<'a>(
    original: &Value,
    services: impl Iterator<Item = &'a Value>,
) -> Value {
    let mut labels = read_pod_labels(original).clone();
    let selectors = services.map(|service| json!({"matchLabels": service["spec"]["selector"]}));
    for selector in selectors.chain([original["spec"]["selector"].clone()]) {
        let keys = labels
            .as_object()
            .into_iter()
            .flatten()
            .map(|(key, _)| key)
            .filter(|key| !is_own_label(key));
        let mut reduced = keys.map(|key| {
            let mut reduced = labels.clone();
            reduced.as_object_mut().map(|labels| labels.remove(key));
            reduced
        });

        if matches_labels(&selector, &labels)
            && let Some(reduced) = reduced.find(|reduced| !matches_labels(&selector, reduced))
        {
            labels = reduced;
        }
    }

    labels[COPY_LABEL] = original["metadata"]["name"].clone();
    labels
}

pub(super) fn read_pod_labels(workload: &Value) -> &Value {
    &workload["spec"]["template"]["metadata"]["labels"]
}

pub(super) fn matches_labels(selector: &Value, labels: &Value) -> bool {
    selector["matchLabels"]
        .as_object()
        .into_iter()
        .flatten()
        .all(|(key, value)| labels[key] == *value)
        && view::list(selector, "/matchExpressions")
            .iter()
            .all(|expression| matches_expression(expression, labels))
}

fn matches_expression(expression: &Value, labels: &Value) -> bool {
    let value = &labels[view::text(expression, "/key")];
    match view::text(expression, "/operator") {
        "In" => view::list(expression, "/values").contains(value),
        "NotIn" => !view::list(expression, "/values").contains(value),
        "Exists" => !value.is_null(),
        _ => value.is_null(),
    }
}
