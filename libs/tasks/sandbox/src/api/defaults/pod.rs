//! Defaults of pods and pod templates.

use serde_json::{Value, json};

use super::default_number;
use crate::json::{as_map, at, entries, flag, get_or_insert, items_mut, put, put_default, text};

/// Sets the defaults of a pod: those of a template, and some more.
pub(super) fn set_pod_defaults(object: &mut Value) {
    set_pod_spec_defaults(object, "spec");
    put_default(object, "spec.enableServiceLinks", true);
    let uses_host_network = flag(object, "spec.hostNetwork");
    for list in ["spec.containers", "spec.initContainers"] {
        for container in items_mut(object, list) {
            copy_limits_to_requests(container);
            if uses_host_network {
                items_mut(container, "ports")
                    .iter_mut()
                    .for_each(default_host_port);
            }
        }
    }
}

fn default_host_port(port: &mut Value) {
    let number = at(port, "containerPort").clone();
    put_default(port, "hostPort", number);
}

/// Copies each limit that has no request into the requests.
fn copy_limits_to_requests(container: &mut Value) {
    let limits: Vec<(String, Value)> = entries(container, "resources.limits")
        .map(|(k, v)| (k.clone(), v.clone()))
        .collect();
    for (name, limit) in limits {
        as_map(get_or_insert(container, "resources.requests"))
            .entry(name)
            .or_insert(limit);
    }
}

/// Sets the defaults of the pod spec at `path`, in a pod or a template.
pub(super) fn set_pod_spec_defaults(object: &mut Value, path: &str) {
    let spec = get_or_insert(object, path);
    put_default(spec, "dnsPolicy", "ClusterFirst");
    put_default(spec, "restartPolicy", "Always");
    put_default(spec, "securityContext", json!({}));
    put_default(spec, "terminationGracePeriodSeconds", 30);
    put_default(spec, "schedulerName", "default-scheduler");

    // `serviceAccount` is the deprecated name of the same field.
    let account = at(spec, "serviceAccountName").clone();
    let account = if account.is_null() {
        at(spec, "serviceAccount").clone()
    } else {
        account
    };
    if !account.is_null() {
        put(spec, "serviceAccountName", account.clone());
        put(spec, "serviceAccount", account);
    }

    for list in ["containers", "initContainers", "ephemeralContainers"] {
        items_mut(spec, list)
            .iter_mut()
            .for_each(set_container_defaults);
    }
    items_mut(spec, "volumes")
        .iter_mut()
        .for_each(set_volume_defaults);
}

fn set_container_defaults(container: &mut Value) {
    put_default(
        container,
        "imagePullPolicy",
        pull_policy(text(container, "image")),
    );
    put_default(container, "terminationMessagePath", "/dev/termination-log");
    put_default(container, "terminationMessagePolicy", "File");
    put_default(container, "resources", json!({}));

    items_mut(container, "ports")
        .iter_mut()
        .for_each(|port| put_default(port, "protocol", "TCP"));
    for env in items_mut(container, "env") {
        if at(env, "valueFrom.fieldRef").is_object() {
            put_default(env, "valueFrom.fieldRef.apiVersion", "v1");
        }
    }

    for name in ["livenessProbe", "readinessProbe", "startupProbe"] {
        if at(container, name).is_object() {
            set_probe_defaults(get_or_insert(container, name));
        }
    }
    for hook in ["postStart", "preStop"] {
        if at(container, &format!("lifecycle.{hook}.httpGet")).is_object() {
            set_http_get_defaults(get_or_insert(
                container,
                &format!("lifecycle.{hook}.httpGet"),
            ));
        }
    }
}

/// Returns the default pull policy: images without a tag, or with `latest`, are always pulled.
fn pull_policy(image: &str) -> &'static str {
    let last = image.rsplit('/').next().unwrap_or_default();
    let always =
        !image.contains('@') && last.split_once(':').is_none_or(|(_, tag)| tag == "latest");
    if always { "Always" } else { "IfNotPresent" }
}

fn set_http_get_defaults(action: &mut Value) {
    put_default(action, "path", "/");
    put_default(action, "scheme", "HTTP");
}

fn set_probe_defaults(probe: &mut Value) {
    default_number(probe, "timeoutSeconds", 1);
    default_number(probe, "periodSeconds", 10);
    default_number(probe, "successThreshold", 1);
    default_number(probe, "failureThreshold", 3);
    if at(probe, "httpGet").is_object() {
        set_http_get_defaults(get_or_insert(probe, "httpGet"));
    }
    if at(probe, "grpc").is_object() {
        put_default(probe, "grpc.service", "");
    }
}

fn set_volume_defaults(volume: &mut Value) {
    if volume.as_object().is_some_and(|v| v.len() == 1) {
        put_default(volume, "emptyDir", json!({}));
    }

    for source in ["secret", "configMap", "downwardAPI", "projected"] {
        if at(volume, source).is_object() {
            put_default(get_or_insert(volume, source), "defaultMode", 0o644);
        }
    }
    if at(volume, "hostPath").is_object() {
        put_default(volume, "hostPath.type", "");
    }

    for source in items_mut(volume, "projected.sources") {
        if at(source, "serviceAccountToken").is_object() {
            put_default(source, "serviceAccountToken.expirationSeconds", 3600);
        }
        set_field_ref_defaults(source, "downwardAPI.items");
    }
    set_field_ref_defaults(volume, "downwardAPI.items");

    if at(volume, "ephemeral.volumeClaimTemplate").is_object() {
        put_default(
            volume,
            "ephemeral.volumeClaimTemplate.spec.volumeMode",
            "Filesystem",
        );
    }
}

fn set_field_ref_defaults(value: &mut Value, path: &str) {
    for item in items_mut(value, path) {
        if at(item, "fieldRef").is_object() {
            put_default(item, "fieldRef.apiVersion", "v1");
        }
    }
}
