//! Mutually exclusive fields, where the API server set a default for one of them.

use http::Method;
use serde_json::{Value, json};
use task_model::{Options, api::ChangeKind};

use crate::harness::{Harness, deployment, pod_template};

const APPS: &str = "/apis/apps/v1";

/// Plans and applies the manifests in turn. Returns the live spec after each.
async fn apply_in_turn(
    harness: &Harness,
    root: &str,
    item: &str,
    manifests: &[&Value],
) -> Vec<Value> {
    let mut all = vec![];
    for manifest in manifests {
        let rendered = harness.rendered([(*manifest).clone()]);
        let plan = harness
            .session()
            .plan(&rendered, &[], &Options::default())
            .await
            .unwrap();
        assert!(
            plan.problems
                .iter()
                .all(|problem| problem.code == "missing_reference"),
            "{:?}",
            plan.problems
        );
        assert_ne!(plan.changes[0].change, ChangeKind::Unchanged, "{manifest}");
        harness.apply([(*manifest).clone()]).await;
        all.push(harness.get(root, item).await.unwrap()["spec"].clone());
    }
    all
}

pub async fn a_deployment_switches_to_recreate_and_back(harness: Harness) {
    let rolling = deployment("web", Some(1));
    let mut recreate = rolling.clone();
    recreate["spec"]["strategy"] = json!({"type": "Recreate"});
    let live = apply_in_turn(
        &harness,
        APPS,
        "deployments/web",
        &[&rolling, &recreate, &rolling],
    )
    .await;
    assert_eq!(live[1]["strategy"], json!({"type": "Recreate"}));
    assert_eq!(live[2]["strategy"], live[0]["strategy"]);
    // A repeated apply changes nothing.
    let rendered = harness.rendered([rolling]);
    let plan = harness
        .session()
        .plan(&rendered, &[], &Options::default())
        .await
        .unwrap();
    assert_eq!(plan.changes[0].change, ChangeKind::Unchanged, "{plan:?}");
}

pub async fn a_stateful_set_switches_to_on_delete_and_back(harness: Harness) {
    let rolling = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"},
        "spec": {"serviceName": "db", "selector": {"matchLabels": {"app": "db"}}, "template": pod_template("db")}});
    let mut by_hand = rolling.clone();
    by_hand["spec"]["updateStrategy"] = json!({"type": "OnDelete"});
    let live = apply_in_turn(
        &harness,
        APPS,
        "statefulsets/db",
        &[&rolling, &by_hand, &rolling],
    )
    .await;
    assert_eq!(live[1]["updateStrategy"], json!({"type": "OnDelete"}));
    assert_eq!(live[2]["updateStrategy"], live[0]["updateStrategy"]);
}

/// Applies a Deployment with each volume in turn. Returns the live volume after each.
async fn apply_volumes(harness: &Harness, sources: &[Value]) -> Vec<Value> {
    let with = |source: &Value| {
        let mut one = deployment("web", Some(1));
        let mut volume = source.clone();
        volume["name"] = json!("v");
        one["spec"]["template"]["spec"]["volumes"] = json!([volume]);
        one
    };
    let all: Vec<_> = sources.iter().map(with).collect();
    let live = apply_in_turn(
        harness,
        APPS,
        "deployments/web",
        &all.iter().collect::<Vec<_>>(),
    )
    .await;
    live.iter()
        .map(|spec| spec["template"]["spec"]["volumes"][0].clone())
        .collect()
}

pub async fn a_volume_without_a_source_gets_one(harness: Harness) {
    let (none, map) = (json!({}), json!({"configMap": {"name": "a"}}));
    let secret = json!({"secret": {"secretName": "a"}});
    let live = apply_volumes(&harness, &[none.clone(), map, secret, none]).await;
    let sources = ["emptyDir", "configMap", "secret", "emptyDir"];
    for (volume, source) in live.iter().zip(sources) {
        assert!(
            volume.as_object().unwrap().len() == 2 && volume.get(source).is_some(),
            "{volume} is not {source}"
        );
    }
}

