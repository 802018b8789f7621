//! A mock of Marea's API that serves one task and records all requests.

use std::{
    convert::Infallible,
    sync::{Arc, Mutex},
};

use axum::{
    Json, Router,
    body::Body,
    extract::{Path, Request, State},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use serde_json::json;
use task_model::{
    Fact, FactBody, Health, ObjectRef, ObjectStatus, Problem, TaskStatus, fact::CommandKind,
    status::compute_status,
};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

/// The only known token. Requests without a token may read, as on a local machine.
pub const TOKEN: &str = "mrt_0123456789ab_secret";
pub const ID: &str = "019a0000-0000-7000-8000-00000000e41f";
/// A message that must never become markup.
pub const EVIL: &str =
    "<script>document.title='owned'</script><img src=x onerror=\"console.error('owned')\">";

/// Recorded requests: method, path with query, token, body.
pub type Asked = Arc<Mutex<Vec<(String, String, String, String)>>>;

/// Starts the mock alone. Returns its address and the recorded requests.
pub async fn interface_alone() -> (String, Asked) {
    let asked = Asked::default();
    (serve(interface(asked.clone())).await, asked)
}

/// Starts the page in front of the mock. Returns the page's address and the requests that the mock received.
pub async fn start() -> (String, Asked) {
    let (server, asked) = interface_alone().await;
    // Streams end at once, because the browser's fast test clock stands still while one is open.
    let stopped = CancellationToken::new();
    stopped.cancel();
    (serve(page(server, stopped)).await, asked)
}

/// Starts the page in front of an API that closes all connections without a response.
pub async fn start_without_api() -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a free port");
    let address = listener.local_addr().expect("bound");
    tokio::spawn(async move { while listener.accept().await.is_ok() {} });
    serve(page(format!("http://{address}"), CancellationToken::new())).await
}

/// Returns the page in front of an API. Its streams end on `stopping`.
pub fn page(server: String, stopping: CancellationToken) -> Router {
    let config = console::Config {
        server,
        secure_cookie: false,
        ..console::Config::default()
    };
    console::routes(&config, stopping).expect("an address")
}

/// Starts the page in front of a mock whose task is done as soon as a request waits for a change. Returns the page's
/// address and the paths that it was asked for. Streams end after the last change was sent.
pub async fn start_changing() -> (String, Arc<Mutex<Vec<String>>>) {
    let (told, paths) = (
        CancellationToken::new(),
        Arc::<Mutex<Vec<String>>>::default(),
    );
    let (stopping, seen) = (told.clone(), paths.clone());
    let one = |request: Request| async move {
        let query = request.uri().query().unwrap_or_default();
        if query.contains("after=8") {
            told.cancel();
            std::future::pending::<()>().await;
        }
        Json(if query.contains("after=7") {
            done()
        } else {
            task()
        })
    };
    let server = serve(Router::new().route("/status/{id}", get(one))).await;
    let noted = axum::middleware::map_request(move |request: Request| {
        seen.lock()
            .expect("alone")
            .push(request.uri().path().to_owned());
        async { request }
    });
    (serve(page(server, stopping).layer(noted)).await, paths)
}

/// Starts the page in front of a mock that sends one line of a log at once, and another one for each permit.
pub async fn start_log() -> (String, Arc<Semaphore>) {
    let permits = Arc::new(Semaphore::new(0));
    let given = permits.clone();
    let server =
        serve(Router::new().route("/status/{id}/logs", get(async move || stream_lines(given))))
            .await;
    (serve(page(server, CancellationToken::new())).await, permits)
}

fn stream_lines(permits: Arc<Semaphore>) -> Body {
    let later = stream::unfold(permits, |permits| async move {
        permits.acquire().await.expect("never closed").forget();
        Some((Ok::<_, Infallible>("later <b>line</b>\n"), permits))
    });
    Body::from_stream(stream::iter([Ok("first line\n")]).chain(later))
}

/// Serves a router on a free port, and returns its URL.
pub async fn serve(router: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a free port");
    let address = listener.local_addr().expect("bound");
    tokio::spawn(async move { axum::serve(listener, router).await });
    format!("http://{address}")
}

