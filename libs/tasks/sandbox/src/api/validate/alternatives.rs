//! Alternatives of which a pod may set only one: volume types, and actions of a probe or hook.

use serde_json::Value;

use crate::{
    failure::Cause,
    json::{at, items},
};

/// Volume types, in the order in which the API server checks them.
const VOLUME_TYPES: [&str; 12] = [
    "emptyDir",
    "hostPath",
    "secret",
    "nfs",
    "iscsi",
    "persistentVolumeClaim",
    "downwardAPI",
    "configMap",
    "projected",
    "csi",
    "ephemeral",
    "image",
];
/// Actions of a probe or hook, in the same order.
const ACTIONS: [&str; 5] = ["exec", "httpGet", "tcpSocket", "grpc", "sleep"];
/// Probes and hooks of a container.
const PROBES_AND_HOOKS: [&str; 5] = [
    "livenessProbe",
    "readinessProbe",
    "startupProbe",
    "lifecycle.postStart",
    "lifecycle.preStop",
];

/// Reports every alternative after the first.
pub(super) fn check_alternatives(pod: &Value, prefix: &str, causes: &mut Vec<Cause>) {
    for (index, volume) in items(pod, "spec.volumes").iter().enumerate() {
        allow_one(
            volume,
            &format!("{prefix}spec.volumes[{index}]"),
            &VOLUME_TYPES,
            "volume",
            causes,
        );
    }
    for list in ["initContainers", "containers"] {
        for (index, container) in items(pod, &format!("spec.{list}")).iter().enumerate() {
            for handled in PROBES_AND_HOOKS {
                let field = format!("{prefix}spec.{list}[{index}].{handled}");
                allow_one(at(container, handled), &field, &ACTIONS, "handler", causes);
            }
        }
    }
}

fn allow_one(
    object: &Value,
    field: &str,
    alternatives: &[&str],
    group: &str,
    causes: &mut Vec<Cause>,
) {
    let set = alternatives
        .iter()
        .filter(|alternative| !at(object, alternative).is_null());
    causes.extend(set.skip(1).map(|alternative| {
        Cause::forbidden(
            format!("{field}.{alternative}"),
            &format!("may not specify more than 1 {group} type"),
        )
    }));
}
