//! Scaling rules and the decisions that follow from them, without I/O.
//!
//! A [`RuleFile`] holds sources and [`Rule`]s. The service asks the sources every [`Query`] of a rule and passes the
//! [`Measurements`] to [`decide()`], a pure function of [`Rule`], [`RuleMemory`], measurements and time. Before a step
//! down, [`spare_busy_pods`] chooses the pods that may go. A [`Recording`] keeps measurements and decisions, and
//! [`replay()`] runs other rules over them.
//!
//! To add a strategy, see [`strategy`]. To add a data source, see [`catalog`].

pub mod api;
mod busy_pods;
pub mod catalog;
mod decide;
mod decision_input;
mod durations;
mod limits;
mod manual;
mod measurement;
mod metric_proposal;
mod pattern;
mod quantity;
mod query;
pub mod recording;
pub mod replay;
mod rule;
pub mod rule_file;
mod rule_memory;
pub mod schedule;
mod step_size;
mod steps;
pub mod strategy;
#[cfg(test)]
mod tests;
mod time_format;

pub use busy_pods::{DeletionCost, PodState, SparedStep, WorkPerPod, spare_busy_pods};
pub use catalog::Catalog;
pub use decide::{Cause, Decision, Reason, decide};
pub use decision_input::{DecisionInput, ReplicasWriter, WorkloadState};
pub use durations::read_duration;
pub use limits::CurrentLimits;
pub use manual::ManualReplicas;
pub use measurement::{Measurement, Measurements, MissingReason};
pub use metric_proposal::MetricProposal;
pub use pattern::{Patterns, WeeklyPattern};
pub use quantity::parse_quantity;
pub use query::{CredentialRef, Query, SourceDefinition};
pub use recording::{RecordedDecision, Recording};
pub use replay::replay;
pub use rule::{
    BusyPodsRule, BusyPolicy, MetricInput, MetricRule, MissingFallback, Mode, ReplicaLimits, Rule,
    StepLimits, StepSize, WhenMissing, WorkloadKind, WorkloadRef,
};
pub use rule_file::{RuleFile, TenantScope};
pub use rule_memory::{LowDemand, Pause, RuleMemory};
pub use step_size::{read_percent, read_step_size};
pub use strategy::{Proposal, Strategy, StrategyInput};
