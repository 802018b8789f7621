//! Rules of tenants in ConfigMaps.

use std::sync::atomic::Ordering::SeqCst;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Api, Patch, PatchParams, PostParams};
use serde_json::{Value, json};

use crate::{
    claims::await_claim,
    gate::{forbidding_client, interrupted_client, revocable_client},
    world::World,
};

fn rule_maps(world: &World) -> Api<ConfigMap> {
    Api::namespaced(world.client.clone(), &world.namespace)
}

pub async fn create_rules(world: &World, name: &str, text: String) {
    let labels = json!({"marea.dev/scaling-rules": "true"});
    let map = json!({"metadata": {"name": name, "labels": labels}, "data": {"rules.yaml": text}});
    rule_maps(world)
        .create(
            &PostParams::default(),
            &serde_json::from_value(map).unwrap(),
        )
        .await
        .unwrap();
}

pub async fn a_tenant_scales_only_its_own_namespace(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.write_rules("[]");
    let own = format!("rules: {}\n", world.rule(""));
    create_rules(
        &world,
        "foreign",
        own.replace(&world.namespace, "kube-system"),
    )
    .await;
    create_rules(&world, "own", own).await;
    let replica = world.start().await;
    world.await_replicas(4).await;
    let all = replica
        .await_json("/scaling", "the rules", |all| all["rules"][0].is_object())
        .await;
    let names: Vec<&Value> = all["rules"]
        .as_array()
        .unwrap()
        .iter()
        .map(|rule| &rule["name"])
        .collect();
    assert_eq!(names, [&json!(format!("{}/gateway", world.namespace))]);
    let problem = &all["problems"][0];
    assert_eq!(
        problem["file"],
        format!("{}/foreign/rules.yaml", world.namespace)
    );
    let field = problem["field"].as_str().unwrap();
    assert!(
        problem["line"].as_u64() > Some(0) && field.contains("namespace"),
        "{problem}"
    );
}

pub async fn a_forbidden_namespace_does_not_stop_the_rules_of_other_tenants(mut world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.write_rules("[]");
    create_rules(&world, "own", format!("rules: {}\n", world.rule(""))).await;
    world.scaling_namespaces.insert(0, "closed".to_owned());
    let replica = world
        .start_with(forbidding_client(
            &world.client,
            "/namespaces/closed/configmaps",
        ))
        .await;
    world.await_replicas(4).await;
    let all = replica
        .await_json("/scaling", "the missing right", |all| {
            all["problems"][0].is_object()
        })
        .await;
    let problem = &all["problems"][0];
    assert_eq!(problem["file"], "closed");
    let message = problem["message"].as_str().unwrap();
    assert!(
        message.contains("the right to list ConfigMaps in the namespace `closed`"),
        "{message}"
    );
}

pub async fn a_rule_and_its_claim_stay_while_its_namespace_is_forbidden(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules("[]");
    create_rules(&world, "own", format!("rules: {}\n", world.rule(""))).await;
    let (client, is_revoked) = revocable_client(&world.client, "/configmaps");
    let replica = world.start_with(client).await;
    let rule = format!("{}/gateway", world.namespace);
    await_claim(&world, Some(&rule)).await;
    is_revoked.store(true, SeqCst);
    replica
        .await_json("/scaling", "the missing right", |all| {
            all["problems"][0].is_object()
        })
        .await;
    world.metrics.set_load(200.0);
    world.await_replicas(4).await;
    await_claim(&world, Some(&rule)).await;
}

pub async fn a_new_leader_knows_the_rules_of_a_forbidden_namespace(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules("[]");
    create_rules(&world, "own", format!("rules: {}\n", world.rule(""))).await;
    let first = world.start().await;
    first
        .await_json("/scaling/gateway", "a decision", |rule| {
            rule["last_decision"].is_object()
        })
        .await;
    first.finish().await;
    world.metrics.set_load(200.0);
    let _second = world
        .start_with(forbidding_client(&world.client, "/configmaps"))
        .await;
    world.await_replicas(4).await;
}

pub async fn a_tenants_source_cannot_reach_loopback(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.write_rules("[]");
    let (address, rules) = (
        world.metrics.url(),
        world.rule("").replace("source: metrics", "source: own"),
    );
    let with_source =
        |url: &str| format!("sources: {{own: {{type: http, url: '{url}'}}}}\nrules: {rules}\n");
    create_rules(&world, "address", with_source(&address)).await;
    // A name is refused after its resolution.
    create_rules(
        &world,
        "name",
        with_source(&address.replace("127.0.0.1", "localhost")),
    )
    .await;
    let replica = world.start().await;
    let all = replica
        .await_json("/scaling", "a refused file", |all| {
            all["problems"][0].is_object()
        })
        .await;
    let problem = &all["problems"][0];
    assert_eq!(
        (&problem["line"], &problem["field"]),
        (&json!(1), &json!("sources.own.url")),
        "{problem}"
    );
    let is_missing = |rule: &Value| rule["last_decision"]["reason"]["cause"] == "missing";
    replica
        .await_json("/scaling/gateway", "a missing metric", is_missing)
        .await;
    assert_eq!((world.metrics.requests(), world.replicas().await), (0, 2));
}

pub async fn a_broken_file_keeps_its_last_valid_rules_after_a_change_of_leader(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules("[]");
    create_rules(&world, "own", format!("rules: {}\n", world.rule(""))).await;
    let has_decided = |rule: &Value| rule["last_decision"].is_object();
    let first = world.start().await;
    first
        .await_json("/scaling/gateway", "a decision", has_decided)
        .await;
    first.finish().await;
    let broken = Patch::Merge(json!({"data": {"rules.yaml": "rules: 7"}}));
    rule_maps(&world)
        .patch("own", &PatchParams::default(), &broken)
        .await
        .unwrap();
    // The next leader cannot list the ConfigMaps at first.
    let second = world
        .start_with(interrupted_client(&world.client, "/configmaps"))
        .await;
    second
        .await_json("/scaling/gateway", "a decision", has_decided)
        .await;
}
