//! Detection of stores that ignore `If-None-Match: *`.

use std::{net::Ipv4Addr, sync::Arc, time::Duration};

use axum::{
    Router,
    body::{Body, to_bytes},
    extract::{Request, State},
    http::{Method, Response, header},
};
use blobs::{
    Blobs, Error,
    object::{ObjectBlobs, Options},
};
use bytes::Bytes;
use testkit::S3;

/// Forwards requests to a real store, but turns conditional puts into plain ones.
struct UnconditionalProxy {
    server: &'static S3,
    bucket: String,
    direct: ObjectBlobs,
}

async fn forward(State(store): State<Arc<UnconditionalProxy>>, request: Request) -> Response<Body> {
    let (head, body) = request.into_parts();
    let body = to_bytes(body, usize::MAX).await.expect("a whole request");
    if head.method == Method::PUT && head.headers.contains_key(header::IF_NONE_MATCH) {
        // The header is signed, so the request has to be rebuilt.
        let key = head
            .uri
            .path()
            .trim_start_matches('/')
            .strip_prefix(&store.bucket)
            .expect("a key of the bucket");
        store
            .direct
            .put(key.trim_start_matches('/'), body)
            .await
            .expect("the store answers");
        return Response::builder()
            .header(header::ETAG, "\"1\"")
            .body(Body::empty())
            .expect("a response");
    }
    let url = format!("{}{}", store.server.url(), head.uri);
    let sent = testkit::http()
        .request(head.method, url)
        .headers(head.headers)
        .body(body)
        .send();
    let answer = sent.await.expect("the store answers");
    let mut response = Response::builder().status(answer.status());
    *response.headers_mut().expect("a new response") = answer.headers().clone();
    response
        .body(Body::from(answer.bytes().await.expect("a whole answer")))
        .expect("a response")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_store_without_conditional_writes_is_refused_with_a_fix() {
    let Some(server) = S3::shared().await else {
        return;
    };
    let url = server.create_bucket("forgetful");
    let direct =
        ObjectBlobs::open(&url, &testkit_blobs::options(server)).expect("the options are valid");
    let state = Arc::new(UnconditionalProxy {
        server,
        bucket: "forgetful".to_owned(),
        direct,
    });
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .expect("loopback has a free port");
    let address = listener
        .local_addr()
        .expect("a bound socket has an address");
    let serving =
        axum::serve(listener, Router::new().fallback(forward).with_state(state)).into_future();
    let serving = tokio::spawn(serving);

    let mut options = testkit_blobs::options(server);
    options
        .settings
        .insert("aws_endpoint".to_owned(), format!("http://{address}"));
    let blobs = Arc::new(ObjectBlobs::open(&url, &options).expect("the options are valid"));
    let refused = blobs.check().await;
    let reason = refused.expect_err("the store overwrites blobs").to_string();
    assert!(
        reason.contains("ignores `If-None-Match: *`") && reason.contains("upgrade it"),
        "{reason}"
    );
    // A service that starts nevertheless does not write records to this store.
    assert!(
        matches!(blobs.create("a/b", Bytes::new()).await, Err(Error::Unavailable(why)) if why == reason)
    );
    assert_eq!(blobs.get("a/b").await.expect("an answer"), None);
    serving.abort();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn concurrent_checks_accept_a_store_with_conditional_writes() {
    let Some(server) = S3::shared().await else {
        return;
    };
    let url = server.create_bucket("honest");
    let open =
        || ObjectBlobs::open(&url, &testkit_blobs::options(server)).expect("the options are valid");
    let stores: Vec<_> = (0..8).map(|_| open()).collect();
    for checked in futures::future::join_all(stores.iter().map(Blobs::check)).await {
        checked.expect("the store is accepted");
    }
    open()
        .check()
        .await
        .expect("the store is accepted at the next start");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_store_that_does_not_answer_can_be_checked_again_later() {
    let Some(server) = S3::start().await else {
        return;
    };
    let options = Options {
        deadline: Duration::from_secs(10),
        ..testkit_blobs::options(&server)
    };
    let blobs =
        ObjectBlobs::open(&server.create_bucket("late"), &options).expect("the options are valid");
    server.kill();
    let checked = blobs.check().await;
    assert!(matches!(checked, Err(Error::Unavailable(_))), "{checked:?}");
    server.restart().await;
    blobs.check().await.expect("the store is accepted");
}
