//! Reports of pipelines.

use reqwest::Method;
use serde_json::{Value, json};

use crate::world::{World, read_json};

fn report(environment: &str, version: &str, at: &str) -> Value {
    json!({"service": "checkout", "environment": environment, "version": version, "at": at, "by": "Ada"})
}

#[tokio::test(flavor = "multi_thread")]
async fn new_services_and_environments_appear_by_themselves() {
    let world = World::new().await;
    let replica = world.start().await;
    let (status, answer) = replica
        .report(&report("QA", "1", "2024-12-01T09:00:00Z"))
        .await;
    assert_eq!(
        (status, &answer["environment"], &answer["outcome"]),
        (201, &json!("qa"), &json!("current"))
    );
    let (_, board) = replica.get("/versions").await;
    let names: Vec<_> = board["environments"]
        .as_array()
        .unwrap()
        .iter()
        .map(|one| one["name"].as_str().unwrap())
        .collect();
    assert_eq!(names, ["dev", "pre", "pro", "qa"]);
    let cell = &board["services"][0]["cells"]["qa"];
    assert_eq!(
        (&cell["version"], &cell["by"], &cell["state"]),
        (&json!("1"), &json!("Ada"), &json!("reported"))
    );
    replica
        .report(&json!({"service": "checkout", "environment": "qa", "removed": true}))
        .await;
    let (_, board) = replica.get("/versions").await;
    assert_eq!(
        (
            board["services"].as_array().unwrap().len(),
            board["environments"].as_array().unwrap().len()
        ),
        (0, 3)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn every_field_of_a_report_is_on_the_board_and_in_its_csv_file() {
    let world = World::new().await;
    let replica = world.start().await;
    let link = "https://github.com/shop/checkout/actions/runs/7";
    let sent = json!({
        "service": "checkout", "environment": "pro", "image": "ghcr.io/shop/checkout:1.4.2", "commit": "9f1c3ab0d2e4",
        "by": "Ada", "at": "2024-12-01T09:00:00Z", "link": link,
    });
    assert_eq!(replica.report(&sent).await.0, 201);
    let newer =
        json!({"service": "checkout", "environment": "dev", "commit": "0a1b2c3d4e5f", "by": "Zoë"});
    assert_eq!(replica.report(&newer).await.0, 201);
    let (_, row) = replica.get("/versions/checkout").await;
    let cell = &row["cells"]["pro"];
    for field in ["image", "commit", "by", "at", "link"] {
        assert_eq!(cell[field], sent[field], "{field}");
    }
    let changes = "https://github.com/shop/checkout/compare/9f1c3ab0d2e4...0a1b2c3d4e5f";
    assert_eq!(
        (&cell["version"], &cell["behind"]["changes"]),
        (&json!("1.4.2"), &json!(changes))
    );
    let csv = replica
        .request(Method::GET, "/versions?environment=pro")
        .header("accept", "text/csv");
    let csv = csv.send().await.unwrap();
    assert_eq!(csv.headers()["content-type"], "text/csv; charset=utf-8");
    let csv = csv.text().await.unwrap();
    let start = "checkout,pro,reported,1.4.2,,9f1c3ab0d2e4,,,Ada,2024-12-01T09:00:00Z,1,0,";
    assert!(
        csv.lines()
            .nth(1)
            .is_some_and(|line| line.starts_with(start) && line.ends_with(link)),
        "{csv}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_and_late_reports_change_nothing() {
    let world = World::new().await;
    let replica = world.start().await;
    let (old, new) = (
        report("pro", "1", "2024-12-01T09:00:00Z"),
        report("pro", "2", "2024-12-02T09:00:00Z"),
    );
    assert_eq!(replica.report(&new).await.1["outcome"], "current");
    let tag = async || {
        replica
            .request(Method::GET, "/versions")
            .send()
            .await
            .unwrap()
            .headers()["etag"]
            .clone()
    };
    let before = tag().await;
    let (status, answer) = replica.report(&new).await;
    assert_eq!((status, &answer["outcome"]), (200, &json!("repeated")));
    assert_eq!(replica.report(&old).await.1["outcome"], "late");
    assert_eq!(tag().await, before);
    let (_, history) = replica
        .get("/versions/checkout/history?environment=pro")
        .await;
    let versions: Vec<_> = history
        .as_array()
        .unwrap()
        .iter()
        .map(|one| one["version"].as_str().unwrap())
        .collect();
    assert_eq!(versions, ["2", "1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removal_needs_no_room_on_a_full_board() {
    let world = World::new().await;
    let replica = world.start().await;
    let removal = json!({"service": "checkout", "environment": "preview-0", "removed": true});
    let preview = |number| report(&format!("preview-{number}"), "1", "2024-12-01T09:00:00Z");
    assert_eq!(replica.report(&preview(0)).await.0, 201);
    assert_eq!(replica.report(&removal).await.0, 201);
    // The settings name the other three of 50 environments.
    for number in 1..=47 {
        assert_eq!(replica.report(&preview(number)).await.0, 201);
    }
    assert_eq!(replica.report(&preview(48)).await.0, 403);
    let (status, answer) = replica.report(&removal).await;
    assert_eq!((status, &answer["outcome"]), (200, &json!("repeated")));
}

#[tokio::test(flavor = "multi_thread")]
async fn services_that_no_longer_run_need_no_room_on_the_board() {
    let world = World::new().await;
    world.store_past_services(5_000).await;
    let replica = world.start().await;
    let board = replica
        .await_json("/versions", "the histories", |_| true)
        .await;
    assert_eq!(board["services"], json!([]));
    assert_eq!(
        replica
            .report(&report("pro", "1", "2024-12-01T09:00:00Z"))
            .await
            .0,
        201
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_can_wait_for_the_next_change() {
    let world = World::new().await;
    let replica = world.start().await;
    let first = replica
        .request(Method::GET, "/versions")
        .send()
        .await
        .unwrap();
    let tag = first.headers()["etag"].clone();
    let poll = |wait: &str| {
        replica
            .request(Method::GET, &format!("/versions?wait={wait}"))
            .header("if-none-match", &tag)
    };
    assert_eq!(poll("1s").send().await.unwrap().status(), 304);
    let waiting = tokio::spawn(poll("60s").send());
    replica
        .report(&report("pro", "1", "2024-12-01T09:00:00Z"))
        .await;
    let board: Value = waiting.await.unwrap().unwrap().json().await.unwrap();
    assert_eq!(board["services"][0]["name"], "checkout");
}

#[tokio::test(flavor = "multi_thread")]
async fn cdevents_are_reports() {
    let world = World::new().await;
    let replica = world.start().await;
    let event = json!({
        "context": {
            "specversion": "0.5.0", "id": "271069a8", "source": "/ci", "timestamp": "2024-12-01T09:00:00Z",
            "type": "dev.cdevents.service.deployed.0.3.0",
        },
        "subject": {
            "id": "service/checkout",
            "content": {"environment": {"id": "pro"}, "artifactId": "pkg:oci/checkout@sha256%3A0b31?tag=1.4.2"},
        },
        "customData": {"by": "Ada"},
    });
    let post = || replica.request(Method::POST, "/versions/-/events");
    assert_eq!(read_json(post().json(&event)).await.0, 201);
    let cloud_event =
        json!({"specversion": "1.0", "id": "1", "source": "/ci", "type": "x", "data": event});
    let structured = post()
        .header("content-type", "application/cloudevents+json")
        .body(cloud_event.to_string());
    assert_eq!(read_json(structured).await.1["outcome"], "repeated");
    let (_, row) = replica.get("/versions/checkout").await;
    assert_eq!(
        (&row["cells"]["pro"]["version"], &row["cells"]["pro"]["by"]),
        (&json!("1.4.2"), &json!("Ada"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn removals_of_services_that_were_never_deployed_have_a_quota() {
    let world = World::new().await;
    world.store_removals(999).await;
    let replica = world.start().await;
    replica
        .await_json("/versions", "the histories", |_| true)
        .await;
    let removal = |service: &str, environment: &str| json!({"service": service, "environment": environment, "removed": true});
    assert_eq!(
        replica
            .report(&report("pro", "1", "2024-12-01T09:00:00Z"))
            .await
            .0,
        201
    );
    assert_eq!(replica.report(&removal("last", "pro")).await.0, 201);
    assert_eq!(replica.report(&removal("further", "pro")).await.0, 403);
    assert_eq!(replica.report(&removal("checkout", "qa")).await.0, 403);
    assert_eq!(replica.report(&removal("last", "pro")).await.0, 200);
    assert_eq!(replica.report(&removal("checkout", "pro")).await.0, 201);
}
