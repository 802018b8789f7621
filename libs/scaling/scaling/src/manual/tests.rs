use super::*;
use crate::{Cause, Pause, WorkloadRef, tests::support::*};

#[test]
fn zero_set_by_hand_stays_until_a_person_scales_up() {
    let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(7));
    scaled.step(&rule, 420.0, after(0));
    scaled.set_replicas(0, ReplicasWriter::Person);
    for hours in 1..100 {
        let decision = scaled.step(&rule, 5_000.0, after(hours * 3_600));
        assert_eq!((decision.to, decision.reason.cause), (0, Cause::Manual));
    }
    scaled.set_replicas(1, ReplicasWriter::Person);
    assert_eq!(
        scaled.step(&rule, 5_000.0, after(400_000)).to,
        2,
        "the rule continues at once"
    );
}

#[test]
fn zero_replicas_at_first_sight_are_left_alone_unless_the_rule_allows_them() {
    let mut scaled = ScaledWorkload::new(0);
    scaled.set_replicas(0, ReplicasWriter::Manifest);
    assert_eq!(scaled.step(&band_rule(""), 5_000.0, after(0)).to, 0);
}

#[test]
fn a_rule_that_changes_to_another_workload_follows_its_metrics_at_once() {
    let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(7));
    scaled.memory.follow_workload(&rule.workload);
    scaled.memory.pause = Some(Pause {
        since: after(0),
        until: None,
        down_only: true,
    });
    scaled.step(&rule, 900.0, after(0));
    let other = Rule {
        workload: WorkloadRef {
            name: "other".to_owned(),
            ..rule.workload.clone()
        },
        ..rule.clone()
    };
    scaled.set_replicas(3, ReplicasWriter::Person);
    scaled.memory.follow_workload(&other.workload);
    let decision = scaled.step(&other, 900.0, after(15));
    assert_eq!(
        (decision.to, decision.reason.cause),
        (5, Cause::Metric),
        "{decision}"
    );
    assert!(scaled.memory.pause.is_some(), "a pause belongs to the rule");
}

#[test]
fn another_number_set_by_hand_holds_for_a_time() {
    let rule = band_rule("  when_set_by_hand: {hold_for: 30m}\n");
    let mut scaled = ScaledWorkload::new(7);
    scaled.step(&rule, 420.0, after(0));
    scaled.set_replicas(30, ReplicasWriter::Person);
    assert_eq!(
        scaled.step(&rule, 420.0, after(15)).to_string(),
        "30: set by hand and kept until 2026-07-01 10:30:15 UTC"
    );
    assert_eq!(scaled.step(&rule, 420.0, after(1_814)).to, 30);
    assert_eq!(
        scaled.step(&rule, 420.0, after(1_815)).to,
        20,
        "the maximum applies again"
    );
}

#[test]
fn a_number_from_a_manifest_is_corrected_at_once() {
    let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(12));
    scaled.step(&rule, 700.0, after(0));
    scaled.set_replicas(3, ReplicasWriter::Manifest);
    assert_eq!(scaled.step(&rule, 700.0, after(15)).to, 5);
}

#[test]
fn a_resumed_rule_changes_a_number_that_was_set_since_the_last_round() {
    for (by_hand, expected) in [(0, 2), (30, 20)] {
        let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(7));
        scaled.step(&rule, 420.0, after(0));
        scaled.set_replicas(by_hand, ReplicasWriter::Person);
        scaled.memory.resume(Some(by_hand));
        let decision = scaled.step(&rule, 420.0, after(15));
        assert_eq!(
            (decision.to, decision.reason.cause),
            (expected, Cause::Limits),
            "{decision}"
        );
    }
}
