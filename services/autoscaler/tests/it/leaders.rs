//! Several replicas of the service, of which one scales.

use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::Value;

use crate::{
    gate::{delaying_client, pausing_client},
    pods::await_pods,
    world::World,
};

/// Time within which another replica scales after a crash, on a busy machine.
const TAKEOVER: Duration = Duration::from_secs(20);

fn has_decided(rule: &Value) -> bool {
    rule["last_decision"].is_object()
}

pub async fn another_replica_takes_over_within_seconds(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules(&world.rule(""));
    let first = world.start().await;
    first
        .await_json("/scaling/gateway", "a decision", has_decided)
        .await;
    let second = world.start().await;
    let killed = Instant::now();
    first.kill();
    world.metrics.set_load(200.0);
    world.await_replicas(4).await;
    let took = killed.elapsed();
    second
        .await_json("/scaling/gateway", "a decision", has_decided)
        .await;
    testkit::assert_in_time("the takeover", took, TAKEOVER);
}

pub async fn a_pause_survives_a_change_of_leader(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules(&world.rule(""));
    let first = world.start().await;
    first
        .await_json("/scaling/gateway", "a decision", has_decided)
        .await;
    assert_eq!(
        first
            .send(Method::POST, "/scaling/gateway/pause?down_only=true")
            .await
            .0,
        200
    );
    first.kill();
    world.metrics.set_load(10.0);
    let second = world.start().await;
    let rule = second
        .await_json("/scaling/gateway", "a decision", has_decided)
        .await;
    assert_eq!(rule["pause"]["down_only"], true);
    world.await_rounds().await;
    assert_eq!(world.replicas().await, 2);
    second.finish().await;
}

pub async fn a_waiting_time_survives_a_change_of_leader(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.write_rules(
        &world
            .rule("")
            .replace("scale_up: {wait: 1s}", "scale_up: {wait: 1h}"),
    );
    let first = world.start().await;
    world.await_replicas(4).await;
    first.kill();
    world.metrics.set_load(900.0);
    let second = world.start().await;
    let is_waiting = |rule: &Value| rule["last_decision"]["reason"]["cause"] == "waiting";
    second
        .await_json("/scaling/gateway", "a step that waits", is_waiting)
        .await;
    assert_eq!(world.replicas().await, 4);
}

pub async fn a_replica_that_does_not_scale_forwards_requests(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(100.0);
    world.write_rules(&world.rule(""));
    let first = world.start().await;
    first
        .await_json("/scaling/gateway", "a decision", has_decided)
        .await;
    let second = world.start().await;
    second
        .await_json("/scaling/gateway", "the leader's answer", has_decided)
        .await;
    assert_eq!(
        second.send(Method::POST, "/scaling/gateway/pause").await.0,
        200
    );
    let (_, rule) = first.send(Method::GET, "/scaling/gateway").await;
    assert!(rule["pause"].is_object(), "{rule}");
}

pub async fn a_leader_that_wakes_up_never_sets_an_outdated_number(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.write_rules(&world.rule(""));
    let (client, mut gate) = pausing_client(&world.client);
    let first = world.start_with(client).await;
    gate.await_pause().await;
    // The load is normal again when the next leader decides, so it does not write to the workload by itself.
    world.metrics.set_load(100.0);
    let second = world.start().await;
    second
        .await_json(
            "/scaling/gateway",
            "a decision of the new leader",
            has_decided,
        )
        .await;
    assert_eq!(gate.resume().await, 409);
    world.await_rounds().await;
    assert_eq!(world.replicas().await, 2);
    drop(first);
}

pub async fn a_write_of_a_killed_leader_arrives_too_late(world: World) {
    world.deploy(2).await;
    world.metrics.set_load(200.0);
    world.write_rules(&world.rule(""));
    let (client, mut gate) = pausing_client(&world.client);
    let first = world.start_with(client).await;
    gate.await_pause().await;
    first.kill();
    world.metrics.set_load(100.0);
    let second = world.start().await;
    second
        .await_json(
            "/scaling/gateway",
            "a decision of the new leader",
            has_decided,
        )
        .await;
    assert_eq!(gate.resume().await, 409);
    world.await_rounds().await;
    assert_eq!(world.replicas().await, 2);
}

pub async fn a_write_without_a_response_has_no_effect_after_the_next_decision(world: World) {
    world.deploy(2).await;
    // Changes of the status would make the write fail, too.
    await_pods(&world, 2).await;
    world.metrics.set_load(200.0);
    world.write_rules(&world.rule(""));
    let (client, mut gate) = delaying_client(&world.client);
    let replica = world.start_with(client).await;
    gate.await_pause().await;
    world.metrics.set_load(100.0);
    replica
        .await_json("/scaling/gateway", "the next decision", has_decided)
        .await;
    assert_eq!(gate.resume().await, 409);
    world.await_replicas(2).await;
}
