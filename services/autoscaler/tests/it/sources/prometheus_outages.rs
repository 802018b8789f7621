//! Outages that Prometheus and similar servers show as an empty or a lower value, and their parameters.

use std::{
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    time::Duration,
};

use axum::{Router, http::StatusCode, routing::get};
use metric_sources::Sources;
use scaling::{Measurement, MissingReason};
use serde_json::{Value, json};
use testkit::{Folder, Process, free_port, http, until};

use super::{
    find_error, find_reason, measure,
    mock::{Mock, serve},
    open, query,
};

const SOON: Duration = Duration::from_secs(60);

fn open_prometheus(url: &str) -> Sources {
    open(&format!(
        "sources: {{source: {{type: prometheus, url: '{url}'}}}}"
    ))
}

/// Serves the work of two pods on one target each. The target of the pod `b` fails while `is_down` is set.
async fn serve_targets(is_down: &Arc<AtomicBool>) -> Vec<String> {
    let is_down = is_down.clone();
    let page_of_b = move || {
        let status = if is_down.load(SeqCst) {
            StatusCode::INTERNAL_SERVER_ERROR
        } else {
            StatusCode::OK
        };
        async move { (status, "jobs{pod=\"b\"} 4\n") }
    };
    let healthy =
        serve(Router::new().route("/metrics", get(|| async { "jobs{pod=\"a\"} 0\n" }))).await;
    let failing = serve(Router::new().route("/metrics", get(page_of_b))).await;
    [healthy, failing]
        .iter()
        .map(|url| url.trim_start_matches("http://").to_owned())
        .collect()
}

async fn await_value(sources: &Sources, text: &str, expected: f64) {
    let reached = until("the value of a query", SOON, || async {
        let measured = measure(sources, query(&[("query", text)])).await;
        if measured == Measurement::Value(expected) {
            Ok(())
        } else {
            Err(format!("{text}: {measured:?}"))
        }
    });
    reached.await.unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn series_of_a_target_that_is_down_are_missing_and_not_empty() {
    let Some([program]) = testkit::find_programs(["prometheus"]) else {
        return;
    };
    let (folder, is_down) = (
        Folder::new("prometheus-outage"),
        Arc::<AtomicBool>::default(),
    );
    let job = json!({"job_name": "workers", "static_configs": [{"targets": serve_targets(&is_down).await}]});
    let config = json!({"global": {"scrape_interval": "1s"}, "scrape_configs": [job]});
    let listen = format!("127.0.0.1:{}", free_port());
    let mut command = Command::new(program);
    command
        .arg("--config.file")
        .arg(folder.write("prometheus.yml", &config.to_string()));
    command
        .arg("--storage.tsdb.path")
        .arg(folder.path().join("tsdb"))
        .arg(format!("--web.listen-address={listen}"));
    let server = Process::start("prometheus", command, &folder.path().join("log"));
    let url = format!("http://{listen}");
    let probe = || async {
        http()
            .get(format!("{url}/-/ready"))
            .send()
            .await?
            .error_for_status()
            .map(drop)
    };
    server.await_ready(SOON, probe).await;
    let sources = open_prometheus(&url);
    await_value(&sources, "count(jobs)", 2.0).await;
    is_down.store(true, SeqCst);
    await_value(&sources, "count(jobs) + count(up == 0)", 2.0).await;
    for text in [
        "jobs{pod='b'}",
        "sum by (pod) (jobs{pod='b'} or absent_metric)",
        "sum(jobs > 0)",
        "sum(jobs{pod='b'}) or vector(0)",
    ] {
        let error = find_error(&sources, query(&[("query", text)])).await;
        assert!(
            error.ends_with("of the job `workers` cannot be scraped"),
            "{text}: {error}"
        );
    }
    for text in ["absent_metric", "jobs{pod='a'} > 0"] {
        assert_eq!(
            find_reason(&sources, query(&[("query", text)])).await,
            MissingReason::Empty,
            "{text}"
        );
    }
    let pods = sources
        .measure_pods(&query(&[("query", "jobs")]), "pod")
        .await
        .unwrap();
    assert!(pods["a"] == 0.0 && pods["b"].is_nan(), "{pods:?}");
}

/// Returns an answer with the value 5.
fn answer() -> Value {
    let series = json!({"metric": {}, "value": [jiff::Timestamp::now().as_second(), "5"]});
    json!({"status": "success", "data": {"resultType": "vector", "result": [series]}})
}

#[tokio::test]
async fn an_answer_with_a_warning_is_incomplete_unless_that_is_only_advice() {
    let ask = async |key: &str, value: Value| {
        let mut answer = answer();
        answer[key] = value;
        let server = Mock::constant(answer).await;
        measure(&open_prometheus(&server.url), query(&[("query", "jobs")])).await
    };
    let incomplete = |reason: &str| {
        Measurement::Missing(MissingReason::Error(format!(
            "unexpected answer: the answer is incomplete: {reason}"
        )))
    };
    assert_eq!(
        ask("warnings", json!(["store 2 is away"])).await,
        incomplete("store 2 is away")
    );
    assert_eq!(
        ask("isPartial", json!(true)).await,
        incomplete("a storage node did not answer")
    );
    assert_eq!(
        ask("warnings", json!(["PromQL info: not a counter"])).await,
        Measurement::Value(5.0)
    );
}

#[tokio::test]
async fn prometheus_and_victoria_metrics_each_get_the_greatest_age() {
    let server = Mock::constant(answer()).await;
    measure(&open_prometheus(&server.url), query(&[("query", "jobs")])).await;
    for name in ["lookback_delta", "max_lookback"] {
        assert_eq!(
            server.received()[0].parameter(name).as_deref(),
            Some("120s"),
            "{name}"
        );
    }
}

#[tokio::test]
async fn a_server_that_refuses_unknown_parameters_is_asked_without_them() {
    let server = Mock::start(|request| {
        let mut names =
            url::form_urlencoded::parse(request.body.as_bytes()).map(|(name, _)| name.into_owned());
        match names.find(|name| name != "query" && name != "timeout") {
            Some(name) => (
                StatusCode::BAD_REQUEST,
                json!({"error": {"message": format!("Unknown name \"{name}\"")}}),
            ),
            None => (StatusCode::OK, answer()),
        }
    });
    let server = server.await;
    let sources = open_prometheus(&server.url);
    for text in ["jobs", "other_jobs"] {
        assert_eq!(
            measure(&sources, query(&[("query", text)])).await,
            Measurement::Value(5.0)
        );
    }
    assert_eq!(
        server.received().len(),
        3,
        "only the first query is refused"
    );
}
