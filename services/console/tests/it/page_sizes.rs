//! Pages stay small however much an installation has to show.

use std::collections::BTreeMap;

use ::contests::{
    Audit, Definition, Standings,
    audit::{AuditContext, ProducerSummary},
    gate::ContestState,
    standings::{Counts, StandingsFilter, StandingsStatus, Totals},
};
use axum::{Json, Router, extract::Query, routing::get};
use jiff::Timestamp;
use serde_json::{Value, json};
use task_model::{
    Fact, FactBody, Health, ObjectRef, ObjectStatus, State, TaskId, TaskStatus, fact::CommandKind,
    status::compute_status,
};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::{
    api::{ID, page, scaling_rule, serve},
    pages::browserless,
};

/// Largest compressed page.
const MAX_BYTES: usize = 100_000;
/// Characters of random text.
const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
/// Name of a failed task that is older than the newest ones.
const OLD_FAILURE: &str = "failed-long-ago";

/// Returns text that compression makes at most a quarter shorter. Equal seeds give equal texts.
fn random_text(seed: u64, length: usize) -> String {
    let mut state = (seed + 1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    let mut next_character = || {
        // Xorshift.
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        char::from(ALPHABET[(state >> 32) as usize % ALPHABET.len()])
    };
    (0..length).map(|_| next_character()).collect()
}

type QueryMap = Query<BTreeMap<String, String>>;

fn interface() -> Router {
    Router::new()
        .route("/status", get(list_tasks))
        .route("/status/{id}", get(|| async { Json(task(1_000, 500)) }))
        .route(
            "/status/{id}/logs",
            get(|| async { random_lines(0, 2_000) }),
        )
        .route("/yaml/{id}", get(respond_with_manifests))
        .route(
            "/yaml/{id}/history",
            get(|| async { Json(task_model::api::HistoryPage::default()) }),
        )
        .route(
            "/contests",
            get(|| async { Json((0..2_000).map(contest).collect::<Vec<_>>()) }),
        )
        .route("/contests/{contest}", get(|| async { Json(contest(0)) }))
        .route("/contests/{contest}/standings", get(respond_with_standings))
        .route("/contests/{contest}/audit", get(|| async { Json(audit()) }))
        .route(
            "/scaling",
            get(|| async { Json(json!({ "rules": scaling_rules(), "problems": [] })) }),
        )
        .route("/versions", get(|| async { Json(board()) }))
        .route("/versions/{service}", get(|| async { Json(service()) }))
        .route(
            "/versions/{service}/history",
            get(|| async { Json(deployments()) }),
        )
}

fn random_lines(seed: u64, number: u64) -> String {
    (0..number)
        .map(|line| random_text(seed * number + line, 999) + "\n")
        .collect()
}

/// Returns a task with this number of revisions and objects.
fn task(revisions: u32, objects: u64) -> TaskStatus {
    let fact = |revision, body| Fact {
        tenant: "local".parse().expect("a label"),
        task: ID.parse().expect("an id"),
        name: "large".parse().expect("a label"),
        revision,
        time: Timestamp::now(),
        stamps: Default::default(),
        body,
    };
    let object = |number| ObjectStatus {
        object: ObjectRef {
            kind: "Deployment".into(),
            name: format!("web-{number}"),
            ..ObjectRef::default()
        },
        health: Health::Degraded,
        reason: "Failed".into(),
        message: random_text(number, 60),
        since: Some(Timestamp::now()),
    };
    let objects: Vec<_> = (0..objects).map(object).collect();
    let facts = (1..=revisions).flat_map(|revision| {
        let objects = if revision == revisions {
            objects.clone()
        } else {
            vec![]
        };
        let submitted = FactBody::Submitted {
            command: CommandKind::Apply,
            files: 1,
            to: None,
            actor: None,
            take_over: false,
            context: Box::default(),
        };
        let applied = FactBody::Applied {
            observed_version: 1,
            objects,
            kept: vec![],
            warnings: vec![],
        };
        [fact(revision, submitted), fact(revision, applied)]
    });
    compute_status(&facts.collect::<Vec<_>>()).expect("facts")
}

/// Responds with the newest tasks, or with an older one that has failed.
async fn list_tasks(Query(asked): QueryMap) -> Json<Value> {
    let newest = task(1, 0);
    let failed = TaskStatus {
        id: TaskId::new(),
        name: OLD_FAILURE.parse().expect("a label"),
        state: State::Failed,
        ..newest.clone()
    };
    Json(match asked.get("state").map(String::as_str) {
        None => json!({ "tasks": vec![newest; 50], "next": "more" }),
        Some("FAILED") => json!({ "tasks": [failed], "next": null }),
        // The search takes too long.
        Some("REJECTED") => std::future::pending().await,
        Some(_) => json!({ "tasks": [], "next": null }),
    })
}

async fn respond_with_manifests(Query(asked): QueryMap) -> Json<Value> {
    let revision = asked
        .get("revision")
        .and_then(|revision| revision.parse().ok())
        .unwrap_or_default();
    let text = random_lines(revision, 1_000);
    if asked.get("form").map(String::as_str) != Some("rendered") {
        return Json(json!({ "files": [{ "name": "data.yaml", "content": text }] }));
    }
    let manifest = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "data" }, "data": { "a": text } });
    Json(
        json!({ "objects": [{ "manifest": manifest, "file": "data.yaml", "document": 0, "line": 1 }] }),
    )
}

