//! Logs of a task's pods, on the sandbox only, because the real API server in tests runs no pods.

use std::{collections::BTreeSet, time::Duration};

use apply_engine::{Engine, Limits, LogOptions, SendDeadline, Session, StepError};
use bytes::Bytes;
use futures::{
    FutureExt as _, StreamExt as _,
    stream::{self, BoxStream},
};
use http::{Request, Response};
use http_body::Frame;
use http_body_util::{BodyExt as _, StreamBody};
use kube::{Client, client::Body};
use serde_json::json;
use task_model::Rendered;
use testkit::await_within;
use tower::BoxError;

use crate::{
    deletion::delete_task,
    harness::{Harness, SOON, config_map, deployment},
};

fn options(object: &str, container: &str) -> LogOptions {
    LogOptions {
        object: object.to_owned(),
        container: container.to_owned(),
        follow: false,
        tail: 1,
    }
}

async fn read_lines(harness: &Harness, rendered: &Rendered, options: &LogOptions) -> Vec<String> {
    read_lines_of(&harness.session(), rendered, options).await
}

async fn read_lines_of(
    session: &Session,
    rendered: &Rendered,
    options: &LogOptions,
) -> Vec<String> {
    let stream = session.logs(rendered, options).await.unwrap();
    let bytes: Vec<_> = stream.collect().await;
    String::from_utf8(bytes.concat())
        .unwrap()
        .lines()
        .map(str::to_owned)
        .collect()
}

/// Response to a request for a log.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LogResponse {
    Complete,
    /// The connection is lost after the first part.
    Interrupted,
    /// The node of the pod does not respond.
    Missing,
}

/// Returns a session for which `choose` selects the response to a request for a log, by the query of the request.
fn session_with_faults(
    harness: &Harness,
    choose: impl Fn(&str) -> LogResponse + Send + 'static,
) -> Session {
    let client = harness.client.clone();
    let service = tower::service_fn(move |request: Request<Body>| {
        let uri = request.uri();
        let is_log = uri.path().ends_with("/log");
        let chosen = if is_log {
            choose(uri.query().unwrap_or_default())
        } else {
            LogResponse::Complete
        };
        let client = client.clone();
        async move {
            if chosen == LogResponse::Missing {
                std::future::pending::<()>().await;
            }
            let (parts, body) = client.send(request).await?.into_parts();
            let frames = body
                .into_data_stream()
                .map(|part| part.map(Frame::data).map_err(BoxError::from));
            let frames: BoxStream<'static, Result<Frame<Bytes>, BoxError>> = match chosen {
                LogResponse::Interrupted => frames
                    .take(1)
                    .chain(stream::iter([Err("reset".into())]))
                    .boxed(),
                _ => frames.boxed(),
            };
            Ok::<_, BoxError>(Response::from_parts(parts, StreamBody::new(frames)))
        }
    });
    let limits = Limits {
        request_timeout: Duration::from_secs(3_600),
        ..Limits::default()
    };
    let engine = Engine::new(Client::new(service, "default"), limits);
    engine.session(harness.task.clone(), None, SendDeadline::unlimited(), SOON)
}

async fn expect_refusal(harness: &Harness, rendered: &Rendered, object: &str) -> String {
    match harness.session().logs(rendered, &options(object, "")).await {
        Err(StepError::Failed(problems)) => problems[0].code.clone(),
        _ => panic!("{object} has logs"),
    }
}

/// Applies a Deployment whose pods have two containers and an init container.
async fn apply_running(harness: &Harness, replicas: u32) -> Rendered {
    let mut web = deployment("web", Some(replicas));
    let container = |name: &str| json!({"name": name, "image": "example/main:1"});
    let spec = &mut web["spec"]["template"]["spec"];
    spec["containers"] = json!([container("main"), container("side")]);
    spec["initContainers"] = json!([container("prepare")]);
    let rendered = harness.rendered([web, config_map("settings", "1")]);
    harness.session().apply(&rendered).await.unwrap();
    harness.await_healthy(&rendered).await;
    rendered
}

