//! Silent responses, and requests with duplicate headers.

use std::{convert::Infallible, net::SocketAddr, sync::Arc, time::Duration};

use axum::{body::Body, response::Response, routing::get};
use bootstrap::http::{App, IdleSuspensions, Limits, Server};
use futures::{StreamExt as _, stream};
use reqwest::Client;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    sync::Semaphore,
};
use tokio_util::sync::{CancellationToken, DropGuard};
use utoipa_axum::router::OpenApiRouter;

use crate::context;

/// Returns a body with one line at once, and another one for each permit.
fn lines_body(permits: Arc<Semaphore>) -> Body {
    let more = stream::unfold(permits, |permits| async move {
        permits.acquire().await.expect("never closed").forget();
        Some((Ok::<_, Infallible>("line\n"), permits))
    });
    Body::from_stream(stream::iter([Ok("line\n")]).chain(more))
}

/// Starts a server that soon closes idle connections. Each permit lets `/quiet` send another line.
async fn start_impatient_server() -> (SocketAddr, Arc<Semaphore>, DropGuard) {
    let more = Arc::new(Semaphore::new(0));
    let permits = more.clone();
    let quiet = |idle_suspensions: IdleSuspensions| async move {
        Response::new(idle_suspensions.suspend_limit_during(lines_body(permits)))
    };
    let hasty = || async { Response::new(lines_body(Arc::new(Semaphore::new(0)))) };
    let routes = OpenApiRouter::new()
        .route("/quiet", get(quiet))
        .route("/hasty", get(hasty));
    let context = context().await;
    let router = App::default().build(&context, routes);
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    let limits = Limits {
        idle: Duration::from_secs(5),
        ..Limits::default()
    };
    let stop = CancellationToken::new();
    tokio::spawn(Server { limits }.serve(listener, router, stop.clone()));
    (address, more, stop.drop_guard())
}

#[tokio::test]
async fn a_silent_response_may_last_longer_than_the_idle_limit() {
    let (address, more, _running) = start_impatient_server().await;
    let http = Client::builder()
        .no_proxy()
        .tls_certs_only([])
        .build()
        .expect("a client");
    let get = |path: &str| http.get(format!("http://{address}{path}")).send();
    let mut quiet = get("/quiet").await.expect("answered");
    assert_eq!(
        quiet.chunk().await.expect("read").expect("a line"),
        "line\n"
    );
    let mut hasty = get("/hasty").await.expect("answered");
    assert_eq!(
        hasty.chunk().await.expect("read").expect("a line"),
        "line\n"
    );
    assert!(
        hasty.chunk().await.is_err(),
        "what may not be silent is cut"
    );
    // `quiet` has been silent for longer than `hasty`, whose connection was closed.
    more.add_permits(1);
    assert_eq!(
        quiet.chunk().await.expect("read").expect("another line"),
        "line\n"
    );
}

#[tokio::test]
async fn a_client_that_stops_sending_gets_its_answer_before_the_connection_ends() {
    let slow = || async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        "late\n"
    };
    let context = context().await;
    let router = App::default().build(&context, OpenApiRouter::new().route("/slow", get(slow)));
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    let limits = Limits {
        notices_disconnects: false,
        ..Limits::default()
    };
    let stop = CancellationToken::new();
    tokio::spawn(Server { limits }.serve(listener, router, stop.clone()));
    let _running = stop.drop_guard();
    let mut raw = TcpStream::connect(address).await.expect("connected");
    raw.write_all(b"GET /slow HTTP/1.1\r\nhost: localhost\r\n\r\n")
        .await
        .expect("written");
    raw.shutdown().await.expect("closed for sending");
    let mut answer = String::new();
    raw.read_to_string(&mut answer).await.expect("answered");
    assert!(answer.ends_with("late\n"), "{answer}");
}

#[tokio::test]
async fn a_duplicate_host_header_is_refused() {
    let (address, _, _running) = start_impatient_server().await;
    let mut raw = TcpStream::connect(address).await.expect("connected");
    raw.write_all(b"GET /livez HTTP/1.1\r\nhost: localhost\r\nhost: evil.example\r\nconnection: close\r\n\r\n")
        .await
        .expect("written");
    let mut answer = String::new();
    raw.read_to_string(&mut answer).await.expect("answered");
    assert!(
        answer.starts_with("HTTP/1.1 400 ") && answer.contains("the header `host` occurs twice"),
        "{answer}"
    );
}
