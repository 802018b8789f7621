//! Prometheus: the real server where it is installed, and prepared answers for what takes it minutes to show.

use std::{process::Command, time::Duration};

use axum::{Router, http::StatusCode, routing::get};
use scaling::{Measurement, MissingReason};
use serde_json::{Value, json};
use testkit::{Folder, Process, free_port, http, until};

use super::{
    find_error, find_reason, measure,
    mock::{Mock, serve},
    open, query,
};

const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Page that Prometheus scrapes.
const METRICS: &str = "jobs{pod=\"a\"} 2\njobs{pod=\"b\"} 0\nbroken NaN\n";

fn rule_file(url: &str) -> String {
    format!("sources: {{source: {{type: prometheus, url: '{url}'}}}}")
}

/// Starts Prometheus with one target. Returns `None` if it is not installed.
async fn start_prometheus(folder: &Folder) -> Option<(Process, String)> {
    let [program] = testkit::find_programs(["prometheus"])?;
    let target = serve(Router::new().route("/metrics", get(|| async { METRICS }))).await;
    let target = target.trim_start_matches("http://");
    let job = json!({"job_name": "test", "static_configs": [{"targets": [target]}]});
    // JSON is YAML.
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
    let process = Process::start("prometheus", command, &folder.path().join("log"));
    let url = format!("http://{listen}");
    let probe = || async {
        http()
            .get(format!("{url}/-/ready"))
            .send()
            .await?
            .error_for_status()
            .map(drop)
    };
    process.await_ready(START_TIMEOUT, probe).await;
    Some((process, url))
}

#[tokio::test]
#[ignore = "servers"]
async fn a_real_server_answers_with_one_number_or_a_reason() {
    let folder = Folder::new("prometheus");
    let Some((_server, url)) = start_prometheus(&folder).await else {
        return;
    };
    let sources = open(&rule_file(&url));
    let scraped = until("the first samples", START_TIMEOUT, || async {
        match measure(&sources, query(&[("query", "sum(jobs)")])).await {
            Measurement::Value(value) => Ok(value),
            other => Err(format!("{other:?}")),
        }
    });
    assert_eq!(scraped.await, Ok(2.0));
    assert_eq!(
        measure(
            &sources,
            query(&[("query", "scalar(sum(jobs)) # a comment")])
        )
        .await,
        Measurement::Value(2.0)
    );
    for (text, reason) in [
        ("jobs", MissingReason::ManySeries { count: 2 }),
        ("broken", MissingReason::NotANumber),
        ("absent_metric", MissingReason::Empty),
        ("absent_metric # a comment", MissingReason::Empty),
    ] {
        assert_eq!(
            find_reason(&sources, query(&[("query", text)])).await,
            reason,
            "{text}"
        );
    }
    let error = find_error(&sources, query(&[("query", "sum(")])).await;
    assert!(error.contains("parse error"), "{error}");
    let pods = sources
        .measure_pods(&query(&[("query", "jobs")]), "pod")
        .await
        .unwrap();
    assert_eq!(
        pods.into_iter().collect::<Vec<_>>(),
        [("a".to_owned(), 2.0), ("b".to_owned(), 0.0)]
    );
}

fn vector(series: Value) -> Value {
    json!({"status": "success", "data": {"resultType": "vector", "result": series}})
}

fn now() -> i64 {
    jiff::Timestamp::now().as_second()
}

#[tokio::test]
async fn samples_that_are_too_old_are_stale_and_not_empty() {
    // Answers as Prometheus does when it has not scraped for three minutes.
    let server = Mock::start(|request| {
        let is_limited = request.parameter("lookback_delta").is_some();
        let newest = json!([{"metric": {}, "value": [now(), (now() - 180).to_string()]}]);
        (
            StatusCode::OK,
            vector(if is_limited { json!([]) } else { newest }),
        )
    });
    let server = server.await;
    let sources = open(&rule_file(&server.url));
    let asked = now();
    let reason = find_reason(&sources, query(&[("query", "jobs")])).await;
    // The sample ages while the answer is on its way.
    let is_late = now() - asked > 1 && matches!(reason, MissingReason::Stale { .. });
    let mark = if is_late { testkit::TIMED_OUT } else { "" };
    assert!(
        matches!(reason, MissingReason::Stale { seconds: 180..=181 }),
        "{mark}{reason:?}"
    );
    let pods = sources
        .measure_pods(&query(&[("query", "jobs")]), "pod")
        .await;
    assert!(matches!(pods, Err(MissingReason::Stale { .. })), "{pods:?}");
}

#[tokio::test]
async fn an_answer_from_an_old_cache_is_stale() {
    let server = Mock::constant(vector(json!([{"metric": {}, "value": [now() - 600, "5"]}]))).await;
    let reason = find_reason(&open(&rule_file(&server.url)), query(&[("query", "jobs")])).await;
    assert!(
        matches!(reason, MissingReason::Stale { seconds: 600.. }),
        "{reason:?}"
    );
}

#[tokio::test]
async fn partial_answers_are_refused_and_headers_are_sent() {
    let server = Mock::constant(vector(json!([{"metric": {}, "value": [now(), "5"]}]))).await;
    let url = &server.url;
    let file = format!(
        "sources: {{source: {{type: prometheus, url: '{url}/prometheus', headers: {{X-Scope-OrgID: shop}}}}}}"
    );
    assert_eq!(
        measure(&open(&file), query(&[("query", "jobs")])).await,
        Measurement::Value(5.0)
    );
    let request = &server.received()[0];
    assert_eq!(
        (request.path.as_str(), request.header("x-scope-orgid")),
        ("/prometheus/api/v1/query", "shop")
    );
    assert_eq!(
        request.parameter("partial_response").as_deref(),
        Some("false")
    );
}
