//! Extends the NetworkPolicies of an original to its copy. Pure.

use std::net::Ipv4Addr;

use serde_json::{Value, json};
use task_model::trial::COPY_LABEL;

use super::{
    copies::build_metadata,
    selectors::{matches_labels, read_pod_labels},
    state::PlannedCopy,
};
use crate::view;

/// Ranges to which only operators may open egress, as in `k8s/tenants/roles/network.yaml`.
const CLOSED_RANGES: [&str; 5] = [
    "10.0.0.0/8",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "100.64.0.0/10",
    "169.254.0.0/16",
];

/// Returns the policies that extend `policy` to the copies in its namespace, each given with its original.
pub(super) fn extend_policy(policy: &Value, copies: &[(&PlannedCopy, &Value)]) -> Vec<Value> {
    let select_copies = |selector: &Value| {
        let names: Vec<_> = copies
            .iter()
            .filter(|(copy, original)| {
                matches_labels(selector, read_pod_labels(original))
                    && !matches_labels(selector, &copy.labels)
            })
            .map(|(copy, _)| &copy.original.name)
            .collect();
        (!names.is_empty())
            .then(|| json!({"matchExpressions": [{"key": COPY_LABEL, "operator": "In", "values": names}]}))
    };

    let mut for_copies = policy["spec"].clone();
    // The pods of the policy need only the rules that let them talk to the copies.
    let mut for_peers = for_copies.clone();
    let mut has_peers = false;

    for (direction, side) in [("ingress", "from"), ("egress", "to")] {
        let mut added_rules = vec![];
        for rule in for_copies
            .get_mut(direction)
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten()
        {
            let mut added = rule.clone();
            let Some(Value::Array(peers)) = added.get_mut(side) else {
                continue;
            };

            peers.retain_mut(|peer| {
                select_copies(&peer["podSelector"])
                    .map(|copies| peer["podSelector"] = copies)
                    .is_some()
            });
            if !peers.is_empty() {
                rule[side]
                    .as_array_mut()
                    .into_iter()
                    .for_each(|own| own.extend(peers.clone()));
                added_rules.push(added);
            }
        }

        has_peers |= !added_rules.is_empty();
        for_peers
            .get_mut(direction)
            .into_iter()
            .for_each(|rules| *rules = json!(added_rules));
    }

    let for_copies = select_copies(&for_copies["podSelector"]).map(|selector| {
        for_copies["podSelector"] = selector;
        ("pods", for_copies)
    });
    has_peers
        .then_some(("peers", for_peers))
        .into_iter()
        .chain(for_copies)
        .filter_map(|(part, spec)| build_extension(policy, copies, part, &spec))
        .collect()
}

fn build_extension(
    policy: &Value,
    copies: &[(&PlannedCopy, &Value)],
    part: &str,
    spec: &Value,
) -> Option<Value> {
    // The trial of another task may extend the same policy.
    let (copy, original) = copies.first()?;
    let name = format!(
        "{}-{part}-{}",
        view::text(policy, "/metadata/name"),
        copy.original.name
    );
    let metadata = build_metadata(original, &name);
    Some(
        json!({"apiVersion": policy["apiVersion"], "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}),
    )
}

/// Removes the egress rules that a tenant may not write from the extension of another's policy. Returns a copy that
/// would lack such a rule, because none of the `existing` policies gives it the same.
pub(super) fn remove_closed_egress<'a>(
    extension: &mut Value,
    copies: &[(&'a PlannedCopy, &Value)],
    existing: &[Value],
) -> Option<&'a PlannedCopy> {
    let rules = extension["spec"].get_mut("egress")?.as_array_mut()?;
    let closed: Vec<_> = rules
        .extract_if(.., |rule| !is_open_to_tenants(rule))
        .collect();

    let selects = |policy: &Value, copy: &PlannedCopy| {
        matches_labels(&policy["spec"]["podSelector"], &copy.labels)
    };
    copies.iter().map(|(copy, _)| *copy).find(|copy| {
        let own = || {
            existing
                .iter()
                .filter(|policy| selects(policy, copy))
                .flat_map(|own| view::list(own, "/spec/egress"))
        };
        closed.iter().any(|rule| {
            (selects(extension, copy) || leads_to_copy(rule, copy)) && own().all(|own| own != rule)
        })
    })
}

fn leads_to_copy(rule: &Value, copy: &PlannedCopy) -> bool {
    view::list(rule, "/to").iter().any(|peer| {
        peer["podSelector"].is_object() && matches_labels(&peer["podSelector"], &copy.labels)
    })
}

fn is_open_to_tenants(rule: &Value) -> bool {
    let holds_for_all = |pointer, holds: fn(&Value) -> bool| {
        let items = view::list(rule, pointer);
        !items.is_empty() && items.iter().all(holds)
    };
    holds_for_all("/ports", |port| {
        port["port"] == 53 && port["endPort"].is_null()
    }) || holds_for_all("/to", |peer| {
        peer["namespaceSelector"].is_null() && peer.get("ipBlock").is_none_or(is_public)
    })
}

fn is_public(block: &Value) -> bool {
    let parse = |range: &str| {
        let (address, length) = range.split_once('/')?;
        Some((
            address.parse::<Ipv4Addr>().ok()?.to_bits(),
            length.parse::<u32>().ok()?,
        ))
    };
    let Some((address, length)) = parse(view::text(block, "/cidr")) else {
        return false;
    };
    CLOSED_RANGES.into_iter().all(|range| {
        view::list(block, "/except")
            .iter()
            .any(|except| except == range)
            || parse(range)
                .is_some_and(|(closed, own)| (address ^ closed).leading_zeros() < own.min(length))
    })
}
