use std::{
    process::Command,
    sync::atomic::{AtomicUsize, Ordering},
};

use axum::{Json, Router, extract::Path, routing::get};
use futures::future::join_all;
use serde_json::json;
use testkit::{Folder, Process, free_port, until, workspace};

use super::*;
use crate::system::queries::list_queries;

fn open(url: &str) -> ClusterFlow {
    bootstrap::install_tls();
    let workloads = Workloads::new(
        sandbox::Sandbox::new(sandbox::Options::default()).client(),
        &[],
    );
    ClusterFlow::new(&url.into(), workloads, "marea").expect("a valid address")
}

async fn serve(routes: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    tokio::spawn(axum::serve(listener, routes).into_future());
    address
}

#[tokio::test]
async fn without_a_working_prometheus_everything_is_unknown_and_the_problem_names_the_cause() {
    let absent = format!("127.0.0.1:{}", free_port());
    let causes = [
        (String::new(), "set `prometheus_url`".to_owned()),
        (
            format!("http://user:secret@{absent}/"),
            format!("Prometheus at http://{absent} does not answer"),
        ),
        (
            format!("http://{}", serve(Router::new()).await),
            "answered with 404 Not Found".to_owned(),
        ),
    ];
    for (url, cause) in causes {
        let flow = open(&url).read_flow().await;
        assert!(
            flow.problem
                .as_ref()
                .is_some_and(|problem| problem.contains(&cause)),
            "{:?}",
            flow.problem
        );
        assert!(
            flow.services
                .iter()
                .all(|service| service.replicas.is_none())
                && flow.ballots.waiting.is_none()
        );
    }
}

#[tokio::test]
async fn viewers_share_one_set_of_queries() {
    let queries = Arc::new(AtomicUsize::new(0));
    let counter = queries.clone();
    let answer = async move || {
        counter.fetch_add(1, Ordering::Relaxed);
        Json(json!({"status": "success", "data": {"resultType": "matrix", "result": []}}))
    };
    let source = open(&format!(
        "http://{}",
        serve(Router::new().route("/api/v1/query_range", get(answer))).await
    ));
    let flows = join_all((0..50).map(|_| source.read_flow())).await;
    assert!(
        flows[0]
            .problem
            .as_ref()
            .is_some_and(|problem| problem.contains("scrapes none of Marea"))
    );
    // A new step may have begun between two viewers.
    assert!(
        [1, 2]
            .map(|sets| sets * list_queries().len())
            .contains(&queries.load(Ordering::Relaxed)),
        "{queries:?}"
    );
}

