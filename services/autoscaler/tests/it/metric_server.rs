//! A server whose metrics the test sets.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
};

use axum::{
    Json, Router,
    extract::{Path, State},
    http::StatusCode,
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::{net::TcpListener, sync::watch};

/// Server with JSON values by path.
#[derive(Clone, Default)]
pub struct MetricServer(Arc<Content>);

#[derive(Default)]
struct Content {
    url: Mutex<String>,
    values: Mutex<HashMap<String, Value>>,
    requests: AtomicUsize,
    is_held: watch::Sender<bool>,
}

impl MetricServer {
    /// Starts the server on a free port. It ends with the test's runtime.
    pub async fn start() -> Self {
        let server = Self::default();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        *server.0.url.lock() = format!("http://{}", listener.local_addr().unwrap());
        let router = Router::new()
            .route("/{name}", axum::routing::get(answer))
            .with_state(server.clone());
        tokio::spawn(async move { axum::serve(listener, router).await });
        server
    }

    pub fn url(&self) -> String {
        self.0.url.lock().clone()
    }

    /// Sets the answer for a path.
    pub fn set(&self, name: &str, value: Value) {
        self.0.values.lock().insert(name.to_owned(), value);
    }

    /// Sets the metric `load`.
    pub fn set_load(&self, load: f64) {
        self.set("load", json!({"value": load}));
    }

    /// Answers every request with an error from now on.
    pub fn fail(&self) {
        self.0.values.lock().clear();
    }

    /// Answers no request until [`Self::release`].
    pub fn hold(&self) {
        self.0.is_held.send_replace(true);
    }

    /// Answers the requests that wait, and all later ones.
    pub fn release(&self) {
        self.0.is_held.send_replace(false);
    }

    /// Returns the number of requests so far.
    pub fn requests(&self) -> usize {
        self.0.requests.load(SeqCst)
    }
}

async fn answer(
    State(server): State<MetricServer>,
    Path(name): Path<String>,
) -> (StatusCode, Json<Value>) {
    server.0.requests.fetch_add(1, SeqCst);
    server
        .0
        .is_held
        .subscribe()
        .wait_for(|is_held| !*is_held)
        .await
        .unwrap();
    match server.0.values.lock().get(&name) {
        Some(value) => (StatusCode::OK, Json(value.clone())),
        None => (
            StatusCode::SERVICE_UNAVAILABLE,
            Json(json!({"error": "the metrics are gone"})),
        ),
    }
}
