//! Level `baseline` of the Pod Security Standards, as of 1.35 (`pod-security-admission/policy`).

use super::security::{Pod, forbid};
use crate::{field::Field, report::Report};

const ALLOWED_CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

const SAFE_SYSCTLS: [&str; 12] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.tcp_wmem",
];

const ALLOWED_SELINUX_TYPES: [&str; 5] = [
    "",
    "container_t",
    "container_init_t",
    "container_kvm_t",
    "container_engine_t",
];
const APPARMOR_ANNOTATION_PREFIX: &str = "container.apparmor.security.beta.kubernetes.io/";

pub fn check(pod: &Pod<'_>, report: &mut Report) {
    check_host_namespaces(pod, report);
    check_volumes(pod, report);
    check_security_contexts(pod, report);
    check_app_armor(pod, report);
    check_linux_settings(pod, report);
    for container in &pod.containers {
        check_privileges(container, report);
        check_host_ports(container, report);
        check_probe_hosts(container, report);
    }
}

fn forbid_baseline(field: &Field<'_>, reason: &str, report: &mut Report) {
    forbid(field, "baseline", reason, report);
}

fn check_host_namespaces(pod: &Pod<'_>, report: &mut Report) {
    for key in ["hostNetwork", "hostPID", "hostIPC"] {
        if let Some(field) = pod.spec.get(key).filter(|f| f.bool() == Some(true)) {
            forbid_baseline(
                &field,
                "a pod must not share namespaces with its node; remove it",
                report,
            );
        }
    }

    for field in pod
        .fields_in_contexts(&["windowsOptions", "hostProcess"])
        .filter(|f| f.bool() == Some(true))
    {
        forbid_baseline(
            &field,
            "a container must not run processes on its node; remove it",
            report,
        );
    }
}

fn check_volumes(pod: &Pod<'_>, report: &mut Report) {
    for field in pod
        .spec
        .list("volumes")
        .iter()
        .filter_map(|v| v.get("hostPath"))
    {
        forbid_baseline(
            &field,
            "a pod must not mount files of its node; use an emptyDir, a ConfigMap or a PersistentVolumeClaim",
            report,
        );
    }
}

fn check_privileges(container: &Field<'_>, report: &mut Report) {
    let Some(context) = container.get("securityContext") else {
        return;
    };

    if let Some(field) = context.get("privileged").filter(|f| f.bool() == Some(true)) {
        forbid_baseline(
            &field,
            "containers must not be privileged; remove it",
            report,
        );
    }

    let added = context.get_path(&["capabilities", "add"]);
    for field in added
        .iter()
        .flat_map(|a| a.items())
        .filter(|c| !c.text().is_some_and(|t| ALLOWED_CAPABILITIES.contains(&t)))
    {
        forbid_baseline(
            &field,
            "only default capabilities of the container runtime may be added; remove it",
            report,
        );
    }
}

fn check_host_ports(container: &Field<'_>, report: &mut Report) {
    for port in container.list("ports") {
        if let Some(field) = port.get("hostPort").filter(|f| f.int() != Some(0)) {
            forbid_baseline(
                &field,
                "a container must not use ports of its node; use a Service",
                report,
            );
        }
    }
}

/// Rejects probes and hooks that call another host (since 1.34).
fn check_probe_hosts(container: &Field<'_>, report: &mut Report) {
    let probes: [&[&str]; 5] = [
        &["livenessProbe"],
        &["readinessProbe"],
        &["startupProbe"],
        &["lifecycle", "postStart"],
        &["lifecycle", "preStop"],
    ];

    for handler in probes.iter().filter_map(|path| container.get_path(path)) {
        for host in ["httpGet", "tcpSocket"]
            .iter()
            .filter_map(|kind| handler.get_path(&[kind, "host"]))
        {
            if host.text() != Some("") {
                forbid_baseline(
                    &host,
                    "probes and hooks must call their own pod; remove the host",
                    report,
                );
            }
        }
    }
}

fn check_security_contexts(pod: &Pod<'_>, report: &mut Report) {
    for options in pod.fields_in_contexts(&["seLinuxOptions"]) {
        if let Some(field) = options
            .get("type")
            .filter(|t| !t.text().is_some_and(|t| ALLOWED_SELINUX_TYPES.contains(&t)))
        {
            forbid_baseline(
                &field,
                "expected one of container_t, container_init_t, container_kvm_t, container_engine_t",
                report,
            );
        }

        for field in ["user", "role"]
            .iter()
            .filter_map(|k| options.get(k))
            .filter(|f| f.text() != Some(""))
        {
            forbid_baseline(
                &field,
                "the SELinux user and role must not be set; remove it",
                report,
            );
        }
    }

    for field in pod
        .fields_in_contexts(&["seccompProfile", "type"])
        .filter(|f| f.text() == Some("Unconfined"))
    {
        forbid_baseline(&field, "expected RuntimeDefault or Localhost", report);
    }
}

fn check_linux_settings(pod: &Pod<'_>, report: &mut Report) {
    for field in pod.fields_in_contexts(&["procMount"]) {
        let is_default = matches!(field.text(), Some("Default" | ""));
        if !is_default && !pod.has_user_namespace() {
            forbid_baseline(&field, "expected Default", report);
        }
    }

    let sysctls = pod
        .spec
        .get("securityContext")
        .map(|c| c.list("sysctls"))
        .unwrap_or_default();
    for name in sysctls
        .iter()
        .filter_map(|s| s.get("name"))
        .filter(|n| !n.text().is_some_and(|t| SAFE_SYSCTLS.contains(&t)))
    {
        forbid_baseline(
            &name,
            "this sysctl is unsafe on a shared node; remove it",
            report,
        );
    }
}

fn check_app_armor(pod: &Pod<'_>, report: &mut Report) {
    for field in pod
        .fields_in_contexts(&["appArmorProfile", "type"])
        .filter(|f| f.text() == Some("Unconfined"))
    {
        forbid_baseline(&field, "expected RuntimeDefault or Localhost", report);
    }

    for (key, field) in pod
        .metadata
        .as_ref()
        .map(|m| m.map("annotations"))
        .unwrap_or_default()
    {
        let value = field.text().unwrap_or_default();
        let is_allowed =
            value.is_empty() || value == "runtime/default" || value.starts_with("localhost/");
        if key.starts_with(APPARMOR_ANNOTATION_PREFIX) && !is_allowed {
            forbid_baseline(&field, "expected runtime/default or localhost/…", report);
        }
    }
}