fn definition() -> Value {
    let fields = json!({ "band": { "type": "string" } });
    json!({ "name": "bands", "title": "Bands", "kind": "votes", "fields": fields, "tallies": { "bands": { "by": ["band"] } } })
}

fn contest(number: usize) -> Value {
    let name = format!("contest-{number:04}");
    json!({ "name": name, "title": name, "kind": "votes", "state": "open", "definition": definition() })
}

async fn respond_with_standings(Query(asked): QueryMap) -> Json<Standings> {
    let votes = |number| (format!("bands\u{1f}{}", random_text(number, 40)), 1);
    let counts = Counts {
        totals: Totals {
            counted: 10_000,
            ..Totals::default()
        },
        counters: (0..10_000).map(votes).collect(),
    };
    let status = StandingsStatus {
        settled: true,
        version: 1,
        ..StandingsStatus::new(ContestState::Open)
    };
    let top = asked.get("top").and_then(|top| top.parse().ok());
    let offset = asked
        .get("offset")
        .map_or(0, |offset| offset.parse().expect("a number"));
    let definition = Definition::parse(&definition().to_string()).expect("a contest");
    Json(Standings::rank(
        &definition,
        &counts,
        status,
        StandingsFilter {
            top,
            offset,
            ..StandingsFilter::default()
        },
    ))
}

fn audit() -> Audit {
    let producer = |number| ProducerSummary {
        producer: Uuid::now_v7(),
        entries: number,
        highest: number,
        confirmed: number,
        entries_confirmed: number,
        cumulative: number,
        ballots: number,
        last: true,
        beat: true,
        newest: Timestamp::now(),
    };
    let producers: Vec<_> = (1..5_000).map(producer).collect();
    Audit::from_summaries(
        "bands",
        &producers,
        Totals::default(),
        AuditContext {
            now: Timestamp::now(),
            complete: true,
            ..Default::default()
        },
    )
}

fn scaling_rules() -> Vec<Value> {
    let rule = |number| {
        let mut rule = scaling_rule(&random_text(number, 60));
        rule["name"] = json!(format!("shop/service-{number}"));
        rule
    };
    (0..2_000).map(rule).collect()
}

fn board() -> Value {
    let names = ["dev", "test", "pre", "pro", "edge"];
    let environments = names.map(|name| json!({ "name": name, "watched": true }));
    let row = |service: u64| {
        let cells: BTreeMap<_, _> = names
            .into_iter()
            .map(|name| (name, cell(service)))
            .collect();
        json!({ "name": format!("service-{service:04}"), "cells": cells })
    };
    json!({ "environments": environments, "services": (0..500).map(row).collect::<Vec<_>>() })
}

fn cell(seed: u64) -> Value {
    let changes = format!("https://git.example.org/compare/{}", random_text(seed, 40));
    let behind = json!({ "environment": "dev", "releases": 2, "days": 3, "since": Timestamp::now(), "changes": changes });
    json!({
        "version": random_text(seed, 12), "letter": "A", "state": "ready", "by": random_text(seed, 12),
        "at": Timestamp::now(), "behind": behind,
    })
}

fn service() -> Value {
    json!({ "name": "service-0001", "cells": { "pro": cell(1) }, "workloads": [] })
}

fn deployments() -> Vec<Value> {
    let deployment = |seed| {
        json!({
            "environment": "pro", "at": Timestamp::now(), "version": random_text(seed, 40), "by": random_text(seed, 100),
            "source": "pipeline", "rollback": false,
        })
    };
    (0..100).map(deployment).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_page_of_a_large_installation_has_less_than_100_kb() {
    let server = serve(interface()).await;
    let page = serve(page(server, CancellationToken::new())).await;
    let task = |path: &str| format!("/tasks/{ID}{path}");
    let of_task = [
        "",
        "?objects=all",
        "/history",
        "/manifests",
        "/manifests?page=9",
        "/logs",
        "/diff?from=1&to=2",
    ];
    let others = [
        "/",
        "/tasks",
        "/standings",
        "/standings?page=39",
        "/standings/bands",
        "/standings/bands/tallies/bands?page=49",
        "/standings/bands/audit",
        "/autoscaling",
        "/releases",
        "/releases/service-0001",
    ];
    for path in of_task
        .map(task)
        .into_iter()
        .chain(others.map(str::to_owned))
    {
        let request = browserless()
            .get(format!("{page}{path}"))
            .header("accept-encoding", "gzip");
        let response = request.send().await.expect("answered");
        assert_eq!(
            (
                response.status().as_u16(),
                response.headers().contains_key("content-encoding")
            ),
            (200, true),
            "{path}"
        );
        let size = response.bytes().await.expect("a page").len();
        println!("{path}: {size} bytes");
        assert!(size < MAX_BYTES, "{path}: {size} bytes");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_overview_has_old_tasks_that_need_attention() {
    let server = serve(interface()).await;
    let page = serve(page(server, CancellationToken::new())).await;
    // The page does not wait for a slow search.
    let probe = || async {
        let overview = browserless()
            .get(&page)
            .send()
            .await
            .expect("answered")
            .text()
            .await
            .expect("text");
        if overview.contains(OLD_FAILURE) {
            Ok(())
        } else {
            Err(overview)
        }
    };
    testkit::until(
        "the old task is shown",
        std::time::Duration::from_secs(60),
        probe,
    )
    .await
    .expect("in time");
}
