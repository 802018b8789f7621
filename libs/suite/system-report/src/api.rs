//! Responses of `GET /system/flow` and `GET /system/ballots`. A figure that is `null` is unknown, never zero.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Figures of all services, queues and stores.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Flow {
    /// Origin of the figures.
    pub source: FlowOrigin,
    /// Time of the measurement.
    #[schema(value_type = Option<String>, format = DateTime)]
    pub measured: Option<Timestamp>,
    /// Reason why nothing could be measured.
    pub problem: Option<String>,
    /// Places where work piles up or fails, the most serious first.
    pub findings: Vec<FlowFinding>,
    /// Services, in the order in which tasks and ballots pass them.
    pub services: Vec<ServiceFlow>,
    /// Queues. Each group of ballot queues counts as one.
    pub queues: Vec<QueueFlow>,
    /// Messages that consumers gave up.
    pub dead_letters: Option<u64>,
    /// Ballots of all contests.
    pub ballots: BallotFlow,
    /// Servers that the services depend on.
    pub stores: Vec<StoreFlow>,
    /// The first scaling rules; only in `marea up`.
    pub rules: Vec<RuleFlow>,
    /// The last 15 minutes. Missing after `history=false`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub history: Option<FlowHistory>,
}

impl Flow {
    /// Finds a service by name.
    pub fn find_service(&self, name: &str) -> Option<&ServiceFlow> {
        self.services.iter().find(|service| service.name == name)
    }
}

/// Origin of the figures.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum FlowOrigin {
    /// `marea up` measures itself. Rates are averages over 5 to 10 seconds.
    Process,
    /// Prometheus. Rates are averages over a minute.
    #[default]
    Prometheus,
}

/// A place where work piles up or fails.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FlowFinding {
    /// Name of the service or store, or `dead-letters` or `ballots`.
    pub part: String,
    /// True if work has stopped or is lost, false if it is slow or some of it fails.
    pub critical: bool,
    /// Description, for example `tally is 12,000 ballots behind, about 8 s`.
    pub text: String,
    /// Page of the manual that says what to do, for example `docs/runbooks/queue-age.md`.
    pub runbook: String,
}

/// Figures of a service, summed over its replicas.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ServiceFlow {
    /// Name of the service.
    pub name: String,
    /// Running replicas.
    pub replicas: Option<u64>,
    /// Requests over HTTP and gRPC, without probes.
    pub requests_per_second: Option<f64>,
    /// Server errors, and messages that were postponed or given up.
    pub errors_per_second: Option<f64>,
    /// Time within which 99 % of the last minute's messages or requests were handled; `null` also if there were none.
    pub p99_seconds: Option<f64>,
    /// All its queues together. Missing if it consumes none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub queue: Option<QueueFigures>,
    /// Its HorizontalPodAutoscaler.
    pub scaling: ServiceScaling,
}

impl ServiceFlow {
    /// Returns the rate of its main work: messages if it consumes a queue, otherwise requests.
    pub fn work_per_second(&self) -> Option<f64> {
        self.queue
            .map_or(self.requests_per_second, |queue| queue.out_per_second)
    }

    /// Returns the value by which it is scaled: the depth of its queues, or its requests per second.
    pub fn load(&self) -> Option<f64> {
        self.queue.map_or(self.requests_per_second, |queue| {
            queue.depth.map(|depth| depth as f64)
        })
    }
}

/// The way in which a service is scaled.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "by", rename_all = "snake_case")]
pub enum ServiceScaling {
    /// By a lasting backlog in its queues, or by its requests per second if it has none.
    Load {
        /// Load per replica.
        target: f64,
        /// Requests per second and replica, if a service with queues is also scaled by those.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[schema(nullable = false)]
        requests_target: Option<f64>,
        /// Fewest replicas.
        min: u64,
        /// Most replicas.
        max: u64,
    },
    /// By another metric, such as CPU use.
    Other,
    /// The service has no HorizontalPodAutoscaler.
    Nothing,
    /// The API server did not answer.
    #[default]
    Unknown,
}

