//! The queries for Prometheus. Depths and requests come from the rules in `k8s/monitoring/rules/scaling.yaml`, which the
//! autoscalers follow; the other figures from the metrics that the dashboards show.

use std::time::Duration;

use system_report::{
    Measure,
    parts::{BALLOTS, CONSUMERS, DEAD_LETTERS, STORES, WAITING_OPERATION, WAITING_ROUTE},
};

/// Period over which rates are averaged. It is that of the rule `marea:pod_http_requests:rate1m`.
const RATE_WINDOW: Duration = Duration::from_mins(1);
/// Zero for each replica that is scraped, so that a counter that has never counted is not unknown.
const ZERO: &str = r#"(up{job="marea"} == 1) * 0"#;
/// Matches the requests of users.
const WITHOUT_PROBES: &str = r#"path!~"/livez|/readyz|/metrics""#;

/// A query for one measure.
pub struct MeasureQuery {
    pub measure: Measure,
    /// Part that the only series describes. If `None`, each series has one label, which names its part.
    pub part: Option<&'static str>,
    pub promql: String,
}

/// Returns all queries.
pub fn list_queries() -> Vec<MeasureQuery> {
    let by_label = list_service_queries()
        .into_iter()
        .chain(list_queue_queries())
        .chain(list_autoscaler_queries());
    let by_label = by_label.map(|(measure, promql)| MeasureQuery {
        measure,
        part: None,
        promql,
    });

    let of_one_part = list_ballot_queries()
        .into_iter()
        .chain(list_store_queries());
    by_label
        .chain(of_one_part.map(|(measure, part, promql)| MeasureQuery {
            measure,
            part: Some(part),
            promql,
        }))
        .collect()
}

/// Returns the rates of a metric of the services. `labels` may be empty.
fn rate(metric: &str, labels: &str) -> String {
    format!("rate({})", select_window(metric, labels))
}

fn select_window(metric: &str, labels: &str) -> String {
    format!(
        r#"{metric}{{job="marea", {labels}}}[{}s]"#,
        RATE_WINDOW.as_secs()
    )
}

fn p99(histogram: &str, labels: &str, by: &str) -> String {
    format!(
        "histogram_quantile(0.99, sum by (le, {by}) ({}))",
        rate(&format!("{histogram}_bucket"), labels)
    )
}

