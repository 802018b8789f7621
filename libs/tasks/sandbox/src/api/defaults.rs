//! Defaults that the API server of release 1.35 sets, by kind.

mod pod;
mod workload;

use schema::kinds::Kind;
use serde_json::{Value, json};

use crate::{
    json::{at, get_or_insert, int, items, items_mut, put, put_default, remove, text},
    resource::Resource,
};

/// Sets the default of every field that an object leaves out.
pub(super) fn set_defaults(resource: &Resource, object: &mut Value) {
    if let Some(template) = resource.template.filter(|path| !path.is_empty()) {
        workload::set_template_defaults(template, object);
    }

    match resource.id {
        Kind::Pod => pod::set_pod_defaults(object),
        Kind::Deployment => workload::set_deployment_defaults(object),
        Kind::StatefulSet => workload::set_stateful_set_defaults(object),
        Kind::Job => workload::set_job_defaults(object),
        Kind::CronJob => workload::set_cron_job_defaults(object),
        Kind::Service => set_service_defaults(object),
        Kind::Secret => put_default(object, "type", "Opaque"),
        Kind::PersistentVolumeClaim => set_claim_defaults(object),
        Kind::HorizontalPodAutoscaler => set_autoscaler_defaults(object),
        Kind::NetworkPolicy => set_network_policy_defaults(object),
        Kind::RoleBinding => set_role_binding_defaults(object),
        Kind::Other if resource.is("Namespace") => set_namespace_defaults(object),
        Kind::DaemonSet => workload::set_daemon_set_defaults(object),
        Kind::ReplicaSet => put_default(object, "spec.replicas", 1),
        Kind::ConfigMap
        | Kind::Ingress
        | Kind::PodDisruptionBudget
        | Kind::Role
        | Kind::ServiceAccount
        | Kind::Other => {}
    }
}

fn set_namespace_defaults(object: &mut Value) {
    let name = text(object, "metadata.name").to_owned();
    // The label's key contains dots, so a path cannot address it.
    crate::json::as_map(get_or_insert(object, "metadata.labels"))
        .insert("kubernetes.io/metadata.name".to_owned(), name.into());
    put_default(object, "status.phase", "Active");
}

/// Sets the defaults of a volume claim, or of a StatefulSet's claim template.
pub(super) fn set_claim_defaults(object: &mut Value) {
    put_default(object, "spec.volumeMode", "Filesystem");
    put_default(object, "status.phase", "Pending");
}

fn set_service_defaults(object: &mut Value) {
    put_default(object, "spec.sessionAffinity", "None");
    put_default(object, "spec.type", "ClusterIP");
    if text(object, "spec.sessionAffinity") == "ClientIP" {
        put_default(
            object,
            "spec.sessionAffinityConfig.clientIP.timeoutSeconds",
            10800,
        );
    } else {
        remove(object, "spec.sessionAffinityConfig");
    }

    for port in items_mut(object, "spec.ports") {
        put_default(port, "protocol", "TCP");
        let target = at(port, "targetPort");
        if target.is_null() || target == 0 || target == "" {
            *get_or_insert(port, "targetPort") = at(port, "port").clone();
        }
    }

    let kind = text(object, "spec.type").to_owned();
    let is_external = matches!(&*kind, "NodePort" | "LoadBalancer")
        || !items(object, "spec.externalIPs").is_empty();
    if is_external && kind != "ExternalName" {
        put_default(object, "spec.externalTrafficPolicy", "Cluster");
    }
    if kind != "ExternalName" {
        put_default(object, "spec.internalTrafficPolicy", "Cluster");
    }
    if kind == "LoadBalancer" {
        put_default(object, "spec.allocateLoadBalancerNodePorts", true);
    }

    put_default(object, "status.loadBalancer", json!({}));
}

fn set_autoscaler_defaults(object: &mut Value) {
    put_default(object, "spec.minReplicas", 1);
    if items(object, "spec.metrics").is_empty() {
        let target = json!({"type": "Utilization", "averageUtilization": 80});
        put(
            object,
            "spec.metrics",
            json!([{"type": "Resource", "resource": {"name": "cpu", "target": target}}]),
        );
    }

    if at(object, "spec.behavior").is_object() {
        let percent = json!({"type": "Percent", "value": 100, "periodSeconds": 15});
        let pods = json!({"type": "Pods", "value": 4, "periodSeconds": 15});
        put_default(
            object,
            "spec.behavior.scaleUp.stabilizationWindowSeconds",
            0,
        );
        put_default(
            object,
            "spec.behavior.scaleUp.policies",
            json!([pods, percent.clone()]),
        );
        put_default(object, "spec.behavior.scaleDown.policies", json!([percent]));
        put_default(object, "spec.behavior.scaleUp.selectPolicy", "Max");
        put_default(object, "spec.behavior.scaleDown.selectPolicy", "Max");
    }

    put_default(object, "status.desiredReplicas", 0);
}

fn set_network_policy_defaults(object: &mut Value) {
    if items(object, "spec.policyTypes").is_empty() {
        let egress = !items(object, "spec.egress").is_empty();
        put(
            object,
            "spec.policyTypes",
            if egress {
                json!(["Ingress", "Egress"])
            } else {
                json!(["Ingress"])
            },
        );
    }

    for direction in ["spec.ingress", "spec.egress"] {
        for rule in items_mut(object, direction) {
            items_mut(rule, "ports")
                .iter_mut()
                .for_each(|port| put_default(port, "protocol", "TCP"));
        }
    }
}

fn set_role_binding_defaults(object: &mut Value) {
    let group = "rbac.authorization.k8s.io";
    put_default(object, "roleRef.apiGroup", group);
    for subject in items_mut(object, "subjects") {
        if matches!(text(subject, "kind"), "User" | "Group") {
            put_default(subject, "apiGroup", group);
        }
    }
}

/// Sets a number that is absent or zero.
fn default_number(object: &mut Value, path: &str, value: i64) {
    if int(object, path, 0) == 0 {
        put(object, path, value);
    }
}
