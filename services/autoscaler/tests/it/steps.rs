//! Steps by metrics, and their explanations.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::{
    api::apps::v1::StatefulSet, apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry,
};
use kube::api::{Api, PostParams};
use serde_json::{Value, json};
use testkit::until;

use crate::world::{SOON, World, await_request};

pub async fn a_rise_in_load_adds_replicas_and_is_explained(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules(&world.rule(""));
    let replica = world.start().await;
    world.await_rounds().await;
    assert_eq!(world.replicas().await, 2);
    world.metrics.set_load(200.0);
    world.await_replicas(4).await;
    let is_step = |one: &serde_json::Value| one["from"] == 2 && one["to"] == 4;
    let path = "/scaling/gateway/decisions";
    let fits = |all: &serde_json::Value| all.as_array().unwrap().iter().any(is_step);
    let decisions = replica.await_json(path, "the decision", fits).await;
    replica
        .await_json(
            "/scaling/-/decisions?since=10m",
            "the decision among those of all rules",
            fits,
        )
        .await;
    let step = decisions
        .as_array()
        .unwrap()
        .iter()
        .find(|one| is_step(one))
        .unwrap();
    assert_eq!(
        (&step["applied"], &step["reason"]["cause"]),
        (&json!(true), &json!("metric"))
    );
    assert!(
        step["reason"]["text"]
            .as_str()
            .unwrap()
            .contains("100 requests/s per replica, above 80"),
        "{step}"
    );
    assert!(world.await_event("ScaledUp").await.starts_with("2 → 4: "));
    let fields = world
        .deployments()
        .get("gateway")
        .await
        .unwrap()
        .metadata
        .managed_fields
        .unwrap();
    let own = fields
        .iter()
        .find(|entry| entry.manager.as_deref() == Some("marea-autoscaler") && sets_replicas(entry));
    assert_eq!(
        own.and_then(|entry| entry.subresource.as_deref()),
        Some("scale"),
        "{fields:?}"
    );
}

pub async fn a_decision_that_stays_the_same_is_explained(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules(&world.rule(""));
    let replica = world.start().await;
    let path = "/scaling/gateway/decisions";
    let recorded = replica
        .await_json(path, "a decision", |all| all[0].is_object())
        .await;
    let read_time =
        |decision: &serde_json::Value| decision["at"].as_str()?.parse::<Timestamp>().ok();
    let later = read_time(&recorded[0]).unwrap() + SignedDuration::from_secs(5);
    let is_later = |rule: &serde_json::Value| read_time(&rule["last_decision"]) > Some(later);
    replica
        .await_json("/scaling/gateway", "a later decision", is_later)
        .await;
    let current = replica
        .await_json(&format!("{path}?since=4s"), "the decision", |all| {
            all[0].is_object()
        })
        .await;
    assert_eq!(
        (&current[0]["to"], &current[0]["reason"]["cause"]),
        (&json!(2), &json!("metric")),
        "{current}"
    );
}

fn sets_replicas(entry: &ManagedFieldsEntry) -> bool {
    entry
        .fields_v1
        .as_ref()
        .is_some_and(|fields| fields.0["f:spec"]["f:replicas"].is_object())
}

pub async fn a_stateful_set_is_scaled_like_a_deployment(world: World) {
    let labels = json!({"app": "gateway"});
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "i"}]}});
    let spec = json!({"replicas": 2, "serviceName": "gateway", "selector": {"matchLabels": labels},
        "template": template});
    let set =
        serde_json::from_value(json!({"metadata": {"name": "gateway"}, "spec": spec})).unwrap();
    let sets: Api<StatefulSet> = Api::namespaced(world.client.clone(), &world.namespace);
    sets.create(&PostParams::default(), &set).await.unwrap();
    world.metrics.set_load(200.0);
    world.write_rules(
        &world
            .rule("")
            .replace("kind: Deployment", "kind: StatefulSet"),
    );
    let _replica = world.start().await;
    let scaled = until("four replicas", SOON, || async {
        let replicas = sets.get("gateway").await.unwrap().spec.unwrap().replicas;
        if replicas == Some(4) {
            Ok(())
        } else {
            Err(format!("{replicas:?}"))
        }
    });
    scaled.await.unwrap();
}

pub async fn an_observing_rule_decides_but_never_writes(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.write_rules(&world.rule("mode: observe"));
    let replica = world.start().await;
    let decided = |rule: &serde_json::Value| rule["last_decision"]["to"] == 4;
    let rule = replica
        .await_json("/scaling/gateway", "a decision", decided)
        .await;
    assert_eq!(rule["last_decision"]["applied"], false);
    world.await_rounds().await;
    assert_eq!(world.replicas().await, 2);
}

pub async fn a_rule_that_changes_to_observing_during_a_round_writes_nothing(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.metrics.hold();
    world.write_rules(&world.rule(""));
    let replica = world.start().await;
    await_request(&world.metrics).await;
    world.write_rules(&world.rule("mode: observe"));
    replica
        .await_json("/scaling/gateway", "the new mode", |rule| {
            rule["mode"] == "observe"
        })
        .await;
    world.metrics.release();
    world.await_rounds().await;
    assert_eq!(world.replicas().await, 2);
}

pub async fn equal_queries_are_asked_once(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    let rules = (0..20).map(|n| {
        world
            .rule("mode: observe")
            .replace("name: gateway\n    w", &format!("name: r{n}\n    w"))
    });
    world.write_rules(&rules.collect::<String>());
    let replica = world.start().await;
    let all_decided = |all: &serde_json::Value| {
        let rules = all["rules"].as_array().unwrap();
        rules.len() == 20 && rules.iter().all(|rule| rule["last_decision"].is_object())
    };
    replica
        .await_json("/scaling", "decisions of all rules", all_decided)
        .await;
    let (before, began) = (world.metrics.requests(), std::time::Instant::now());
    world.await_rounds().await;
    let asked = world.metrics.requests() - before;
    let rounds = usize::try_from(began.elapsed().as_secs()).unwrap() + 2;
    assert!(
        asked <= rounds,
        "{asked} requests in {rounds} rounds of 20 rules"
    );
}

pub async fn a_schedule_without_metrics_stops_and_starts_a_workload(world: World) {
    let write_window = |limit: &str| {
        let workload = format!("{{namespace: {}, name: gateway}}", world.namespace);
        let schedule = format!("[{{time_zone: UTC, {limit}}}]");
        world.write_rules(&format!(
            "[{{name: gateway, workload: {workload}, replicas: {{max: 5}}, check_every: 2s, schedule: {schedule}}}]"
        ));
    };
    world.deploy(2).await;
    write_window("max: 0");
    let replica = world.start().await;
    let is_later_round =
        |rule: &Value| rule["last_decision"]["from"] == 0 && rule["last_decision"]["to"] == 0;
    replica
        .await_json("/scaling/gateway", "a round without pods", is_later_round)
        .await;
    write_window("min: 3");
    world.await_replicas(3).await;
}
