use std::{collections::VecDeque, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{
    StreamExt as _,
    stream::{self, BoxStream},
};
use http::{Request, Response};
use http_body::Frame;
use http_body_util::StreamBody;
use kube::{Client, client::Body};
use parking_lot::Mutex;
use schema::kinds;
use serde_json::{Value, json};
use task_model::{TaskId, annotations};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tower::BoxError;

use super::HealthIndex;
use crate::{Engine, Limits, job_ttl::finished_jobs::FinishedJobs};

fn index() -> HealthIndex {
    HealthIndex::new(
        kinds::find_allowed_kind("apps/v1", "Deployment").expect("in the table"),
        FinishedJobs::default(),
    )
}

fn deployment(id: TaskId, uid: &str, ready: u32) -> Value {
    json!({"metadata": {"uid": uid, "resourceVersion": ready.to_string(),
            "labels": {annotations::TASK: id, annotations::TENANT: "local"}},
        "status": {"readyReplicas": ready}})
}

fn list_ids(tasks: impl IntoIterator<Item = task_model::TaskKey>) -> Vec<TaskId> {
    tasks.into_iter().map(|key| key.id).collect()
}

#[test]
fn an_object_that_is_handed_over_reports_both_tasks() {
    let (mut index, giver, taker) = (index(), TaskId::new(), TaskId::new());
    index.replace(&[deployment(giver, "a", 1)]);

    assert_eq!(
        list_ids(index.set_object(&deployment(taker, "a", 1))),
        [giver, taker]
    );
    assert_eq!(
        list_ids(index.replace(&[deployment(giver, "a", 1)])),
        [giver, taker]
    );
}

#[test]
fn only_a_change_of_health_reports_the_task() {
    let (mut index, id) = (index(), TaskId::new());
    index.replace(&[deployment(id, "a", 0)]);
    assert_eq!(list_ids(index.set_object(&deployment(id, "a", 1))), [id]);
    let mut unchanged = deployment(id, "a", 1);
    unchanged["metadata"]["resourceVersion"] = json!("77");
    assert!(index.set_object(&unchanged).is_empty());
    assert!(index.set_object(&json!({})).is_empty());
    assert_eq!(index.remove_object(&unchanged).map(|key| key.id), Some(id));
    assert_eq!(index.remove_object(&unchanged), None);
}

#[test]
fn a_new_list_reports_tasks_whose_objects_changed_appeared_or_disappeared() {
    let (mut index, ids) = (
        index(),
        [TaskId::new(), TaskId::new(), TaskId::new(), TaskId::new()],
    );
    index.replace(&[
        deployment(ids[0], "a", 1),
        deployment(ids[1], "b", 1),
        deployment(ids[2], "c", 1),
    ]);
    let reported = index.replace(&[
        deployment(ids[0], "a", 1),
        deployment(ids[1], "b", 2),
        deployment(ids[3], "d", 1),
    ]);
    let reported: Vec<_> = reported.into_iter().map(|key| key.id).collect();
    assert_eq!(reported, [ids[1], ids[2], ids[3]]);
}

#[test]
fn the_first_list_reports_tasks_with_unhealthy_objects() {
    let (mut index, ids) = (index(), [TaskId::new(), TaskId::new()]);
    let mut well = deployment(ids[0], "a", 1);
    well["spec"] = json!({"replicas": 1});
    well["status"] = json!({"replicas": 1, "updatedReplicas": 1, "readyReplicas": 1, "availableReplicas": 1,
        "conditions": [{"type": "Available", "status": "True"}]});
    let reported = index.replace(&[well.clone(), deployment(ids[1], "b", 0)]);
    assert_eq!(
        reported.into_iter().map(|key| key.id).collect::<Vec<_>>(),
        [ids[1]]
    );
    // An empty list also counts as the first one, so the next list reports new objects even if they are healthy.
    let mut index = self::index();
    assert!(index.replace(&[]).is_empty());
    assert_eq!(
        index
            .replace(&[well])
            .into_iter()
            .map(|key| key.id)
            .collect::<Vec<_>>(),
        [ids[0]]
    );
}

#[test]
fn objects_without_a_valid_task_label_are_ignored() {
    let mut odd = deployment(TaskId::new(), "a", 1);
    odd["metadata"]["labels"][annotations::TASK] = json!("nonsense");
    assert!(index().set_object(&odd).is_empty());
}

#[test]
fn the_end_of_a_job_is_remembered_after_its_ttl_deleted_it() {
    let finished = FinishedJobs::default();
    let mut index = HealthIndex::new(
        kinds::find_allowed_kind("batch/v1", "Job").expect("in the table"),
        finished.clone(),
    );
    let job = |uid: &str, condition: &str| json!({"metadata": {"uid": uid}, "status": {"conditions": [{"type": condition, "status": "True"}]}});
    index.set_object(&job("runs", "Suspended"));
    index.remove_object(&job("done", "Complete"));
    index.set_object(&job("failed", "Failed"));
    assert_eq!(
        ["runs", "done", "failed"].map(|uid| finished.get(uid)),
        [None, Some(true), Some(false)]
    );
}

/// API server that answers every list with version 7 and every watch with the next stream. After the last stream,
/// watches stay silent.
struct ScriptedServer {
    streams: Mutex<VecDeque<Vec<Value>>>,
    requests: Mutex<Vec<String>>,
}

impl ScriptedServer {
    /// Watches Deployments until `count` requests arrived, and returns them.
    async fn requests(streams: impl IntoIterator<Item = Vec<Value>>, count: usize) -> Vec<String> {
        let script = Arc::new(Self {
            streams: Mutex::new(streams.into_iter().collect()),
            requests: Mutex::default(),
        });
        let server = script.clone();
        let service = tower::service_fn(move |request: Request<Body>| {
            let response = server.answer(&request);
            async move { Ok::<_, BoxError>(response) }
        });
        let engine = Engine::new(Client::new(service, "default"), Limits::default());
        let (sender, _receiver) = mpsc::channel(100);
        let stop = CancellationToken::new();
        let watching = tokio::spawn({
            let stop = stop.clone();
            async move { engine.watch(&[], sender, stop).await }
        });
        let arrived = || async {
            let arrived = script.requests.lock().len();
            if arrived < count {
                Err(format!("{arrived} arrived"))
            } else {
                Ok(())
            }
        };
        testkit::until("the requests", Duration::from_secs(600), arrived)
            .await
            .unwrap();
        stop.cancel();
        watching.await.unwrap();
        script.requests.lock().clone()
    }

    fn answer(&self, request: &Request<Body>) -> Response<Answer> {
        let uri = request.uri().to_string();
        if !uri.contains("/deployments") {
            return Response::new(StreamBody::new(stream::pending().boxed()));
        }
        let version = uri
            .split_once("resourceVersion=")
            .map(|(_, rest)| rest.split('&').next().unwrap_or_default());
        self.requests
            .lock()
            .push(version.map_or_else(|| "list".to_owned(), |version| format!("watch {version}")));
        let Some(_) = version else {
            let list = json!({"metadata": {"resourceVersion": "7"}, "items": []});
            return Response::new(StreamBody::new(stream::iter([line(&list)]).boxed()));
        };
        match self.streams.lock().pop_front() {
            Some(events) => Response::new(StreamBody::new(
                stream::iter(events).map(|event| line(&event)).boxed(),
            )),
            None => Response::new(StreamBody::new(stream::pending().boxed())),
        }
    }
}

type Answer = StreamBody<BoxStream<'static, Result<Frame<Bytes>, BoxError>>>;

fn line(value: &Value) -> Result<Frame<Bytes>, BoxError> {
    Ok(Frame::data(Bytes::from(format!("{value}\n"))))
}

fn bookmark(version: &str) -> Value {
    json!({"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": version}}})
}

