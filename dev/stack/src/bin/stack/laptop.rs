//! Changes of the manifests with which a laptop shows scaling, and needs no tokens.

use std::{net::SocketAddr, path::Path, time::Duration};

use serde_json::{Value, json};
use stack::{
    SERVICES, StackOptions,
    overlay::{create_secret, leave_out, patch, set_variable},
};

/// Interval of scrapes, rules and autoscalers.
const INTERVAL: Duration = Duration::from_secs(3);
/// Replicas share the cores of one machine, so more would only cost memory.
const MAX_REPLICAS: u32 = 3;
/// Seconds between two changes by one pod, so that people can follow them.
const STEP_SECONDS: u32 = 10;
/// Seconds of less load before a pod is removed.
const WINDOW_SECONDS: u32 = 30;

/// Requests per second and pod. `make load ARGS=--tasks` sends only 3 to 8 votes per second.
const REQUEST_TARGETS: [(&str, u32); 3] = [("ingest", 3), ("entrypoint", 10), ("console", 10)];
/// The same for consumers that also answer requests. It is the second metric of their autoscalers.
const POLLING_TARGETS: [(&str, u32); 2] = [("status-worker", 10), ("tally", 10)];
/// Messages per pod. A consumer that keeps up has only a few.
const QUEUE_TARGETS: [(&str, u32); 4] = [
    ("yaml-manager", 1),
    ("cluster-applier", 1),
    ("status-worker", 2),
    ("tally", 2),
];

/// Roles that an installation grants in the namespaces of its tenants, and their services. The tenant `local` may use
/// every namespace, and has no account of its own.
const TENANT_ROLES: [(&str, &str); 5] = [
    ("marea-runner", "cluster-applier"),
    ("marea-applier", "cluster-applier"),
    ("marea-autoscaler", "autoscaler"),
    ("marea-autoscaler-secrets", "autoscaler"),
    ("marea-versions", "versions"),
];

pub fn choose_options(listen: SocketAddr, programs: &Path) -> StackOptions {
    let with_access: Vec<&str> = SERVICES
        .into_iter()
        .filter(|service| *service != "console")
        .collect();
    let mut patches = vec![
        // Nothing would run in the pods of the servers.
        leave_out("StatefulSet", ""),
        leave_out("Deployment", "marea.dev/part!=service"),
        set_variable(&with_access.join("|"), "MAREA_ACCESS", "local"),
        set_variable("cluster-applier", "MAREA_WATCH_NAMESPACES", ""),
        set_variable("autoscaler", "MAREA_SCALING_NAMESPACES", ""),
        set_variable(
            "versions",
            "MAREA_ENVIRONMENT_NAMESPACES",
            "dev=marea+default",
        ),
    ];
    patches.extend(list_autoscaler_patches());

    let key = format!(
        "{:032x}{:032x}",
        rand::random::<u128>(),
        rand::random::<u128>()
    );
    let mut objects = vec![create_secret("marea-keys", "secrets-key", &key)];
    objects.extend(TENANT_ROLES.map(|(role, service)| grant_everywhere(role, service)));

    StackOptions {
        listen,
        programs: programs.to_owned(),
        autoscaler_period: INTERVAL,
        metrics_interval: Some(INTERVAL),
        scales_without_backlog: true,
        patches,
        objects,
    }
}

fn list_autoscaler_patches() -> Vec<Value> {
    let step = json!([{"type": "Pods", "value": 1, "periodSeconds": STEP_SECONDS}]);
    let limits = json!([
        {"op": "replace", "path": "/spec/maxReplicas", "value": MAX_REPLICAS},
        {"op": "replace", "path": "/spec/behavior/scaleUp/policies", "value": step},
        {"op": "replace", "path": "/spec/behavior/scaleDown/policies", "value": step},
        {"op": "replace", "path": "/spec/behavior/scaleDown/stabilizationWindowSeconds", "value": WINDOW_SECONDS},
    ]);

    let mut patches = vec![patch("HorizontalPodAutoscaler", ".*", &limits)];
    patches.extend(REQUEST_TARGETS.map(|(service, target)| set_target(service, 0, "pods", target)));
    patches
        .extend(QUEUE_TARGETS.map(|(service, target)| set_target(service, 0, "external", target)));
    patches.extend(POLLING_TARGETS.map(|(service, target)| set_target(service, 1, "pods", target)));
    patches
}

fn set_target(service: &str, position: usize, metric_type: &str, target: u32) -> Value {
    let path = format!("/spec/metrics/{position}/{metric_type}/target/averageValue");
    patch(
        "HorizontalPodAutoscaler",
        service,
        &json!([{"op": "replace", "path": path, "value": target.to_string()}]),
    )
}

fn grant_everywhere(role: &str, service: &str) -> Value {
    json!({
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "ClusterRoleBinding",
        "metadata": {"name": format!("{role}-local")},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role},
        "subjects": [{"kind": "ServiceAccount", "name": service, "namespace": "marea"}],
    })
}