fn interface(asked: Asked) -> Router {
    Router::new()
        .route(
            "/status",
            get(|| async { Json(json!({ "tasks": [task()], "next": null })) }),
        )
        .route("/status/{id}", get(one))
        .route("/status/{id}/why", get(|| async { Json(explanation()) }))
        .route(
            "/status/{id}/logs",
            get(|| async { format!("started\n\u{1b}[31m{EVIL}\u{1b}[0m\n") }),
        )
        .route(
            "/scaling",
            get(|| async { Json(json!({ "rules": [scaling_rule(EVIL)], "problems": [] })) }),
        )
        .route(
            "/scaling/{rule}",
            get(|| async { Json(scaling_rule(EVIL)) }),
        )
        .route(
            "/scaling/{rule}/decisions",
            get(|| async { Json(json!([scaling_rule(EVIL)["last_decision"]])) }),
        )
        .route(
            "/scaling/{rule}/measurements",
            get(|| async { Json(json!([])) }),
        )
        .route(
            "/scaling/{rule}/pause",
            post(|| async { Json(scaling_rule(EVIL)) }),
        )
        .route(
            "/versions",
            get(|| async { ([(header::ETAG, "\"7\"")], Json(board())) }),
        )
        .route("/versions/removed", get(|| async { StatusCode::NOT_FOUND }))
        .route(
            "/versions/{service}",
            get(|| async { Json(service_versions()) }),
        )
        .route(
            "/versions/{service}/history",
            get(|| async { Json(json!([deployment()])) }),
        )
        .route("/yaml", post(taken))
        .route("/swj", post(taken))
        .route("/yaml/{id}", get(form).put(taken).delete(delete_task))
        .layer(axum::middleware::from_fn_with_state(asked, record))
}

async fn taken() -> (StatusCode, Json<serde_json::Value>) {
    (StatusCode::ACCEPTED, Json(accepted()))
}

async fn delete_task(request: Request) -> Response {
    if !request
        .uri()
        .query()
        .is_some_and(|query| query.contains("dry_run"))
    {
        return taken().await.into_response();
    }

    let objects = json!([
        {"namespace": "default", "api_version": "batch/v1", "kind": "Job", "name": "splitter", "change": "delete", "fields": []},
        {"namespace": "default", "api_version": "v1", "kind": "PersistentVolumeClaim", "name": "data", "change": "keep", "fields": []},
    ]);
    Json(json!({"objects": objects, "problems": []})).into_response()
}

async fn record(
    State(asked): State<Asked>,
    request: Request,
    next: axum::middleware::Next,
) -> Response {
    let (parts, body) = request.into_parts();
    let bytes = axum::body::to_bytes(body, 1 << 20).await.expect("small");
    let token = parts
        .headers
        .get(header::AUTHORIZATION)
        .map_or("", |v| v.to_str().expect("ascii"))
        .to_owned();
    let what = (
        parts.method.to_string(),
        parts.uri.to_string(),
        token.clone(),
        String::from_utf8_lossy(&bytes).into(),
    );
    asked.lock().expect("alone").push(what);
    if !token.is_empty() && token != format!("Bearer {TOKEN}") {
        return (
            StatusCode::UNAUTHORIZED,
            Json(json!({ "title": "Unauthorized" })),
        )
            .into_response();
    }
    next.run(Request::from_parts(parts, bytes.into())).await
}

async fn one(Path(id): Path<String>, request: Request) -> Response {
    match id.as_str() {
        ID => {
            // Without a change, the real API answers a long poll late. The browser's clock waits for the response.
            if request.uri().query().is_some_and(|q| q.contains("after=")) {
                tokio::time::sleep(std::time::Duration::from_millis(50)).await;
            }
            Json(task()).into_response()
        }
        _ => (
            StatusCode::NOT_FOUND,
            Json(json!({ "detail": format!("there is no task `{id}`") })),
        )
            .into_response(),
    }
}

async fn form(request: Request) -> Response {
    if request
        .uri()
        .query()
        .is_some_and(|q| q.contains("form=rendered"))
    {
        let manifest = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "settings" }, "data": { "evil": EVIL } });
        let object =
            json!({ "manifest": manifest, "file": "settings.yaml", "document": 0, "line": 1 });
        return Json(json!({ "objects": [object] })).into_response();
    }
    let content = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: settings\ndata:\n  evil: {EVIL:?}\n"
    );
    let options = task_model::api::FileOptions::from(&task_model::Options::default());
    Json(json!({ "files": [{ "name": "settings.yaml", "content": content }], "options": options }))
        .into_response()
}

/// Returns a tenant's scaling rule, whose last decision was a step up for this reason.
pub fn scaling_rule(reason: &str) -> serde_json::Value {
    let (limits, workload) = (
        json!({ "min": 2, "max": 20 }),
        json!({ "kind": "Deployment", "namespace": "shop", "name": "gateway" }),
    );
    let reason = json!({ "cause": "metric", "text": reason });
    let decision = json!({
        "at": Timestamp::now(), "rule": "shop/gateway", "workload": workload, "applied": true, "from": 7, "to": 9,
        "reason": reason, "limits": limits, "metrics": [],
    });
    json!({ "name": "shop/gateway", "workload": workload, "mode": "active", "limits": limits, "last_decision": decision })
}

