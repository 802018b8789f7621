//! Bad input gets a clear answer, and text stays text.

use reqwest::Method;
use serde_json::{Value, json};

use crate::world::{Replica, World, read_json};

async fn refuse(replica: &Replica, change: &Value) -> (u16, String, String) {
    let mut report = json!({"service": "checkout", "environment": "pro", "version": "1"});
    report
        .as_object_mut()
        .unwrap()
        .extend(change.as_object().unwrap().clone());
    let (status, answer) = replica.report(&report).await;
    let field = answer["errors"][0]["field"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    (status, field, answer["detail"].as_str().unwrap().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_wrong_report_gets_a_clear_answer() {
    let world = World::new().await;
    let replica = world.start().await;
    let (status, _, detail) = refuse(&replica, &json!({"colour": "red"})).await;
    assert!(
        status == 400 && detail.contains("unknown field `colour`"),
        "{status}: {detail}"
    );
    let (status, field, detail) = refuse(&replica, &json!({"at": "2999-01-01T00:00:00Z"})).await;
    assert!(
        status == 400 && field == "at" && detail.contains("in the future"),
        "{status}: {detail}"
    );
    let (status, _, detail) = refuse(&replica, &json!({"version": "1".repeat(1_000_000)})).await;
    assert!(
        status == 413 && detail.contains("larger than"),
        "{status}: {detail}"
    );
    let (status, field, detail) = refuse(&replica, &json!({"version": "<b>1</b>"})).await;
    assert!(
        status == 400 && field == "version" && detail.contains("expected letters"),
        "{status}: {detail}"
    );
    let (status, field, _) = refuse(&replica, &json!({"link": "javascript:alert(1)"})).await;
    assert_eq!((status, field.as_str()), (400, "link"));
    assert_eq!(replica.get("/versions").await.1["services"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn markup_in_a_name_stays_text() {
    let world = World::new().await;
    let replica = world.start().await;
    let by = "<script>alert(1)</script>";
    replica
        .report(&json!({"service": "checkout", "environment": "pro", "version": "1", "by": by}))
        .await;
    assert_eq!(
        replica.get("/versions").await.1["services"][0]["cells"]["pro"]["by"],
        by
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_requests_name_their_parameter() {
    let world = World::new().await;
    let replica = world.start().await;
    for (path, status) in [
        ("/versions?colour=red", 400),
        ("/versions?wait=1h", 400),
        ("/versions?environment=a%2Fb", 400),
        ("/versions/nothing", 404),
        ("/versions/a%2Fb", 404),
    ] {
        assert_eq!(replica.get(path).await.0, status, "{path}");
    }
    for (event, status, expected) in [
        (json!({"context": {}}), 400, "missing field"),
        (
            json!({"context": "1".repeat(1_000_000)}),
            413,
            "larger than",
        ),
    ] {
        let answer = read_json(
            replica
                .request(Method::POST, "/versions/-/events")
                .json(&event),
        )
        .await;
        assert!(
            answer.0 == status && answer.1["detail"].as_str().unwrap().contains(expected),
            "{answer:?}"
        );
    }
}
