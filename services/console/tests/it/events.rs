//! Event stream of a task's changes.

use std::time::Duration;

use axum::{Json, Router, routing::get};
use futures::StreamExt as _;
use serde_json::json;
use testkit::http;
use tokio_util::sync::CancellationToken;

use crate::api::{ID, page, serve, start, start_changing, start_log, task};

async fn next(
    body: &mut (impl futures::Stream<Item = reqwest::Result<axum::body::Bytes>> + Unpin),
) -> String {
    let mut event = vec![];
    while !event.ends_with(b"\n\n") {
        let part =
            testkit::await_within("the next event", Duration::from_secs(20), body.next()).await;
        event.extend(part.expect("an event").expect("read"));
    }
    String::from_utf8(event).expect("text")
}

#[tokio::test]
async fn a_stream_sends_changes_and_announcements() {
    let (page, _) = start_changing().await;
    let response = http()
        .get(format!("{page}/tasks/{ID}/events"))
        .send()
        .await
        .expect("answered");
    assert_eq!(response.headers()["content-type"], "text/event-stream");
    let mut body = response.bytes_stream();
    let first = next(&mut body).await;
    assert!(
        first.contains("event: change")
            && first.contains("id: 7\n")
            && first.contains("APPLYING_IN_CLUSTER"),
        "{first}"
    );
    assert!(
        first.contains("\"said\":\"Task swj-demo is APPLYING_IN_CLUSTER, progressing\""),
        "{first}"
    );
    let second = next(&mut body).await;
    assert!(
        second.contains("id: 8\n") && second.contains("Task swj-demo is DONE"),
        "{second}"
    );
}

#[tokio::test]
async fn an_interrupted_stream_resumes_where_it_stopped() {
    for (query, last) in [("?after=7", None), ("?after=3", Some("7"))] {
        let (page, _) = start_changing().await;
        let request = http().get(format!("{page}/tasks/{ID}/events{query}"));
        let request = last
            .into_iter()
            .fold(request, |r, id: &str| r.header("last-event-id", id));
        let mut body = request.send().await.expect("answered").bytes_stream();
        assert!(next(&mut body).await.contains("id: 8\n"));
    }
}

#[tokio::test]
async fn a_new_pod_appears_although_the_task_keeps_its_version() {
    let mut worker = json!(task().objects[1]);
    worker["pods"] = json!([{ "name": "worker-new", "owner": "ReplicaSet/worker-5d4f", "phase": "Pending",
        "ready": false, "node": "", "reason": "", "message": "" }]);
    worker["events"] = json!([]);
    let api = Router::new()
        .route("/status/{id}", get(async || Json(task())))
        .route(
            "/status/{id}/why",
            get(async move || Json(json!({ "summary": "", "objects": [worker] }))),
        );
    let page = serve(page(serve(api).await, CancellationToken::new())).await;

    let response = http()
        .get(format!("{page}/tasks/{ID}/events?after=7"))
        .send()
        .await
        .expect("answered");

    let event = next(&mut response.bytes_stream()).await;
    assert!(
        event.contains("id: 7\n") && event.contains("worker-new"),
        "{event}"
    );
}

#[tokio::test]
async fn an_unknown_task_has_no_stream() {
    let (page, _) = start().await;
    let response = http()
        .get(format!("{page}/tasks/none/events"))
        .send()
        .await
        .expect("answered");
    assert_eq!(response.status(), 404);
}

#[tokio::test]
async fn a_log_is_followed_line_by_line() {
    let (page, permits) = start_log().await;
    let response = http()
        .get(format!("{page}/tasks/{ID}/logs/events?after="))
        .send()
        .await
        .expect("answered");
    let mut body = response.bytes_stream();
    let first = next(&mut body).await;
    assert!(
        first.contains("event: change") && first.contains("first line"),
        "{first}"
    );
    permits.add_permits(1);
    let second = next(&mut body).await;
    assert!(
        second.contains("event: lines") && second.contains("\"later <b>line</b>\\n\""),
        "{second}"
    );
}
