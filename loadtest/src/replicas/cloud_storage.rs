//! An S3 server behind a proxy that delays requests as a cloud does, and records them.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use axum::{
    Router,
    body::Body,
    extract::{Query, Request, State},
    http::{Method, StatusCode},
    response::{IntoResponse, Response},
    serve::ListenerExt,
};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use parking_lot::Mutex;
use testkit::S3;
use tokio::net::TcpSocket;
use tokio_util::task::AbortOnDropHandle;

#[cfg(test)]
mod tests;

const BUCKET: &str = "records";
/// Connections that may wait to be accepted. A burst opens hundreds at once.
const ACCEPT_BACKLOG: u32 = 4_096;

/// Kind of request, as a cloud bills it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    Get,
    Put,
    List,
}

/// A request that the storage has answered.
#[derive(Debug, Clone)]
pub struct StorageRequest {
    pub operation: Operation,
    /// Key, or prefix of a listing.
    pub key: String,
    pub status: StatusCode,
    pub start: Instant,
    pub end: Instant,
}

/// The server and its proxy. Both end with this value.
pub struct CloudStorage {
    /// Settings that lead a service to the proxy.
    pub variables: [(&'static str, String); 2],
    proxy: Arc<Proxy>,
    _serving: AbortOnDropHandle<std::io::Result<()>>,
}

struct Proxy {
    s3: S3,
    client: Client<HttpConnector, Body>,
    requests: Mutex<Vec<StorageRequest>>,
}

impl Operation {
    fn delay(self) -> Duration {
        Duration::from_millis(match self {
            Self::Get => 30,
            Self::Put => 70,
            Self::List => 50,
        })
    }
}

impl StorageRequest {
    /// Returns the price of Google's regional standard storage.
    pub fn dollars(&self) -> f64 {
        match self.operation {
            _ if self.status == StatusCode::NOT_FOUND => 0.0,
            Operation::Get => 0.0004 / 1e3,
            Operation::Put | Operation::List => 0.005 / 1e3,
        }
    }
}

impl CloudStorage {
    /// Starts the server with an empty bucket.
    pub async fn start() -> Result<Self> {
        let s3 = S3::start().await.context("no S3 server")?;
        let socket = TcpSocket::new_v4()?;
        socket.bind(([127, 0, 0, 1], 0).into())?;
        let options = format!(
            "aws_endpoint=http://{},aws_allow_http=true,aws_access_key_id={},aws_secret_access_key={},aws_region={}",
            socket.local_addr()?,
            s3.key(),
            s3.secret(),
            s3.region(),
        );
        let variables = [
            ("MAREA_BLOBS", s3.create_bucket(BUCKET)),
            ("MAREA_BLOBS_OPTIONS", options),
        ];

        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        let client = Client::builder(TokioExecutor::new()).build(connector);
        let proxy = Arc::new(Proxy {
            s3,
            client,
            requests: Mutex::default(),
        });

        let listener = socket
            .listen(ACCEPT_BACKLOG)?
            .tap_io(|stream| drop(stream.set_nodelay(true)));
        let router = Router::new()
            .fallback(answer_request)
            .with_state(proxy.clone());
        let serving = tokio::spawn(async move { axum::serve(listener, router).await });
        Ok(Self {
            variables,
            proxy,
            _serving: AbortOnDropHandle::new(serving),
        })
    }

    /// Returns the answered requests that began after a time.
    pub fn list_requests_since(&self, then: Instant) -> Vec<StorageRequest> {
        self.proxy
            .requests
            .lock()
            .iter()
            .filter(|request| request.start >= then)
            .cloned()
            .collect()
    }

    /// Returns the number of successful writes to keys with this ending.
    pub fn count_writes(&self, ending: &str) -> usize {
        let requests = self.proxy.requests.lock();
        let writes = requests
            .iter()
            .filter(|request| request.operation == Operation::Put);
        writes
            .filter(|request| request.status.is_success() && request.key.ends_with(ending))
            .count()
    }
}

async fn answer_request(
    State(proxy): State<Arc<Proxy>>,
    Query(mut query): Query<HashMap<String, String>>,
    request: Request,
) -> Response {
    let start = Instant::now();
    let path = request
        .uri()
        .path()
        .splitn(3, '/')
        .nth(2)
        .unwrap_or_default()
        .to_owned();
    let (operation, key) = if query.contains_key("list-type") {
        (Operation::List, query.remove("prefix").unwrap_or_default())
    } else if [Method::GET, Method::HEAD].contains(request.method()) {
        (Operation::Get, path)
    } else {
        (Operation::Put, path)
    };

    tokio::time::sleep(operation.delay() / 2).await;
    let response = match proxy.forward(request).await {
        Ok(response) => response,
        Err(error) => (StatusCode::BAD_GATEWAY, error.to_string()).into_response(),
    };
    tokio::time::sleep(operation.delay() / 2).await;

    let status = response.status();
    proxy.requests.lock().push(StorageRequest {
        operation,
        key,
        status,
        start,
        end: Instant::now(),
    });
    response
}

impl Proxy {
    /// Keeps the header `Host`, which is part of the signature.
    async fn forward(&self, mut request: Request) -> Result<Response> {
        *request.uri_mut() = format!("{}{}", self.s3.url(), request.uri()).parse()?;
        Ok(self.client.request(request).await?.map(Body::new))
    }
}

/// Returns the length of the longest series of requests in which each begins after the end of the one before.
pub fn count_in_sequence(mut requests: Vec<StorageRequest>) -> usize {
    requests.sort_by_key(|request| request.end);
    requests.dedup_by(|next, last| next.start < last.end);
    requests.len()
}
