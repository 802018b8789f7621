//! Validates that immutable fields stay unchanged.

use schema::kinds::Kind;
use serde_json::Value;

use crate::{
    failure::Cause,
    json::{at, flag, items, remove, text},
    resource::Resource,
};

pub(super) fn check_unchanged(
    resource: &Resource,
    live: &Value,
    new: &Value,
    causes: &mut Vec<Cause>,
) {
    match resource.id {
        Kind::Deployment => require_same(&["spec.selector"], live, new, causes),
        Kind::StatefulSet => check_stateful_set(live, new, causes),
        Kind::Job => check_job(live, new, causes),
        Kind::Pod => check_pod(live, new, causes),
        Kind::PersistentVolumeClaim => check_claim(live, new, causes),
        Kind::Service => check_service(live, new, causes),
        Kind::ConfigMap => check_frozen(&["data", "binaryData"], live, new, causes),
        Kind::Secret => {
            require_same(&["type"], live, new, causes);
            check_frozen(&["data"], live, new, causes);
        }
        Kind::RoleBinding if at(live, "roleRef") != at(new, "roleRef") => {
            causes.push(Cause::invalid(
                "roleRef",
                at(new, "roleRef"),
                "cannot change roleRef",
            ));
        }
        Kind::DaemonSet | Kind::ReplicaSet => require_same(&["spec.selector"], live, new, causes),
        Kind::CronJob
        | Kind::HorizontalPodAutoscaler
        | Kind::Ingress
        | Kind::NetworkPolicy
        | Kind::PodDisruptionBudget
        | Kind::Role
        | Kind::RoleBinding
        | Kind::ServiceAccount
        | Kind::Other => {}
    }
}

fn require_same(fields: &[&str], live: &Value, new: &Value, causes: &mut Vec<Cause>) {
    let changed = fields
        .iter()
        .filter(|field| at(live, field) != at(new, field));
    causes.extend(changed.map(|field| Cause::immutable(*field, at(new, field))));
}

/// Checks the data of a ConfigMap or Secret with `immutable: true`, which cannot be unset.
fn check_frozen(fields: &[&str], live: &Value, new: &Value, causes: &mut Vec<Cause>) {
    if !flag(live, "immutable") {
        return;
    }
    let why = "field is immutable when `immutable` is set";
    if !flag(new, "immutable") {
        causes.push(Cause::forbidden("immutable", why));
    }
    let changed = fields
        .iter()
        .filter(|field| at(live, field) != at(new, field));
    causes.extend(changed.map(|field| Cause::forbidden(*field, why)));
}

/// Returns both specs without the fields that may change.
fn specs_without(live: &Value, new: &Value, fields: &[&str]) -> (Value, Value) {
    let strip = |o: &Value| {
        let mut spec = at(o, "spec").clone();
        fields
            .iter()
            .for_each(|field| drop(remove(&mut spec, field)));
        spec
    };
    (strip(live), strip(new))
}

fn check_stateful_set(live: &Value, new: &Value, causes: &mut Vec<Cause>) {
    const MUTABLE_FIELDS: [&str; 7] = [
        "replicas",
        "ordinals",
        "template",
        "updateStrategy",
        "revisionHistoryLimit",
        "persistentVolumeClaimRetentionPolicy",
        "minReadySeconds",
    ];
    let (old, new) = specs_without(live, new, &MUTABLE_FIELDS);
    if old != new {
        causes.push(Cause::forbidden(
            "spec",
            "updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', 'updateStrategy', \
             'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are forbidden",
        ));
    }
}

fn check_job(live: &Value, new: &Value, causes: &mut Vec<Cause>) {
    const IMMUTABLE_FIELDS: [&str; 6] = [
        "spec.selector",
        "spec.completionMode",
        "spec.podFailurePolicy",
        "spec.backoffLimitPerIndex",
        "spec.managedBy",
        "spec.successPolicy",
    ];

    if text(live, "spec.completionMode") != "Indexed" {
        require_same(&["spec.completions"], live, new, causes);
    }
    require_same(&IMMUTABLE_FIELDS, live, new, causes);

    // A suspended Job that never started may still change where its pods run.
    let template = |o: &Value| {
        let mut template = at(o, "spec.template").clone();
        if flag(live, "spec.suspend") && text(live, "status.startTime").is_empty() {
            for field in ["nodeSelector", "tolerations", "affinity", "schedulingGates"] {
                remove(&mut template, &format!("spec.{field}"));
            }
            remove(&mut template, "metadata");
        }
        template
    };

    if template(live) != template(new) {
        causes.push(Cause::immutable("spec.template", at(new, "spec.template")));
    }
}

fn check_pod(live: &Value, new: &Value, causes: &mut Vec<Cause>) {
    let gates = |o| items(o, "spec.schedulingGates");
    let has_new_gate = gates(new).iter().any(|gate| !gates(live).contains(gate));

    let strip = |o: &Value| {
        let mut spec = at(o, "spec").clone();
        for field in [
            "activeDeadlineSeconds",
            "terminationGracePeriodSeconds",
            "tolerations",
        ] {
            remove(&mut spec, field);
        }
        if !has_new_gate {
            remove(&mut spec, "schedulingGates");
        }
        for list in ["containers", "initContainers"] {
            crate::json::items_mut(&mut spec, list)
                .iter_mut()
                .for_each(|c| drop(remove(c, "image")));
        }
        spec
    };

    if strip(live) != strip(new) {
        causes.push(Cause::forbidden(
            "spec",
            "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,\
             `spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),\
             `spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)",
        ));
    }
}

fn check_claim(live: &Value, new: &Value, causes: &mut Vec<Cause>) {
    let bound = text(live, "status.phase") == "Bound";
    let free: &[&str] = if bound {
        &["resources", "volumeAttributesClassName", "volumeName"]
    } else {
        &["volumeName"]
    };
    let (old, new) = specs_without(live, new, free);
    if old != new {
        causes.push(Cause::forbidden(
            "spec",
            "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims",
        ));
    }
}

fn check_service(live: &Value, new: &Value, causes: &mut Vec<Cause>) {
    let external = |s: &Value| text(s, "spec.type") == "ExternalName";
    let old = at(live, "spec.clusterIP");
    let ip = at(new, "spec.clusterIP");
    if !external(live) && !external(new) && !old.is_null() && old != ip {
        causes.push(Cause::invalid(
            "spec.clusterIPs[0]",
            &serde_json::json!([ip]),
            "may not change once set",
        ));
    }
}
