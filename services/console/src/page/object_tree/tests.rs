use serde_json::{Value, json};
use task_model::{ObjectRef, Rendered, record::RenderedObject, trial::TrialStep};

use super::*;
use crate::page::tests::status;

fn manifest(kind: &str, name: &str, spec: &Value) -> Value {
    json!({ "kind": kind, "metadata": { "name": name, "namespace": "shop" }, "spec": spec })
}

fn ingress(name: &str, service: &str) -> Value {
    let paths = json!([{ "backend": { "service": { "name": service } } }]);
    manifest(
        "Ingress",
        name,
        &json!({ "rules": [{ "host": "shop.example", "http": { "paths": paths } }] }),
    )
}

fn service(name: &str, app: &str) -> Value {
    manifest("Service", name, &json!({ "selector": { "app": app } }))
}

fn deployment(name: &str) -> Value {
    manifest(
        "Deployment",
        name,
        &json!({ "template": { "metadata": { "labels": { "app": name } } } }),
    )
}

fn autoscaler(name: &str, kind: &str) -> Value {
    manifest(
        "HorizontalPodAutoscaler",
        name,
        &json!({ "scaleTargetRef": { "kind": kind, "name": name } }),
    )
}

fn healthy(manifest: &Value) -> ObjectStatus {
    let read = |pointer| {
        manifest
            .pointer(pointer)
            .and_then(Value::as_str)
            .expect("a text")
            .to_owned()
    };
    let object = ObjectRef {
        namespace: read("/metadata/namespace"),
        api_version: "v1".to_owned(),
        kind: read("/kind"),
        name: read("/metadata/name"),
    };

    ObjectStatus {
        object,
        health: Health::Healthy,
        reason: String::new(),
        message: String::new(),
        since: None,
    }
}

fn read_topology(manifests: &[Value]) -> Topology {
    let render = |manifest: &Value| RenderedObject {
        manifest: manifest.clone(),
        file: String::new(),
        document: 0,
        line: 1,
    };

    Topology::from_manifests(
        1,
        &Rendered {
            objects: manifests.iter().map(render).collect(),
            ..Rendered::default()
        },
    )
}

fn pods_of(workload: &Value, owner: &str, reasons: &[&str]) -> ObjectPods {
    let create_pod = |(number, reason): (usize, &&str)| PodStatus {
        created: None,
        restarts: 0,
        name: format!("pod-{number}"),
        owner: owner.to_owned(),
        ready: reason.is_empty(),
        phase: "Running".to_owned(),
        node: String::new(),
        reason: (*reason).to_owned(),
        message: String::new(),
    };

    ObjectPods {
        status: healthy(workload),
        pods: reasons.iter().enumerate().map(create_pod).collect(),
        events: vec![],
    }
}

fn build(manifests: &[Value], pods: &[ObjectPods]) -> Vec<TreeNode> {
    let task = TaskStatus {
        objects: manifests.iter().map(healthy).collect(),
        ..status("")
    };

    build_trees(&task, &read_topology(manifests), pods)
}

/// Writes trees as `Parent(Child, Child)`.
fn outline(nodes: &[TreeNode]) -> String {
    let mut parts = vec![];
    for node in nodes {
        if node.children.is_empty() {
            parts.push(node.key.format());
        } else {
            parts.push(format!(
                "{}({})",
                node.key.format(),
                outline(&node.children)
            ));
        }
    }

    parts.join(", ")
}

#[test]
fn a_tree_leads_from_the_ingress_to_the_pods_with_the_failing_one_first() {
    let manifests = [
        deployment("web"),
        service("web", "web"),
        ingress("shop", "web"),
        autoscaler("web", "Deployment"),
    ];

    let trees = build(
        &manifests,
        &[pods_of(
            &manifests[0],
            "ReplicaSet/web-1",
            &["", "CrashLoopBackOff"],
        )],
    );

    assert_eq!(
        outline(&trees),
        "Ingress/shop(Service/web(Deployment/web(ReplicaSet/web-1(Pod/pod-1, Pod/pod-0), HorizontalPodAutoscaler/web)))"
    );
    assert_eq!(
        (trees[0].health, trees[0].find_worst_health()),
        (Some(Health::Healthy), Health::Degraded)
    );
    assert_eq!(trees[0].hosts, ["shop.example"]);
}

