use std::{convert::Infallible, sync::Arc, time::Duration};

use axum::{
    Json, Router,
    body::Body,
    http::{HeaderMap, StatusCode, Uri},
    routing::{get, post},
};
use bootstrap::{HttpError, http::Limits};
use futures::{StreamExt as _, stream};
use serde_json::{Value, json};
use testkit_base::await_within;
use tokio::{net::TcpListener, sync::Semaphore};

use crate::harness::{Harness, fact, new_key, send, submitted};

async fn start_applier() -> String {
    let why = |headers: HeaderMap, Json(question): Json<Value>| async move {
        Json(
            json!({ "asked": question, "token": headers["authorization"].to_str().expect("text") }),
        )
    };
    let logs = |uri: Uri| async move { uri.query().unwrap_or_default().to_owned() };
    start_server(
        Router::new()
            .route("/internal/why", post(why))
            .route("/internal/logs", get(logs)),
    )
    .await
}

async fn start_server(router: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("bound"));
    tokio::spawn(async move { axum::serve(listener, router).await });
    url
}

#[tokio::test]
async fn requests_for_explanations_and_logs_are_forwarded() {
    let harness = Harness::with_applier(&start_applier().await).await;
    let key = new_key();
    harness.add_facts(&[fact(&key, 1, submitted())]).await;
    let (status, why) = send(harness.get(&format!("/status/{}/why", key.id))).await;
    assert_eq!((status, &why["token"]), (200, &"Bearer internal".into()));
    assert_eq!(
        why["asked"],
        json!({"tenant": "local", "task": key.id, "healthy": false})
    );
    let (_, why) = send(harness.get(&format!("/status/{}/why?healthy=true", key.id))).await;
    assert_eq!(
        why["asked"],
        json!({ "tenant": "local", "task": key.id, "healthy": true })
    );
    let path = format!("/status/{}/logs?object=Job/splitter&follow=true", key.id);
    let (status, query) = send(harness.get(&path)).await;
    let expected = format!(
        "follow=true&tail=1000&object=Job%2Fsplitter&tenant=local&task={}",
        key.id
    );
    assert_eq!((status, query), (200, Value::String(expected)));
    let other = "/status/019a0000-0000-7000-8000-000000000001/why";
    assert_eq!(send(harness.get(other)).await.0, 404);
}

#[tokio::test]
async fn without_cluster_applier_the_response_is_503() {
    let harness = Harness::new().await;
    let key = new_key();
    harness.add_facts(&[fact(&key, 1, submitted())]).await;
    assert_eq!(
        send(harness.get(&format!("/status/{}/why", key.id)))
            .await
            .0,
        503
    );
}

#[tokio::test]
async fn the_retry_time_is_forwarded() {
    let busy = || async {
        HttpError::new(
            StatusCode::TOO_MANY_REQUESTS,
            "rate-limited",
            "too many questions",
        )
    };
    let router = Router::new()
        .route("/internal/why", post(busy))
        .route("/internal/logs", get(busy));
    let harness = Harness::with_applier(&start_server(router).await).await;
    let key = new_key();
    harness.add_facts(&[fact(&key, 1, submitted())]).await;
    for what in ["why", "logs"] {
        let refused = harness
            .get(&format!("/status/{}/{what}", key.id))
            .send()
            .await
            .expect("answered");
        let header = |name| refused.headers().get(name).and_then(|v| v.to_str().ok());
        assert_eq!(
            (refused.status().as_u16(), header("retry-after")),
            (429, Some("1")),
            "{what}"
        );
        assert_eq!(
            header("content-type"),
            Some("application/problem+json"),
            "{what}"
        );
    }
}

/// Sends one line immediately, and one for each permit.
fn stream_lines(permits: Arc<Semaphore>) -> Body {
    let more = stream::unfold(permits, |permits| async move {
        permits.acquire().await.expect("never closed").forget();
        Some((Ok::<_, Infallible>("line\n"), permits))
    });
    Body::from_stream(stream::iter([Ok("line\n")]).chain(more))
}

#[tokio::test]
async fn followed_logs_are_not_closed_by_the_idle_time_out() {
    let permits = Arc::new(Semaphore::new(0));
    let more = permits.clone();
    let logs = get(async move || stream_lines(permits));
    let applier = start_server(Router::new().route("/internal/logs", logs)).await;
    let limits = Limits {
        idle: Duration::from_secs(5),
        ..Limits::default()
    };
    let harness = Harness::with_limits(&applier, limits).await;
    let key = new_key();
    harness.add_facts(&[fact(&key, 1, submitted())]).await;
    let path = format!("/status/{}/logs", key.id);
    let mut quiet = harness
        .get(&format!("{path}?follow=true"))
        .send()
        .await
        .expect("answered");
    assert_eq!(
        quiet.chunk().await.expect("read").expect("a line"),
        "line\n"
    );
    let mut whole = harness.get(&path).send().await.expect("answered");
    assert_eq!(
        whole.chunk().await.expect("read").expect("a line"),
        "line\n"
    );
    assert!(
        whole.chunk().await.is_err(),
        "logs that are not followed time out"
    );
    // The followed logs have been silent for longer than those that timed out.
    more.add_permits(2);
    assert_eq!(
        quiet.chunk().await.expect("read").expect("another line"),
        "line\n"
    );
    // A stop does not wait for the pods. The client learns that the log is incomplete.
    harness.stop.cancel();
    let end = async {
        while quiet.chunk().await?.is_some() {}
        Ok::<_, reqwest::Error>(())
    };
    assert!(
        await_within("the end of the log", Duration::from_secs(10), end)
            .await
            .is_err()
    );
}

#[tokio::test]
async fn followed_logs_end_when_their_token_is_revoked() {
    let logs = get(async || stream_lines(Arc::new(Semaphore::new(0))));
    let harness =
        Harness::with_applier(&start_server(Router::new().route("/internal/logs", logs)).await)
            .await;
    let key = new_key();
    harness.add_facts(&[fact(&key, 1, submitted())]).await;
    let (token, secret) = harness.create_token().await;
    let request = harness
        .get(&format!("/status/{}/logs?follow=true", key.id))
        .bearer_auth(secret.expose());
    let mut response = request.send().await.expect("answered");
    assert_eq!(
        response.chunk().await.expect("read").expect("a line"),
        "line\n"
    );
    harness.revoke_token(&token).await;
    // The client learns that the log is incomplete.
    let end = await_within(
        "the end of the log",
        Duration::from_secs(60),
        response.chunk(),
    )
    .await;
    assert!(end.is_err(), "{end:?}");
}

#[tokio::test]
async fn followed_logs_leave_room_for_other_requests() {
    let logs = get(async || stream_lines(Arc::new(Semaphore::new(0))));
    let why = post(async || Json(json!({})));
    let applier = start_server(
        Router::new()
            .route("/internal/logs", logs)
            .route("/internal/why", why),
    )
    .await;
    let harness = Harness::with_applier(&applier).await;
    let key = new_key();
    harness.add_facts(&[fact(&key, 1, submitted())]).await;
    let path = format!("/status/{}/logs", key.id);
    let mut followed = vec![];
    for _ in 0..20 {
        let response = harness
            .get(&format!("{path}?follow=true"))
            .send()
            .await
            .expect("answered");
        assert_eq!(
            response.status(),
            200,
            "{} logs are followed",
            followed.len()
        );
        followed.push(response);
    }
    assert_eq!(
        send(harness.get(&format!("/status/{}/why", key.id)))
            .await
            .0,
        200
    );
    assert_eq!(
        harness.get(&path).send().await.expect("answered").status(),
        200
    );
}
