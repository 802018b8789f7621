//! Messages of the HTTP interface for scaling rules. The conventions of [`task_model::api`] apply.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use task_model::Problem;
use utoipa::ToSchema;

use crate::{
    ManualReplicas, MetricProposal, Mode, Pause, RecordedDecision, ReplicaLimits, WorkloadRef,
};

/// All scaling rules, and the problems of their files.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, ToSchema)]
pub struct ScalingOverview {
    /// Rules by name.
    pub rules: Vec<RuleStatus>,
    /// Problems of rule files. While a file has errors, its last valid rules are in force. If it was never valid, only
    /// its rules without errors are.
    pub problems: Vec<Problem>,
}

/// Scaling rule with its last decision.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RuleStatus {
    /// Unique name. A tenant's rule has its namespace and a slash in front.
    pub name: String,
    /// Workload that the rule scales.
    pub workload: WorkloadRef,
    /// Mode of operation.
    pub mode: Mode,
    /// Limits that are in force now.
    pub limits: ReplicaLimits,
    /// Reason why the rule is not applied at the moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub problem: Option<String>,
    /// Pause that a person asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub pause: Option<Pause>,
    /// Replicas set by hand that are kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub manual: Option<ManualReplicas>,
    /// Last decision; none if there was no round yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub last_decision: Option<RecordedDecision>,
}

/// Condition of a rule, which lists show in a few words.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RuleCondition {
    /// Scales its workload.
    Active,
    /// Decides, but never scales.
    Observing,
    /// Has not decided yet.
    Starting,
    /// Lacks a value of a metric.
    MetricMissing,
    /// Keeps a number that a person set.
    SetByHand,
    /// Takes steps up only.
    DownPaused,
    /// Keeps the number of replicas.
    Paused,
    /// Cannot be applied; the problem says why.
    NotApplied,
}

impl RuleCondition {
    /// Returns the words for people.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Observing => "observing",
            Self::Starting => "starting",
            Self::MetricMissing => "metric missing",
            Self::SetByHand => "set by hand",
            Self::DownPaused => "steps down paused",
            Self::Paused => "paused",
            Self::NotApplied => "not applied",
        }
    }
}

impl RuleStatus {
    /// Returns the rule's condition. If several apply, returns the one that matters most.
    pub fn condition(&self) -> RuleCondition {
        let mut metrics = self
            .last_decision
            .iter()
            .flat_map(|recorded| &recorded.decision.metrics);
        let is_missing = metrics.any(MetricProposal::is_missing);
        match self.pause {
            _ if self.problem.is_some() => RuleCondition::NotApplied,
            Some(pause) if !pause.down_only => RuleCondition::Paused,
            _ if self.mode == Mode::Paused => RuleCondition::Paused,
            _ if self.manual.is_some() => RuleCondition::SetByHand,
            _ if is_missing => RuleCondition::MetricMissing,
            Some(_) => RuleCondition::DownPaused,
            None if self.last_decision.is_none() => RuleCondition::Starting,
            None if self.mode == Mode::Observe => RuleCondition::Observing,
            None => RuleCondition::Active,
        }
    }
}

/// Recorded values of a metric.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct MeasurementSeries {
    /// Name of the metric.
    pub name: String,
    /// Unit; may be empty.
    pub unit: String,
    /// Values in the order of time.
    pub points: Vec<MeasuredPoint>,
}

/// Value at a time.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct MeasuredPoint {
    /// Time of the measurement.
    #[schema(value_type = String, format = DateTime)]
    pub at: Timestamp,
    /// Value; `null` if it was missing.
    pub value: Option<f64>,
}
