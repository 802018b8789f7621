//! Requests that are refused before their body is read: clients get the response even if they still send.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use axum::{
    body::Body,
    extract::Request,
    http::{StatusCode, Version},
    routing::post,
};
use bootstrap::{
    Access, Caller,
    http::{App, Limits, Server, read_body},
};
use http_body_util::BodyExt as _;
use hyper_util::rt::TokioExecutor;
use testkit_base::{assert_in_time, await_within};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};
use tokio_util::sync::{CancellationToken, DropGuard};
use utoipa_axum::router::OpenApiRouter;

use crate::context;

/// Time limit for steps that take up to 10 s on an idle machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Starts a server that requires a token for `/read`.
async fn start_guarded_server(limits: Limits) -> (SocketAddr, DropGuard) {
    let mut context = context().await;
    context.access = Access::require_tokens(context.records.clone(), &"".into());
    let read = |_: Caller, request: Request| async move {
        read_body(request).await.map(|body| body.len().to_string())
    };
    let router = App::default().build(&context, OpenApiRouter::new().route("/read", post(read)));
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    let stop = CancellationToken::new();
    tokio::spawn(Server { limits }.serve(listener, router, stop.clone()));
    (address, stop.drop_guard())
}

/// Sends the head of a request without a token, and waits until the response begins to arrive.
async fn send_refused_head(address: SocketAddr, framing: &str) -> TcpStream {
    let mut client = TcpStream::connect(address).await.expect("connected");
    let head = format!("POST /read HTTP/1.1\r\nhost: localhost\r\n{framing}\r\n\r\n");
    client.write_all(head.as_bytes()).await.expect("written");
    let arrived = await_within("the response", TIMEOUT, client.peek(&mut [0]))
        .await
        .expect("connected");
    assert_eq!(arrived, 1, "the connection ended without a response");
    client
}

#[tokio::test]
async fn a_client_that_sends_the_body_after_the_refusal_gets_the_whole_response() {
    let (address, _running) = start_guarded_server(Limits::default()).await;
    let began = Instant::now();
    let mut client = send_refused_head(address, "content-length: 102400").await;
    let mut answers = String::new();
    let exchange = async {
        for _ in 0..10 {
            client.write_all(&[b'#'; 10_240]).await?;
        }
        // The connection can still be used.
        client
            .write_all(b"GET /livez HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n")
            .await?;
        client.read_to_string(&mut answers).await
    };
    let read = await_within("both responses", TIMEOUT, Box::pin(exchange)).await;

    if read.is_err() || !answers.ends_with("ok\n") {
        // The server waits only for this long for the next part of a refused body.
        assert_in_time("sending the body", began.elapsed(), Duration::from_secs(2));
    }
    read.expect("the server reads the body, and does not reset the connection");
    assert!(
        answers.starts_with("HTTP/1.1 401 ") && answers.contains("urn:marea:problem:unauthorized"),
        "{answers}"
    );
    assert!(
        answers.contains("HTTP/1.1 200 ") && answers.ends_with("ok\n"),
        "{answers}"
    );
}

#[tokio::test]
async fn an_endless_body_is_cut_off_after_a_refusal() {
    let (address, _running) = start_guarded_server(Limits::default()).await;
    let mut client = send_refused_head(address, "transfer-encoding: chunked").await;
    let chunk = [&b"10000\r\n"[..], &[b'#'; 0x10000], b"\r\n"].concat();
    let send_all = async { while client.write_all(&chunk).await.is_ok() {} };
    await_within("cutting off the body", TIMEOUT, send_all).await;
}

#[tokio::test]
async fn a_refused_client_that_sends_no_body_soon_frees_its_connection() {
    let limits = Limits {
        connections: 1,
        ..Limits::default()
    };
    let (address, _running) = start_guarded_server(limits).await;
    let _silent = send_refused_head(address, "content-length: 100").await;
    // Accepted only when the first connection has ended.
    await_within(
        "the second connection",
        Duration::from_secs(20),
        send_refused_head(address, "content-length: 0"),
    )
    .await;
}

#[tokio::test]
async fn a_refused_body_does_not_end_an_http2_connection() {
    let (address, _running) = start_guarded_server(Limits::default()).await;
    let http2 = hyper_util::client::legacy::Client::builder(TokioExecutor::new())
        .http2_only(true)
        .build_http();
    for _ in 0..2 {
        let body = Body::from(vec![b'#'; 1 << 20]);
        let request = Request::post(format!("http://{address}/read"))
            .body(body)
            .expect("a request");
        let response = await_within("the response", TIMEOUT, http2.request(request))
            .await
            .expect("answered");
        assert_eq!(
            (response.version(), response.status()),
            (Version::HTTP_2, StatusCode::UNAUTHORIZED)
        );
        let text = response
            .into_body()
            .collect()
            .await
            .expect("a whole response")
            .to_bytes();
        assert!(text.starts_with(b"{") && text.ends_with(b"}"), "{text:?}");
    }
}
