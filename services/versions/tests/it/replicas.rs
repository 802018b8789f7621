//! Several replicas share the histories.

use futures::future::join_all;
use serde_json::json;

use crate::{page::Page, world::World};

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_reports_at_two_replicas_are_all_kept() {
    let world = World::new().await;
    let replicas = [world.start().await, world.start().await];
    let reports = (1..=12).map(|day| {
        let at = format!("2024-11-{day:02}T09:00:00Z");
        let report = json!({"service": "checkout", "environment": "pro", "version": day.to_string(), "at": at});
        let replica = &replicas[day % 2];
        async move { replica.report(&report).await.0 }
    });
    assert_eq!(join_all(reports).await, [201; 12]);
    for replica in &replicas {
        let (_, history) = replica.get("/versions/checkout/history").await;
        assert_eq!(history.as_array().unwrap().len(), 12);
        let is_newest = |row: &serde_json::Value| row["cells"]["pro"]["version"] == "12";
        replica
            .await_json("/versions/checkout", "the newest report", is_newest)
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_appears_on_the_open_pages_of_other_replicas_within_two_seconds() {
    let world = World::new().await;
    let (receiver, other) = (world.start().await, world.start().await);
    let mut page = Page::open(&other).await;
    // Each report falls into another moment of the replica's regular work.
    for number in 1..=5 {
        let version = number.to_string();
        let report =
            json!({"service": "checkout", "environment": "pro", "version": version, "by": "Ada"});
        assert_eq!(receiver.report(&report).await.0, 201);
        page.await_cell_at_once("pro", |cell| cell["version"] == version)
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_replica_never_shows_an_empty_board() {
    let world = World::new().await;
    let first = world.start().await;
    first
        .report(&json!({"service": "checkout", "environment": "pro", "version": "1"}))
        .await;
    let second = world.start().await;
    let (status, board) = second.get("/versions").await;
    assert_eq!(
        (status, &board["services"][0]["name"]),
        (200, &json!("checkout"))
    );
}
