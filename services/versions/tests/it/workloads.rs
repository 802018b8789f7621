//! Workloads of every kind, and the metrics of those that need attention.

use k8s_openapi::api::apps::v1::{DaemonSet, Deployment, StatefulSet};
use serde_json::{Value, json};
use testkit::until;

use crate::world::{Replica, SOON, World};

/// Returns the manifest of a workload with this image. A DaemonSet has no number of replicas and ignores it.
fn manifest(name: &str, image: &str, outcome: Option<&str>) -> Value {
    let labels = json!({"app": name});
    let annotations = json!({"sandbox.marea.dev/outcome": outcome.unwrap_or("Running")});
    let metadata = json!({"labels": labels, "annotations": annotations});
    let template =
        json!({"metadata": metadata, "spec": {"containers": [{"name": "main", "image": image}]}});
    let spec = json!({"replicas": 2, "selector": {"matchLabels": labels}, "template": template});
    json!({"metadata": {"name": name, "labels": labels}, "spec": spec})
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn every_kind_of_workload_is_on_the_board_with_its_tag_or_digest_and_its_pods() {
    let Some(world) = World::with_cluster().await else {
        return;
    };
    let agent = format!("shop/agent@sha256:{}", "0b31".repeat(16));
    world
        .create_workload::<Deployment>(0, manifest("web", "shop/web:1.4.2", None))
        .await;
    world
        .create_workload::<StatefulSet>(0, manifest("store", "shop/store:8.1", None))
        .await;
    world
        .create_workload::<DaemonSet>(0, manifest("agent", &agent, None))
        .await;
    let replica = world.start().await;
    for (service, kind, version) in [
        ("web", "Deployment", "1.4.2"),
        ("store", "StatefulSet", "8.1"),
        ("agent", "DaemonSet", "0b310b310b31"),
    ] {
        let is_ready = |row: &Value| {
            let cell = &row["cells"]["dev"];
            cell["state"] == "ready"
                && cell["version"] == version
                && cell["ready"] == cell["desired"]
        };
        let row = replica
            .await_json(&format!("/versions/{service}"), service, is_ready)
            .await;
        let workload = &row["workloads"][0];
        assert_eq!(
            (&workload["kind"], &workload["name"]),
            (&json!(kind), &json!(service))
        );
        assert!(
            workload["ready"].as_u64().is_some_and(|ready| ready > 0),
            "{row}"
        );
    }
}

async fn read_metrics(replica: &Replica) -> reqwest::Result<String> {
    testkit::http()
        .get(format!("{}/metrics", replica.url))
        .send()
        .await?
        .text()
        .await
}

/// Waits until a gauge of a service has this value.
async fn await_gauge(replica: &Replica, gauge: &str, service: &str, value: u32) {
    let (label, end) = (format!("service=\"{service}\""), format!(" {value}"));
    let reached = until(gauge, SOON, || async {
        let metrics = read_metrics(replica)
            .await
            .map_err(|error| error.to_string())?;
        let series = metrics
            .lines()
            .find(|line| line.starts_with(gauge) && line.contains(&label));
        match series.filter(|series| series.ends_with(&end)) {
            Some(_) => Ok(()),
            None => Err(format!("{series:?}")),
        }
    });
    reached.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn drift_and_unfinished_deployments_are_metrics_until_they_end() {
    let Some(world) = World::with_cluster().await else {
        return;
    };
    bootstrap::telemetry::install_metrics();
    let replica = world.start().await;
    // All tests of this process share the metrics, so these services have names of their own.
    let report = json!({"service": "drifting", "environment": "dev", "version": "1", "at": "2024-12-01T09:00:00Z"});
    replica.report(&report).await;
    world
        .create_workload::<Deployment>(0, manifest("drifting", "shop/drifting:2", None))
        .await;
    world
        .create_workload::<Deployment>(
            0,
            manifest("broken", "shop/broken:2", Some("ImagePullBackOff")),
        )
        .await;
    await_gauge(&replica, "versions_drifted{", "drifting", 1).await;
    await_gauge(&replica, "versions_failed{", "broken", 1).await;
    replica
        .report(&json!({"service": "drifting", "environment": "dev", "version": "2"}))
        .await;
    await_gauge(&replica, "versions_drifted{", "drifting", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn services_of_a_deleted_tenant_are_not_reported_as_drifted() {
    let Some(world) = World::with_cluster().await else {
        return;
    };
    bootstrap::telemetry::install_metrics();
    world.store_leftover_report("leftover").await;
    let replica = world.start().await;
    let report = json!({"service": "absent", "environment": "dev", "version": "1", "at": "2024-12-01T09:00:00Z"});
    replica.report(&report).await;
    await_gauge(&replica, "versions_drifted{", "absent", 1).await;
    replica
        .report(&json!({"service": "absent", "environment": "dev", "removed": true}))
        .await;
    // All gauges of the round that found `absent` are set by then.
    await_gauge(&replica, "versions_drifted{", "absent", 0).await;
    assert!(!read_metrics(&replica).await.unwrap().contains("leftover"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_stateful_set_that_waits_for_the_deletion_of_its_pods_shows_their_version() {
    let Some(world) = World::with_cluster().await else {
        return;
    };
    let mut manual = manifest("checkout", "shop/checkout:1", None);
    manual["spec"]["updateStrategy"] = json!({"type": "OnDelete"});
    manual["spec"]["template"]["spec"]["containers"][0]["name"] = json!("web");
    world.create_workload::<StatefulSet>(0, manual).await;
    let replica = world.start().await;
    replica
        .await_json("/versions/checkout", "the pods", |row| {
            row["cells"]["dev"]["ready"] == 2
        })
        .await;
    world
        .set_image_of::<StatefulSet>(0, "2", Some("Running"))
        .await;
    let is_held_back = |row: &Value| {
        let cell = &row["cells"]["dev"];
        cell["version"] == "1"
            && cell["text"] == "0 of 2 updated: OnDelete or a partition holds back the rest"
    };
    replica
        .await_json(
            "/versions/checkout",
            "the version of the pods",
            is_held_back,
        )
        .await;
}
