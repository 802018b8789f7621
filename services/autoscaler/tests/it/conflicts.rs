//! Rules next to other autoscalers.

use k8s_openapi::api::autoscaling::v2::HorizontalPodAutoscaler;
use kube::{
    Client,
    api::{Api, PostParams},
};
use serde_json::{Value, json};

use crate::{
    gate::{answering_client, forbidding_client, interrupted_client},
    world::World,
};

/// Path of KEDA's API, which clusters without KEDA do not have.
const KEDA: &str = "/apis/keda.sh/v1alpha1";

async fn create_autoscaler(world: &World) {
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "gateway"});
    let cpu = json!({"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 80}});
    let metrics = json!([{"type": "Resource", "resource": cpu}]);
    let spec =
        json!({"scaleTargetRef": target, "minReplicas": 2, "maxReplicas": 9, "metrics": metrics});
    let autoscaler =
        serde_json::from_value(json!({"metadata": {"name": "by-cpu"}, "spec": spec})).unwrap();
    let api: Api<HorizontalPodAutoscaler> = Api::namespaced(world.client.clone(), &world.namespace);
    api.create(&PostParams::default(), &autoscaler)
        .await
        .unwrap();
}

/// Returns a client for a cluster with KEDA, which has these ScaledObjects.
fn client_with_keda(world: &World, scaled_objects: &Value) -> Client {
    let api = json!({"apiVersion": "v1", "kind": "APIResourceList", "groupVersion": "keda.sh/v1alpha1", "resources": []});
    let list = json!({"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObjectList", "items": scaled_objects});
    let path = format!("{KEDA}/namespaces/{}/scaledobjects", world.namespace);
    answering_client(
        &answering_client(&world.client, KEDA, 200, &api),
        &path,
        200,
        &list,
    )
}

pub async fn a_rule_next_to_a_horizontal_pod_autoscaler_is_refused_with_its_name(world: World) {
    world.deploy(2).await;
    create_autoscaler(&world).await;
    world.metrics.set_load(200.0);
    world.write_rules(&world.rule(""));
    let replica = world.start().await;
    let rule = replica
        .await_json("/scaling/gateway", "a refusal", |rule| {
            rule["problem"].is_string()
        })
        .await;
    let expected = format!(
        "the HorizontalPodAutoscaler `by-cpu` already scales Deployment {}/gateway",
        world.namespace
    );
    assert!(
        rule["problem"].as_str().unwrap().starts_with(&expected),
        "{rule}"
    );
    assert!(
        world
            .await_event("RuleNotApplied")
            .await
            .starts_with(&expected)
    );
    assert_eq!((world.metrics.requests(), world.replicas().await), (0, 2));
}

pub async fn a_rule_next_to_keda_is_refused_even_while_keda_is_paused(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.write_rules(&world.rule(""));
    let metadata = json!({"name": "by-queue", "namespace": world.namespace,
        "annotations": {"autoscaling.keda.sh/paused": "true", "autoscaling.keda.sh/paused-replicas": "2"}});
    let paused = json!({"metadata": metadata, "spec": {"scaleTargetRef": {"name": "gateway"}, "triggers": []}});
    let replica = world
        .start_with(client_with_keda(&world, &json!([paused])))
        .await;
    let rule = replica
        .await_json("/scaling/gateway", "a refusal", |rule| {
            rule["problem"].is_string()
        })
        .await;
    let expected = format!(
        "the ScaledObject `by-queue` already scales Deployment {}/gateway",
        world.namespace
    );
    assert!(
        rule["problem"].as_str().unwrap().starts_with(&expected),
        "{rule}"
    );
    assert_eq!((world.metrics.requests(), world.replicas().await), (0, 2));
}

pub async fn a_scaled_object_is_named_instead_of_its_horizontal_pod_autoscaler(world: World) {
    world.deploy(2).await;
    create_autoscaler(&world).await;
    world.write_rules(&world.rule(""));
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "gateway"});
    let scaled_object = json!({"metadata": {"name": "by-queue", "namespace": world.namespace},
        "spec": {"scaleTargetRef": target, "triggers": []}});
    let replica = world
        .start_with(client_with_keda(&world, &json!([scaled_object])))
        .await;
    let rule = replica
        .await_json("/scaling/gateway", "a refusal", |rule| {
            rule["problem"].is_string()
        })
        .await;
    assert!(
        rule["problem"]
            .as_str()
            .unwrap()
            .starts_with("the ScaledObject `by-queue`"),
        "{rule}"
    );
}

pub async fn only_a_cluster_with_keda_needs_the_right_to_list_scaled_objects(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.write_rules(&world.rule(""));
    let with_keda = forbidding_client(&client_with_keda(&world, &json!([])), "/scaledobjects");
    let replica = world.start_with(with_keda).await;
    let rule = replica
        .await_json("/scaling/gateway", "a refusal", |rule| {
            rule["problem"].is_string()
        })
        .await;
    assert!(
        rule["problem"]
            .as_str()
            .unwrap()
            .contains("the right to list scaledobjects"),
        "{rule}"
    );
    replica.finish().await;
    let absent = json!({"kind": "Status", "message": "404 page not found", "code": 404});
    let without_keda = answering_client(
        &forbidding_client(&world.client, "/scaledobjects"),
        KEDA,
        404,
        &absent,
    );
    let _replica = world.start_with(without_keda).await;
    world.await_replicas(4).await;
}

pub async fn a_rule_waits_until_other_autoscalers_are_known(world: World) {
    world.deploy(2).await;
    create_autoscaler(&world).await;
    world.metrics.set_load(200.0);
    world.write_rules(&world.rule(""));
    let client = interrupted_client(&world.client, "/horizontalpodautoscalers");
    let replica = world.start_with(client).await;
    let is_refused = |rule: &Value| {
        rule["problem"]
            .as_str()
            .is_some_and(|text| text.contains("`by-cpu`"))
    };
    replica
        .await_json("/scaling/gateway", "a refusal", is_refused)
        .await;
    assert_eq!((world.metrics.requests(), world.replicas().await), (0, 2));
}

pub async fn a_rule_is_refused_while_other_autoscalers_cannot_be_listed(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.write_rules(&world.rule(""));
    let replica = world
        .start_with(forbidding_client(
            &world.client,
            "/horizontalpodautoscalers",
        ))
        .await;
    let rule = replica
        .await_json("/scaling/gateway", "a refusal", |rule| {
            rule["problem"].is_string()
        })
        .await;
    let right = format!(
        "the right to list horizontalpodautoscalers in the namespace `{}`",
        world.namespace
    );
    assert!(rule["problem"].as_str().unwrap().contains(&right), "{rule}");
    assert_eq!((world.metrics.requests(), world.replicas().await), (0, 2));
}

pub async fn an_observing_rule_works_next_to_a_horizontal_pod_autoscaler(world: World) {
    world.deploy(2).await;
    create_autoscaler(&world).await;
    world.metrics.set_load(200.0);
    world.write_rules(&world.rule("mode: observe"));
    let replica = world.start().await;
    replica
        .await_json("/scaling/gateway", "a decision", |rule| {
            rule["last_decision"]["to"] == 4
        })
        .await;
    assert_eq!(world.replicas().await, 2);
}
