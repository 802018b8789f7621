//! Busy pods in a step down.

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, ListParams};
use serde_json::{Value, json};
use testkit::until;

use crate::{
    metric_server::MetricServer,
    world::{SOON, World, await_request},
};

const BUSY: &str =
    "busy: {source: metrics, path: busy, json_path: $, policy: wait, wait_at_most: 1h}";

/// Returns the names of the pods, once there are that many and all are ready.
pub async fn await_pods(world: &World, count: usize) -> Vec<String> {
    let pods: Api<Pod> = Api::namespaced(world.client.clone(), &world.namespace);
    let found = until("ready pods", SOON, || async {
        let list = pods
            .list(&ListParams::default())
            .await
            .map_err(|e| e.to_string())?;
        let is_ready = |pod: &&Pod| {
            let conditions = pod
                .status
                .iter()
                .flat_map(|status| status.conditions.iter().flatten());
            conditions
                .into_iter()
                .any(|one| one.type_ == "Ready" && one.status == "True")
        };
        let names: Vec<String> = list
            .items
            .iter()
            .filter(is_ready)
            .filter_map(|pod| pod.metadata.name.clone())
            .collect();
        if names.len() == count && list.items.len() == count {
            Ok(names)
        } else {
            Err(format!("{names:?}"))
        }
    });
    found.await.unwrap()
}

fn work(pods: &[String], is_busy: impl Fn(&String) -> bool) -> Value {
    pods.iter()
        .map(|pod| (pod.clone(), json!(u8::from(is_busy(pod)))))
        .collect::<serde_json::Map<_, _>>()
        .into()
}

pub async fn a_pod_known_to_be_busy_is_not_removed(world: World) {
    world.deploy(5).await;
    let pods = await_pods(&world, 5).await;
    // The oldest and the newest pod would be the first candidates of different orders.
    let busy = [pods[0].clone(), pods[4].clone()];
    world
        .metrics
        .set("busy", work(&pods, |pod| busy.contains(pod)));
    world.metrics.set_load(10.0);
    world.write_rules(&world.rule(BUSY));
    let replica = world.start().await;
    world.await_replicas(2).await;
    let mut left = await_pods(&world, 2).await;
    left.sort_unstable();
    let mut expected = busy.to_vec();
    expected.sort_unstable();
    assert_eq!(left, expected);
    let is_waiting = |rule: &Value| rule["last_decision"]["reason"]["cause"] == "busy_pods";
    replica
        .await_json("/scaling/gateway", "a step that waits", is_waiting)
        .await;
}

pub async fn a_step_down_waits_while_all_pods_are_busy(world: World) {
    world.deploy(3).await;
    let pods = await_pods(&world, 3).await;
    world.metrics.set("busy", work(&pods, |_| true));
    world.metrics.set_load(10.0);
    world.write_rules(&world.rule(BUSY));
    let replica = world.start().await;
    let is_waiting = |rule: &Value| rule["last_decision"]["reason"]["cause"] == "busy_pods";
    replica
        .await_json("/scaling/gateway", "a step that waits", is_waiting)
        .await;
    assert_eq!(world.replicas().await, 3);
    world.metrics.set("busy", work(&pods, |_| false));
    world.await_replicas(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_down_waits_for_a_slow_source_for_busy_pods() {
    let mut world = World::sandbox().await;
    // A stall can cost the Lease, and a new leader would ask again.
    world.scaling_lease.clear();
    world.deploy(3).await;
    await_pods(&world, 3).await;
    let jobs = MetricServer::start().await;
    jobs.set("busy", json!({}));
    jobs.hold();
    world.metrics.set_load(10.0);
    let busy = "busy: {source: jobs, path: busy, json_path: $, when_empty: 0}";
    let source = format!(
        "sources: {{jobs: {{type: http, url: '{}', timeout: 60s}}}}",
        jobs.url()
    );
    world.write_rules(&format!("{}\n---\n{source}", world.rule(busy)));
    let _replica = world.start().await;
    await_request(&jobs).await;
    // Other decisions are outdated after 15 s.
    tokio::time::sleep(Duration::from_secs(16)).await;
    jobs.release();
    world.await_replicas(1).await;
    assert_eq!(jobs.requests(), 1, "the first answer counts");
}
