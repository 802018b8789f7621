//! Old connections end, so that clients reach new replicas.

use std::{convert::Infallible, time::Duration};

use axum::{
    Router,
    body::{Body, Bytes},
    extract::Request,
    routing::post,
};
use futures::{StreamExt as _, channel::mpsc, future::join_all};
use http_body_util::BodyExt as _;
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use testkit_base::{HANG_TIMEOUT, await_within};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::watch,
};
use tokio_util::sync::CancellationToken;

const MAX_AGE: Duration = Duration::from_millis(50);
const REPLICAS: [&str; 2] = ["first", "second"];

/// Two replicas behind an address that, like a Service, chooses one per connection.
struct Replicas {
    url: String,
    /// Index of the replica that gets new connections.
    chosen: watch::Sender<usize>,
    client: Client<HttpConnector, Body>,
}

impl Replicas {
    async fn start(max_age: Option<Duration>, is_http2: bool) -> Self {
        let mut addresses = vec![];
        for name in REPLICAS {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("bound");
            addresses.push(listener.local_addr().expect("bound"));
            let router = Router::new().route("/name", post(move |_: Bytes| async move { name }));
            let router = router.route("/echo", post(async |body: Body| body));
            tokio::spawn(bootstrap::serve(
                listener,
                router,
                max_age,
                CancellationToken::new(),
            ));
        }

        let listener = TcpListener::bind("127.0.0.1:0").await.expect("bound");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let (chosen, choice) = watch::channel(0);
        tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                let address = addresses[*choice.borrow()];
                let mut replica = TcpStream::connect(address).await.expect("connected");
                tokio::spawn(async move {
                    tokio::io::copy_bidirectional(&mut client, &mut replica).await
                });
            }
        });

        // With HTTP/1, not even a request that was never sent may need a second attempt.
        let client = Client::builder(TokioExecutor::new())
            .http2_only(is_http2)
            .retry_canceled_requests(is_http2)
            .build_http();
        Self {
            url,
            chosen,
            client,
        }
    }

    async fn post(&self, path: &str, body: Body) -> Body {
        let request = Request::post(format!("{}{path}", self.url))
            .body(body)
            .expect("a request");
        Body::new(
            self.client
                .request(request)
                .await
                .expect("no request fails")
                .into_body(),
        )
    }

    async fn ask_name(&self) -> Bytes {
        self.post("/name", "a vote".into())
            .await
            .collect()
            .await
            .expect("a whole response")
            .to_bytes()
    }

    /// Sends new connections to a replica, and keeps several callers busy until each has reached it.
    async fn move_callers_to(&self, index: usize) {
        self.chosen.send_replace(index);
        let callers = (0..4).map(async |_| while self.ask_name().await != REPLICAS[index] {});
        await_within(
            "requests at the new replica",
            HANG_TIMEOUT,
            join_all(callers),
        )
        .await;
    }
}

#[tokio::test]
async fn busy_clients_reach_a_new_replica_without_a_failed_request_or_a_broken_stream() {
    for is_http2 in [false, true] {
        let replicas = Replicas::start(Some(MAX_AGE), is_http2).await;
        replicas.ask_name().await;
        tokio::time::sleep(MAX_AGE).await;

        // This request ends its connection, and lasts for many times the maximum age.
        let (lines, sent) = mpsc::unbounded::<Result<&str, Infallible>>();
        let mut echoes = replicas
            .post("/echo", Body::from_stream(sent))
            .await
            .into_data_stream();

        for round in 0..10 {
            replicas.move_callers_to(round % 2).await;
            lines
                .unbounded_send(Ok("line"))
                .expect("the stream is open");
            assert_eq!(
                echoes
                    .next()
                    .await
                    .expect("an echo")
                    .expect("the stream is whole"),
                "line"
            );
        }

        drop(lines);
        Body::from_stream(echoes)
            .collect()
            .await
            .expect("the stream ends in order");
    }
}

#[tokio::test]
async fn a_connection_is_kept_while_it_is_young_or_has_no_maximum_age() {
    for max_age in [None, Some(Duration::from_hours(1))] {
        let replicas = Replicas::start(max_age, true).await;
        replicas.ask_name().await;
        replicas.chosen.send_replace(1);

        for _ in 0..3 {
            tokio::time::sleep(MAX_AGE).await;
            assert_eq!(replicas.ask_name().await, REPLICAS[0]);
        }
    }
}
