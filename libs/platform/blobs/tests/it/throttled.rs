//! A store that allows one write per second and object, like Google's.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{
    Router,
    extract::State,
    http::{HeaderMap, Method, StatusCode, Uri, header},
    response::{IntoResponse as _, Response},
};
use blobs::{
    Blobs, ChangeMark, PROBE_KEY,
    object::{ObjectBlobs, Options},
};
use bytes::Bytes;
use futures::future::try_join_all;
use parking_lot::Mutex;

/// Content and time of the last write, by path.
type Objects = Arc<Mutex<HashMap<String, (Option<Bytes>, Option<Instant>)>>>;

async fn respond(
    State(objects): State<Objects>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let mut objects = objects.lock();
    let (content, written) = objects.entry(uri.path().to_owned()).or_default();
    let found = [
        (header::ETAG, "\"1\""),
        (header::LAST_MODIFIED, "Fri, 01 Jan 2027 00:00:00 GMT"),
    ];

    if method.is_safe() {
        return content
            .clone()
            .map(|content| (found, content))
            .ok_or(StatusCode::NOT_FOUND)
            .into_response();
    }
    if written.is_some_and(|at| at.elapsed() < Duration::from_secs(1)) {
        return StatusCode::TOO_MANY_REQUESTS.into_response();
    }
    if content.is_some() && headers.contains_key(header::IF_NONE_MATCH) {
        return StatusCode::PRECONDITION_FAILED.into_response();
    }

    *content = (method == Method::PUT).then_some(body);
    *written = Some(Instant::now());
    found.into_response()
}

/// Starts a store, and returns clients of it.
async fn open_clients(count: usize) -> Vec<ObjectBlobs> {
    // Installs the provider for TLS.
    testkit::http();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a free port");
    let endpoint = format!("http://{}", listener.local_addr().expect("bound"));
    tokio::spawn(
        axum::serve(
            listener,
            Router::new()
                .fallback(respond)
                .with_state(Objects::default()),
        )
        .into_future(),
    );

    let settings = [
        ("aws_endpoint", endpoint.as_str()),
        ("aws_access_key_id", "marea"),
        ("aws_secret_access_key", "secret"),
        ("aws_allow_http", "true"),
    ];
    let settings = settings
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
    // Enough for a busy machine, but not for 25 writes in turn.
    let deadline = Duration::from_secs(20);
    let options = Options {
        settings,
        deadline,
        request_timeout: deadline,
        ..Options::default()
    };
    (0..count)
        .map(|_| ObjectBlobs::open("s3://records", &options).expect("valid options"))
        .collect()
}

#[tokio::test]
async fn writes_and_deletes_outlast_the_limit() {
    let blobs = open_clients(1).await.remove(0);
    blobs.put("a", "first".into()).await.expect("stored");
    blobs.put("a", "second".into()).await.expect("replaced");
    blobs.delete("a").await.expect("deleted");
    assert_eq!(blobs.get("a").await.expect("answered"), None);
}

#[tokio::test]
async fn many_replicas_start_and_announce_changes_at_once() {
    let replicas = open_clients(25).await;
    try_join_all(replicas.iter().map(Blobs::check))
        .await
        .expect("checked");
    assert!(
        replicas[0]
            .get(PROBE_KEY)
            .await
            .expect("answered")
            .is_some()
    );

    let mark = ChangeMark {
        key: "mark",
        max_read_age: Duration::MAX,
    };
    let reads = try_join_all(
        replicas
            .iter()
            .map(|blobs| mark.announce(blobs, blobs.get(mark.key))),
    )
    .await;
    assert!(
        reads.expect("announced").iter().all(Option::is_some),
        "the mark precedes each change"
    );
}
