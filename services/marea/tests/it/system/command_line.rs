//! `marea system` with the responses of a cluster.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use axum::{Json, Router, http::StatusCode, routing::get};
use serde_json::{Value, json};
use testkit_base::user::assert_reports;
use tokio::net::TcpListener;

use crate::program::{Ran, command, ok};

/// Runs the command against a server that gives these responses in turn, and then refuses the token.
async fn run_system(arguments: &[&str], responses: Vec<Result<Value, StatusCode>>) -> Ran {
    let requests = Arc::new(AtomicUsize::new(0));
    let route = get(async move || {
        let next = responses.get(requests.fetch_add(1, Ordering::Relaxed));
        next.cloned()
            .unwrap_or(Err(StatusCode::UNAUTHORIZED))
            .map(Json)
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let mut system = command(&format!("http://{}", listener.local_addr().expect("bound")));
    tokio::spawn(axum::serve(listener, Router::new().route("/system/flow", route)).into_future());

    system.arg("system").args(arguments);
    tokio::task::spawn_blocking(move || system.output().expect("started").into())
        .await
        .expect("ended")
}

fn create_busy_flow() -> Value {
    json!({
        "source": "prometheus",
        "measured": "2026-12-01T18:00:00Z",
        "findings": [{
            "part": "mongodb", "critical": true, "runbook": "docs/runbooks/outages.md",
            "text": "MongoDB does not answer, so ballots wait in their queues",
        }],
        "services": [
            {"name": "cluster-applier", "queue": {}, "scaling": {"by": "unknown"}},
            {"name": "ingest", "replicas": 12, "requests_per_second": 123_456, "errors_per_second": 0.5,
             "p99_seconds": 0.25, "scaling": {"by": "load", "target": 2_000, "min": 2, "max": 20}},
            {"name": "tally", "replicas": 3, "errors_per_second": 0, "queue": {"out_per_second": 0},
             "scaling": {"by": "load", "target": 64, "requests_target": 1_000, "min": 1, "max": 8}},
        ],
        "queues": [{"name": "marea.ballots.votes", "consumer": "tally", "depth": 1_200, "in_per_second": 40}],
        "dead_letters": 0,
        "ballots": {"accepted_per_second": 123_456, "counted_per_second": 0},
        "stores": [{"name": "mongodb", "title": "MongoDB", "answers": false}],
        "rules": [],
    })
}

fn create_flow_without_prometheus() -> Value {
    json!({
        "source": "prometheus", "problem": "no Prometheus is configured",
        "findings": [], "services": [], "queues": [], "ballots": {}, "stores": [], "rules": [],
    })
}

#[tokio::test]
async fn a_busy_cluster_fits_80_columns_and_unknown_figures_are_not_zero() {
    let expected = "\
critical  MongoDB does not answer, so ballots wait in their queues. See
          docs/runbooks/outages.md

SERVICE          REPLICAS   RATE                ERRORS   P99      TARGET
cluster-applier  unknown    unknown             unknown  unknown  unknown
ingest           12 (2-20)  123,456 requests/s  0.5/s    250 ms   2,000/s
tally            3 (1-8)    0 batches/s         0/s      idle     64 or 1,000/s

Ballots: accepted 123,456/s, counted 0/s, waiting unknown

QUEUE                DEPTH  IN    OUT
marea.ballots.votes  1,200  40/s  unknown
dead letters         0

STORE    STATE        CALLS    P99
MongoDB  unreachable  unknown  unknown

The figures come from Prometheus. Rates are averages over a minute, and p99
covers the last minute. Measured at 2026-12-01T18:00:00Z.
";
    assert_eq!(
        ok(run_system(&[], vec![Ok(create_busy_flow())]).await),
        expected
    );
}

#[tokio::test]
async fn without_prometheus_the_command_fails_and_says_why() {
    let ran = run_system(&["-o", "json"], vec![Ok(create_flow_without_prometheus())]).await;

    assert_reports(
        &ran,
        1,
        &["no Prometheus is configured", "docs/scaling/system-page.md"],
    );
    assert_eq!(
        serde_json::from_str::<Value>(&ran.out).expect("JSON")["problem"],
        "no Prometheus is configured"
    );
}

#[tokio::test]
async fn watching_outlasts_outages_and_ends_when_the_token_is_refused() {
    let responses = vec![
        Ok(create_flow_without_prometheus()),
        Err(StatusCode::BAD_GATEWAY),
        Ok(create_busy_flow()),
    ];
    let ran = run_system(&["--watch", "-o", "json"], responses).await;
    assert_reports(&ran, 1, &["trying again", "MAREA_TOKEN"]);

    let reports: Vec<Value> = ran
        .out
        .lines()
        .map(|line| serde_json::from_str(line).expect("JSON"))
        .collect();
    assert_eq!(reports.len(), 2);
    assert_eq!(reports[1]["services"][1]["replicas"], 12);
}
