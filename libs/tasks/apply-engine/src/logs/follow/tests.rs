use std::{
    future::pending,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use futures::StreamExt as _;
use http::{Request, Response};
use kube::{Client, client::Body};
use serde_json::{Value, json};
use task_model::{
    Health, ObjectRef, ObjectStatus, Rendered, TaskId, TaskKey, record::RenderedObject,
};
use tower::BoxError;

use super::{LogFollower, may_get_pods};
use crate::{Engine, Limits, LogOptions, SendDeadline, Task, api::Api, health::MISSING};

fn status(kind: &str, health: Health, reason: &str) -> ObjectStatus {
    let [namespace, api_version, kind, name] = ["shop", "v1", kind, "web"].map(str::to_owned);
    let object = ObjectRef {
        namespace,
        api_version,
        kind,
        name,
    };
    ObjectStatus {
        object,
        health,
        reason: reason.to_owned(),
        message: String::new(),
        since: None,
    }
}

#[test]
fn more_pods_are_expected_until_the_last_job_has_ended() {
    let workers = status("Deployment", Health::Healthy, "");
    let [complete, failed] =
        [Health::Healthy, Health::Degraded].map(|health| status("Job", health, ""));
    let waiting = status("Job", Health::Progressing, MISSING);
    assert!(may_get_pods(&[
        complete.clone(),
        workers.clone(),
        waiting.clone()
    ]));
    assert!(!may_get_pods(&[complete, workers.clone()]));
    assert!(!may_get_pods(&[failed.clone(), workers.clone(), waiting]));
    assert!(may_get_pods(&[
        failed,
        status("Job", Health::Progressing, "Retrying")
    ]));
    // Without Jobs, an autoscaler may add replicas at any time.
    assert!(may_get_pods(&[workers]));
    assert!(!may_get_pods(&[status(
        "Deployment",
        Health::Progressing,
        MISSING
    )]));
}

fn follow_options() -> LogOptions {
    LogOptions {
        object: String::new(),
        container: String::new(),
        follow: true,
        tail: 1,
    }
}

/// Returns a pod whose container is in this state.
fn pod(state: &Value) -> Value {
    json!({
        "metadata": {"namespace": "shop", "name": "web-1", "uid": "1", "resourceVersion": "7"},
        "spec": {"containers": [{"name": "main"}]},
        "status": {"phase": "Running", "containerStatuses": [{"name": "main", "state": state}]},
    })
}

#[tokio::test]
async fn the_log_of_a_later_container_is_opened_when_it_has_started_or_cannot_start() {
    let service =
        tower::service_fn(|_: Request<Body>| pending::<Result<Response<Body>, BoxError>>());
    let api = Api::new(Client::new(service, "default"), Limits::default());
    let is_opened = |state: &Value| {
        let mut follower = LogFollower::new(api.clone(), follow_options());
        follower.open_logs(&[pod(state)], None);
        follower
            .containers
            .values()
            .any(|container| container.is_open)
    };
    assert!(!is_opened(
        &json!({"waiting": {"reason": "ContainerCreating"}})
    ));
    assert!(is_opened(
        &json!({"waiting": {"reason": "ImagePullBackOff"}})
    ));
    assert!(is_opened(&json!({"running": {}})));
}

#[tokio::test(start_paused = true)]
async fn a_log_that_always_ends_at_once_causes_few_requests() {
    let requests = Arc::<AtomicUsize>::default();
    let counted = requests.clone();
    let service = tower::service_fn(move |request: Request<Body>| {
        counted.fetch_add(1, Relaxed);
        let list =
            json!({"metadata": {"resourceVersion": "7"}, "items": [pod(&json!({"running": {}}))]});
        let body = if request.uri().path().ends_with("/log") {
            vec![]
        } else {
            list.to_string().into_bytes()
        };
        async move { Ok::<_, BoxError>(Response::new(Body::from(body))) }
    });
    let key = TaskKey {
        tenant: "local".parse().unwrap(),
        id: TaskId::new(),
    };
    let task = Task {
        key,
        name: "shop".parse().unwrap(),
    };
    let engine = Engine::new(Client::new(service, "default"), Limits::default());
    let session = engine.session(task, None, SendDeadline::unlimited(), Duration::ZERO);
    let manifest = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": "shop", "name": "web"}});
    let object = RenderedObject {
        manifest,
        file: String::new(),
        document: 0,
        line: 0,
    };
    let rendered = Rendered {
        objects: vec![object],
        ..Rendered::default()
    };
    let mut logs = session.logs(&rendered, &follow_options()).await.unwrap();
    let ten_minutes = Duration::from_secs(600);
    assert!(
        tokio::time::timeout(ten_minutes, logs.next())
            .await
            .is_err(),
        "the pod is still running"
    );
    // After a short time, one list and one request for the log every 15 s.
    assert!((80..100).contains(&requests.load(Relaxed)), "{requests:?}");
}