/// Returns the metrics of a target. Its counters grow at a constant rate.
fn render_target(name: &str) -> String {
    let seconds = Timestamp::now().as_duration().as_secs_f64() % 1e7;
    let grow = |rate: f64| (rate * seconds).round();
    let lines: &[(&str, f64)] = match name {
        "ingest" => &[
            (
                r#"http_requests_total{path="/contests/{contest}/ballots",status="202"}"#,
                grow(900.0),
            ),
            (
                r#"http_requests_total{path="/contests/{contest}/ballots",status="503"}"#,
                grow(100.0),
            ),
            (
                r#"http_requests_total{path="/readyz",status="503"}"#,
                grow(5_000.0),
            ),
            ("ingest_batch_messages_total", grow(1_000.0)),
            ("ingest_batch_size_sum", 100.0 * grow(1_000.0)),
            (r#"marea_dependency_up{dependency="bus"}"#, 0.0),
        ],
        "tally" => &[
            (
                r#"messaging_deliveries_total{queue="marea.ballots.votes",outcome="handled"}"#,
                grow(100.0),
            ),
            (r#"messaging_handle_seconds_bucket{le="0.1"}"#, grow(100.0)),
            (r#"messaging_handle_seconds_bucket{le="+Inf"}"#, grow(100.0)),
            (r#"marea_dependency_up{dependency="log"}"#, 0.0),
            (r#"marea_dependency_up{dependency="bus"}"#, 1.0),
        ],
        "kube-state-metrics" => &[
            (
                r#"kube_horizontalpodautoscaler_spec_target_metric{horizontalpodautoscaler="tally",metric_name="marea_queue_depth",metric_target_type="average"}"#,
                64.0,
            ),
            (
                r#"kube_horizontalpodautoscaler_spec_target_metric{horizontalpodautoscaler="tally",metric_name="marea_http_requests_per_second",metric_target_type="average"}"#,
                1_000.0,
            ),
            (
                r#"kube_horizontalpodautoscaler_spec_min_replicas{horizontalpodautoscaler="tally"}"#,
                2.0,
            ),
            (
                r#"kube_horizontalpodautoscaler_spec_max_replicas{horizontalpodautoscaler="tally"}"#,
                12.0,
            ),
        ],
        _ => &[
            (
                r#"rabbitmq_detailed_queue_messages{queue="marea.ballots.votes.0"}"#,
                700.0,
            ),
            (
                r#"rabbitmq_detailed_queue_messages{queue="marea.ballots.votes.1"}"#,
                500.0,
            ),
            (
                r#"rabbitmq_detailed_queue_messages{queue="marea.ballots.votes.delay.250"}"#,
                9.0,
            ),
            (
                r#"rabbitmq_detailed_queue_messages{queue="marea.yaml-manager"}"#,
                0.0,
            ),
            (
                r#"rabbitmq_detailed_queue_messages{queue="marea.dead-letter"}"#,
                3.0,
            ),
        ],
    };
    lines
        .iter()
        .map(|(series, value)| format!("{series} {value}\n"))
        .collect()
}

#[tokio::test]
#[ignore = "servers"]
async fn a_real_prometheus_with_the_rules_of_the_autoscalers_answers_every_query() {
    let Some([program]) = testkit::find_programs(["prometheus"]) else {
        return;
    };
    let target = serve(Router::new().route(
        "/{name}",
        get(async |Path(name): Path<String>| render_target(&name)),
    ))
    .await;
    let scrape = |name: &str, pod: &str| json!({"targets": [target], "labels": {"__metrics_path__": format!("/{name}"), "service": name, "pod": pod}});
    let services = [
        scrape("ingest", "a"),
        scrape("tally", "b"),
        scrape("tally", "c"),
    ];
    let jobs = json!([
        {"job_name": "marea", "static_configs": services},
        {"job_name": "rabbitmq", "static_configs": [scrape("rabbitmq", "d")]},
        {"job_name": "objects", "static_configs": [scrape("kube-state-metrics", "e")]},
    ]);
    let folder = Folder::new("prometheus");
    let rules = std::fs::read_to_string(workspace().join("k8s/monitoring/rules/scaling.yaml"))
        .expect("the rules");
    let rules = folder.write(
        "rules.yaml",
        &rules.replace("interval: 10s", "interval: 1s"),
    );
    let config =
        json!({"global": {"scrape_interval": "1s"}, "rule_files": [rules], "scrape_configs": jobs});
    let listen = format!("127.0.0.1:{}", free_port());
    let mut command = Command::new(program);
    command
        .arg("--config.file")
        .arg(folder.write("prometheus.yml", &config.to_string()));
    command
        .arg("--storage.tsdb.path")
        .arg(folder.path().join("tsdb"))
        .arg(format!("--web.listen-address={listen}"));
    let _prometheus = Process::start("prometheus", command, &folder.path().join("log"));

    let source = open(&format!("http://{listen}"));
    let flow = until("rates are known", Duration::from_secs(90), || async {
        let flow = source.read_flow().await;
        let is_known = |name| {
            flow.find_service(name)
                .is_some_and(|service| service.work_per_second() > Some(0.0))
        };
        let has_growth = flow
            .queues
            .iter()
            .any(|queue| queue.figures.in_per_second.is_some());
        let is_complete =
            is_known("ingest") && is_known("tally") && has_growth && flow.ballots.waiting.is_some();
        if is_complete {
            Ok(flow)
        } else {
            Err(format!("{:?}", flow.problem))
        }
    });
    let flow = flow.await.expect("figures");
    let find = |name| flow.find_service(name).expect("a service");
    assert_eq!(
        ["ingest", "tally", "entrypoint"].map(|name| find(name).replicas),
        [Some(1), Some(2), Some(0)]
    );
    assert_eq!(
        ["tally", "yaml-manager", "status-worker"].map(|name| find(name).load()),
        [Some(1_200.0), Some(0.0), None]
    );
    assert_eq!(
        (find("tally").p99_seconds, find("tally").errors_per_second),
        (Some(0.099), Some(0.0))
    );
    assert!(
        find("ingest").errors_per_second < find("ingest").requests_per_second,
        "probes do not count"
    );
    assert_eq!(
        find("tally").scaling,
        ServiceScaling::Load {
            target: 64.0,
            requests_target: Some(1_000.0),
            min: 2,
            max: 12
        }
    );
    assert_eq!(
        (flow.ballots.waiting, flow.dead_letters),
        (Some(120_000), Some(3))
    );
    let depths: Vec<_> = flow
        .queues
        .iter()
        .map(|queue| (queue.name.as_str(), queue.figures.depth))
        .collect();
    assert_eq!(
        depths,
        [
            ("marea.yaml-manager", Some(0)),
            ("marea.ballots.votes", Some(1_200))
        ]
    );
    assert_eq!(
        flow.findings[0].text,
        "MongoDB does not answer, so ballots wait in their queues"
    );
    assert!(
        flow.findings
            .iter()
            .any(|finding| finding.text == "Some replicas get no answer from RabbitMQ")
    );
    let history = flow.history.as_ref().expect("a history");
    assert_eq!(
        (history.times.len(), history.services["tally"].load[0]),
        (181, None)
    );
}
