//! Limits of the server on a real socket.

mod connection_age;
mod connections;
mod refused_bodies;
mod silence;

use std::{
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};

use axum::{
    Extension,
    body::Body,
    extract::Request,
    http::{StatusCode, Version},
    routing::{get, post},
};
use blobs::embedded::EmbeddedBlobs;
use bootstrap::{
    Access, Caller, Context, HttpError,
    http::{App, BODIES_IN_FLIGHT_BYTES, BodyLimits, Guard, Limits, Server, read_body},
    telemetry,
};
use embedded::Database;
use futures::{StreamExt as _, stream};
use hyper_util::rt::TokioExecutor;
use messaging::embedded::EmbeddedBus;
use reqwest::Client;
use serde_json::Value;
use task_model::Tenant;
use task_records::Records;
use task_states::embedded::EmbeddedStateStore;
use testkit_base::{HANG_TIMEOUT, assert_in_time, await_within};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{Notify, Semaphore},
    task::JoinHandle,
};
use tokio_util::sync::CancellationToken;
use utoipa_axum::router::OpenApiRouter;

struct TestServer {
    address: std::net::SocketAddr,
    http: Client,
    context: Context,
    arrived: Arc<Semaphore>,
    released: Arc<Notify>,
    stop: CancellationToken,
    server: JoinHandle<()>,
}

impl TestServer {
    fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    async fn status(&self, path: &str) -> u16 {
        self.http
            .get(self.url(path))
            .send()
            .await
            .expect("answered")
            .status()
            .as_u16()
    }

    /// Asserts that the process is ready, and returns the response. The check of the embedded bus fails after 1 s.
    async fn expect_ready(&self) -> reqwest::Response {
        let began = Instant::now();
        let response = self
            .http
            .get(self.url("/readyz"))
            .send()
            .await
            .expect("answered");
        if response.status() == 503 {
            assert_in_time(
                "the readiness checks",
                began.elapsed(),
                Duration::from_secs(1),
            );
        }
        assert_eq!(response.status(), 200);
        response
    }
}

async fn context() -> Context {
    bootstrap::install_tls();
    telemetry::install_metrics();
    let database = Database::open_temporary().expect("a database in memory");
    let records = Records::new(Arc::new(
        EmbeddedBlobs::open(database.clone()).await.expect("tables"),
    ));
    let states = Arc::new(
        EmbeddedStateStore::open(database.clone())
            .await
            .expect("tables"),
    );
    let bus = Arc::new(EmbeddedBus::open(database).await.expect("tables"));
    let access = Access::allow_local(records.clone(), Tenant::local());
    Context::new("test", bus, records, states, access)
}

/// Gets a permit for each request that has reached its handler.
type Arrived = Extension<Arc<Semaphore>>;

/// Ends when the test allows it.
async fn slow(arrived: Arrived, released: Extension<Arc<Notify>>) {
    arrived.add_permits(1);
    released.notified().await;
}

async fn hang(arrived: Arrived) {
    arrived.add_permits(1);
    std::future::pending().await
}

fn routes() -> OpenApiRouter {
    OpenApiRouter::new()
        .route(
            "/panic",
            get(|| async {
                if true {
                    panic!("a secret detail")
                }
            }),
        )
        .route("/me", get(|caller: Caller| async move { caller.actor }))
        .route("/contests", get(|| async { "[]" }))
        .route("/slow", get(slow))
        .route("/hang", get(hang))
        .route(
            "/read",
            post(|request: Request| async move {
                read_body(request).await.map(|body| body.len().to_string())
            }),
        )
        .route(
            "/hold",
            post(|request: Request| async move {
                read_body(request).await?;
                std::future::pending::<()>().await;
                Ok::<(), HttpError>(())
            }),
        )
}

async fn start_server(app: App, limits: Limits) -> TestServer {
    let context = context().await;
    let (arrived, released) = (Arc::new(Semaphore::new(0)), Arc::new(Notify::new()));
    let routes = routes()
        .layer(Extension(arrived.clone()))
        .layer(Extension(released.clone()));
    let router = app.build(&context, routes);
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    let stop = CancellationToken::new();
    let server = tokio::spawn(Server { limits }.serve(listener, router, stop.clone()));
    let http = Client::builder()
        .no_proxy()
        .tls_certs_only([])
        .build()
        .expect("a client");
    TestServer {
        address,
        http,
        context,
        arrived,
        released,
        stop,
        server,
    }
}

