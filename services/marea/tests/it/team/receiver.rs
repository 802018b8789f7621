//! A receiver of events on loopback. Its path chooses how it answers.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{
    Router,
    http::{HeaderMap, StatusCode, Uri, header::LOCATION},
    response::{IntoResponse as _, Response},
};
use serde_json::Value;
use tokio_util::sync::{CancellationToken, DropGuard};

/// A request that has arrived.
#[derive(Clone)]
pub struct Posted {
    pub path: String,
    pub headers: HeaderMap,
    pub body: String,
}

/// `/silent` never answers, `/moved` redirects to `/target`, and `/flaky` refuses the first two attempts of each event.
pub struct Receiver {
    pub url: String,
    posted: Arc<Mutex<Vec<Posted>>>,
    _stop: DropGuard,
}

impl Receiver {
    pub async fn start() -> Self {
        let posted = Arc::new(Mutex::new(Vec::new()));
        let all = posted.clone();
        let app =
            Router::new().fallback(async move |uri: Uri, headers: HeaderMap, body: String| {
                answer(
                    &all,
                    Posted {
                        path: uri.path().to_owned(),
                        headers,
                        body,
                    },
                )
                .await
            });
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let stop = CancellationToken::new();
        tokio::spawn(
            stop.clone()
                .run_until_cancelled_owned(axum::serve(listener, app).into_future()),
        );
        Self {
            url,
            posted,
            _stop: stop.drop_guard(),
        }
    }

    pub fn list_requests(&self, path: &str) -> Vec<Posted> {
        self.posted
            .lock()
            .expect("no panic")
            .iter()
            .filter(|posted| posted.path == path)
            .cloned()
            .collect()
    }

    /// Returns each CloudEvent at a path once.
    pub fn list_events(&self, path: &str) -> Vec<Value> {
        let mut ids = BTreeSet::new();
        let events = self
            .list_requests(path)
            .into_iter()
            .map(|posted| serde_json::from_str(&posted.body));
        events
            .map(|event| event.expect("JSON"))
            .filter(|event: &Value| ids.insert(event["id"].to_string()))
            .collect()
    }

    /// Waits until the events at a path are exactly these, each as `SUBJECT TYPE REVISION`, in any order.
    pub async fn await_events(&self, path: &str, expected: &[&str], patience: Duration) {
        let mut expected = expected.to_vec();
        expected.sort_unstable();
        let compare = || {
            let describe = |event: &Value| {
                let kind = event["type"]
                    .as_str()
                    .expect("a type")
                    .trim_start_matches("dev.marea.")
                    .trim_end_matches(".v1");
                format!(
                    "{} {kind} {}",
                    event["subject"].as_str().expect("a subject"),
                    event["data"]["revision"]
                )
            };
            let mut found: Vec<_> = self.list_events(path).iter().map(describe).collect();
            found.sort_unstable();
            std::future::ready(if found == expected {
                Ok(())
            } else {
                Err(format!("{found:#?}"))
            })
        };
        testkit::until(&format!("{path} has {expected:?}"), patience, compare)
            .await
            .unwrap_or_else(|why| panic!("{why}"));
    }
}

async fn answer(all: &Mutex<Vec<Posted>>, posted: Posted) -> Response {
    let is_repetition = |other: &&Posted| {
        other.path == posted.path && other.headers["webhook-id"] == posted.headers["webhook-id"]
    };
    let earlier = all
        .lock()
        .expect("no panic")
        .iter()
        .filter(is_repetition)
        .count();
    all.lock().expect("no panic").push(posted.clone());
    match posted.path.as_str() {
        "/silent" => std::future::pending().await,
        "/moved" => (StatusCode::TEMPORARY_REDIRECT, [(LOCATION, "/target")]).into_response(),
        "/flaky" if earlier < 2 => StatusCode::SERVICE_UNAVAILABLE.into_response(),
        _ => StatusCode::NO_CONTENT.into_response(),
    }
}
