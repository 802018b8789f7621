//! Workers that follow the queue of their task, from zero and back.

use std::{
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use axum::http::StatusCode;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, PostParams};
use parking_lot::Mutex;
use reqwest::Method;
use serde_json::{Value, json};

use crate::{pods::await_pods, sources::mock::Mock, world::World};

/// Numbers of messages in the queue `work`.
#[derive(Clone, Copy, Default)]
struct Messages {
    ready: u32,
    unacknowledged: u32,
}

/// Starts a broker whose only connection has no name.
async fn start_broker(messages: &Arc<Mutex<Messages>>) -> Mock {
    let messages = messages.clone();
    let answer = move |path: &str| {
        let Messages {
            ready,
            unacknowledged,
        } = *messages.lock();
        match path.split('?').next().unwrap_or_default() {
            "/api/queues/task" => {
                json!([{"name": "work", "messages_ready": ready, "messages_unacknowledged": unacknowledged}])
            }
            "/api/vhosts/task/connections" => json!([{"name": "c1", "client_properties": {}}]),
            "/api/vhosts/task/channels" => {
                json!([{"connection_details": {"name": "c1"}, "messages_unacknowledged": unacknowledged}])
            }
            other => panic!("{other}"),
        }
    };
    Mock::start(move |request| (StatusCode::OK, answer(&request.path))).await
}

/// Writes a rule whose broker is named in a Secret.
async fn write_rule(world: &World, broker: &Mock) {
    let secret = json!({"metadata": {"name": "services"}, "stringData": {"URL": broker.url}});
    let secrets: Api<Secret> = Api::namespaced(world.client.clone(), &world.namespace);
    secrets
        .create(
            &PostParams::default(),
            &serde_json::from_value(secret).unwrap(),
        )
        .await
        .unwrap();
    let rule = format!(
        "
  - name: gateway
    workload: {{namespace: {}, name: gateway}}
    replicas: {{min: 0, max: 4, min_when_active: 2}}
    check_every: 1s
    scale_up: {{wait: 0s}}
    scale_down: {{wait: 1s}}
    metrics:
      - {{strategy: backlog, source: broker, vhost: task, queue: work, when_empty: 0, throughput: 1, empty_within: 1s}}
    busy: {{source: broker, vhost: task, queue: work, pod_label: connection_name}}
---
sources: {{broker: {{type: rabbitmq, url: {{secret: {{name: services, key: URL}}}}}}}}",
        world.namespace
    );
    world.write_rules(&rule);
}

pub async fn workers_follow_their_queue_from_zero_and_back(world: World) {
    let messages = Arc::<Mutex<Messages>>::default();
    let broker = start_broker(&messages).await;
    write_rule(&world, &broker).await;
    world.deploy(0).await;
    let replica = world.start().await;
    replica
        .await_json("/scaling/gateway", "a decision", |rule| {
            rule["last_decision"]["to"] == 0
        })
        .await;
    *messages.lock() = Messages {
        ready: 20,
        unacknowledged: 0,
    };
    world.await_replicas(4).await;
    await_pods(&world, 4).await;
    // One of the pods works, and nobody knows which one.
    *messages.lock() = Messages {
        ready: 0,
        unacknowledged: 1,
    };
    let is_waiting = |rule: &Value| rule["last_decision"]["reason"]["cause"] == "busy_pods";
    replica
        .await_json("/scaling/gateway", "a step that waits", is_waiting)
        .await;
    assert_eq!(world.replicas().await, 4);
    *messages.lock() = Messages {
        ready: 0,
        unacknowledged: 0,
    };
    world.await_replicas(0).await;
}

/// Only on the sandbox, because it takes several seconds and no part of it depends on the cluster.
#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_has_just_taken_a_message_of_a_quorum_queue_stays() {
    let world = World::sandbox().await;
    // The worker holds a message all the time. The broker shows it only 5 s after it was first asked about the pods.
    let first_asked = Arc::<OnceLock<Instant>>::default();
    let broker = Mock::start(move |request| {
        if !request.path.starts_with("/api/queues") {
            first_asked.get_or_init(Instant::now);
            return (StatusCode::OK, json!([]));
        }
        let held = u8::from(
            first_asked
                .get()
                .is_some_and(|at| at.elapsed() >= Duration::from_secs(5)),
        );
        let queue = json!({"name": "work", "type": "quorum", "messages_ready": 0, "messages_unacknowledged": held});
        (StatusCode::OK, json!([queue]))
    });
    write_rule(&world, &broker.await).await;
    world.deploy(2).await;
    await_pods(&world, 2).await;
    let replica = world.start().await;
    let has_message =
        |rule: &Value| rule["last_decision"]["metrics"][0]["measurement"]["value"] == 1.0;
    replica
        .await_json("/scaling/gateway", "the message", has_message)
        .await;
    let (_, decisions) = replica
        .send(Method::GET, "/scaling/gateway/decisions")
        .await;
    assert!(
        decisions
            .as_array()
            .unwrap()
            .iter()
            .all(|decision| decision["to"] == 2),
        "{decisions}"
    );
}
