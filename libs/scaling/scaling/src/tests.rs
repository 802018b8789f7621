//! Tests of decisions as a whole.

use proptest::prelude::*;

use crate::{Cause, Measurement, MissingReason, Pause, ReplicasWriter, RuleMemory};

pub(crate) mod support;
mod zero;

use support::*;

#[test]
fn a_decision_explains_itself_with_the_measured_value() {
    let decision = ScaledWorkload::new(7).decide(&band_rule(""), &Measurement::of(672.0), after(0));
    assert_eq!(
        decision.to_string(),
        "7 → 9: 96 requests/s per replica, above 80"
    );
    let decision = ScaledWorkload::new(7).decide(&band_rule(""), &Measurement::of(420.0), after(0));
    assert_eq!(
        decision.to_string(),
        "7: 60 requests/s per replica, within its limits"
    );
}

#[test]
fn the_next_step_waits_until_the_last_one_can_have_had_an_effect() {
    let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(7));
    assert_eq!(scaled.step(&rule, 900.0, after(0)).to, 9);
    let waiting = scaled.step(&rule, 900.0, after(59));
    assert_eq!((waiting.to, waiting.reason.cause), (9, Cause::Waiting));
    assert!(
        waiting
            .reason
            .text
            .ends_with("the step to 11 waits until 2026-07-01 10:01:00 UTC"),
        "{waiting}"
    );
    assert_eq!(scaled.step(&rule, 900.0, after(60)).to, 11);
}

#[test]
fn a_step_down_needs_low_demand_during_the_whole_waiting_time() {
    let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(10));
    for (seconds, value, expected) in [
        (0, 100.0, 10),
        (60, 100.0, 10),
        (90, 500.0, 10),
        (105, 100.0, 10),
        (210, 100.0, 10),
        (225, 100.0, 8),
    ] {
        assert_eq!(
            scaled.step(&rule, value, after(seconds)).to,
            expected,
            "after {seconds} s"
        );
    }
}

#[test]
fn low_demand_before_a_downtime_does_not_count() {
    let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(10));
    scaled.step(&rule, 100.0, after(0));
    let mut next = scaled.memory.clone();
    next.forget_interrupted_demand(after(90), rule.check_every);
    assert_eq!(next, scaled.memory, "a new leader keeps the waiting time");
    next.forget_interrupted_demand(after(91), rule.check_every);
    assert_eq!(next.low_demand, None);
}

#[test]
fn steps_are_limited_by_number_or_percentage() {
    let rule = rule_with(
        "strategy: target, target: 10, per_replica: true",
        "  scale_up: {wait: 0s, at_most: 50%}\n",
    );
    let mut scaled = ScaledWorkload::new(3);
    let steps = [0, 1, 2, 3, 4].map(|second| scaled.step(&rule, 150.0, after(second)).to);
    assert_eq!(steps, [5, 8, 12, 15, 15]);
}

#[test]
fn an_outage_of_the_metrics_at_full_load_changes_nothing() {
    let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(18));
    scaled.step(&rule, 1_080.0, after(0));
    let reasons = [
        MissingReason::Error("connection refused".into()),
        MissingReason::Empty,
        MissingReason::NotANumber,
        MissingReason::Stale { seconds: 400 },
        MissingReason::ManySeries { count: 12 },
    ];
    for (second, reason) in (15..7_200).step_by(15).zip(reasons.iter().cycle()) {
        let decision = scaled.decide(&rule, &Measurement::Missing(reason.clone()), after(second));
        assert_eq!(
            (decision.to, decision.reason.cause),
            (18, Cause::Missing),
            "{decision}"
        );
    }
}

#[test]
fn a_metric_that_stays_missing_is_replaced_by_a_number_if_the_rule_has_one() {
    let rule = band_rule("  when_missing: {hold_for: 10m, then_replicas: 6}\n");
    let mut scaled = ScaledWorkload::new(3);
    let missing = Measurement::Missing(MissingReason::Empty);
    assert_eq!(scaled.decide(&rule, &missing, after(0)).to, 3);
    assert_eq!(scaled.decide(&rule, &missing, after(599)).to, 3);
    let decision = scaled.decide(&rule, &missing, after(600));
    assert_eq!(decision.to, 6);
    assert!(
        decision
            .reason
            .text
            .ends_with("; `then_replicas` asks for 6"),
        "{decision}"
    );
}

