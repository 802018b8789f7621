//! Last result of a rule, for the HTTP interface and metrics.

use std::collections::HashMap;

use metrics::{Gauge, gauge};
use parking_lot::Mutex;
use scaling::{Decision, Measurement, RecordedDecision};

#[cfg(test)]
mod tests;

/// State of a rule besides its memory.
pub struct RuleState {
    /// Held from a decision to the end of its write, and while a person pauses or resumes the rule.
    pub decision_lock: tokio::sync::Mutex<()>,
    latest: Mutex<LatestRound>,
    gauges: RuleGauges,
}

/// Result of the last round.
#[derive(Debug, Clone, Default)]
pub struct LatestRound {
    /// Last decision.
    pub decision: Option<RecordedDecision>,
    /// Reason why the last round had no result.
    pub problem: Option<String>,
}

impl RuleState {
    /// Creates the state of a rule that was not run yet.
    pub fn new(rule: &str) -> Self {
        Self {
            decision_lock: tokio::sync::Mutex::default(),
            latest: Mutex::default(),
            gauges: RuleGauges::new(rule),
        }
    }

    /// Returns the result of the last round.
    pub fn latest(&self) -> LatestRound {
        self.latest.lock().clone()
    }

    /// Replaces the last decision and returns the previous result.
    pub fn set_decision(&self, decision: RecordedDecision) -> LatestRound {
        self.gauges.set_decision(&decision.decision);
        std::mem::replace(
            &mut *self.latest.lock(),
            LatestRound {
                decision: Some(decision),
                problem: None,
            },
        )
    }

    /// Sets the reason why a round had no result. Returns true if it is new.
    pub fn set_problem(&self, problem: &str) -> bool {
        self.gauges.problem.set(1.0);
        let mut latest = self.latest.lock();
        let is_new = latest.problem.as_deref() != Some(problem);
        latest.problem = Some(problem.to_owned());
        is_new
    }
}

/// Metrics of a rule.
struct RuleGauges {
    rule: String,
    replicas: Gauge,
    min: Gauge,
    max: Gauge,
    missing: Gauge,
    problem: Gauge,
    /// Values of metrics by name.
    values: Mutex<HashMap<String, Gauge>>,
}

impl RuleGauges {
    fn new(rule: &str) -> Self {
        let rule = rule.to_owned();
        Self {
            replicas: gauge!("autoscaler_rule_replicas", "rule" => rule.clone()),
            min: gauge!("autoscaler_rule_min_replicas", "rule" => rule.clone()),
            max: gauge!("autoscaler_rule_max_replicas", "rule" => rule.clone()),
            missing: gauge!("autoscaler_rule_missing_metrics", "rule" => rule.clone()),
            problem: gauge!("autoscaler_rule_problem", "rule" => rule.clone()),
            values: Mutex::default(),
            rule,
        }
    }

    fn set_decision(&self, decision: &Decision) {
        self.problem.set(0.0);
        self.replicas.set(f64::from(decision.to));
        self.min.set(f64::from(decision.limits.min));
        self.max.set(f64::from(decision.limits.max));
        let missing = decision
            .metrics
            .iter()
            .filter(|proposal| proposal.is_missing())
            .count();
        self.missing
            .set(f64::from(u32::try_from(missing).unwrap_or(u32::MAX)));
        for proposal in &decision.metrics {
            if let Measurement::Value(value) = proposal.measurement {
                self.set_value(&proposal.name, value);
            }
        }
    }

    fn set_value(&self, metric: &str, value: f64) {
        let mut values = self.values.lock();
        if let Some(gauge) = values.get(metric) {
            return gauge.set(value);
        }
        let rule = self.rule.clone();
        let name = metric.to_owned();
        let gauge = gauge!("autoscaler_metric_value", "rule" => rule, "metric" => name);
        gauge.set(value);
        values.insert(metric.to_owned(), gauge);
    }
}

/// The rule was removed, or another replica reports it now. `NaN` means no value to Prometheus, and zeros end alerts.
impl Drop for RuleGauges {
    fn drop(&mut self) {
        let values = self.values.get_mut().values();
        values
            .chain([&self.replicas, &self.min, &self.max])
            .for_each(|gauge| gauge.set(f64::NAN));
        self.missing.set(0.0);
        self.problem.set(0.0);
    }
}
