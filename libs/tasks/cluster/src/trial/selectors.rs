//! Hides the pods of a copy from the selectors of its original, but not from its NetworkPolicies. Pure.

use domain::trial::COPY_LABEL;
use manifests::annotations::is_own_label;
use serde_json::{Value, json};

use super::{copies::build_metadata, state::PlannedCopy};
use crate::view;

/// Returns the labels of a copy's pods: those of the original, less one for each selector that would match.
pub(super) fn choose_labels<'a>(original: &Value, services: impl Iterator<Item = &'a Value>) -> Value {
    let mut labels = read_pod_labels(original).clone();
    let selectors = services.map(|service| json!({"matchLabels": service["spec"]["selector"]}));
    for selector in selectors.chain([original["spec"]["selector"].clone()]) {
        let keys = labels.as_object().into_iter().flatten().map(|(key, _)| key).filter(|key| !is_own_label(key));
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

/// Returns the policies that extend `policy` to the copies in its namespace, each given with its original.
pub(super) fn extend_policy(policy: &Value, copies: &[(&PlannedCopy, &Value)]) -> Vec<Value> {
    let select_copies = |selector: &Value| {
        let is_missed = |(copy, original): &&(&PlannedCopy, &Value)| {
            matches_labels(selector, read_pod_labels(original)) && !matches_labels(selector, &copy.labels)
        };
        let names: Vec<_> = copies.iter().filter(is_missed).map(|(copy, _)| &copy.original.name).collect();
        (!names.is_empty())
            .then(|| json!({"matchExpressions": [{"key": COPY_LABEL, "operator": "In", "values": names}]}))
    };
    let mut spec = policy["spec"].clone();
    for (direction, side) in [("ingress", "from"), ("egress", "to")] {
        let rules = spec.get_mut(direction).and_then(Value::as_array_mut).into_iter().flatten();
        for peers in rules.filter_map(|rule| rule.get_mut(side)?.as_array_mut()) {
            for mut peer in peers.clone() {
                let Some(selector) = select_copies(&peer["podSelector"]) else { continue };
                peer["podSelector"] = selector;
                peers.push(peer);
            }
        }
    }
    let for_peers = (spec != policy["spec"]).then(|| ("peers", spec.clone()));
    let for_copies = select_copies(&spec["podSelector"]).map(|selector| {
        spec["podSelector"] = selector;
        ("pods", spec)
    });
    let build_policy = |(part, spec)| {
        // The trial of another task may extend the same policy.
        let (copy, original) = copies.first()?;
        let name = format!("{}-{part}-{}", view::text(policy, "/metadata/name"), copy.original.name);
        let metadata = build_metadata(original, &name);
        Some(json!({"apiVersion": policy["apiVersion"], "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}))
    };
    for_peers.into_iter().chain(for_copies).filter_map(build_policy).collect()
}

fn read_pod_labels(workload: &Value) -> &Value {
    &workload["spec"]["template"]["metadata"]["labels"]
}

fn matches_labels(selector: &Value, labels: &Value) -> bool {
    let holds = |expression: &Value| {
        let value = &labels[view::text(expression, "/key")];
        match view::text(expression, "/operator") {
            "In" => view::list(expression, "/values").contains(value),
            "NotIn" => !view::list(expression, "/values").contains(value),
            "Exists" => !value.is_null(),
            _ => value.is_null(),
        }
    };
    selector["matchLabels"].as_object().into_iter().flatten().all(|(key, value)| labels[key] == *value)
        && view::list(selector, "/matchExpressions").iter().all(holds)
}
