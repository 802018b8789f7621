//! Warnings about Pods and pod templates.

use super::{address, paths, ports, warn_deprecated_annotation};
use crate::{field::Field, report::Report, rules::resources};

/// Deprecated node labels, with a message about the replacement.
const DEPRECATED_NODE_LABELS: [(&str, &str); 8] = [
    (
        "beta.kubernetes.io/arch",
        "deprecated since 1.14; use kubernetes.io/arch",
    ),
    (
        "beta.kubernetes.io/os",
        "deprecated since 1.14; use kubernetes.io/os",
    ),
    (
        "failure-domain.beta.kubernetes.io/region",
        "deprecated since 1.17; use topology.kubernetes.io/region",
    ),
    (
        "failure-domain.beta.kubernetes.io/zone",
        "deprecated since 1.17; use topology.kubernetes.io/zone",
    ),
    (
        "beta.kubernetes.io/instance-type",
        "deprecated since 1.17; use node.kubernetes.io/instance-type",
    ),
    (
        "app.kubernetes.io/created-by",
        "deprecated since 1.9; remove it",
    ),
    (
        "scheduler.alpha.kubernetes.io/preferAvoidPods",
        "deprecated since 1.22; use taints and tolerations",
    ),
    (
        "node-role.kubernetes.io/master",
        "nodes no longer have this label; use node-role.kubernetes.io/control-plane",
    ),
];

/// Annotations without effect, with a message about the replacement.
const INEFFECTIVE_ANNOTATIONS: [(&str, &str); 3] = [
    (
        "scheduler.alpha.kubernetes.io/critical-pod",
        "without effect since 1.16; use spec.priorityClassName",
    ),
    (
        "security.alpha.kubernetes.io/sysctls",
        "without effect since 1.11; use spec.securityContext.sysctls",
    ),
    (
        "security.alpha.kubernetes.io/unsafe-sysctls",
        "without effect since 1.11; use spec.securityContext.sysctls",
    ),
];

/// Volume types whose drivers were removed or disabled, with a message about the replacement.
const REMOVED_VOLUMES: [(&str, &str); 9] = [
    (
        "cephfs",
        "without effect since 1.31; use a PersistentVolumeClaim of the CephFS CSI driver",
    ),
    (
        "flocker",
        "without effect since 1.25; use a PersistentVolumeClaim",
    ),
    (
        "gitRepo",
        "gitRepo volumes are disabled since 1.33; clone in an init container into an emptyDir",
    ),
    (
        "glusterfs",
        "without effect since 1.26; use a PersistentVolumeClaim",
    ),
    (
        "photonPersistentDisk",
        "without effect since 1.16; use a PersistentVolumeClaim",
    ),
    (
        "quobyte",
        "without effect since 1.25; use a PersistentVolumeClaim",
    ),
    (
        "rbd",
        "without effect since 1.31; use a PersistentVolumeClaim of the Ceph RBD CSI driver",
    ),
    (
        "scaleIO",
        "without effect since 1.22; use a PersistentVolumeClaim",
    ),
    (
        "storageos",
        "without effect since 1.25; use a PersistentVolumeClaim",
    ),
];

/// Warns about deprecated, ignored and ambiguous fields of a pod. `template` contains its `metadata` and `spec`.
pub fn check(template: &Field<'_>, report: &mut Report) {
    let Some(spec) = template.get("spec") else {
        return;
    };

    warn_node_labels(&spec, report);
    for (key, message) in INEFFECTIVE_ANNOTATIONS {
        warn_deprecated_annotation(template, key, message, report);
    }
    warn_volumes(&spec, report);
    paths::check(&spec, report);
    warn_pull_secrets(&spec, report);
    warn_addresses(&spec, report);
    warn_selectors(&spec, report);

    let containers = list_containers(&spec);
    for container in &containers {
        warn_fractional_resources(container, report);
        warn_profiles(template, &spec, container, report);
    }
    ports::check(&containers, report);

    if spec
        .get_path(&["securityContext", "seccompProfile"])
        .is_none()
    {
        let message = "without effect since 1.27; use spec.securityContext.seccompProfile";
        warn_deprecated_annotation(
            template,
            "seccomp.security.alpha.kubernetes.io/pod",
            message,
            report,
        );
    }
}

/// Returns all containers, in the order of the API server's checks.
fn list_containers<'n>(spec: &Field<'n>) -> Vec<Field<'n>> {
    ["initContainers", "containers", "ephemeralContainers"]
        .iter()
        .flat_map(|list| spec.list(list))
        .collect()
}

fn warn_node_labels(spec: &Field<'_>, report: &mut Report) {
    for (key, field) in spec.map("nodeSelector") {
        warn_node_label(&field, key, report);
    }

    let affinity = spec.get_path(&["affinity", "nodeAffinity"]);
    let required = affinity
        .as_ref()
        .and_then(|a| a.get("requiredDuringSchedulingIgnoredDuringExecution"));
    let required = required
        .map(|r| r.list("nodeSelectorTerms"))
        .unwrap_or_default();
    let preferred = affinity
        .as_ref()
        .map(|a| a.list("preferredDuringSchedulingIgnoredDuringExecution"))
        .unwrap_or_default();
    let terms = required
        .into_iter()
        .chain(preferred.iter().filter_map(|p| p.get("preference")));
    for key in terms
        .flat_map(|t| t.list("matchExpressions"))
        .filter_map(|e| e.get("key"))
    {
        warn_node_label(&key, key.text().unwrap_or_default(), report);
    }

    for key in spec
        .list("topologySpreadConstraints")
        .iter()
        .filter_map(|c| c.get("topologyKey"))
    {
        warn_node_label(&key, key.text().unwrap_or_default(), report);
    }
}