pub async fn a_probe_changes_its_handler(harness: Harness) {
    let with = |handler: Value| {
        let mut one = deployment("web", Some(1));
        one["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = handler;
        one
    };
    let http = with(json!({"httpGet": {"port": 80}}));
    let (tcp, grpc) = (
        with(json!({"tcpSocket": {"port": 80}})),
        with(json!({"grpc": {"port": 80}})),
    );
    let live = apply_in_turn(
        &harness,
        APPS,
        "deployments/web",
        &[&http, &tcp, &grpc, &http],
    )
    .await;
    let probe = |spec: &Value| spec["template"]["spec"]["containers"][0]["readinessProbe"].clone();
    assert!(
        probe(&live[1]).get("httpGet").is_none() && probe(&live[3]).get("grpc").is_none(),
        "{live:?}"
    );
}

pub async fn a_variable_changes_its_source(harness: Harness) {
    let with = |mut variable: Value| {
        variable["name"] = json!("V");
        let mut one = deployment("web", Some(1));
        one["spec"]["template"]["spec"]["containers"][0]["env"] = json!([variable]);
        one
    };
    let field = with(json!({"valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}));
    let key = with(json!({"valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}));
    let plain = with(json!({"value": "x"}));
    let live = apply_in_turn(
        &harness,
        APPS,
        "deployments/web",
        &[&field, &key, &plain, &field],
    )
    .await;
    assert_eq!(
        live[2]["template"]["spec"]["containers"][0]["env"],
        json!([{"name": "V", "value": "x"}])
    );
}

pub async fn a_service_changes_its_type(harness: Harness) {
    let with = |spec: Value| json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec});
    let (selector, port) = (json!({"app": "web"}), |port: u32| json!([{"port": port}]));
    let inside = with(json!({"selector": selector, "ports": port(80)}));
    let outside = with(json!({"type": "LoadBalancer", "selector": selector, "ports": port(80)}));
    let node = with(json!({"type": "NodePort", "selector": selector, "ports": port(81)}));
    let elsewhere = with(json!({"type": "ExternalName", "externalName": "example.org"}));
    let steps = [
        &outside, &inside, &node, &inside, &elsewhere, &inside, &outside, &elsewhere, &node,
    ];
    let live = apply_in_turn(&harness, "/api/v1", "services/web", &steps).await;
    assert!(live[1]["ports"][0].get("nodePort").is_none(), "{}", live[1]);
    assert!(
        live[4].get("clusterIP").is_none_or(|ip| ip == ""),
        "{}",
        live[4]
    );
}

pub async fn rules_added_to_a_network_policy_take_effect(harness: Harness) {
    let with = |spec: Value| json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "own"}, "spec": spec});
    let inward = with(json!({"podSelector": {}, "ingress": [{}]}));
    let both = with(json!({"podSelector": {}, "ingress": [{}], "egress": [{}]}));
    let live = apply_in_turn(
        &harness,
        "/apis/networking.k8s.io/v1",
        "networkpolicies/own",
        &[&inward, &both, &inward],
    )
    .await;
    let types: Vec<_> = live
        .iter()
        .map(|spec| spec["policyTypes"].to_string())
        .collect();
    assert_eq!(
        types,
        [
            r#"["Ingress"]"#,
            r#"["Ingress","Egress"]"#,
            r#"["Ingress"]"#
        ]
    );
}

pub async fn fields_of_other_managers_are_not_cleared(harness: Harness) {
    let rolling = deployment("web", Some(1));
    harness.apply([rolling.clone()]).await;
    let theirs = json!({"spec": {"strategy": {"rollingUpdate": {"maxSurge": 3}}}});
    harness
        .send(
            Method::PATCH,
            &format!(
                "{}?fieldManager=somebody",
                harness.path(APPS, "deployments/web")
            ),
            &theirs,
        )
        .await;
    let mut recreate = rolling;
    recreate["spec"]["strategy"] = json!({"type": "Recreate"});
    let problems = harness.expect_refusal([recreate]).await;
    assert_eq!(
        problems[0].field, "spec.strategy.rollingUpdate",
        "{problems:?}"
    );
    let live = harness.get(APPS, "deployments/web").await.unwrap();
    assert_eq!(live["spec"]["strategy"]["rollingUpdate"]["maxSurge"], 3);
}
