//! Every metric of the services: the help texts in `/metrics` and the manual's page come from this list.

/// Type of a metric as Prometheus names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetricType {
    /// Rises only.
    Counter,
    /// Rises and falls.
    Gauge,
    /// Observations in buckets. Metrics of `histogram!` have this type if their names end in `_seconds` or `_size`.
    Histogram,
    /// Observations by quantile: all other metrics of `histogram!`.
    Summary,
}

impl MetricType {
    /// The word after `# TYPE`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram => "histogram",
            Self::Summary => "summary",
        }
    }
}

/// A metric of one or more services.
#[derive(Debug, Clone, Copy)]
pub struct Metric {
    /// Name in `/metrics`.
    pub name: &'static str,
    /// Counter, gauge, histogram or summary.
    pub kind: MetricType,
    /// Labels that the services set.
    pub labels: &'static [&'static str],
    /// Meaning, with the unit.
    pub help: &'static str,
}

const fn metric(
    name: &'static str,
    kind: MetricType,
    labels: &'static [&'static str],
    help: &'static str,
) -> Metric {
    Metric {
        name,
        kind,
        labels,
        help,
    }
}

/// All metrics, by name.
pub const METRICS: &[Metric] = {
    use MetricType::{Counter, Gauge, Histogram, Summary};
    &[
        metric(
            "autoscaler_leading",
            Gauge,
            &[],
            "1 if this replica scales, else 0",
        ),
        metric(
            "autoscaler_metric_value",
            Gauge,
            &["rule", "metric"],
            "Last value of a rule's metric",
        ),
        metric(
            "autoscaler_round_seconds",
            Histogram,
            &[],
            "Time to measure, decide and scale for one rule",
        ),
        metric(
            "autoscaler_rule_file_problems",
            Gauge,
            &[],
            "Problems in the scaling rules",
        ),
        metric(
            "autoscaler_rule_max_replicas",
            Gauge,
            &["rule"],
            "Most replicas that a rule allows now",
        ),
        metric(
            "autoscaler_rule_min_replicas",
            Gauge,
            &["rule"],
            "Fewest replicas that a rule allows now",
        ),
        metric(
            "autoscaler_rule_missing_metrics",
            Gauge,
            &["rule"],
            "Metrics of a rule that have no value",
        ),
        metric(
            "autoscaler_rule_problem",
            Gauge,
            &["rule"],
            "1 if a rule cannot scale its workload, else 0",
        ),
        metric(
            "autoscaler_rule_replicas",
            Gauge,
            &["rule"],
            "Replicas that a rule decided on",
        ),
        metric(
            "autoscaler_source_query_seconds",
            Histogram,
            &["source_type", "outcome"],
            "Duration of a query to a data source",
        ),
        metric(
            "autoscaler_steps_total",
            Counter,
            &["rule", "direction"],
            "Changes of a workload's replicas",
        ),
        metric(
            "embedded_commit_batch_size",
            Histogram,
            &[],
            "Writes per commit of the embedded database",
        ),
        metric(
            "embedded_commit_seconds",
            Histogram,
            &[],
            "Duration of a commit of the embedded database",
        ),
        metric(
            "entrypoint_confirm_duration_seconds",
            Histogram,
            &[],
            "Time until the broker confirmed a new command",
        ),
        metric(
            "entrypoint_notifications_total",
            Counter,
            &["outcome"],
            "Attempts to post an event to a receiver",
        ),
        metric(
            "http_request_duration_seconds",
            Histogram,
            &["method", "path", "status"],
            "Time to answer a request",
        ),
        metric(
            "http_requests_total",
            Counter,
            &["method", "path", "status"],
            "Requests over HTTP and gRPC",
        ),
        metric(
            "ingest_accepted_count_lag_seconds",
            Gauge,
            &[],
            "Age of the oldest accepted ballot that the counts in object storage lack",
        ),
        metric(
            "ingest_arriving_bytes",
            Gauge,
            &[],
            "Memory of requests whose body is still arriving",
        ),
        metric(
            "ingest_ballots_total",
            Counter,
            &["outcome"],
            "Valid ballots by outcome: accepted, not_accepted (could not be published in time), unknown (published, but \
             not confirmed in time)",
        ),
        metric(
            "ingest_batch_bytes_total",
            Counter,
            &[],
            "Bytes of published batches",
        ),
        metric(
            "ingest_batch_messages_total",
            Counter,
            &[],
            "Messages sent to the ballot queues: batches, their copies for other queues, and beats",
        ),
        metric(
            "ingest_batch_size",
            Histogram,
            &[],
            "Ballots per published batch",
        ),
        metric(
            "ingest_batches_republished_total",
            Counter,
            &[],
            "Batches sent to a second queue because the first did not confirm in time",
        ),
        metric(
            "ingest_confirm_seconds",
            Histogram,
            &[],
            "Time until the broker confirmed a batch",
        ),
        metric(
            "ingest_contest_errors",
            Gauge,
            &[],
            "Contest files that cannot be used",
        ),
        metric(
            "ingest_gates_age_seconds",
            Gauge,
            &[],
            "Longest time since the openings and closings of any contest were last read",
        ),
        metric(
            "ingest_in_flight_bytes",
            Gauge,
            &[],
            "Memory of ballots that wait for the broker's confirm",
        ),
        metric(
            "ingest_overdue_batches",
            Gauge,
            &[],
            "Batches that have waited for their confirm for more than a second",
        ),
        metric(
            "ingest_rejections_total",
            Counter,
            &["reason"],
            "Problems of refused ballots and requests, by error code",
        ),
        metric(
            "ingest_unconfirmed_batches",
            Gauge,
            &[],
            "Batches that the broker has not confirmed yet",
        ),
        metric(
            "kafka_bridge_deleted_records_total",
            Counter,
            &["topic"],
            "Records that Kafka deleted before the bridge read them",
        ),
        metric(
            "kafka_bridge_lag_records",
            Gauge,
            &["topic"],
            "Lag of the whole consumer group, the same in every replica",
        ),
        metric(
            "kafka_bridge_records_total",
            Counter,
            &["topic", "outcome"],
            "Handled records by outcome: accepted, bad, left_out (of an earlier round)",
        ),
        metric(
            "kafka_bridge_unread_at_close_records",
            Gauge,
            &["topic"],
            "Records in this replica's partitions that stay in Kafka because their contest is closed",
        ),
        metric(
            "kafka_bridge_waiting",
            Gauge,
            &["topic", "reason"],
            "1 while records wait for this reason, else 0: unavailable (Marea is), upcoming, closed (the contest is), \
             refused (for example, the token is), missing (the topic is)",
        ),
        metric(
            "log_lines_total",
            Counter,
            &["level"],
            "Logged warnings and errors",
        ),
        metric(
            "marea_ballots_operation_seconds",
            Histogram,
            &["operation", "outcome"],
            "Duration of a call to the ballot log",
        ),
        metric(
            "marea_blobs_operation_seconds",
            Histogram,
            &["operation", "outcome"],
            "Duration of a call to object storage",
        ),
        metric(
            "marea_cluster_request_duration_seconds",
            Histogram,
            &["verb"],
            "Duration of a request to a Kubernetes API server",
        ),
        metric(
            "marea_cluster_retries_total",
            Counter,
            &[],
            "Requests to Kubernetes API servers that were sent again",
        ),
        metric(
            "marea_dependency_refuses_writes",
            Gauge,
            &["dependency"],
            "1 if a store in `/readyz` answers but refuses writes, for example because it is full, else 0",
        ),
        metric(
            "marea_dependency_up",
            Gauge,
            &["dependency"],
            "1 if a part in `/readyz` answered its last check, else 0",
        ),
        metric(
            "marea_periodic_last_run_seconds",
            Gauge,
            &["work"],
            "Duration of the last run of background work",
        ),
        metric(
            "marea_periodic_runs_total",
            Counter,
            &["work", "outcome"],
            "Runs of background work: `ok` or `error`",
        ),
        metric(
            "marea_state_operation_seconds",
            Histogram,
            &["operation", "outcome"],
            "Duration of a call to Redis",
        ),
        metric(
            "marea_task_step_duration_seconds",
            Histogram,
            &["ending"],
            "Time from a command's start to its end, by outcome",
        ),
        metric(
            "messaging_deliveries_total",
            Counter,
            &["queue", "outcome"],
            "Deliveries by outcome: handled, retried (postponed), dead",
        ),
        metric(
            "messaging_event_age_seconds",
            Histogram,
            &["queue"],
            "Age of a message when it is handled",
        ),
        metric(
            "messaging_handle_seconds",
            Histogram,
            &["queue"],
            "Time to handle a message",
        ),
        metric(
            "messaging_publish_confirm_seconds",
            Histogram,
            &["outcome"],
            "Time until the broker confirmed a message",
        ),
        metric(
            "panics_total",
            Counter,
            &[],
            "Panics, each of which is a bug",
        ),
        metric(
            "status_worker_batch_size",
            Histogram,
            &[],
            "Facts that are stored together",
        ),
        metric(
            "tally_ballots_total",
            Counter,
            &["contest", "outcome"],
            "Handled ballots by outcome: counted, duplicate, conflicting (a known id with other content), over_limit, \
             dead, late",
        ),
        metric(
            "tally_batch_ballots",
            Summary,
            &[],
            "Ballots per counted batch",
        ),
        metric(
            "tally_finished_ballots_total",
            Counter,
            &["outcome"],
            "Ballots whose batch has reached the counters, by outcome: counted, other. Includes repeated deliveries",
        ),
        metric(
            "tally_lag_seconds",
            Histogram,
            &["contest"],
            "Time from building a batch to counting it",
        ),
        metric(
            "tally_ledger_backlog_entries",
            Gauge,
            &["contest"],
            "Ledger entries that the counters lacked at the last sweep",
        ),
        metric(
            "tally_lost_ballots",
            Gauge,
            &["contest"],
            "Accepted ballots that the last audit found lost; 0 once an organizer has accepted the loss",
        ),
        metric(
            "tally_rebuilds_total",
            Counter,
            &["contest"],
            "Rebuilds of a contest's counters from its ledger",
        ),
        metric(
            "tally_restored_entries_total",
            Counter,
            &[],
            "Ledger entries that were counted again because the counters had lost them",
        ),
        metric(
            "tally_round_batches",
            Summary,
            &[],
            "Batches that are counted together",
        ),
        metric(
            "tally_settled",
            Gauge,
            &["contest"],
            "1 if the last audit proved that every accepted ballot is accounted for, else 0",
        ),
        metric(
            "versions_drifted",
            Gauge,
            &["tenant", "service", "environment"],
            "1 while a service does not run the version that its pipeline deployed, else 0",
        ),
        metric(
            "versions_failed",
            Gauge,
            &["tenant", "service", "environment"],
            "1 while a deployment has failed or passed its deadline, else 0",
        ),
        metric(
            "versions_reports_total",
            Counter,
            &["outcome"],
            "Reports of deployments: current, late, repeated",
        ),
        metric(
            "versions_watch_failing",
            Gauge,
            &["environment"],
            "1 while the cluster of an environment does not answer, else 0",
        ),
        metric(
            "yaml_manager_revisions_total",
            Counter,
            &["result"],
            "Checked revisions by resulting event",
        ),
    ]
};

/// Registers the help texts.
pub(super) fn register_help_texts() {
    for metric in METRICS {
        match metric.kind {
            MetricType::Counter => metrics::describe_counter!(metric.name, metric.help),
            MetricType::Gauge => metrics::describe_gauge!(metric.name, metric.help),
            MetricType::Histogram | MetricType::Summary => {
                metrics::describe_histogram!(metric.name, metric.help)
            }
        }
    }
}