#[tokio::test]
async fn logs_cover_every_container_or_one_named_pod() {
    let harness = Harness::sandbox().await;
    let rendered = apply_running(&harness, 2).await;
    let all = read_lines(&harness, &rendered, &options("", "")).await;
    let sources: BTreeSet<_> = all
        .iter()
        .map(|line| line.split(": ").next().unwrap().to_owned())
        .collect();
    assert_eq!((all.len(), sources.len()), (6, 6), "{all:#?}");
    assert_eq!(
        sources.iter().filter(|s| s.ends_with("/prepare")).count(),
        2,
        "{sources:?}"
    );
    assert_eq!(
        read_lines(&harness, &rendered, &options("deployment/web", "prepare"))
            .await
            .len(),
        2
    );
    let (pod, _) = sources.first().unwrap().split_once('/').unwrap();
    let one = read_lines(&harness, &rendered, &options(&format!("Pod/{pod}"), "")).await;
    assert!(
        one.len() == 3 && one.iter().all(|line| line.starts_with(pod)),
        "{one:#?}"
    );
    for (object, code) in [
        ("Deployment/none", "no_such_object"),
        ("Pod/none", "no_such_object"),
        ("ConfigMap/settings", "no_pods"),
    ] {
        assert_eq!(
            expect_refusal(&harness, &rendered, object).await,
            code,
            "{object}"
        );
    }
}

#[tokio::test]
async fn logs_report_skipped_containers() {
    let harness = Harness::sandbox().await;
    let rendered = apply_running(&harness, 7).await;
    let all = read_lines(&harness, &rendered, &options("", "")).await;
    assert_eq!(all.len(), 21, "{all:#?}");
    assert!(all[20].starts_with("(20 of 21 containers; "), "{all:#?}");
    assert_eq!(
        read_lines(&harness, &rendered, &options("", "main"))
            .await
            .len(),
        7
    );
    // A stream that stays open has no last line.
    let follow = LogOptions {
        follow: true,
        ..options("", "")
    };
    let mut stream = harness.session().logs(&rendered, &follow).await.unwrap();
    let first = stream.next().now_or_never().flatten().unwrap();
    assert!(first.starts_with(b"(20 of 21 containers; "), "{first:?}");
}

#[tokio::test]
async fn a_node_that_does_not_respond_delays_no_other_log() {
    let harness = Harness::sandbox().await;
    let rendered = apply_running(&harness, 1).await;
    let session = session_with_faults(&harness, |query| {
        if query.contains("container=side") {
            LogResponse::Missing
        } else {
            LogResponse::Complete
        }
    });
    let read = async {
        session
            .logs(&rendered, &options("", ""))
            .await
            .unwrap()
            .take(2)
            .collect::<Vec<_>>()
            .await
    };
    let lines = await_within("the other two logs", SOON, read).await;
    assert!(
        lines.len() == 2 && lines.iter().all(|line| !line.starts_with(b"(")),
        "{lines:?}"
    );
}

#[tokio::test]
async fn an_incomplete_log_says_so() {
    let harness = Harness::sandbox().await;
    let rendered = apply_running(&harness, 1).await;
    let session = session_with_faults(&harness, |_| LogResponse::Interrupted);
    let lines = read_lines_of(&session, &rendered, &options("", "main")).await;
    assert_eq!(lines.len(), 2, "{lines:#?}");
    assert!(
        lines[1].starts_with("(the log is incomplete, because the connection"),
        "{lines:#?}"
    );
}

/// Reads logs until the text contains `wanted`.
async fn read_until(logs: &mut BoxStream<'static, Bytes>, text: &mut String, wanted: &str) {
    while !text.contains(wanted) {
        let lines = await_within("the next lines", SOON, logs.next()).await;
        text.push_str(std::str::from_utf8(&lines.expect("the logs continue")).unwrap());
    }
}

#[tokio::test]
async fn logs_are_followed_through_interruptions_and_rollouts_until_the_task_is_deleted() {
    let harness = Harness::sandbox().await;
    let old = apply_running(&harness, 1).await;
    let session = session_with_faults(&harness, |query| {
        if query.contains("sinceTime") {
            LogResponse::Complete
        } else {
            LogResponse::Interrupted
        }
    });
    let follow = LogOptions {
        follow: true,
        tail: 10,
        ..options("Deployment/web", "main")
    };
    let (mut logs, mut text) = (session.logs(&old, &follow).await.unwrap(), String::new());
    read_until(&mut logs, &mut text, "example/main:1 was not pulled").await;
    let mut new = old.clone();
    new.objects[0].manifest["spec"]["template"]["spec"]["containers"][0]["image"] =
        json!("example/main:2");
    harness.session().apply(&new).await.unwrap();
    read_until(&mut logs, &mut text, "example/main:2 was not pulled").await;
    delete_task(&harness, &[old, new]).await;
    let rest = await_within("the end of the stream", SOON, logs.collect::<Vec<_>>()).await;
    text.push_str(std::str::from_utf8(&rest.concat()).unwrap());
    let starts: Vec<_> = text
        .lines()
        .filter(|line| line.contains("started"))
        .collect();
    assert_eq!(starts.len(), 2, "{text}");
    assert!(
        starts[0].starts_with("simulated") && starts[1].starts_with("web-"),
        "{text}"
    );
}
