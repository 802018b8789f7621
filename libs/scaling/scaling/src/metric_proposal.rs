//! Asks the strategy of each metric for a number of replicas.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    DecisionInput, Measurement, MetricRule, MissingFallback, MissingReason, Rule, RuleMemory,
    StrategyInput, rule::MetricInput, time_format::format_time,
};

/// Number of replicas that a metric asks for, with the measured value.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct MetricProposal {
    /// Name of the metric.
    pub name: String,
    /// Measured value; missing if any value of the metric is.
    pub measurement: Measurement,
    /// Replicas that the metric asks for.
    pub replicas: u32,
    /// Explanation for people.
    pub text: String,
}

impl MetricProposal {
    /// Returns true if a value is missing, so that the number of replicas is not based on a measurement.
    pub fn is_missing(&self) -> bool {
        matches!(self.measurement, Measurement::Missing(_))
    }

    /// Describes the proposal in one line, for example `load: 96 requests/s per replica, above 80; asks for 9`.
    pub fn describe(&self) -> String {
        // The explanation of a missing metric contains its name and the effect.
        match self.text.strip_prefix("metric ") {
            Some(text) if self.is_missing() => text.to_owned(),
            _ => format!("{}: {}; asks for {}", self.name, self.text, self.replicas),
        }
    }
}

/// Query of a metric that has no value.
struct MissingValue<'m> {
    metric_input: &'m MetricInput,
    reason: MissingReason,
}

/// Returns the proposals of all metrics, and updates their entries in the memory of the rule.
pub(crate) fn propose_replicas(
    rule: &Rule,
    input: &DecisionInput<'_>,
    memory: &mut RuleMemory,
    now: Timestamp,
) -> Vec<MetricProposal> {
    let missing_before = std::mem::take(&mut memory.missing_since);
    let remembered_before = std::mem::take(&mut memory.remembered);
    let mut proposals = Vec::with_capacity(rule.metrics.len());
    let may_stop = rule.limits_at(now, &[]).limits.min == 0;

    for metric in &rule.metrics {
        let mut remembered = remembered_before.get(&metric.name).copied();
        let proposal = match read_values(metric, input) {
            Ok(values) => apply_activity(
                metric,
                ask_strategy(metric, input, &values, &mut remembered, now),
                may_stop,
            ),
            Err(missing) => {
                let since = missing_before.get(&metric.name).copied().unwrap_or(now);
                memory.missing_since.insert(metric.name.clone(), since);
                replace_missing(rule, metric, missing, input.workload.replicas, since, now)
            }
        };

        memory
            .remembered
            .extend(remembered.map(|value| (metric.name.clone(), value)));
        proposals.push(proposal);
    }

    proposals
}

/// Returns the values of a metric's queries by key, or the first query without a value.
fn read_values<'m>(
    metric: &'m MetricRule,
    input: &DecisionInput<'_>,
) -> Result<Vec<(&'static str, f64)>, MissingValue<'m>> {
    metric
        .inputs
        .iter()
        .map(|metric_input| match read_value(metric_input, input) {
            Ok(value) => Ok((metric_input.key, value)),
            Err(reason) => Err(MissingValue {
                metric_input,
                reason,
            }),
        })
        .collect()
}

/// Returns the value of a query. The rule may name one for an empty answer.
fn read_value(metric_input: &MetricInput, input: &DecisionInput<'_>) -> Result<f64, MissingReason> {
    match (
        input.measurements.get(&metric_input.query),
        metric_input.when_empty,
    ) {
        (Some(Measurement::Value(value) | Measurement::PartialAverage { value, .. }), _) => {
            Ok(*value)
        }
        (
            Some(Measurement::Missing(MissingReason::Empty | MissingReason::Simulated)),
            Some(value),
        ) => Ok(value),
        (Some(Measurement::Missing(reason)), _) => Err(reason.clone()),
        (None, _) => Err(MissingReason::Error("its source was not asked".to_owned())),
    }
}

/// Asks the strategy of a metric, and updates the value that it remembers.
fn ask_strategy(
    metric: &MetricRule,
    input: &DecisionInput<'_>,
    values: &[(&'static str, f64)],
    remembered: &mut Option<f64>,
    now: Timestamp,
) -> MetricProposal {
    let value = values.first().map_or(0.0, |(_, value)| *value);
    let measured_pods = metric
        .inputs
        .first()
        .and_then(|main| input.measurements.count_measured_pods(&main.query));

    let proposal = metric.strategy.desired_replicas(&StrategyInput {
        value,
        additional: values.get(1..).unwrap_or_default(),
        replicas: input.workload.replicas,
        ready: input.workload.ready.min(measured_pods.unwrap_or(u32::MAX)),
        remembered: *remembered,
        pattern: metric
            .inputs
            .first()
            .and_then(|main| input.patterns.get(&main.query)),
        now,
        unit: &metric.unit,
    });
    *remembered = proposal.remember;

    let replicas = proposal.replicas;
    let text = if is_simulated(metric, input) {
        format!("{} (simulated)", proposal.text)
    } else {
        proposal.text
    };
    MetricProposal {
        name: metric.name.clone(),
        measurement: Measurement::Value(value),
        replicas,
        text,
    }
}

/// Decides between no replica and the first one. `may_stop` is true if the minimum in force is 0.
fn apply_activity(
    metric: &MetricRule,
    mut proposal: MetricProposal,
    may_stop: bool,
) -> MetricProposal {
    let limit = metric.active_above.unwrap_or_default();
    let is_active = metric.is_active(&proposal.measurement);

    if is_active && proposal.replicas == 0 {
        // With zero replicas, nothing would process the remaining load.
        proposal.replicas = 1;
        if may_stop {
            proposal.text = format!(
                "{}, but a value above {limit} (`active_above`) needs one replica",
                proposal.text
            );
        }
    } else if !is_active && may_stop && metric.active_above.is_some() {
        proposal.replicas = 0;
        proposal.text = format!(
            "{}; a value up to {limit} (`active_above`) needs no replica",
            proposal.text
        );
    }

    proposal
}

fn is_simulated(metric: &MetricRule, input: &DecisionInput<'_>) -> bool {
    let simulated = Measurement::Missing(MissingReason::Simulated);
    metric
        .inputs
        .iter()
        .any(|one| input.measurements.get(&one.query) == Some(&simulated))
}

/// Returns the proposal of a missing metric: the current number of replicas, or the rule's fallback.
fn replace_missing(
    rule: &Rule,
    metric: &MetricRule,
    missing: MissingValue<'_>,
    replicas: u32,
    since: Timestamp,
    now: Timestamp,
) -> MetricProposal {
    let MissingValue {
        metric_input,
        reason,
    } = missing;
    let name = metric.name.clone();

    let fallback = rule
        .when_missing
        .fallback
        .filter(|fallback| since + fallback.hold_for <= now);
    let (replicas, effect) = match fallback {
        Some(MissingFallback { replicas, .. }) => {
            (replicas, format!("`then_replicas` asks for {replicas}"))
        }
        None => (replicas, "the number stays".to_owned()),
    };

    let place = &metric_input.place;
    let since = format_time(since);
    let text =
        format!("metric `{name}` ({place}) has been missing since {since}: {reason}; {effect}");
    let reason = if reason == MissingReason::Simulated {
        MissingReason::Empty
    } else {
        reason
    };

    MetricProposal {
        name,
        measurement: Measurement::Missing(reason),
        replicas,
        text,
    }
}