/// Returns a version board on which a deployment of `checkout` has failed.
fn board() -> serde_json::Value {
    let failed = json!({
        "state": "failed", "text": format!("2 of 3 ready: the image cannot be pulled {EVIL}"), "version": "1.4.3",
        "letter": "A", "by": "Ada", "at": Timestamp::now(),
    });
    let row = json!({ "name": "checkout", "cells": { "pro": failed } });
    json!({ "environments": [{ "name": "pro", "watched": true }], "services": [row] })
}

fn service_versions() -> serde_json::Value {
    let mut service = board()["services"][0].clone();
    service["workloads"] = json!([]);
    service
}

fn deployment() -> serde_json::Value {
    json!({
        "environment": "pro", "at": Timestamp::now(), "version": "1.4.2", "by": "Zoë", "source": "pipeline",
        "rollback": false,
    })
}

/// Returns the pods of the task's Deployment.
fn explanation() -> serde_json::Value {
    let pod = |name: &str, ready: bool, reason: &str| {
        json!({
            "name": name, "owner": "ReplicaSet/worker-5d4f", "ready": ready, "phase": "Running", "node": "a",
            "reason": reason, "message": if ready { "" } else { EVIL },
        })
    };
    let pods = [
        pod("worker-5d4f-1", true, ""),
        pod("worker-5d4f-2", false, "CrashLoopBackOff"),
    ];
    let object = json!({
        "namespace": "default", "api_version": "", "kind": "Deployment", "name": "worker", "health": "progressing",
        "pods": pods, "events": [],
    });
    json!({ "summary": "1 of 3 objects is not ready yet", "objects": [object] })
}

fn accepted() -> serde_json::Value {
    json!({ "id": ID, "name": "swj-demo", "revision": 1, "state": "PENDING", "links": {} })
}

/// Returns a task with every kind of detail.
pub fn task() -> TaskStatus {
    compute_status(&facts()).expect("facts")
}

/// Returns the same task in its final state.
fn done() -> TaskStatus {
    let mut facts = facts().to_vec();
    let applied = FactBody::Applied {
        observed_version: 3,
        objects: vec![],
        kept: vec![],
        warnings: vec![],
    };
    facts.push(Fact {
        body: applied,
        ..facts[6].clone()
    });
    compute_status(&facts).expect("facts")
}

fn facts() -> [Fact; 7] {
    let fact = |revision, millis: i64, body| Fact {
        tenant: "local".parse().expect("a label"),
        task: ID.parse().expect("an id"),
        name: "swj-demo".parse().expect("a label"),
        revision,
        time: Timestamp::from_millisecond(1_790_000_000_000 + millis).expect("in range"),
        stamps: Default::default(),
        body,
    };
    let object = |kind: &str, name: &str, health, reason: &str, message: &str| ObjectStatus {
        object: ObjectRef {
            kind: kind.into(),
            name: name.into(),
            namespace: "default".into(),
            ..ObjectRef::default()
        },
        health,
        reason: reason.into(),
        message: message.into(),
        since: Timestamp::from_millisecond(1_790_000_000_500).ok(),
    };
    let warning = Problem {
        file: "worker.yaml".into(),
        line: 12,
        column: 7,
        ..Problem::warning("latest", EVIL)
    };
    let submitted = |files| FactBody::Submitted {
        command: CommandKind::Apply,
        files,
        to: None,
        actor: None,
        take_over: false,
        context: Box::default(),
    };
    let objects = vec![
        object("Job", "splitter", Health::Healthy, "Complete", "complete"),
        object("Deployment", "worker", Health::Progressing, "", "ready 2/3"),
        object("Job", "joiner", Health::Degraded, "ImagePullBackOff", EVIL),
    ];
    let applied = FactBody::Applied {
        observed_version: 1,
        objects: objects.clone(),
        kept: vec![],
        warnings: vec![],
    };
    let added = vec!["added 1 HPA (worker, 3 to 15 pods, 70 % CPU)".into()];
    [
        fact(1, 0, submitted(2)),
        fact(1, 40, FactBody::ApplyStarted { objects: 2 }),
        fact(1, 3_400, applied),
        fact(2, 60_000, submitted(3)),
        fact(
            2,
            60_020,
            FactBody::Validated {
                objects: 3,
                warnings: vec![warning],
                added,
            },
        ),
        fact(2, 60_040, FactBody::ApplyStarted { objects: 3 }),
        fact(
            2,
            61_000,
            FactBody::Progress {
                observed_version: 2,
                health: Health::Progressing,
                objects,
                trial_step: None,
                after_failure: false,
            },
        ),
    ]
}