#[test]
fn a_metric_that_stays_missing_can_stop_all_replicas_if_the_minimum_is_zero() {
    let metric = "  metrics: [{strategy: target, source: metrics, query: a, target: 10}]\n";
    let more = "  scale_down: {wait: 0s}\n  when_missing: {hold_for: 10m, then_replicas: 0}\n";
    let text = file(&format!("{metric}{more}")).replace("min: 2", "min: 0");
    let rule = crate::RuleFile::parse(&text, &catalog())
        .expect("sound")
        .rules
        .remove(0);
    let mut scaled = ScaledWorkload::new(3);
    let replicas = [0, 599, 600].map(|second| {
        scaled
            .decide(
                &rule,
                &Measurement::Missing(MissingReason::Empty),
                after(second),
            )
            .to
    });
    assert_eq!(replicas, [3, 3, 0]);
}

#[test]
fn an_empty_answer_is_zero_only_where_the_rule_says_so() {
    let rule = rule_with(
        "strategy: target, target: 10, per_replica: true, when_empty: 0",
        "  scale_down: {wait: 0s}\n",
    );
    assert_eq!(
        ScaledWorkload::new(5)
            .decide(&rule, &Measurement::Missing(MissingReason::Empty), after(0))
            .to,
        2
    );
}

#[test]
fn explanations_say_that_a_server_is_simulated() {
    let decide = |more| {
        let rule = rule_with(
            &format!("strategy: target, unit: messages, target: 10{more}"),
            "",
        );
        ScaledWorkload::new(2).decide(
            &rule,
            &Measurement::Missing(MissingReason::Simulated),
            after(0),
        )
    };
    let zero = decide(", when_empty: 0");
    assert!(
        zero.reason
            .text
            .starts_with("0 messages, target 10 (simulated)"),
        "{zero}"
    );
    let missing = decide("");
    assert!(
        missing
            .reason
            .text
            .contains("UTC: its server is simulated; the number stays"),
        "{missing}"
    );
    assert_eq!(
        missing.metrics[0].measurement,
        Measurement::Missing(MissingReason::Empty)
    );
}

#[test]
fn a_query_that_returns_many_series_is_named_with_line_and_field() {
    let missing = Measurement::Missing(MissingReason::ManySeries { count: 12 });
    let decision = ScaledWorkload::new(7).decide(&band_rule(""), &missing, after(0));
    let expected = "7: metric `threshold` (line 8, rules[0].metrics[0]) has been missing since 2026-07-01 10:00:00 UTC: the \
                    query returns 12 series";
    assert!(decision.to_string().starts_with(expected), "{decision}");
}

#[test]
fn a_proposal_names_its_metric_once() {
    let rule = band_rule("");
    let describe = |measurement| {
        ScaledWorkload::new(7)
            .decide(&rule, &measurement, after(0))
            .metrics[0]
            .describe()
    };
    assert_eq!(
        describe(Measurement::of(672.0)),
        "threshold: 96 requests/s per replica, above 80; asks for 9"
    );
    let expected = "`threshold` (line 8, rules[0].metrics[0]) has been missing since 2026-07-01 10:00:00 UTC: the answer is \
                    empty; the number stays";
    assert_eq!(
        describe(Measurement::Missing(MissingReason::Empty)),
        expected
    );
}

#[test]
fn a_missing_metric_prevents_steps_down_but_not_up() {
    let rule = parse_rule(
        "  scale_down: {wait: 0s}\n  metrics:\n  - {strategy: target, source: metrics, query: a, target: 10, per_replica: true}\n  \
         - {strategy: target, source: metrics, query: b, target: 10, per_replica: true}\n",
    );
    for (value, expected) in [(20.0, 5), (80.0, 8)] {
        let mut measurements = crate::Measurements::default();
        let queries: Vec<_> = rule.queries().cloned().collect();
        measurements.insert(queries[0].clone(), Measurement::of(value));
        measurements.insert(
            queries[1].clone(),
            Measurement::Missing(MissingReason::Empty),
        );
        let scaled = ScaledWorkload::new(5);
        let input = crate::DecisionInput {
            workload: scaled.workload,
            measurements: &measurements,
            patterns: &scaled.patterns,
        };
        assert_eq!(
            crate::decide(&rule, &input, &RuleMemory::default(), after(0))
                .0
                .to,
            expected
        );
    }
}

