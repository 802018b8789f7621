//! Numbers and pauses that people set.

use kube::api::{Patch, PatchParams};
use reqwest::Method;
use serde_json::{Value, json};

use crate::{pods::await_pods, world::World};

pub async fn zero_set_by_hand_stays_until_a_person_scales_up(world: World) {
    world.deploy(4).await;
    world.metrics.set_load(300.0);
    world.write_rules(&world.rule(""));
    let replica = world.start().await;
    world.await_rounds().await;
    world.scale_by_hand(0).await;
    replica
        .await_json("/scaling/gateway", "zero by hand", |rule| {
            rule["manual"] == "zero"
        })
        .await;
    world.await_rounds().await;
    assert_eq!(world.replicas().await, 0);
    world.scale_by_hand(3).await;
    world.await_replicas(5).await;
}

pub async fn a_workload_that_starts_again_from_zero_follows_its_rule_at_once(world: World) {
    world.deploy(4).await;
    world.metrics.set_load(240.0);
    world.write_rules(&world.rule(""));
    let replica = world.start().await;
    replica
        .await_json("/scaling/gateway", "a decision", |rule| {
            rule["last_decision"].is_object()
        })
        .await;
    // As when a backup is restored: the autoscaler is stopped with everything else, and sees no zero.
    replica.finish().await;
    world.scale_by_hand(0).await;
    await_pods(&world, 0).await;
    world.scale_by_hand(1).await;
    let _replica = world.start().await;
    world.await_replicas(3).await;
}

pub async fn another_number_set_by_hand_stays_for_a_time(world: World) {
    world.deploy(4).await;
    world.metrics.set_load(240.0);
    world.write_rules(&world.rule("when_set_by_hand: {hold_for: 10s}"));
    let replica = world.start().await;
    world.await_rounds().await;
    world.scale_by_hand(2).await;
    let is_held = |rule: &Value| rule["manual"]["held"]["until"].is_string();
    replica
        .await_json("/scaling/gateway", "a number by hand", is_held)
        .await;
    assert_eq!(world.replicas().await, 2);
    world.await_replicas(4).await;
}

pub async fn a_number_set_by_hand_stays_for_a_time_after_the_rule_scaled_to_zero(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(0.0);
    world.write_rules(&world.rule("").replace("min: 1", "min: 0"));
    let replica = world.start().await;
    world.await_replicas(0).await;
    await_pods(&world, 0).await;
    // Scales up as `kubectl patch` does.
    let patch = Patch::Merge(json!({"spec": {"replicas": 5}}));
    world
        .deployments()
        .patch("gateway", &PatchParams::apply("kubectl-patch"), &patch)
        .await
        .unwrap();
    let is_held = |rule: &Value| rule["manual"]["held"]["until"].is_string();
    replica
        .await_json("/scaling/gateway", "a number by hand", is_held)
        .await;
    assert_eq!(world.replicas().await, 5);
}

pub async fn a_manifest_that_resets_the_replicas_is_corrected(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.write_rules(&world.rule(""));
    let _replica = world.start().await;
    world.await_replicas(4).await;
    world.apply_manifest(2).await;
    world.await_replicas(4).await;
}

pub async fn a_paused_rule_keeps_its_replicas_until_it_is_resumed(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules(&world.rule(""));
    let replica = world.start().await;
    replica
        .await_json("/scaling/gateway", "a decision", |rule| {
            rule["last_decision"].is_object()
        })
        .await;
    let (status, rule) = replica.send(Method::POST, "/scaling/gateway/pause").await;
    assert_eq!(
        (status, rule["pause"]["down_only"].as_bool()),
        (200, Some(false)),
        "{rule}"
    );
    world.metrics.set_load(200.0);
    let is_paused = |rule: &Value| rule["last_decision"]["reason"]["cause"] == "paused";
    replica
        .await_json("/scaling/gateway", "a paused decision", is_paused)
        .await;
    world.await_rounds().await;
    assert_eq!(world.replicas().await, 2);
    let (status, rule) = replica.send(Method::POST, "/scaling/gateway/resume").await;
    assert_eq!((status, &rule["pause"]), (200, &Value::Null), "{rule}");
    world.await_replicas(4).await;
    let (status, problem) = replica
        .send(
            Method::POST,
            "/scaling/gateway/pause?until=2020-01-01T00:00:00Z",
        )
        .await;
    assert_eq!(
        (status, &problem["errors"][0]["field"]),
        (400, &"until".into())
    );
    assert_eq!(
        replica.send(Method::POST, "/scaling/gatewai/pause").await.0,
        404
    );
}

pub async fn a_number_set_right_before_the_rule_is_resumed_is_not_kept(world: World) {
    world.deploy(4).await;
    world.metrics.set_load(240.0);
    world.write_rules(&world.rule(""));
    let replica = world.start().await;
    replica
        .await_json("/scaling/gateway", "a decision", |rule| {
            rule["last_decision"].is_object()
        })
        .await;
    // The next round decides only after the rule is resumed.
    world.metrics.hold();
    world.scale_by_hand(2).await;
    let (status, rule) = replica.send(Method::POST, "/scaling/gateway/resume").await;
    assert_eq!(status, 200, "{rule}");
    world.metrics.release();
    world.await_replicas(4).await;
}
