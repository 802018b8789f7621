//! Scaling rules, as parsed and checked by [`RuleFile`](crate::RuleFile).

use std::{fmt, sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Measurement, Query, Strategy, schedule::Window};

/// One rule: how many replicas a workload has.
#[derive(Debug, Clone)]
pub struct Rule {
    /// Name: unique in its file, 1 to 63 lower case letters, digits and inner hyphens.
    pub name: String,
    /// Workload that the rule scales.
    pub workload: WorkloadRef,
    /// Mode of operation.
    pub mode: Mode,
    /// Limits outside of all windows.
    pub replicas: ReplicaLimits,
    /// Minimum while a metric is active; `None` if it is the usual one.
    pub min_when_active: Option<u32>,
    /// Time between two decisions.
    pub check_every: Duration,
    /// Metrics; the largest proposal wins. Empty if only the schedule sets the number.
    pub metrics: Vec<MetricRule>,
    /// True if a metric has a value without pods, so that it can start the workload.
    pub can_start_by_metric: bool,
    /// Limits of steps up.
    pub scale_up: StepLimits,
    /// Limits of steps down.
    pub scale_down: StepLimits,
    /// Windows with other limits; they never overlap.
    pub schedule: Vec<Window>,
    /// Query for the pods that are working; `None` treats all pods alike.
    pub busy: Option<BusyPodsRule>,
    /// Reaction to missing metrics.
    pub when_missing: WhenMissing,
    /// Time for which replicas set by hand stay. Zero set by hand stays until a person scales up.
    pub hold_manual_for: Duration,
}

impl Rule {
    /// Iterates over the queries that [`decide`](crate::decide()) needs. The query for busy pods is not among them,
    /// because it is asked only before a step down.
    pub fn queries(&self) -> impl Iterator<Item = &Arc<Query>> {
        self.metrics
            .iter()
            .flat_map(|metric| &metric.inputs)
            .map(|input| &input.query)
    }

    /// Iterates over the queries whose weekly pattern a strategy uses.
    pub fn pattern_queries(&self) -> impl Iterator<Item = &Arc<Query>> {
        let learning = self
            .metrics
            .iter()
            .filter(|metric| metric.strategy.uses_pattern());
        learning
            .filter_map(|metric| metric.inputs.first())
            .map(|input| &input.query)
    }

    /// Renames the sources of all queries. Tenants may use the same names for different sources.
    pub fn rename_sources(&mut self, rename: impl Fn(&str) -> String) {
        let inputs = self
            .metrics
            .iter_mut()
            .flat_map(|metric| &mut metric.inputs);
        let busy_query = self.busy.iter_mut().map(|busy| &mut busy.query);
        for query in inputs.map(|input| &mut input.query).chain(busy_query) {
            let query = Arc::make_mut(query);
            query.source = rename(&query.source);
        }
    }
}

/// Workload that a rule scales.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema)]
pub struct WorkloadRef {
    /// Kind.
    pub kind: WorkloadKind,
    /// Namespace.
    pub namespace: String,
    /// Name.
    pub name: String,
}

/// Writes `Deployment shop/gateway`.
impl fmt::Display for WorkloadRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}/{}", self.kind.as_str(), self.namespace, self.name)
    }
}

/// Kinds that a rule can scale.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema,
)]
#[expect(missing_docs, reason = "the variants are Kubernetes' own names")]
pub enum WorkloadKind {
    Deployment,
    StatefulSet,
}

impl WorkloadKind {
    /// Returns the kind as Kubernetes spells it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Deployment => "Deployment",
            Self::StatefulSet => "StatefulSet",
        }
    }
}

/// Mode of operation of a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// Decides and scales.
    #[default]
    Active,
    /// Decides and records, but never writes to the cluster.
    Observe,
    /// Keeps the number of replicas.
    Paused,
}