#[tokio::test(start_paused = true)]
async fn a_watch_continues_from_its_last_event_without_a_new_list() {
    let requests = ScriptedServer::requests([vec![bookmark("9")], vec![]], 4).await;
    assert_eq!(requests, ["list", "watch 7", "watch 9", "watch 9"]);
}

#[tokio::test(start_paused = true)]
async fn objects_are_listed_again_if_the_version_is_too_old() {
    let expired =
        json!({"type": "ERROR", "object": {"code": 410, "message": "too old resource version"}});
    let requests = ScriptedServer::requests([vec![bookmark("9")], vec![expired]], 5).await;
    assert_eq!(requests, ["list", "watch 7", "watch 9", "list", "watch 7"]);
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_dies_silently_is_replaced_within_minutes() {
    let began = tokio::time::Instant::now();
    let requests = ScriptedServer::requests([], 3).await;
    assert_eq!(requests, ["list", "watch 7", "watch 7"]);
    assert!(
        began.elapsed() < Duration::from_secs(240),
        "{:?}",
        began.elapsed()
    );
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_is_interrupted_again_and_again_is_reopened_without_growing_pauses() {
    let began = tokio::time::Instant::now();
    ScriptedServer::requests([], 5).await;
    // Three watches that each die after 150 s come before the fourth.
    assert!(
        began.elapsed() < Duration::from_secs(451),
        "{:?}",
        began.elapsed()
    );
}
