//! Workloads that stop and start again, by the clock or by a metric.

use super::support::*;
use crate::{Cause, Measurement, MissingReason, ReplicasWriter, Rule, RuleFile};

const CPU: &str = "  metrics: [{strategy: target, source: usage, resource: cpu, target: 60}]\n";
const OFFICE_HOURS: &str = "  schedule: [{from: '09:00', to: '17:00', time_zone: UTC, min: 3}]\n";
const NIGHT: &str = "  schedule: [{from: '17:00', to: '09:00', time_zone: UTC, max: 0}]\n";
/// Times after the start of the tests, in seconds.
const EVENING: u64 = 7 * 3_600;
const MORNING: u64 = 23 * 3_600;

fn parse_with_limits(limits: &str, more: &str) -> Rule {
    let mut parsed =
        RuleFile::parse(&file(more).replace("min: 2, max: 20", limits), &catalog()).expect("sound");
    assert_eq!(parsed.warnings, []);
    parsed.rules.remove(0)
}

#[test]
fn a_schedule_stops_a_workload_at_night_and_starts_it_in_the_morning() {
    let missing = Measurement::Missing(MissingReason::Empty);
    for (limits, metrics, schedule) in [
        ("min: 3, max: 9", CPU, NIGHT),
        ("min: 3, max: 9", "", NIGHT),
        ("min: 0, max: 9", CPU, OFFICE_HOURS),
        ("min: 0, max: 9", "", OFFICE_HOURS),
    ] {
        let (rule, mut scaled) = (
            parse_with_limits(limits, &format!("{metrics}{schedule}")),
            ScaledWorkload::new(3),
        );
        assert_eq!(
            scaled.step(&rule, 60.0, after(0)).to,
            3,
            "{metrics}{schedule}"
        );
        assert_eq!(
            scaled.step(&rule, 60.0, after(EVENING)).to,
            0,
            "{metrics}{schedule}"
        );
        let night = scaled.decide(&rule, &missing, after(EVENING + 3_600));
        assert_eq!(
            (night.to, night.reason.cause, night.metrics.len()),
            (0, Cause::Limits, 0),
            "{night}"
        );
        assert_eq!(
            scaled.decide(&rule, &missing, after(MORNING)).to,
            3,
            "{metrics}{schedule}"
        );
    }
}

#[test]
fn a_schedule_without_metrics_explains_its_number() {
    let (rule, mut scaled) = (
        parse_with_limits("min: 0, max: 9", OFFICE_HOURS),
        ScaledWorkload::new(5),
    );
    let steps = [0, 15, EVENING].map(|seconds| scaled.step(&rule, 0.0, after(seconds)).to_string());
    let expected = [
        "5 → 3: the schedule sets 3 (mon–sun 09:00–17:00 UTC)",
        "3: the schedule sets 3 (mon–sun 09:00–17:00 UTC)",
        "3 → 0: the schedule sets 0 (outside of its windows)",
    ];
    assert_eq!(steps, expected);
}

#[test]
fn a_workload_that_is_created_without_pods_at_night_starts_in_the_morning() {
    let (rule, mut scaled) = (
        parse_with_limits("min: 3, max: 9", NIGHT),
        ScaledWorkload::new(0),
    );
    scaled.set_replicas(0, ReplicasWriter::Manifest);
    assert_eq!(
        [EVENING, MORNING].map(|seconds| scaled.step(&rule, 0.0, after(seconds)).to),
        [0, 3]
    );
}

#[test]
fn a_value_up_to_active_above_needs_no_replica() {
    let more = "  scale_down: {wait: 0s}\n  metrics: [{strategy: target, source: metrics, query: a, target: 1, \
                per_replica: true, active_above: 3}]\n";
    let (rule, mut scaled) = (
        parse_with_limits("min: 0, max: 9, min_when_active: 5", more),
        ScaledWorkload::new(0),
    );
    let steps = [(0, 3.0), (60, 4.0), (120, 2.5)]
        .map(|(seconds, value)| scaled.step(&rule, value, after(seconds)).to);
    assert_eq!(steps, [0, 5, 0]);
    let always_on = parse_with_limits("min: 1, max: 9", more);
    assert_eq!(
        ScaledWorkload::new(1).step(&always_on, 3.0, after(0)).to,
        3,
        "it only decides about the first replica"
    );
}

#[test]
fn a_small_value_that_starts_a_replica_is_named_as_the_reason() {
    let metric =
        "  metrics: [{strategy: threshold, source: metrics, query: a, scale_down_below: 2}]\n";
    let decision =
        ScaledWorkload::new(0).step(&parse_with_limits("min: 0, max: 9", metric), 0.5, after(0));
    assert_eq!(
        decision.to_string(),
        "0 → 1: 0.5, below 2, but a value above 0 (`active_above`) needs one replica"
    );
}