#[test]
fn a_noisy_metric_does_not_cause_constant_changes() {
    let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(7));
    let (mut seed, mut changes) = (42_u32, 0);
    // Four hours with 420 requests per second, up to 40 % more or less at every check.
    for round in 0..960 {
        seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        let noise = f64::from(seed >> 8) / f64::from(1_u32 << 24) * 0.8 - 0.4;
        let decision = scaled.step(&rule, 420.0 * (1.0 + noise), after(round * 15));
        changes += u32::from(decision.from != decision.to);
    }
    assert!(changes <= 1, "{changes} changes");
}

#[test]
fn a_night_window_lowers_the_maximum_at_ten_in_the_evening_on_the_day_the_clocks_change() {
    let schedule = "  schedule: [{from: '22:00', to: '06:00', time_zone: Europe/Madrid, max: 4}]\n";
    let rule = band_rule(schedule);
    // Madrid is one hour ahead of UTC before the change in spring and two hours after it.
    for (before, at) in [
        ("2026-03-28T20:59:59Z", "2026-03-28T21:00:00Z"),
        ("2026-03-29T19:59:59Z", "2026-03-29T20:00:00Z"),
        ("2026-10-24T19:59:59Z", "2026-10-24T20:00:00Z"),
        ("2026-10-25T20:59:59Z", "2026-10-25T21:00:00Z"),
    ] {
        let mut scaled = ScaledWorkload::new(9);
        assert_eq!(
            scaled
                .decide(&rule, &Measurement::of(540.0), time(before))
                .to,
            9
        );
        let decision = scaled.decide(&rule, &Measurement::of(540.0), time(at));
        assert_eq!(
            decision.to_string(),
            "9 → 4: the maximum is 4 (mon–sun 22:00–06:00 Europe/Madrid)"
        );
    }
}

#[test]
fn the_metric_decides_between_the_limits_of_a_window() {
    let rule = band_rule(
        "  schedule: [{days: mon-fri, from: '08:00', to: '20:00', time_zone: UTC, min: 6, max: 40}]\n",
    );
    let mut scaled = ScaledWorkload::new(2);
    assert_eq!(
        scaled.step(&rule, 100.0, after(0)).to_string(),
        "2 → 6: the minimum is 6 (mon–fri 08:00–20:00 UTC)"
    );
    assert_eq!(scaled.step(&rule, 600.0, after(60)).to, 8);
}

#[test]
fn a_minimum_for_active_workloads_holds_while_a_metric_is_above_zero() {
    let active = |replicas: &str, more: &str| {
        let metric = "  metrics: [{strategy: target, source: metrics, query: a, target: 1, per_replica: true}]\n";
        let text = file(&format!("{metric}  scale_down: {{wait: 0s}}\n{more}"))
            .replace("{min: 2, max: 20}", replicas);
        crate::RuleFile::parse(&text, &catalog())
            .expect("sound")
            .rules
            .remove(0)
    };
    let rule = active("{min: 0, max: 15, min_when_active: 3}", "");
    let mut scaled = ScaledWorkload::new(0);
    assert_eq!(scaled.step(&rule, 0.0, after(0)).to, 0);
    assert_eq!(
        scaled.step(&rule, 1.0, after(15)).to_string(),
        "0 → 3: the minimum is 3 while a metric is above 0"
    );
    assert_eq!(scaled.step(&rule, 99.0, after(60)).to, 15);
    assert_eq!(scaled.step(&rule, 1.0, after(75)).to, 3);
    assert_eq!(
        scaled
            .decide(
                &rule,
                &Measurement::Missing(MissingReason::Empty),
                after(90)
            )
            .to,
        3
    );
    assert_eq!(scaled.step(&rule, 0.0, after(105)).to, 0);
    let night = "  schedule: [{from: '00:00', to: '24:00', time_zone: UTC, max: 2}]\n";
    let rule = active("{min: 0, max: 15, min_when_active: 3}", night);
    assert_eq!(
        ScaledWorkload::new(0).step(&rule, 1.0, after(0)).to,
        2,
        "the maximum of a window is lower"
    );
}

#[test]
fn ready_pods_that_are_not_part_of_an_average_cause_no_step() {
    let rule = rule_with("strategy: target, target: 50", "  scale_down: {wait: 0s}\n");
    let decide = |value| {
        ScaledWorkload::new(8).decide(
            &rule,
            &Measurement::PartialAverage { value, pods: 4 },
            after(0),
        )
    };
    assert_eq!(
        [100.0, 105.0, 150.0, 25.0].map(|value| decide(value).to),
        [8, 8, 12, 6]
    );
    assert_eq!(
        decide(100.0).metrics[0].measurement,
        Measurement::Value(100.0)
    );
}

