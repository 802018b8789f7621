//! A mock of Marea's API: a shop of 60 services during a rollout, and a task whose image cannot be pulled.

use std::time::Duration;

use ::contests::{
    Standings,
    gate::ContestState,
    standings::{Counts, StandingsFilter, StandingsStatus, Totals},
};
use axum::{
    Json, Router,
    extract::RawQuery,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
    routing::get,
};
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use task_model::{
    Fact, FactBody, Health, ObjectRef, ObjectStatus, Problem, TaskStatus, fact::CommandKind,
    status::compute_status,
};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::api::{ID, page, scaling_rule, serve};

/// Number of services on the version board.
pub const SERVICES: usize = 60;
/// Reason why the task's Deployment is not ready.
const PULL_FAILED: &str = "ready 1/2: container `checkout`: Back-off pulling image \"registry.example.org/shop/checkout:1.8.0\"";

/// The web page in front of the mock.
pub struct Shop {
    /// URL of the page.
    pub page: String,
    /// Number of services whose rollout in `pre` is complete.
    finished: watch::Sender<usize>,
}

impl Shop {
    pub async fn start() -> Self {
        let finished = watch::Sender::new(0);
        let server = serve(interface(finished.subscribe())).await;
        Self {
            page: serve(page(server, CancellationToken::new())).await,
            finished,
        }
    }

    /// Sets the number of services whose rollout in `pre` is complete. The next five are being rolled out.
    pub fn finish_rollouts(&self, services: usize) {
        self.finished.send_replace(services);
    }
}

fn interface(finished: watch::Receiver<usize>) -> Router {
    let rule = || scaling_rule("96 requests/s per replica, above 80");
    let definition: Value =
        serde_json::from_str(::contests::samples::bands().canonical_json()).expect("JSON");
    let contest = json!({ "name": "bands", "title": "Best band", "kind": "votes", "state": "open", "definition": definition });
    let only = contest.clone();
    Router::new()
        .route(
            "/status",
            get(|| async { Json(json!({ "tasks": [task()], "next": null })) }),
        )
        .route("/status/{id}", get(respond_with_task))
        .route("/status/{id}/why", get(|| async { Json(list_pods()) }))
        .route("/contests", get(async move || Json(json!([contest]))))
        .route("/contests/{contest}", get(async move || Json(only)))
        .route(
            "/contests/{contest}/standings",
            get(|| async { Json(standings()) }),
        )
        .route(
            "/scaling",
            get(async move || Json(json!({ "rules": [rule()], "problems": [] }))),
        )
        .route(
            "/scaling/{rule}/decisions",
            get(async move || Json(json!([rule()["last_decision"]]))),
        )
        .route(
            "/versions",
            get(move |headers: HeaderMap| respond_with_board(finished, headers)),
        )
        .route(
            "/versions/{service}",
            get(|| async { Json(service_versions()) }),
        )
        .route(
            "/versions/{service}/history",
            get(|| async { Json(history()) }),
        )
}

/// Responds to a reader who has the current board after its next change.
async fn respond_with_board(mut finished: watch::Receiver<usize>, headers: HeaderMap) -> Response {
    let known = headers
        .get(header::IF_NONE_MATCH)
        .and_then(|tag| tag.to_str().ok());
    let tag = |finished: usize| format!("\"{finished}\"");
    let changed = finished
        .wait_for(|finished| known != Some(tag(*finished).as_str()))
        .await
        .map(|finished| *finished);
    match changed {
        Ok(finished) => ([(header::ETAG, tag(finished))], Json(board(finished))).into_response(),
        Err(_test_ended) => StatusCode::SERVICE_UNAVAILABLE.into_response(),
    }
}

fn board(finished: usize) -> Value {
    let environments = ["dev", "pre", "pro"].map(|name| json!({ "name": name, "watched": true }));
    let services: Vec<_> = (0..SERVICES)
        .map(|number| service_row(number, finished))
        .collect();
    json!({ "environments": environments, "services": services })
}

/// Returns a service that runs 1.8.0 in `dev`, receives it in `pre`, and lacks it in `pro`.
fn service_row(number: usize, finished: usize) -> Value {
    let cell = |version: &str, state: &str, text: &str| {
        let letter = if version == "1.8.0" { "A" } else { "B" };
        let at = Timestamp::now();
        json!({ "version": version, "letter": letter, "state": state, "text": text, "by": "Ada", "at": at })
    };
    let pre = match number.checked_sub(finished) {
        None => cell("1.8.0", "ready", ""),
        Some(0) => cell(
            "1.8.0",
            "rolling_out",
            "rolling out 1 of 3: no node has room for a pod",
        ),
        Some(1..=4) => cell("1.8.0", "rolling_out", "rolling out 1 of 3"),
        Some(_) => cell("1.7.4", "ready", ""),
    };
    let mut pro = cell("1.7.4", "ready", "");
    if number == 3 {
        pro = cell(
            "1.8.0",
            "failed",
            "2 of 3 ready: the image cannot be pulled",
        );
    } else {
        let changes = "https://git.example.org/shop/compare/1.7.4...1.8.0";
        pro["behind"] = json!({ "environment": "dev", "releases": 1, "days": 2, "since": Timestamp::now(), "changes": changes });
    }
    let cells = json!({ "dev": cell("1.8.0", "ready", ""), "pre": pre, "pro": pro });
    json!({ "name": format!("order-notification-gateway-{number:02}"), "cells": cells })
}