/// Smallest and greatest number of replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReplicaLimits {
    /// Minimum.
    pub min: u32,
    /// Maximum, at least `min`.
    pub max: u32,
}

impl ReplicaLimits {
    /// Returns the nearest number within the limits.
    pub fn clamp(self, replicas: u32) -> u32 {
        replicas.max(self.min).min(self.max)
    }
}

/// Metric of a rule with its strategy.
#[derive(Debug, Clone)]
pub struct MetricRule {
    /// Name, unique within the rule.
    pub name: String,
    /// Unit for explanations, for example `requests/s`; may be empty.
    pub unit: String,
    /// Queries: first the metric itself, then the additional ones that the strategy declares.
    pub inputs: Vec<MetricInput>,
    /// Strategy that turns values into a number of replicas.
    pub strategy: Arc<dyn Strategy>,
    /// Value up to which the metric needs no replica. `None` leaves values up to 0 to the strategy.
    pub active_above: Option<f64>,
}

impl MetricRule {
    /// Returns true if a measurement needs at least one replica.
    pub(crate) fn is_active(&self, measurement: &Measurement) -> bool {
        matches!(measurement, Measurement::Value(value) if *value > self.active_above.unwrap_or_default())
    }
}

/// Query of a metric.
#[derive(Debug, Clone)]
pub struct MetricInput {
    /// Key in the rule, for example `arrivals`; empty for the metric itself.
    pub key: &'static str,
    /// Line and field in the rule file, for messages.
    pub place: String,
    /// Query to a source.
    pub query: Arc<Query>,
    /// Value that an empty answer stands for; `None` treats it as missing.
    pub when_empty: Option<f64>,
}

/// Limits of the steps in one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StepLimits {
    /// Time to wait before a step, so that the previous one can have had an effect. A step up waits for this time since
    /// the last step up. A step down waits since the last step in either direction, and all metrics must have asked for
    /// fewer replicas during this time.
    pub wait: Duration,
    /// Largest step; `None` has no limit.
    pub at_most: Option<StepSize>,
}

/// Size of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StepSize {
    /// Number of replicas, at least 1.
    Count(u32),
    /// Percentage of the current replicas, rounded up to at least one replica.
    Percent(u32),
}

impl StepSize {
    /// Returns the size in replicas, for a workload with `replicas` of them.
    pub fn in_replicas(self, replicas: u32) -> u32 {
        match self {
            Self::Count(count) => count,
            Self::Percent(percent) => {
                let exact = (u64::from(replicas) * u64::from(percent)).div_ceil(100);
                u32::try_from(exact).unwrap_or(u32::MAX).max(1)
            }
        }
    }
}

/// Part `busy` of a rule: spares working pods in a step down.
#[derive(Debug, Clone)]
pub struct BusyPodsRule {
    /// Query with one value per pod; a pod with a value above zero is working.
    pub query: Arc<Query>,
    /// Line and field of the query in the rule file.
    pub place: String,
    /// Label of the answer that holds the pod's name.
    pub pod_label: String,
    /// Treatment of working pods.
    pub policy: BusyPolicy,
    /// Time after which working pods no longer prevent a step down.
    pub wait_at_most: Duration,
    /// True if a pod without a value is idle, as `when_empty: 0` says.
    pub idle_when_empty: bool,
}

/// Treatment of working pods in a step down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BusyPolicy {
    /// Removes only idle pods.
    Wait,
    /// Removes idle pods first, then working ones.
    IdleFirst,
}

/// Reaction to a missing metric. The number of replicas stays until the fallback applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct WhenMissing {
    /// Time after which the metric asks for a fixed number of replicas; `None` keeps the replicas for good.
    pub fallback: Option<MissingFallback>,
}

/// Number of replicas that replaces a metric which stays missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MissingFallback {
    /// Time for which the number of replicas is kept first.
    pub hold_for: Duration,
    /// Replicas to ask for afterwards.
    pub replicas: u32,
}
