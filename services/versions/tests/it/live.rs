//! Changes in the cluster appear on an open page within two seconds.

use serde_json::{Value, json};

use crate::{page::Page, world::World};

fn is_ready(version: &str) -> impl Fn(&Value) -> bool {
    move |cell| cell["state"] == "ready" && cell["version"] == version
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_rollout_appears_within_two_seconds() {
    let Some(world) = World::with_cluster().await else {
        return;
    };
    world.deploy(0, "1").await;
    let replica = world.start().await;
    let mut page = Page::open(&replica).await;
    page.await_cell("dev", is_ready("1")).await;
    world.set_image(0, "2", None).await;
    page.await_cell_at_once("dev", |cell| cell["version"] == "2")
        .await;
    world.await_rollout(0).await;
    let cell = page.await_cell_at_once("dev", is_ready("2")).await;
    assert_eq!(
        (&cell["ready"], &cell["desired"], &cell["wanted"]),
        (&json!(3), &json!(3), &Value::Null)
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_broken_image_appears_within_two_seconds() {
    let Some(world) = World::with_cluster().await else {
        return;
    };
    world.deploy(1, "1").await;
    let replica = world.start().await;
    let mut page = Page::open(&replica).await;
    page.await_cell("pre", is_ready("1")).await;
    world
        .set_image(1, "broken-2", Some("ImagePullBackOff"))
        .await;
    world.await_broken_pod(1).await;
    let is_explained = |cell: &Value| cell["text"] == "0 of 3 updated: the image cannot be pulled";
    assert_eq!(
        page.await_cell_at_once("pre", is_explained).await["state"],
        "failed"
    );
    world.set_image(1, "3", None).await;
    page.await_cell("pre", is_ready("3")).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_change_by_hand_appears_within_two_seconds() {
    let Some(world) = World::with_cluster().await else {
        return;
    };
    let replica = world.start().await;
    let report = json!({"service": "checkout", "environment": "pro", "version": "1", "by": "Ada"});
    assert_eq!(replica.report(&report).await.0, 201);
    world.deploy(2, "1").await;
    let mut page = Page::open(&replica).await;
    let cell = page.await_cell("pro", is_ready("1")).await;
    assert_eq!(cell["by"], "Ada");
    world.set_image(2, "2", None).await;
    page.await_cell_at_once("pro", |cell| {
        cell["version"] == "2" && cell["wanted"] == "1"
    })
    .await;
    world.await_rollout(2).await;
    let cell = page
        .await_cell_at_once("pro", |cell| cell["state"] == "drifted")
        .await;
    assert_eq!(
        (&cell["text"], &cell["by"]),
        (&json!("runs 2 instead of 1"), &Value::Null)
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn deployments_without_reports_enter_the_history() {
    let Some(world) = World::with_cluster().await else {
        return;
    };
    world.deploy(0, "1").await;
    let replica = world.start().await;
    let path = "/versions/checkout/history";
    replica
        .await_json(path, "the first deployment", |all| all[0]["version"] == "1")
        .await;
    world.set_image(0, "2", None).await;
    world.deploy(2, "1").await;
    let all = replica
        .await_json(path, "three deployments", |all| {
            all.as_array().unwrap().len() == 3
        })
        .await;
    assert!(
        all.as_array()
            .unwrap()
            .iter()
            .all(|one| one["source"] == "cluster" && one["by"].is_null()),
        "{all}"
    );
    let is_behind = |row: &Value| row["cells"]["pro"]["behind"]["releases"] == 1;
    let row = replica
        .await_json("/versions/checkout", "the distance", is_behind)
        .await;
    assert_eq!(row["cells"]["pro"]["behind"]["environment"], "dev");
}
