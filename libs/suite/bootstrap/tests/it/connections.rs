//! Limits of connections.

use std::time::{Duration, Instant};

use bootstrap::http::{App, Limits};
use testkit_base::{assert_in_time, await_within};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use super::start_server;

async fn wait_for_end(stream: &mut TcpStream) -> Duration {
    let began = Instant::now();
    let mut rest = Vec::new();
    await_within(
        "the end of the connection",
        Duration::from_secs(10),
        stream.read_to_end(&mut rest),
    )
    .await
    .ok();
    began.elapsed()
}

#[tokio::test]
async fn a_silent_or_slow_connection_is_closed() {
    let limits = Limits {
        head: Duration::from_millis(200),
        idle: Duration::from_millis(400),
        ..Limits::default()
    };
    let running = start_server(App::default(), limits).await;
    let mut silent = TcpStream::connect(running.address)
        .await
        .expect("connected");
    assert_in_time(
        "closing a silent connection",
        wait_for_end(&mut silent).await,
        Duration::from_secs(5),
    );
    let mut slow = TcpStream::connect(running.address)
        .await
        .expect("connected");
    slow.write_all(b"GET /me HTTP/1.1\r\nhost: loc")
        .await
        .expect("written");
    assert_in_time(
        "closing a slow connection",
        wait_for_end(&mut slow).await,
        Duration::from_secs(5),
    );
}

#[tokio::test]
async fn a_burst_of_connections_waits_to_be_accepted() {
    let listener =
        bootstrap::http::bind("127.0.0.1:0".parse().expect("an address")).expect("bound");
    let address = listener.local_addr().expect("bound");
    let connects = (0..600).map(|_| TcpStream::connect(address));
    // Without `accept`, all connections wait in the kernel's queue.
    let connected = await_within(
        "600 connections",
        Duration::from_secs(30),
        futures::future::join_all(connects),
    )
    .await;
    assert_eq!(connected.iter().filter(|c| c.is_err()).count(), 0);
    for _ in &connected {
        listener.accept().await.expect("accepted");
    }
}

#[tokio::test]
async fn the_number_of_connections_is_limited() {
    let limits = Limits {
        connections: 1,
        ..Limits::default()
    };
    let running = start_server(App::default(), limits).await;
    let mut first = TcpStream::connect(running.address)
        .await
        .expect("connected");
    first
        .write_all(b"GET /me HTTP/1.1\r\nhost: localhost\r\n\r\n")
        .await
        .expect("written");
    let mut answer = [0; 12];
    first.read_exact(&mut answer).await.expect("answered");
    assert_eq!(&answer, b"HTTP/1.1 200");
    let url = running.url("/me");
    let second = tokio::spawn(running.http.get(url).send());
    tokio::task::yield_now().await;
    assert!(!second.is_finished());
    drop(first);
    let response = await_within("the second request", Duration::from_secs(5), second)
        .await
        .expect("ran");
    assert_eq!(response.expect("answered").status(), 200);
}

#[tokio::test]
async fn silent_connections_make_room_for_a_probe() {
    let running = start_server(
        App::default(),
        Limits {
            connections: 20,
            ..Limits::default()
        },
    )
    .await;
    for said in [
        "",
        "GET /me HTTP/1.1\r\nhost: loc",
        "GET /me HTTP/1.1\r\nhost: localhost\r\n\r\n",
    ] {
        let mut silent = Vec::new();
        for _ in 0..30 {
            let mut stream = TcpStream::connect(running.address)
                .await
                .expect("connected");
            stream.write_all(said.as_bytes()).await.expect("written");
            silent.push(stream);
        }
        let probe = running
            .http
            .get(running.url("/livez"))
            .header("connection", "close")
            .send();
        let response = await_within(
            "the probe, before the limit for heads",
            Duration::from_secs(10),
            probe,
        )
        .await;
        assert_eq!(response.expect("answered").status(), 200, "{said}");
    }
}

#[tokio::test]
async fn a_slash_at_the_end_of_a_path_is_ignored() {
    let running = start_server(App::default(), Limits::default()).await;
    for (path, status) in [
        ("/me/", 200),
        ("/livez//?a=/", 200),
        ("/other/", 404),
        ("/me/x/", 404),
    ] {
        assert_eq!(
            running
                .http
                .get(running.url(path))
                .send()
                .await
                .expect("answered")
                .status(),
            status,
            "{path}"
        );
    }
}
