//! A catalog, rules and measurements for tests.

use std::sync::Arc;

use jiff::Timestamp;

use crate::{
    Catalog, Decision, DecisionInput, Measurement, Measurements, Patterns, ReplicasWriter, Rule,
    RuleFile, RuleMemory, WorkloadState,
    catalog::{Key, SourceType, ValueType},
    decide,
};

const PROMETHEUS: SourceType = SourceType {
    name: "prometheus",
    setting_keys: &[
        Key::required("url", ValueType::Url(&["http", "https"])),
        Key::optional("username", ValueType::Text),
        Key::optional("password", ValueType::Credential),
        Key::optional("headers", ValueType::Headers),
    ],
    query_keys: &[Key::required("query", ValueType::Text)],
    per_workload: false,
    exists_without_pods: true,
    has_pod_values: true,
};

const USAGE: SourceType = SourceType {
    name: "usage",
    setting_keys: &[],
    query_keys: &[Key::required(
        "resource",
        ValueType::OneOf(&["cpu", "memory"]),
    )],
    per_workload: true,
    exists_without_pods: false,
    has_pod_values: false,
};

/// Start of most tests, a Wednesday.
pub(crate) const START: &str = "2026-07-01T10:00:00Z";

pub(crate) fn catalog() -> Catalog {
    Catalog::new([PROMETHEUS, USAGE])
}

/// Returns a file with one rule. `more` are its keys besides name, workload and replicas.
pub(crate) fn file(more: &str) -> String {
    format!(
        "sources:\n  metrics: {{type: prometheus, url: 'http://prometheus:9090'}}\n  usage: {{type: usage}}\nrules:\n- name: gateway\n  \
         workload: {{kind: Deployment, namespace: shop, name: gateway}}\n  replicas: {{min: 2, max: 20}}\n{more}"
    )
}

pub(crate) fn parse_rule(more: &str) -> Rule {
    let parsed = RuleFile::parse(&file(more), &catalog());
    parsed
        .unwrap_or_else(|problems| panic!("{problems:#?}"))
        .rules
        .remove(0)
}

/// Returns a rule with a metric of this strategy, followed by other keys.
pub(crate) fn rule_with(strategy: &str, more: &str) -> Rule {
    parse_rule(&format!(
        "  metrics: [{{source: metrics, query: load, {strategy}}}]\n{more}"
    ))
}

/// The rule of the reference page: a band of 40 to 80 requests per second and replica.
pub(crate) fn band_rule(more: &str) -> Rule {
    let band = "strategy: threshold, unit: requests/s, per_replica: true, scale_up_above: 80, scale_down_below: 40, step: 2";
    rule_with(
        band,
        &format!(
            "  scale_up: {{wait: 60s, at_most: 100%}}\n  scale_down: {{wait: 2m, at_most: 2}}\n{more}"
        ),
    )
}

pub(crate) fn time(text: &str) -> Timestamp {
    text.parse().expect("a time")
}

pub(crate) fn after(seconds: u64) -> Timestamp {
    time(START) + std::time::Duration::from_secs(seconds)
}

/// A workload and the memory of its rule.
pub(crate) struct ScaledWorkload {
    pub(crate) workload: WorkloadState,
    pub(crate) memory: RuleMemory,
    pub(crate) patterns: Patterns,
}

impl ScaledWorkload {
    pub(crate) fn new(replicas: u32) -> Self {
        let workload = WorkloadState {
            replicas,
            ready: replicas,
            writer: ReplicasWriter::Autoscaler,
        };
        Self {
            workload,
            memory: RuleMemory::default(),
            patterns: Patterns::default(),
        }
    }

    /// Decides with the same measurement for every query, without acting on it.
    pub(crate) fn decide(
        &mut self,
        rule: &Rule,
        measurement: &Measurement,
        now: Timestamp,
    ) -> Decision {
        let mut measurements = Measurements::default();
        for query in rule.queries() {
            measurements.insert(Arc::clone(query), measurement.clone());
        }
        let input = DecisionInput {
            workload: self.workload,
            measurements: &measurements,
            patterns: &self.patterns,
        };
        let (decision, memory) = decide(rule, &input, &self.memory, now);
        self.memory = memory;
        decision
    }

    /// Decides and sets the number of replicas.
    pub(crate) fn step(&mut self, rule: &Rule, value: f64, now: Timestamp) -> Decision {
        let decision = self.decide(rule, &Measurement::of(value), now);
        if decision.to != decision.from {
            self.memory.record_step(decision.from, decision.to, now);
            self.set_replicas(decision.to, ReplicasWriter::Autoscaler);
        }
        decision
    }

    pub(crate) fn set_replicas(&mut self, replicas: u32, writer: ReplicasWriter) {
        self.workload = WorkloadState {
            replicas,
            ready: replicas,
            writer,
        };
    }
}
