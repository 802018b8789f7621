use std::{
    convert::Infallible,
    future::{pending, ready},
    io,
    sync::Arc,
    time::Duration,
};

use axum::body::Body;
use blobs::embedded::EmbeddedBlobs;
use bootstrap::{Access, RecordsContext, Secret};
use bytes::Bytes;
use embedded::Database;
use futures::stream;
use http::{Request, Response};
use jiff::Timestamp;
use kube::Client;
use task_records::Records;
use tokio::time::{sleep, timeout};
use version_board::BoardClock;

use super::watch_part;
use crate::{ClusterAccess, Config, EnvironmentPart, Versions};

const HOUR: Duration = Duration::from_secs(3_600);
const EMPTY_LIST: &str =
    r#"{"kind": "List", "apiVersion": "v1", "metadata": {"resourceVersion": "7"}, "items": []}"#;

/// Watches a cluster for an hour of simulated time. Returns the problem that the board then shows. `respond` gets the
/// path and query of each request.
async fn watch_for_an_hour<F>(
    respond: impl Fn(String) -> F + Send + 'static,
) -> Option<&'static str>
where
    F: Future<Output = Response<Body>> + Send + 'static,
{
    let service = tower::service_fn(move |request: Request<kube::client::Body>| {
        let response = respond(request.uri().to_string());
        async move { Ok::<_, Infallible>(response.await) }
    });
    let cluster = Some(ClusterAccess::Client(Client::new(service, "default")));
    let part = EnvironmentPart {
        name: "pro".parse().unwrap(),
        cluster,
        namespaces: vec![],
    };
    let blobs = EmbeddedBlobs::open(Database::open_temporary().unwrap())
        .await
        .unwrap();
    let records = Records::new(Arc::new(blobs));
    let access = Access::require_tokens(records.clone(), &Secret::default());
    let context = RecordsContext::with_records("versions", records, access);
    let versions = Versions::new(&context, vec![part.clone()], &Config::default());
    tokio::time::pause();
    assert!(timeout(HOUR, watch_part(&versions, &part)).await.is_err());
    let environments = versions.0.environments.read();
    environments[0]
        .1
        .as_ref()
        .unwrap()
        .failure(&mut BoardClock::new(Timestamp::now()))
}

#[tokio::test]
async fn a_cluster_that_accepts_requests_and_never_responds_is_a_problem() {
    assert_eq!(
        watch_for_an_hour(|_| pending()).await,
        Some("the cluster does not answer")
    );
}

#[tokio::test]
async fn a_server_that_is_no_cluster_is_a_problem() {
    let respond = |_| {
        ready(
            Response::builder()
                .status(404)
                .body(Body::from("404 page not found"))
                .unwrap(),
        )
    };
    assert_eq!(
        watch_for_an_hour(respond).await,
        Some("the cluster does not answer")
    );
}

async fn interrupt_after(seconds: u64) -> io::Result<Bytes> {
    sleep(Duration::from_secs(seconds)).await;
    Err(io::Error::other("connection reset"))
}

async fn watch_with_interruptions(seconds: u64) -> Option<&'static str> {
    let respond = move |uri: String| {
        let is_watch = uri.contains("watch=true");
        let body = if is_watch {
            Body::from_stream(stream::once(interrupt_after(seconds)))
        } else {
            Body::from(EMPTY_LIST)
        };
        ready(Response::new(body))
    };
    watch_for_an_hour(respond).await
}

#[tokio::test]
async fn a_quiet_cluster_whose_watches_are_interrupted_is_no_problem() {
    assert_eq!(watch_with_interruptions(60).await, None);
}

#[tokio::test]
async fn watches_that_all_fail_within_seconds_are_a_problem() {
    assert!(watch_with_interruptions(5).await.is_some());
}

#[tokio::test]
async fn a_proxy_that_closes_every_watch_immediately_is_a_problem() {
    let respond = |uri: String| {
        ready(Response::new(if uri.contains("watch=true") {
            Body::empty()
        } else {
            Body::from(EMPTY_LIST)
        }))
    };
    assert_eq!(
        watch_for_an_hour(respond).await,
        Some("the cluster does not answer")
    );
}

#[tokio::test]
async fn a_watch_begins_after_the_last_page_of_the_list() {
    let respond = |uri: String| {
        let body = match (uri.contains("watch=true"), uri.contains("continue=next")) {
            (false, false) => Body::from(
                r#"{"metadata": {"resourceVersion": "6", "continue": "next"}, "items": []}"#,
            ),
            (false, true) => Body::from(EMPTY_LIST),
            (true, _) if uri.contains("resourceVersion=7") => {
                Body::from_stream(stream::once(interrupt_after(60)))
            }
            (true, _) => Body::empty(),
        };
        ready(Response::new(body))
    };
    assert_eq!(watch_for_an_hour(respond).await, None);
}

/// Returns the problem of a cluster that answers requests for Argo Rollouts with this status.
async fn watch_without_rollouts(status: u16) -> Option<&'static str> {
    let respond = move |uri: String| {
        let response = if uri.starts_with("/apis/argoproj.io/v1alpha1/rollouts") {
            Response::builder()
                .status(status)
                .body(Body::empty())
                .unwrap()
        } else if uri.contains("watch=true") {
            Response::new(Body::from_stream(stream::once(interrupt_after(60))))
        } else {
            Response::new(Body::from(EMPTY_LIST))
        };
        ready(response)
    };
    watch_for_an_hour(respond).await
}

#[tokio::test]
async fn a_cluster_without_argo_rollouts_is_no_problem() {
    assert_eq!(watch_without_rollouts(404).await, None);
}

#[tokio::test]
async fn a_role_without_argo_rollouts_is_no_problem() {
    assert_eq!(watch_without_rollouts(403).await, None);
}

#[tokio::test]
async fn argo_rollouts_that_cannot_be_listed_are_a_problem() {
    assert_eq!(
        watch_without_rollouts(500).await,
        Some("the cluster does not answer")
    );
}