async fn default_server() -> TestServer {
    start_server(App::default(), Limits::default()).await
}

#[tokio::test]
async fn a_panic_is_a_500_without_details() {
    let running = default_server().await;
    let response = running
        .http
        .get(running.url("/panic"))
        .send()
        .await
        .expect("answered");
    assert_eq!(response.status(), 500);
    let body: Value = response.json().await.expect("problem+json");
    assert_eq!(body["type"], "urn:marea:problem:internal");
    assert!(!body.to_string().contains("secret detail"));
    assert_eq!(running.status("/me").await, 200);
}

#[tokio::test]
async fn requests_are_counted_by_their_route() {
    let running = default_server().await;
    running.status("/me").await;
    running.status("/no/such/path").await;
    let metrics = running
        .http
        .get(running.url("/metrics"))
        .send()
        .await
        .expect("answered")
        .text()
        .await
        .expect("text");
    assert!(
        metrics.contains("http_requests_total{method=\"GET\",path=\"/me\",status=\"200\"}"),
        "{metrics}"
    );
    assert!(
        metrics.contains("path=\"unmatched\"") && !metrics.contains("/no/such"),
        "{metrics}"
    );
    assert!(
        metrics.contains("http_request_duration_seconds_bucket"),
        "{metrics}"
    );
}

#[tokio::test]
async fn readiness_names_the_missing_part() {
    let running = default_server().await;
    running.expect_ready().await;
    running
        .context
        .readiness
        .add_check("cluster", || async { Err("no route to host".to_owned()) });
    let response = running
        .http
        .get(running.url("/readyz"))
        .send()
        .await
        .expect("answered");
    assert_eq!(response.status(), 503);
    let body: Value = response.json().await.expect("json");
    assert_eq!(body["not_ready"]["cluster"], "no route to host");
}

#[tokio::test]
async fn a_tolerated_outage_is_reported_and_leaves_the_process_ready() {
    let running = default_server().await;
    running
        .context
        .readiness
        .add_check("cluster", || async { Err("no route to host".to_owned()) });
    running.context.readiness.tolerate("cluster");
    let response = running.expect_ready().await;
    let body: Value = response.json().await.expect("json");
    assert_eq!(
        (&body["ready"], &body["not_ready"]["cluster"]),
        (&true.into(), &"no route to host".into())
    );
}

#[tokio::test]
async fn bodies_beyond_the_total_limit_are_refused_at_once() {
    let bodies = BodyLimits {
        bytes: BODIES_IN_FLIGHT_BYTES,
        ..BodyLimits::default()
    };
    let running = start_server(
        App {
            bodies,
            ..App::default()
        },
        Limits::default(),
    )
    .await;
    let (http, url) = (running.http.clone(), running.url("/hold"));
    let chunk = axum::body::Bytes::from(vec![0; 1 << 20]);
    let (sent, all_sent) = tokio::sync::oneshot::channel();
    let mut sent = Some(sent);
    let chunks = stream::iter(0..BODIES_IN_FLIGHT_BYTES >> 20).map(move |n| {
        if n + 1 == BODIES_IN_FLIGHT_BYTES >> 20 {
            sent.take().map(|s| s.send(()));
        }
        Ok::<_, Infallible>(chunk.clone())
    });
    let holding = tokio::spawn(
        http.post(&url)
            .body(reqwest::Body::wrap_stream(chunks))
            .send(),
    );
    all_sent.await.expect("sent");
    let refused = async {
        loop {
            let response = running
                .http
                .post(running.url("/read"))
                .body("one more")
                .send()
                .await
                .expect("answered");
            if response.status() == StatusCode::SERVICE_UNAVAILABLE {
                return response;
            }
        }
    };
    let response = await_within("the refusal", Duration::from_secs(20), refused).await;
    assert!(response.headers().contains_key("retry-after"));
    holding.abort();
    // Memory of an aborted request is released.
    let taken = async {
        while running
            .http
            .post(running.url("/read"))
            .body("x")
            .send()
            .await
            .expect("answered")
            .status()
            != 200
        {}
    };
    await_within("the release of the memory", Duration::from_secs(20), taken).await;
}