fn list_service_queries() -> Vec<(Measure, String)> {
    let server_errors = rate(
        "http_requests_total",
        &format!(r#"{WITHOUT_PROBES}, status=~"5..""#),
    );
    let failed_messages = rate("messaging_deliveries_total", r#"outcome!="handled""#);
    let timed_requests = format!(
        r#"service!~"ingest|{}", {WITHOUT_PROBES}, path!~".*{WAITING_ROUTE}""#,
        CONSUMERS.join("|")
    );

    vec![
        (
            Measure::Replicas,
            r#"sum by (service) (up{job="marea"})"#.to_owned(),
        ),
        (
            Measure::Requests,
            "sum by (service) (marea:pod_http_requests:rate1m)".to_owned(),
        ),
        (
            Measure::Errors,
            format!("sum by (service) ({server_errors} or {failed_messages} or {ZERO})"),
        ),
        (
            Measure::P99,
            p99("http_request_duration_seconds", &timed_requests, "service"),
        ),
        (Measure::P99, p99("ingest_confirm_seconds", "", "service")),
        (Measure::P99, p99("messaging_handle_seconds", "", "service")),
        (
            Measure::Lost,
            r#"max by (contest) (tally_lost_ballots{job="marea"}) > 0"#.to_owned(),
        ),
        (
            Measure::Depth,
            "max by (service) (marea:service_queue_depth:sum)".to_owned(),
        ),
        (
            Measure::Backlog,
            "max by (service) (marea:service_backlog:min)".to_owned(),
        ),
    ]
}

/// These need kube-state-metrics, which the installation on one cluster does not have.
fn list_autoscaler_queries() -> [(Measure, String); 4] {
    let fields = [
        (
            Measure::BacklogTarget,
            r#"target_metric{metric_name="marea_queue_depth", metric_target_type="average"}"#,
        ),
        (
            Measure::RequestsTarget,
            r#"target_metric{metric_name="marea_http_requests_per_second", metric_target_type="average"}"#,
        ),
        (Measure::MinReplicas, "min_replicas"),
        (Measure::MaxReplicas, "max_replicas"),
    ];
    fields.map(|(measure, field)| {
        let own = format!(
            r#"kube_horizontalpodautoscaler_spec_{field} and on (namespace) up{{job="marea"}}"#
        );
        (measure, format!("max by (horizontalpodautoscaler) ({own})"))
    })
}

fn list_queue_queries() -> Vec<(Measure, String)> {
    // Removes the prefix of the installation, and the index within a group.
    let by_set = |depths: &str| {
        let set = r".*(marea\\.ballots\\.[^.]+|marea\\.[^.]+).*";
        format!(r#"sum by (set) (label_replace({depths}, "set", "$1", "queue", "{set}"))"#)
    };
    let seconds = RATE_WINDOW.as_secs();

    vec![
        (Measure::Depth, by_set("marea:queue_depth:max")),
        (
            Measure::Growth,
            by_set(&format!(
                "delta(marea:queue_depth:max[{seconds}s]) / {seconds}"
            )),
        ),
        (
            Measure::Handled,
            format!(
                "sum by (queue) ({})",
                rate("messaging_deliveries_total", r#"outcome!="retried""#)
            ),
        ),
    ]
}

fn list_ballot_queries() -> Vec<(Measure, &'static str, String)> {
    let sum = |metric, labels, service: &str| {
        format!(
            r#"sum({} or (up{{job="marea", service="{service}"}} == 1) * 0)"#,
            rate(metric, labels)
        )
    };

    // `irate` covers only the last two scrapes. A minute would mix the sizes of waiting and of counted batches.
    let irate = |metric| format!("irate({})", select_window(metric, ""));
    let dead_letters =
        r#"max({__name__=~"rabbitmq_(detailed_)?queue_messages", queue=~".*marea\\.dead-letter"})"#;

    vec![
        (
            Measure::Accepted,
            BALLOTS,
            sum("ingest_ballots_total", r#"outcome="accepted""#, "ingest"),
        ),
        (
            Measure::Counted,
            BALLOTS,
            sum(
                "tally_finished_ballots_total",
                r#"outcome="counted""#,
                "tally",
            ),
        ),
        (
            Measure::Batches,
            BALLOTS,
            format!("sum({})", irate("ingest_batch_messages_total")),
        ),
        (
            Measure::BatchedBallots,
            BALLOTS,
            format!("sum({})", irate("ingest_batch_size_sum")),
        ),
        (Measure::Depth, DEAD_LETTERS, dead_letters.to_owned()),
    ]
}

fn list_store_queries() -> Vec<(Measure, &'static str, String)> {
    let queries = STORES.iter().flat_map(|store| {
        let checks = format!(
            r#"{{job="marea", dependency=~"{}"}}"#,
            store.checks.join("|")
        );
        let answers = format!("min(avg by (dependency) (marea_dependency_up{checks}))");
        let refuses = format!("max(marea_dependency_refuses_writes{checks})");
        let timed = format!(r#"operation!="{WAITING_OPERATION}""#);
        let calls = format!(
            "sum({} or {ZERO})",
            rate(&format!("{}_count", store.histogram), "")
        );

        [
            (Measure::Reachable, answers),
            (Measure::Refusing, refuses),
            (Measure::Calls, calls),
            (Measure::P99, p99(store.histogram, &timed, "")),
        ]
        .map(|(measure, promql)| (measure, store.name, promql))
    });
    queries.collect()
}