fn warn_node_label(field: &Field<'_>, label: &str, report: &mut Report) {
    if let Some((_, message)) = DEPRECATED_NODE_LABELS.iter().find(|(old, _)| *old == label) {
        report.warn(field, "deprecated", *message);
    }
}

fn warn_volumes(spec: &Field<'_>, report: &mut Report) {
    for volume in spec.list("volumes") {
        for (source, message) in REMOVED_VOLUMES {
            if let Some(field) = volume.get(source) {
                report.warn(&field, "removed_volume", message);
            }
        }
        if let Some(claim) = volume.get_path(&["ephemeral", "volumeClaimTemplate"]) {
            super::warn_storage(&claim, report);
        }
    }
}

fn warn_pull_secrets(spec: &Field<'_>, report: &mut Report) {
    for secret in spec
        .list("imagePullSecrets")
        .iter()
        .filter(|s| s.text_of("name").unwrap_or_default().is_empty())
    {
        report.warn(
            &secret.get_or_absent("name"),
            "ignored",
            "the name is empty, so no Secret is used; write its name",
        );
    }
}

fn warn_addresses(spec: &Field<'_>, report: &mut Report) {
    let servers = spec
        .get("dnsConfig")
        .map(|c| c.list("nameservers"))
        .unwrap_or_default();
    let aliases = spec.list("hostAliases");
    for field in servers
        .into_iter()
        .chain(aliases.iter().filter_map(|a| a.get("ip")))
    {
        address::check_ip(&field, report);
    }
}

/// Warns about missing label selectors, which match no pods. An empty selector matches all.
fn warn_selectors(spec: &Field<'_>, report: &mut Report) {
    let mut terms = spec.list("topologySpreadConstraints");
    for affinity in ["podAffinity", "podAntiAffinity"]
        .iter()
        .filter_map(|kind| spec.get_path(&["affinity", kind]))
    {
        terms.extend(affinity.list("requiredDuringSchedulingIgnoredDuringExecution"));
        let preferred = affinity.list("preferredDuringSchedulingIgnoredDuringExecution");
        terms.extend(preferred.iter().filter_map(|p| p.get("podAffinityTerm")));
    }
    for term in terms.iter().filter(|t| t.get("labelSelector").is_none()) {
        let message =
            "without a labelSelector, this matches no pods; add one with the pods' labels";
        report.warn(&term.absent("labelSelector"), "ignored", message);
    }
}

/// Warns about memory and ephemeral storage that is not in whole bytes.
fn warn_fractional_resources(container: &Field<'_>, report: &mut Report) {
    for list in ["limits", "requests"] {
        for name in ["memory", "ephemeral-storage"] {
            if let Some(amount) = container.get_path(&["resources", list, name]) {
                warn_fractional_bytes(&amount, report);
            }
        }
    }
}

/// Warns about fractions of a byte. `100m` is a tenth of a byte and usually means `100Mi`.
pub fn warn_fractional_bytes(field: &Field<'_>, report: &mut Report) {
    if resources::parse_amount(field).is_some_and(|amount| !amount.is_whole()) {
        let milli = field.text().and_then(|text| text.strip_suffix('m'));
        let advice = milli.map_or_else(
            || "write whole bytes".to_owned(),
            |n| format!("did you mean {n}Mi?"),
        );
        report.warn(
            field,
            "fraction_of_a_byte",
            format!("the amount is a fraction of a byte: {advice}"),
        );
    }
}

/// Warns about annotations that a field of the container replaces.
fn warn_profiles(
    template: &Field<'_>,
    spec: &Field<'_>,
    container: &Field<'_>,
    report: &mut Report,
) {
    let Some(name) = container.text_of("name") else {
        return;
    };

    let has = |profile: &str| container.get_path(&["securityContext", profile]).is_some();
    if !has("seccompProfile") {
        let key = format!("container.seccomp.security.alpha.kubernetes.io/{name}");
        let message =
            "without effect since 1.27; use the container's securityContext.seccompProfile";
        warn_deprecated_annotation(template, &key, message, report);
    }

    let key = format!("container.apparmor.security.beta.kubernetes.io/{name}");
    let annotation = template
        .get_path(&["metadata", "annotations", &key])
        .and_then(|a| a.text());
    if !has("appArmorProfile") && !annotation.is_some_and(|text| is_profile_of_pod(text, spec)) {
        let message = "deprecated since 1.30; use the container's securityContext.appArmorProfile";
        warn_deprecated_annotation(template, &key, message, report);
    }
}

/// Returns true if an AppArmor annotation names the same profile as the pod's `securityContext`.
fn is_profile_of_pod(annotation: &str, spec: &Field<'_>) -> bool {
    let Some(profile) = spec.get_path(&["securityContext", "appArmorProfile"]) else {
        return false;
    };
    let local = annotation.strip_prefix("localhost/");
    match profile.text_of("type") {
        Some("Unconfined") => annotation == "unconfined",
        Some("RuntimeDefault") => annotation == "runtime/default",
        Some("Localhost") => local.is_some() && local == profile.text_of("localhostProfile"),
        _ => false,
    }
}
