//! HTTP server on loopback that answers as a test says, and keeps the requests.

use std::sync::Arc;

use axum::{
    Json, Router,
    body::{Body, to_bytes},
    http::{HeaderMap, Request, StatusCode},
};
use parking_lot::Mutex;
use serde_json::Value;

/// Received request.
#[derive(Debug, Clone)]
pub struct Received {
    /// Path with the query string.
    pub path: String,
    pub headers: HeaderMap,
    pub body: String,
}

impl Received {
    /// Returns a parameter of a form.
    pub fn parameter(&self, name: &str) -> Option<String> {
        let mut pairs = url::form_urlencoded::parse(self.body.as_bytes());
        pairs
            .find(|(key, _)| key == name)
            .map(|(_, value)| value.into_owned())
    }

    /// Returns the body as JSON.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }

    /// Returns a header as text; empty if absent.
    pub fn header(&self, name: &str) -> &str {
        self.headers
            .get(name)
            .map_or("", |value| value.to_str().unwrap())
    }
}

/// Running server. It ends with the test's runtime.
pub struct Mock {
    pub url: String,
    received: Arc<Mutex<Vec<Received>>>,
}

impl Mock {
    /// Starts a server that answers each request with a status and JSON.
    pub async fn start(
        answer: impl Fn(&Received) -> (StatusCode, Value) + Clone + Send + Sync + 'static,
    ) -> Self {
        let received = Arc::<Mutex<Vec<Received>>>::default();
        let kept = received.clone();
        let handle = move |request: Request<Body>| {
            let (answer, kept) = (answer.clone(), kept.clone());
            async move {
                let (head, body) = request.into_parts();
                let body = to_bytes(body, usize::MAX).await.unwrap();
                let body = String::from_utf8(body.to_vec()).unwrap();
                let request = Received {
                    path: head.uri.to_string(),
                    headers: head.headers,
                    body,
                };
                let (status, json) = answer(&request);
                kept.lock().push(request);
                (status, Json(json))
            }
        };
        Self {
            url: serve(Router::new().fallback(handle)).await,
            received,
        }
    }

    /// Starts a server that always answers with the same JSON.
    pub async fn constant(json: Value) -> Self {
        Self::start(move |_| (StatusCode::OK, json.clone())).await
    }

    /// Returns all requests so far.
    pub fn received(&self) -> Vec<Received> {
        self.received.lock().clone()
    }
}

/// Serves routes on a free port and returns the URL.
pub async fn serve(router: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, router).await });
    format!("http://{address}")
}
