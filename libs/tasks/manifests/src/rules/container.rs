//! Validates containers: image, environment, ports and probes.

use std::collections::HashSet;

use super::{
    check_child_syntax, check_optional_syntax, check_port, check_unique, resources, volume,
};
use schema::image::find_image_fault;

use crate::{field::Field, names, report::Report};

/// Kind of a container, named after the list in the pod spec that contains it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContainerKind {
    /// `containers`.
    Main,
    /// `initContainers`.
    Init,
}

/// Checks one container.
pub fn check(
    container: &Field<'_>,
    kind: ContainerKind,
    volumes: &HashSet<&str>,
    report: &mut Report,
) {
    check_child_syntax(container, "name", names::check_label, report);
    check_image(container, report);
    check_environment(container, report);
    check_ports(container, report);
    resources::check(container, report);
    volume::check_mounts(container, volumes, report);

    for probe in ["livenessProbe", "readinessProbe", "startupProbe"] {
        if let Some(probe) = container.get(probe) {
            check_probe(&probe, report);
        }
    }
    for hook in ["postStart", "preStop"] {
        if let Some(hook) = container.get_path(&["lifecycle", hook]) {
            check_handler(&hook, report);
        }
    }

    check_restart_policy(container, kind, report);
    check_privilege(container, report);
    check_profiles(container, report);
}

fn check_image(container: &Field<'_>, report: &mut Report) {
    let field = container.get_or_absent("image");
    match container.text_of("image") {
        None | Some("") => report.error(&field, "missing_field", "a container needs an image"),
        Some(text) if text.trim() != text => {
            report.error(
                &field,
                "image",
                "the image name begins or ends with a space; remove it",
            );
        }
        Some(text) => {
            if let Some(fault) = find_image_fault(text) {
                let message = format!("{} {fault}, so the pods cannot start", report.quote(text));
                report.warn(&field, "image", message);
            }
        }
    }
}

fn check_environment(container: &Field<'_>, report: &mut Report) {
    for variable in container.list("env") {
        check_child_syntax(&variable, "name", names::check_env_var, report);
        let has_value = variable.text_of("value").is_some_and(|v| !v.is_empty());
        if has_value && let Some(from) = variable.get("valueFrom") {
            report.error(
                &from,
                "one_only",
                "`value` and `valueFrom` exclude each other; keep one",
            );
        }

        if let Some(resource) = variable.get_path(&["valueFrom", "resourceFieldRef", "resource"]) {
            volume::check_resource_reference(&resource, report);
        }
        if let Some(path) = variable.get_path(&["valueFrom", "fieldRef", "fieldPath"]) {
            volume::check_field_path(&path, volume::ENVIRONMENT_FIELDS, report);
        }
        for source in ["configMapKeyRef", "secretKeyRef"] {
            let Some(source) = variable.get_path(&["valueFrom", source]) else {
                continue;
            };
            super::check_name_reference(&source, "name", report);
            check_child_syntax(&source, "key", names::check_data_key, report);
        }
    }

    for source in container.list("envFrom") {
        for kind in ["configMapRef", "secretRef"] {
            let Some(reference) = source.get(kind) else {
                continue;
            };
            super::check_name_reference(&reference, "name", report);
        }
    }
}

fn check_ports(container: &Field<'_>, report: &mut Report) {
    let ports = container.list("ports");
    check_unique(&ports, "name", report);
    for port in &ports {
        check_optional_syntax(port, "name", names::check_port_name, report);
    }
}

/// Checks a probe's handler, and settings that only some probes accept.
fn check_probe(probe: &Field<'_>, report: &mut Report) {
    check_handler(probe, report);

    let successes = probe
        .get("successThreshold")
        .filter(|f| f.int().is_some_and(|n| n > 1));
    if let Some(field) = successes.filter(|f| !f.path().contains("readinessProbe")) {
        report.error(
            &field,
            "out_of_range",
            "expected 1 for liveness and startup probes",
        );
    }

    let grace = probe
        .get("terminationGracePeriodSeconds")
        .filter(|f| f.path().contains("readinessProbe"));
    if let Some(field) = grace {
        report.error(
            &field,
            "one_only",
            "a readiness probe does not accept terminationGracePeriodSeconds; remove it",
        );
    }
}

fn check_handler(parent: &Field<'_>, report: &mut Report) {
    for kind in ["httpGet", "tcpSocket"] {
        let Some(get) = parent.get(kind) else {
            continue;
        };
        check_port(&get, "port", report);
        for header in get.list("httpHeaders") {
            check_child_syntax(&header, "name", names::check_header_name, report);
        }
    }
    if let Some(exec) = parent.get("exec").filter(|e| e.list("command").is_empty()) {
        report.error(&exec, "missing_field", "exec needs a command");
    }
}

/// Rejects probes and hooks on init containers, except on sidecars (`restartPolicy: Always`).
fn check_restart_policy(container: &Field<'_>, kind: ContainerKind, report: &mut Report) {
    if kind != ContainerKind::Init || container.text_of("restartPolicy") == Some("Always") {
        return;
    }
    for key in [
        "livenessProbe",
        "readinessProbe",
        "startupProbe",
        "lifecycle",
    ] {
        if let Some(field) = container.get(key) {
            let message = "init containers run to completion and cannot have probes or hooks; remove it, or set restartPolicy: Always";
            report.error(&field, "init_container", message);
        }
    }
}

fn check_privilege(container: &Field<'_>, report: &mut Report) {
    let Some(context) = container.get("securityContext") else {
        return;
    };
    let Some(escalation) = context
        .get("allowPrivilegeEscalation")
        .filter(|f| f.bool() == Some(false))
    else {
        return;
    };
    let added = context
        .get_path(&["capabilities", "add"])
        .is_some_and(|a| a.items().any(|c| c.text() == Some("CAP_SYS_ADMIN")));
    if added || context.bool_of("privileged") == Some(true) {
        let message = "cannot be false if the container is privileged or adds CAP_SYS_ADMIN";
        report.error(&escalation, "one_only", message);
    }
}

/// Checks the security profiles of a pod or container. `localhostProfile` names a profile on the node, and belongs only
/// to the type `Localhost`.
pub fn check_profiles(parent: &Field<'_>, report: &mut Report) {
    for kind in ["seccompProfile", "appArmorProfile"] {
        let Some(profile) = parent.get_path(&["securityContext", kind]) else {
            continue;
        };

        match (profile.text_of("type"), profile.get("localhostProfile")) {
            (Some("Localhost"), None) => {
                let message = "the type Localhost needs localhostProfile; add it";
                report.error(
                    &profile.absent("localhostProfile"),
                    "missing_field",
                    message,
                );
            }
            (Some("RuntimeDefault" | "Unconfined"), Some(name)) => {
                report.error(
                    &name,
                    "one_only",
                    "only the type Localhost uses localhostProfile; remove this field",
                );
            }
            _ => {}
        }
    }
}
