//! Fields that admission adds to a pod: service account, tolerations, priority, quality of service.

use serde_json::{Value, json};

use crate::{
    failure::Failure,
    json::{at, entries, items, put, put_default, text},
    resource::{Resource, resource_of_kind},
    store::{Key, Store},
};

pub(super) fn admit_pod(
    store: &Store,
    resource: &Resource,
    pod: &mut Value,
) -> Result<(), Failure> {
    put_default(pod, "spec.serviceAccountName", "default");
    let account = text(pod, "spec.serviceAccountName").to_owned();
    let namespace = text(pod, "metadata.namespace");
    let name = text(pod, "metadata.name");
    // Admission runs before a generated name gets its suffix.
    let generated = text(pod, "metadata.generateName");
    let name = if generated.is_empty() {
        name
    } else {
        generated
    };

    if store
        .get(&Key::new(
            resource_of_kind("ServiceAccount"),
            namespace,
            &account,
        ))
        .is_none()
    {
        let why = format!(
            "error looking up service account {namespace}/{account}: serviceaccount {account:?} not found"
        );
        return Err(Failure::forbidden(resource, name, &why));
    }

    put(pod, "spec.serviceAccount", account);
    add_tolerations(pod);
    put_default(pod, "spec.priority", 0);
    put_default(pod, "spec.preemptionPolicy", "PreemptLowerPriority");
    let class = quality_of_service(pod);
    put(pod, "status.qosClass", class);
    Ok(())
}

/// Adds the default toleration of five minutes for nodes that are lost.
fn add_tolerations(pod: &mut Value) {
    let mut list = items(pod, "spec.tolerations").to_vec();
    for key in [
        "node.kubernetes.io/not-ready",
        "node.kubernetes.io/unreachable",
    ] {
        if !list
            .iter()
            .any(|t| text(t, "key") == key || text(t, "key").is_empty())
        {
            list.push(json!({"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}));
        }
    }
    put(pod, "spec.tolerations", list);
}

fn quality_of_service(pod: &Value) -> &'static str {
    let containers = || {
        items(pod, "spec.containers")
            .iter()
            .chain(items(pod, "spec.initContainers"))
    };
    let is_guaranteed = |c: &Value, name: &str| {
        let quantity = |path: &str| {
            entries(c, path)
                .find(|(k, _)| *k == name)
                .map(|(_, v)| v.clone())
        };
        let limit = quantity("resources.limits");
        limit.is_some() && quantity("resources.requests") == limit
    };

    let has_resources = containers().any(|c| {
        entries(c, "resources.requests")
            .chain(entries(c, "resources.limits"))
            .next()
            .is_some()
    });
    if !has_resources {
        "BestEffort"
    } else if containers().all(|c| is_guaranteed(c, "cpu") && is_guaranteed(c, "memory")) {
        "Guaranteed"
    } else {
        "Burstable"
    }
}

/// Copies fields that admission set into an update that leaves them out.
pub(super) fn keep_admitted_fields(live: &Value, pod: &mut Value) {
    for field in [
        "nodeName",
        "serviceAccountName",
        "serviceAccount",
        "tolerations",
        "priority",
        "preemptionPolicy",
    ] {
        let path = format!("spec.{field}");
        let held = at(live, &path);
        if !held.is_null() {
            put_default(pod, &path, held.clone());
        }
    }
}
