//! Level `restricted` of the Pod Security Standards, as of 1.35, in addition to `baseline`.

use super::security::{Pod, forbid};
use crate::{defaults::Defaults, field::Field, report::Report};

const ALLOWED_VOLUMES: [&str; 9] = [
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "image",
    "persistentVolumeClaim",
    "projected",
    "secret",
];

/// Settings that `restricted` requires and a pod does not have. Settings that contradict the policy are errors instead.
#[derive(Debug, Default)]
pub struct MissingSettings {
    /// `runAsNonRoot: true` on the pod.
    pub non_root: bool,
    /// `seccompProfile: RuntimeDefault` on the pod.
    pub seccomp: bool,
    /// `allowPrivilegeEscalation: false`, for each container.
    pub escalation: Vec<bool>,
    /// `capabilities: {drop: [ALL]}`, for each container.
    pub drop_all: Vec<bool>,
}

impl MissingSettings {
    /// Finds the missing settings of a pod. Containers have the order of [`Pod::containers`].
    pub fn of(pod: &Pod<'_>) -> Self {
        let has = |parent: &Field<'_>, path: &[&str]| {
            parent
                .get("securityContext")
                .and_then(|context| context.get_path(path))
                .is_some()
        };
        // The setting of the pod applies to all containers that have none of their own.
        let pod_lacks =
            |path: &[&str]| !has(&pod.spec, path) && !pod.containers.iter().all(|c| has(c, path));
        let containers_lack = |path: &[&str]| {
            pod.containers
                .iter()
                .map(|c| !pod.is_windows() && !has(c, path))
                .collect::<Vec<_>>()
        };

        Self {
            non_root: !pod.has_user_namespace() && pod_lacks(&["runAsNonRoot"]),
            seccomp: !pod.is_windows() && pod_lacks(&["seccompProfile"]),
            escalation: containers_lack(&["allowPrivilegeEscalation"]),
            drop_all: containers_lack(&["capabilities", "drop"]),
        }
    }
}

pub fn check(pod: &Pod<'_>, defaults: Defaults, report: &mut Report) {
    check_volumes(pod, report);
    check_users(pod, report);
    for field in pod
        .fields_in_contexts(&["procMount"])
        .filter(|f| !matches!(f.text(), Some("Default" | "")))
    {
        forbid_restricted(&field, "expected Default", report);
    }
    if !pod.is_windows() {
        pod.containers
            .iter()
            .for_each(|c| check_container(c, report));
    }
    if defaults == Defaults::Omit {
        report_missing(pod, &MissingSettings::of(pod), report);
    }
}

fn forbid_restricted(field: &Field<'_>, reason: &str, report: &mut Report) {
    forbid(field, "restricted", reason, report);
}

fn check_volumes(pod: &Pod<'_>, report: &mut Report) {
    for volume in pod.spec.list("volumes") {
        let other = volume
            .entries()
            .find(|(key, f)| *key != "name" && !ALLOWED_VOLUMES.contains(key) && !f.node.is_null());
        // `baseline` already rejects host paths.
        if let Some((_, field)) = other.filter(|(key, _)| *key != "hostPath") {
            forbid_restricted(
                &field,
                "this volume type is not allowed; use a PersistentVolumeClaim",
                report,
            );
        }
    }
}

fn check_users(pod: &Pod<'_>, report: &mut Report) {
    if pod.has_user_namespace() {
        return;
    }

    for field in pod
        .fields_in_contexts(&["runAsNonRoot"])
        .filter(|f| f.bool() == Some(false))
    {
        forbid_restricted(
            &field,
            "containers must not run as root; remove it or set true",
            report,
        );
    }

    for field in pod
        .fields_in_contexts(&["runAsUser"])
        .filter(|f| f.int() == Some(0))
    {
        forbid_restricted(
            &field,
            "containers must not run as root; set a user id other than 0",
            report,
        );
    }
}

fn check_container(container: &Field<'_>, report: &mut Report) {
    let Some(context) = container.get("securityContext") else {
        return;
    };

    if let Some(field) = context
        .get("allowPrivilegeEscalation")
        .filter(|f| f.bool() != Some(false))
    {
        forbid_restricted(&field, "expected false", report);
    }

    let Some(capabilities) = context.get("capabilities") else {
        return;
    };
    if let Some(drop) = capabilities
        .get("drop")
        .filter(|d| !d.items().any(|c| c.text() == Some("ALL")))
    {
        forbid_restricted(
            &drop,
            "expected [ALL]; list capabilities that are needed under add",
            report,
        );
    }

    for added in capabilities
        .list("add")
        .iter()
        .filter(|c| c.text() != Some("NET_BIND_SERVICE"))
    {
        forbid_restricted(added, "only NET_BIND_SERVICE may be added", report);
    }
}

fn report_missing(pod: &Pod<'_>, missing: &MissingSettings, report: &mut Report) {
    let context = pod
        .spec
        .get("securityContext")
        .unwrap_or_else(|| pod.spec.absent("securityContext"));

    if missing.non_root {
        forbid_restricted(
            &context.absent("runAsNonRoot"),
            "add runAsNonRoot: true",
            report,
        );
    }
    if missing.seccomp {
        forbid_restricted(
            &context.absent("seccompProfile"),
            "add seccompProfile: {type: RuntimeDefault}",
            report,
        );
    }

    for (i, container) in pod.containers.iter().enumerate() {
        let context = container.get_or_absent("securityContext");
        if missing.escalation[i] {
            forbid_restricted(
                &context.absent("allowPrivilegeEscalation"),
                "add allowPrivilegeEscalation: false",
                report,
            );
        }
        if missing.drop_all[i] {
            forbid_restricted(
                &context.absent("capabilities"),
                "add capabilities: {drop: [ALL]}",
                report,
            );
        }
    }
}