/// Returns the service whose deployment to `pro` has failed, with long names.
fn service_versions() -> Value {
    let mut service = service_row(3, SERVICES);
    let workload = |environment: &str, text: &str| {
        json!({
            "environment": environment, "kind": "Deployment", "namespace": "shop", "name": service["name"], "ready": 2,
            "desired": 3, "image": "registry.example.org/shop/order-notification-gateway@sha256:0b31a5", "text": text,
        })
    };
    let workloads = json!([
        workload("dev", ""),
        workload("pro", "2 of 3 ready: the image cannot be pulled")
    ]);
    service["workloads"] = workloads;
    service
}

fn history() -> Value {
    let deployment = |environment: &str, source: &str, rollback: bool| {
        json!({
            "environment": environment, "at": Timestamp::now(), "version": "1.8.0-rc.1+build.20241201", "source": source,
            "by": "Ada Lovelace", "rollback": rollback,
        })
    };
    json!([
        deployment("pro", "pipeline", true),
        deployment("dev", "cluster", false)
    ])
}

fn standings() -> Standings {
    let votes = [("Bohemia Suburbana", 412), ("Alux Nahual", 377)];
    let counts = Counts {
        totals: Totals {
            counted: 789,
            ..Totals::default()
        },
        counters: votes
            .map(|(band, votes)| (format!("bands\u{1f}{band}"), votes))
            .into(),
    };
    let status = StandingsStatus {
        settled: true,
        version: 1,
        ..StandingsStatus::new(ContestState::Open)
    };
    Standings::rank(
        &::contests::samples::bands(),
        &counts,
        status,
        StandingsFilter::default(),
    )
}

async fn respond_with_task(RawQuery(query): RawQuery) -> Json<TaskStatus> {
    // The task does not change, so the response to a long poll is late.
    if query.is_some_and(|query| query.contains("after=")) {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Json(task())
}

fn object(kind: &str, name: &str) -> ObjectRef {
    ObjectRef {
        kind: kind.into(),
        name: name.into(),
        namespace: "shop".into(),
        ..ObjectRef::default()
    }
}

/// Returns a task whose first revision is live, and whose second one has failed.
fn task() -> TaskStatus {
    let fact = |revision, minutes_ago, body| Fact {
        tenant: "local".parse().expect("a label"),
        task: ID.parse().expect("an id"),
        name: "checkout".parse().expect("a label"),
        revision,
        time: Timestamp::now() - SignedDuration::from_mins(minutes_ago),
        stamps: Default::default(),
        body,
    };
    let status = |kind, health, reason: &str, message: &str| ObjectStatus {
        object: object(kind, "checkout"),
        health,
        reason: reason.into(),
        message: message.into(),
        since: Some(Timestamp::now()),
    };
    let submitted = || FactBody::Submitted {
        command: CommandKind::Apply,
        files: 2,
        to: None,
        actor: None,
        take_over: false,
        context: Box::default(),
    };
    let service = status("Service", Health::Healthy, "", "");
    let applied = vec![
        status("Deployment", Health::Healthy, "", "ready 2/2"),
        service.clone(),
    ];
    let failed = vec![
        status(
            "Deployment",
            Health::Degraded,
            "ImagePullBackOff",
            PULL_FAILED,
        ),
        service,
    ];
    let problem = Problem::error(
        "not_ready_in_time",
        format!("ImagePullBackOff {PULL_FAILED}"),
    );
    let problems = vec![problem.on(object("Deployment", "checkout"))];
    let facts = [
        fact(1, 90, submitted()),
        fact(
            1,
            89,
            FactBody::Applied {
                observed_version: 1,
                objects: applied,
                kept: vec![],
                warnings: vec![],
            },
        ),
        fact(2, 12, submitted()),
        fact(2, 11, FactBody::ApplyStarted { objects: 2 }),
        fact(
            2,
            1,
            FactBody::Failed {
                problems,
                objects: failed,
            },
        ),
    ];
    compute_status(&facts).expect("facts")
}

/// Returns the pods of the task's Deployment.
fn list_pods() -> Value {
    let pod = |name: &str, reason: &str| {
        let (ready, phase) = if reason.is_empty() {
            (true, "Running")
        } else {
            (false, "Pending")
        };
        let message = if ready { "" } else { PULL_FAILED };
        json!({
            "name": name, "owner": "ReplicaSet/checkout-7d4b", "ready": ready, "phase": phase, "reason": reason,
            "message": message, "node": "",
        })
    };
    let mut deployment = json!(object("Deployment", "checkout"));
    deployment["health"] = json!("degraded");
    deployment["pods"] = json!([
        pod("checkout-7d4b-1", ""),
        pod("checkout-7d4b-2", "ImagePullBackOff")
    ]);
    deployment["events"] = json!([]);
    json!({ "summary": "", "objects": [deployment] })
}