#[test]
fn a_demand_beyond_the_limits_is_explained() {
    let rule = band_rule("");
    let decision = |value, replicas| {
        ScaledWorkload::new(replicas).decide(&rule, &Measurement::of(value), after(0))
    };
    let expected =
        "20: 100 requests/s per replica, above 80, which asks for 22, but the maximum is 20";
    assert_eq!(decision(2_000.0, 20).to_string(), expected);
    let expected = "2: 10 requests/s per replica, below 40, which asks for 1, but the minimum is 2";
    assert_eq!(decision(20.0, 2).to_string(), expected);
}

#[test]
fn a_pause_keeps_the_replicas_until_it_ends() {
    let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(7));
    scaled.memory.pause = Some(Pause {
        since: after(0),
        until: Some(after(600)),
        down_only: false,
    });
    let decision = scaled.step(&rule, 900.0, after(599));
    assert_eq!((decision.to, decision.reason.cause), (7, Cause::Paused));
    assert_eq!(scaled.step(&rule, 900.0, after(600)).to, 9);
    scaled.memory.pause = Some(Pause {
        since: after(0),
        until: None,
        down_only: true,
    });
    for second in [700, 900] {
        assert_eq!(scaled.step(&rule, 0.0, after(second)).to, 9);
    }
    assert_eq!(
        scaled.step(&rule, 1_000.0, after(1_000)).to,
        11,
        "steps up continue"
    );
    scaled.memory.resume(Some(scaled.workload.replicas));
    for second in [1_100, 1_300] {
        scaled.step(&rule, 0.0, after(second));
    }
    assert_eq!(scaled.workload.replicas, 9);
}

#[test]
fn a_pause_comes_before_limits_by_time() {
    let schedule = "  schedule: [{time_zone: UTC, max: 4}]\n";
    let mut scaled = ScaledWorkload::new(9);
    scaled.memory.pause = Some(Pause {
        since: after(0),
        until: None,
        down_only: false,
    });
    let by_person = scaled.step(&band_rule(schedule), 900.0, after(0));
    let by_rule = ScaledWorkload::new(9).step(
        &band_rule(&format!("{schedule}  mode: paused\n")),
        900.0,
        after(0),
    );
    for decision in [by_person, by_rule] {
        assert_eq!(
            (decision.to, decision.reason.cause),
            (9, Cause::Paused),
            "{decision}"
        );
    }
}

#[test]
fn a_step_down_never_adds_replicas_after_somebody_else_removed_some() {
    let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(18));
    assert_eq!(scaled.step(&rule, 360.0, after(0)).metrics[0].replicas, 16);
    scaled.set_replicas(10, ReplicasWriter::Manifest);
    for (seconds, expected) in [(60, 10), (120, 10), (180, 8)] {
        assert_eq!(
            scaled.step(&rule, 360.0, after(seconds)).to,
            expected,
            "after {seconds} s"
        );
    }
}

#[test]
fn the_memory_of_a_rule_survives_as_json() {
    let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(7));
    scaled.step(&rule, 900.0, after(0));
    scaled.decide(
        &rule,
        &Measurement::Missing(MissingReason::Empty),
        after(15),
    );
    scaled.memory.pause = Some(Pause {
        since: after(0),
        until: None,
        down_only: true,
    });
    let json = serde_json::to_string(&scaled.memory).expect("text keys only");
    assert_eq!(
        serde_json::from_str::<RuleMemory>(&json).expect("the same format"),
        scaled.memory
    );
    assert_eq!(
        serde_json::from_str::<RuleMemory>("{}").expect("an empty memory"),
        RuleMemory::default()
    );
}

proptest! {
    #[test]
    fn replicas_stay_within_limits_and_never_fall_without_a_measurement(
        values in prop::collection::vec(prop::option::of(0.0..10_000.0_f64), 1..60),
        start in 2_u32..=20,
    ) {
        let (rule, mut scaled) = (band_rule(""), ScaledWorkload::new(start));
        for (round, value) in values.into_iter().enumerate() {
            let now = after(round as u64 * 30);
            let decision = match value {
                Some(value) => scaled.step(&rule, value, now),
                None => {
                    let decision = scaled.decide(&rule, &Measurement::Missing(MissingReason::Empty), now);
                    prop_assert_eq!(decision.to, decision.from);
                    decision
                }
            };
            prop_assert!((2..=20).contains(&decision.to), "{}", decision);
            prop_assert!(decision.from.abs_diff(decision.to) <= 2);
        }
    }
}