/// Figures of a queue.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct QueueFlow {
    /// Name, for example `marea.ballots.votes`.
    pub name: String,
    /// Service that handles its messages.
    pub consumer: String,
    /// Depth and rates.
    #[serde(flatten)]
    pub figures: QueueFigures,
}

/// Depth and rates of queues. A message for `tally` is a batch of ballots.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct QueueFigures {
    /// Messages that wait or are being handled.
    pub depth: Option<u64>,
    /// Messages that arrive: those that leave, plus the growth of the depth.
    pub in_per_second: Option<f64>,
    /// Messages that leave.
    pub out_per_second: Option<f64>,
}

/// Ballots of all contests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct BallotFlow {
    /// Ballots that `ingest` accepts.
    pub accepted_per_second: Option<f64>,
    /// Ballots that `tally` counts, without duplicates and those over a limit.
    pub counted_per_second: Option<f64>,
    /// Ballots in the queues. With RabbitMQ, estimated from their depth and the sizes of the latest batches.
    pub waiting: Option<u64>,
    /// Ballots accepted since `marea up` started; `null` on a cluster.
    pub accepted: Option<u64>,
    /// Ballots counted since `marea up` started; `null` on a cluster.
    pub counted: Option<u64>,
    /// Accepted ballots since then whose id was already known.
    pub duplicates: Option<u64>,
    /// Accepted ballots since then that were over a limit or not valid.
    pub refused: Option<u64>,
}

/// Figures of a server.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StoreFlow {
    /// `rabbitmq`, `object-storage`, `redis`, `mongodb` or `kubernetes`.
    pub name: String,
    /// Name for people, for example `MongoDB`, or `Embedded log` if `marea up` replaces the server.
    pub title: String,
    /// False if at least one replica of a service cannot reach it.
    pub answers: Option<bool>,
    /// True if it answers at least one replica, but refuses its writes, for example because it is full.
    #[serde(default)]
    pub refuses_writes: Option<bool>,
    /// Calls to it.
    pub calls_per_second: Option<f64>,
    /// Time within which 99 % of the last minute's calls ended; `null` also if there were none.
    pub p99_seconds: Option<f64>,
}

/// Duration of calls from which a store counts as slow. `tally` gives up a call after 8 s.
const SLOW_CALL_SECONDS: f64 = 5.0;

impl StoreFlow {
    /// Returns true if more than 1 % of its calls take so long that services may give them up.
    pub fn is_slow(&self) -> bool {
        self.p99_seconds
            .is_some_and(|seconds| seconds > SLOW_CALL_SECONDS)
    }
    /// Returns true if it does not answer, or refuses writes.
    pub fn is_failing(&self) -> bool {
        self.answers == Some(false) || self.refuses_writes == Some(true)
    }
}

/// A workload that Marea's autoscaler scales.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RuleFlow {
    /// Name of the scaling rule.
    pub name: String,
    /// True if the cluster is simulated, so that the replicas do no work.
    pub simulated: bool,
    /// Replicas after the last decision.
    pub replicas: Option<u64>,
    /// Value of the rule's first metric.
    pub value: Option<f64>,
    /// Its unit; may be empty.
    pub unit: String,
    /// Share of the value per replica that the rule aims at; `null` for other strategies.
    pub target: Option<f64>,
}

/// Earlier values, about one every 5 seconds.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FlowHistory {
    /// Times in seconds since 1970, oldest first. Each list of values has one entry per time.
    pub times: Vec<i64>,
    /// Accepted ballots per second.
    pub accepted: Vec<Option<f64>>,
    /// Counted ballots per second.
    pub counted: Vec<Option<f64>>,
    /// Values by the name of a service.
    pub services: BTreeMap<String, ScalingHistory>,
    /// Values by the name of a scaling rule.
    pub rules: BTreeMap<String, ScalingHistory>,
}

/// Earlier values of a service or a scaling rule.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ScalingHistory {
    /// Value that scales it: the depth of a service's queues, its requests per second, or a rule's metric.
    pub load: Vec<Option<f64>>,
    /// Replicas.
    pub replicas: Vec<Option<f64>>,
}
