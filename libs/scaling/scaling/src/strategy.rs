//! Strategies: from the value of a metric to a number of replicas.
//!
//! To add one, create a file in `strategy/` that implements [`Strategy`] and defines a [`StrategyType`], and add that
//! to [`BUILT_IN`].

use std::{fmt, sync::Arc};

use document::{Reader, YamlMap, YamlValue};
use jiff::Timestamp;

use crate::{WeeklyPattern, quantity::read_quantity};

mod backlog;
mod forecast;
mod target;
#[cfg(test)]
mod tests;
mod threshold;

/// Strategies that every rule file may use.
pub const BUILT_IN: &[StrategyType] = &[
    threshold::THRESHOLD,
    target::TARGET,
    backlog::BACKLOG,
    forecast::FORECAST,
];

/// Key of an additional query: messages that arrive per second.
pub const ARRIVALS: &str = "arrivals";
/// Key of an additional query: messages that all replicas process per second.
pub const PROCESSED: &str = "processed";

/// Computes the number of replicas that a metric asks for. Limits, steps and waiting times apply afterwards.
pub trait Strategy: fmt::Debug + Send + Sync {
    /// Returns the number of replicas with an explanation.
    fn desired_replicas(&self, input: &StrategyInput<'_>) -> Proposal;

    /// Returns true if [`StrategyInput::pattern`] is needed.
    fn uses_pattern(&self) -> bool {
        false
    }

    /// Returns the share of the metric that each replica should have, if that is fixed. Only charts use it.
    fn target_per_replica(&self) -> Option<f64> {
        None
    }

    /// Returns how the metric depends on the number of replicas. Only [`replay`](crate::replay()) uses it.
    fn load_model(&self) -> LoadModel {
        LoadModel::Total
    }
}

/// Values and state from which a [`Strategy`] computes.
#[derive(Debug, Clone, Copy)]
pub struct StrategyInput<'a> {
    /// Value of the metric.
    pub value: f64,
    /// Values of the additional queries by key, in the order of [`StrategyType::queries`].
    pub additional: &'a [(&'static str, f64)],
    /// Replicas that are currently set in the workload (`spec.replicas`).
    pub replicas: u32,
    /// Replicas that are ready and, as far as the source knows, part of the value. More than `replicas` during a
    /// rollout.
    pub ready: u32,
    /// Value that the strategy asked to remember in the previous round.
    pub remembered: Option<f64>,
    /// Weekly pattern of the metric, if the strategy uses it and enough was recorded.
    pub pattern: Option<&'a WeeklyPattern>,
    /// Time of the decision.
    pub now: Timestamp,
    /// Unit of the metric for explanations; may be empty.
    pub unit: &'a str,
}

impl StrategyInput<'_> {
    /// Returns the value of an additional query; `None` if the rule lacks it.
    pub fn additional(&self, key: &str) -> Option<f64> {
        self.additional
            .iter()
            .find(|(name, _)| *name == key)
            .map(|(_, value)| *value)
    }
}

/// Number of replicas that a [`Strategy`] proposes.
#[derive(Debug, Clone, PartialEq)]
pub struct Proposal {
    /// Number of replicas that the metric asks for.
    pub replicas: u32,
    /// Explanation without the number of replicas, for example `96 requests/s per replica, above 80`.
    pub text: String,
    /// Value to pass to the next round as [`StrategyInput::remembered`]. It survives a change of leader.
    pub remember: Option<f64>,
}

impl Proposal {
    /// Creates a proposal that remembers nothing.
    pub fn new(replicas: u32, text: impl Into<String>) -> Self {
        Self {
            replicas,
            text: text.into(),
            remember: None,
        }
    }
}

/// Dependence of a metric on the number of replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoadModel {
    /// The number of replicas does not change the value, as for requests per second of all replicas.
    Total,
    /// The replicas share the load, as for the average CPU use.
    Average,
    /// The value is the length of a queue that the replicas empty. [`PROCESSED`] shows how fast.
    Queue,
}

/// Strategy as rule files name it.
#[derive(Debug, Clone, Copy)]
pub struct StrategyType {
    /// Name for `strategy:` in a rule file.
    pub name: &'static str,
    /// Keys of its own.
    pub keys: &'static [&'static str],
    /// Keys of additional queries. Each is a map with the source's query keys, and with `source` if it differs from the
    /// metric's.
    pub queries: &'static [&'static str],
    /// Reads the keys from the metric's map. Returns `None` after reporting a problem.
    pub parse: fn(&mut Reader, &YamlMap<'_>) -> Option<Arc<dyn Strategy>>,
}

/// Divides a load by the load of one replica and rounds up.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the cast saturates at both ends"
)]
pub fn divide_up(load: f64, per_replica: f64) -> u32 {
    // Without the small tolerance, 0.3 / 0.1 would need four replicas.
    (load / per_replica - 1e-9).ceil() as u32
}

/// Formats a value for explanations, with three digits or more: `0.125`, `12.5`, `1250`.
pub fn format_number(value: f64) -> String {
    let decimals = match value.abs() {
        large if large >= 99.95 => 0,
        medium if medium >= 9.995 => 1,
        one if one >= 0.9995 => 2,
        _ => 3,
    };
    let text = format!("{value:.decimals$}");
    if decimals > 0 {
        text.trim_end_matches('0').trim_end_matches('.').to_owned()
    } else {
        text
    }
}

/// Describes a value as `96 requests/s per replica`.
fn describe_value(value: f64, unit: &str, per_replica: bool) -> String {
    let mut text = format_number(value);
    for part in [unit, if per_replica { "per replica" } else { "" }] {
        if !part.is_empty() {
            text.extend([" ", part]);
        }
    }
    text
}

/// Reads a number above zero.
fn read_positive(reader: &mut Reader, value: &YamlValue<'_>) -> Option<f64> {
    let number = read_quantity(reader, value)?;
    if number <= 0.0 {
        reader.report_problem(value, "out_of_range", "expected a number above 0");
        return None;
    }
    Some(number)
}
