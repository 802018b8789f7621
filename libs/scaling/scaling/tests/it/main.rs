//! Tests of the public interface: a strategy from outside of the crate.

mod slots;

use std::sync::Arc;

use scaling::{
    Catalog, DecisionInput, Measurement, Measurements, Patterns, ReplicasWriter, RuleFile,
    RuleMemory, WorkloadState,
    catalog::{Key, SourceType, ValueType},
    decide,
};

const METRICS: SourceType = SourceType {
    name: "metrics",
    setting_keys: &[],
    query_keys: &[Key::required("query", ValueType::Text)],
    per_workload: false,
    exists_without_pods: true,
    has_pod_values: true,
};

const RULES: &str = "
sources: {metrics: {type: metrics}}
rules:
- name: games
  workload: {kind: Deployment, namespace: games, name: server}
  replicas: {min: 1, max: 20}
  metrics: [{strategy: slots, source: metrics, query: players, slots: 50, spare: 20}]
";

#[test]
fn rules_can_use_a_strategy_of_another_crate() {
    let catalog = Catalog::new([METRICS]).with_strategy(slots::SLOTS);
    let rule = RuleFile::parse(RULES, &catalog)
        .expect("valid rules")
        .rules
        .remove(0);
    let mut measurements = Measurements::default();
    measurements.insert(
        Arc::clone(rule.queries().next().expect("a query")),
        Measurement::of(190.0),
    );
    let workload = WorkloadState {
        replicas: 2,
        ready: 2,
        writer: ReplicasWriter::Autoscaler,
    };
    let input = DecisionInput {
        workload,
        measurements: &measurements,
        patterns: &Patterns::default(),
    };
    let now = "2026-07-01T10:00:00Z".parse().expect("a time");
    let (decision, _) = decide(&rule, &input, &RuleMemory::default(), now);
    assert_eq!(decision.to_string(), "2 → 5: 190 slots taken, 20 to spare");
}

#[test]
fn problems_of_such_a_strategy_have_line_and_field() {
    let catalog = Catalog::new([METRICS]).with_strategy(slots::SLOTS);
    let problems =
        RuleFile::parse(&RULES.replace("slots: 50", "slots: 0"), &catalog).expect_err("no slots");
    assert_eq!(
        problems[0].to_string(),
        "error: rule/games: rules[0].metrics[0].slots: expected a whole number from 1 to 1000 [out_of_range]"
    );
}