#[test]
fn an_http_route_leads_only_to_services_in_the_namespaces_that_it_names() {
    let backends = json!([{ "name": "web" }, { "name": "api", "namespace": "other" }, { "name": "api", "kind": "Bucket" }]);
    let route = manifest(
        "HTTPRoute",
        "shop",
        &json!({ "rules": [{ "backendRefs": backends }] }),
    );

    let trees = build(&[route, service("web", "web"), service("api", "api")], &[]);

    assert_eq!(outline(&trees), "HTTPRoute/shop(Service/web), Service/api");
    assert_eq!(trees[0].other_targets.len(), 1);
    assert_eq!(trees[0].other_targets[0].namespace, "other");
}

#[test]
fn a_workload_with_two_services_appears_once_below_the_one_that_has_a_route() {
    let trees = build(
        &[
            deployment("db"),
            service("a-headless", "db"),
            service("db", "db"),
            ingress("db", "db"),
        ],
        &[],
    );

    assert_eq!(
        outline(&trees),
        "Ingress/db(Service/db(Deployment/db)), Service/a-headless"
    );
    assert_eq!(trees[1].other_targets[0].format(), "Deployment/db");
}

#[test]
fn objects_without_connections_are_kept_and_failing_trees_come_first() {
    let settings = manifest("ConfigMap", "settings", &Value::Null);
    let manifests = [
        deployment("worker"),
        settings,
        autoscaler("loop", "HorizontalPodAutoscaler"),
        ingress("shop", "x"),
    ];

    let trees = build(
        &manifests,
        &[pods_of(&manifests[0], "Deployment/worker", &["OOMKilled"])],
    );

    assert_eq!(
        outline(&trees),
        "Deployment/worker(Pod/pod-0), Ingress/shop, ConfigMap/settings, HorizontalPodAutoscaler/loop"
    );
}

#[test]
fn a_failing_pod_is_shown_among_hundreds() {
    let manifests = [deployment("web")];
    let mut reasons = [""; 300];
    reasons[299] = "OOMKilled";

    let trees = build(
        &manifests,
        &[pods_of(&manifests[0], "ReplicaSet/web-1", &reasons)],
    );

    let owner = &trees[0].children[0];
    assert_eq!(owner.message, "299 of 300 pods healthy");
    assert_eq!(
        (owner.children.len(), owner.omitted_pods),
        (MAX_PODS, 300 - MAX_PODS)
    );
    assert_eq!(owner.children[0].reason, "OOMKilled");
}

#[test]
fn a_canary_is_next_to_its_original_although_the_status_has_only_the_copy() {
    let mut original = deployment("web");
    original["metadata"]["annotations"] = json!({ "marea.dev/rollout": "canary" });
    let topology = read_topology(&[original.clone(), service("web", "web")]);
    let objects = vec![healthy(&deployment("web-trial"))];
    let task = TaskStatus {
        objects,
        trial_step: Some(TrialStep::Canary),
        ..status("")
    };

    let trees = build_trees(&task, &topology, &[pods_of(&original, "", &[])]);

    assert_eq!(
        outline(&trees),
        "Service/web(Deployment/web, Deployment/web-trial)"
    );
    assert_eq!(trees[0].health, None);
    assert!(trees[0].children[1].copy_for.is_some());
}

#[test]
fn a_filter_keeps_the_path_to_each_wanted_object() {
    let mut trees = build(
        &[
            deployment("web"),
            deployment("other"),
            service("web", "web"),
        ],
        &[],
    );

    retain_branches(&mut trees, &|node| node.key.format() == "Deployment/web");

    assert_eq!(outline(&trees), "Service/web(Deployment/web)");
}

#[test]
fn nothing_of_a_secret_is_kept_from_the_manifests() {
    let mut secret = manifest("Secret", "login", &Value::Null);
    secret["stringData"] = json!({ "password": "hunter2" });

    assert!(!format!("{:?}", read_topology(&[secret])).contains("hunter2"));
}
