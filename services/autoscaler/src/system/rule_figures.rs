//! Figures of scaling rules for the page `/system`.

use scaling::Measurement;
use system_report::api::RuleFlow;

use crate::Autoscaler;

impl Autoscaler {
    /// Returns the last decisions of the first rules that have a metric. Empty unless this process scales.
    pub fn list_rule_figures(&self, limit: usize, simulated: bool) -> Vec<RuleFlow> {
        let Some(controller) = self.0.controller.load_full() else {
            return vec![];
        };

        let rules = controller.rules();
        let figures = rules.set.rules.values().filter_map(|rule| {
            let metric = rule.definition.metrics.first()?;
            let latest = controller.state_of(&rule.name).latest();
            // A rule with a problem makes no new decisions, so its last one may be old.
            let decision = if latest.problem.is_none() {
                latest.decision
            } else {
                None
            };
            let value = decision.as_ref().and_then(|recorded| {
                match recorded.decision.metrics.first()?.measurement {
                    Measurement::Value(value) => Some(value),
                    Measurement::PartialAverage { .. } | Measurement::Missing(_) => None,
                }
            });

            Some(RuleFlow {
                name: rule.name.clone(),
                simulated,
                replicas: decision.map(|recorded| recorded.replicas().into()),
                value,
                unit: metric.unit.clone(),
                target: metric.strategy.target_per_replica(),
            })
        });
        figures.take(limit).collect()
    }
}