#[tokio::test]
async fn a_body_of_unknown_length_is_read() {
    let running = default_server().await;
    let chunks = stream::iter(["ab", "cde"].map(Ok::<_, Infallible>));
    let request = running
        .http
        .post(running.url("/read"))
        .body(reqwest::Body::wrap_stream(chunks));
    assert_eq!(
        request
            .send()
            .await
            .expect("answered")
            .text()
            .await
            .expect("text"),
        "5"
    );
}

#[tokio::test]
async fn a_stop_waits_for_running_requests_and_closes_those_that_hang() {
    let drain = Duration::from_secs(2);
    let limits = Limits {
        drain,
        ..Limits::default()
    };
    let running = start_server(App::default(), limits).await;
    let slow = tokio::spawn(running.http.get(running.url("/slow")).send());
    let hang = tokio::spawn(running.http.get(running.url("/hang")).send());
    let both = tokio::time::timeout(HANG_TIMEOUT, running.arrived.acquire_many(2)).await;
    both.expect("they arrive").expect("never closed").forget();

    let stopped = Instant::now();
    running.stop.cancel();
    running.released.notify_one();
    let drained = slow.await.expect("ran");
    if drained.is_err() {
        assert_in_time("the running request", stopped.elapsed(), drain);
    }
    assert_eq!(drained.expect("drained").status(), 200);

    let began = Instant::now();
    running.server.await.expect("ended");
    let stop_time = began.elapsed();
    assert!(hang.await.expect("ran").is_err());
    assert!(TcpStream::connect(running.address).await.is_err());
    assert_in_time("the stop", stop_time, Duration::from_secs(5));
}

#[tokio::test]
async fn a_listed_origin_may_read_contests() {
    let guard = Guard {
        cors_origins: vec!["https://board.example".into()],
        ..Guard::default()
    };
    let running = start_server(
        App {
            guard,
            ..App::default()
        },
        Limits::default(),
    )
    .await;
    let asked = running
        .http
        .get(running.url("/contests"))
        .header("origin", "https://board.example");
    let response = asked.send().await.expect("answered");
    assert_eq!(
        response.headers()["access-control-allow-origin"],
        "https://board.example"
    );
    let preflight = running
        .http
        .request(reqwest::Method::OPTIONS, running.url("/contests"));
    let preflight = preflight
        .header("origin", "https://board.example")
        .header("access-control-request-method", "GET");
    let response = preflight.send().await.expect("answered");
    assert_eq!(
        (
            response.status().as_u16(),
            &response.headers()["access-control-allow-methods"]
        ),
        (204, &"GET, HEAD".parse().expect("value"))
    );
    for (path, origin) in [
        ("/contests", "https://evil.example"),
        ("/me", "https://board.example"),
    ] {
        let response = running
            .http
            .get(running.url(path))
            .header("origin", origin)
            .send()
            .await
            .expect("answered");
        assert_eq!(response.status(), 403, "{path}");
        assert!(
            !response
                .headers()
                .contains_key("access-control-allow-origin"),
            "{path}"
        );
    }
}

#[tokio::test]
async fn http2_works_on_the_same_port() {
    let running = default_server().await;
    let http2 = hyper_util::client::legacy::Client::builder(TokioExecutor::new())
        .http2_only(true)
        .build_http();
    let request = Request::get(running.url("/me"))
        .body(Body::empty())
        .expect("a request");
    let response = http2.request(request).await.expect("answered");
    assert_eq!(
        (response.version(), response.status().as_u16()),
        (Version::HTTP_2, 200)
    );
}

#[tokio::test]
async fn without_tokens_only_local_addresses_are_allowed() {
    let mut context = context().await;
    assert!(
        bootstrap::listen(&context, ([127, 0, 0, 1], 0).into())
            .await
            .is_ok()
    );
    assert!(
        bootstrap::listen(&context, ([0, 0, 0, 0], 0).into())
            .await
            .is_err()
    );
    context.access = Access::require_tokens(context.records.clone(), &"".into());
    assert!(
        bootstrap::listen(&context, ([0, 0, 0, 0], 0).into())
            .await
            .is_ok()
    );
}
