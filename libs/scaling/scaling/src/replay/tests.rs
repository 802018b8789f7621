use super::*;
use crate::{Cause, Decision, Reason, tests::support::*};

const START_UP: Duration = Duration::from_secs(60);

/// Records a load every 15 seconds, and a workload that kept seven replicas.
fn record(rule: &Rule, hours: u64, load: impl Fn(f64) -> f64) -> Recording {
    let mut recording = Recording::default();
    let query = rule.queries().next().expect("a query");
    for round in 0..hours * 240 {
        let value = load(f64::from(u32::try_from(round).expect("few")) / 240.0);
        recording.add_measurement(query, after(round * 15), &Measurement::of(value));
    }
    let reason = Reason {
        cause: Cause::Metric,
        text: String::new(),
    };
    let decision = Decision {
        from: 7,
        to: 7,
        reason,
        limits: rule.replicas,
        metrics: vec![],
    };
    let workload = rule.workload.clone();
    recording.add_decision(RecordedDecision {
        at: after(0),
        rule: rule.name.clone(),
        workload,
        applied: true,
        decision,
    });
    recording
}

/// Returns the load of an hour: 50 at midnight, 950 at noon.
fn daily_load(hour: f64) -> f64 {
    500.0 - 450.0 * (hour / 24.0 * std::f64::consts::TAU).cos()
}

#[test]
fn a_replay_shows_replica_hours_time_above_the_limit_and_changes() {
    let rule = rule_with(
        "strategy: target, target: 100, per_replica: true",
        "  scale_down: {wait: 2m}\n",
    );
    let report = replay(&rule, &record(&rule, 24, daily_load), after(0), START_UP);
    let recorded = report.recorded.expect("a decision was recorded");
    assert!((recorded.replica_hours - 7.0 * 24.0).abs() < 0.1 && recorded.changes == 0);
    assert!(recorded.seconds_above_limit > 7 * 3_600, "{recorded:?}");
    assert!(
        report.replayed.replica_hours < recorded.replica_hours,
        "{report:?}"
    );
    assert!(report.replayed.seconds_above_limit < 1_800, "{report:?}");
    assert!((10..40).contains(&report.replayed.changes), "{report:?}");
}

#[test]
fn the_whole_time_counts_for_a_rule_that_checks_every_hour() {
    let rule = rule_with(
        "strategy: target, target: 100, per_replica: true",
        "  check_every: 1h\n",
    );
    let recorded = replay(&rule, &record(&rule, 24, daily_load), after(0), START_UP)
        .recorded
        .expect("recorded");
    // The last hour may be incomplete.
    assert!(
        (7.0 * 23.0..=7.0 * 24.0).contains(&recorded.replica_hours),
        "{recorded:?}"
    );
}

#[test]
fn a_metric_that_is_measured_every_hour_is_not_missing_in_between() {
    let metric = |query| {
        format!(
            "{{strategy: target, source: metrics, query: {query}, target: 100, per_replica: true}}"
        )
    };
    let rule = parse_rule(&format!(
        "  check_every: 1h\n  metrics: [{}, {}]\n",
        metric("a"),
        metric("b")
    ));
    // Another rule measures `a` every 15 seconds.
    let mut recording = record(&rule, 6, |_| 100.0);
    let hourly = rule.queries().nth(1).expect("two queries");
    for hour in 0..6 {
        recording.add_measurement(hourly, after(hour * 3_600), &Measurement::of(100.0));
    }
    let report = replay(&rule, &recording, after(0), START_UP);
    assert_eq!(
        report.replayed.changes, 1,
        "a step down to the minimum: {report:?}"
    );
}

#[test]
fn the_average_of_a_metric_falls_with_more_replicas() {
    let rule = rule_with("strategy: target, target: 50", "");
    let report = replay(&rule, &record(&rule, 2, |_| 100.0), after(0), START_UP);
    assert_eq!(report.replayed.changes, 1, "{report:?}");
    assert!(
        (report.replayed.replica_hours - 28.0).abs() < 0.2,
        "{report:?}"
    );
}

#[test]
fn a_queue_is_emptied_by_the_replayed_replicas() {
    let keys = "strategy: backlog, empty_within: 2m, arrivals: {query: arrivals}, processed: {query: processed}";
    let rule = rule_with(keys, "");
    let queries: Vec<_> = rule.queries().cloned().collect();
    // Seven replicas process 70 messages per second while 100 arrive.
    let mut recording = record(&rule, 2, |hour| 30.0 * hour * 3_600.0);
    for round in 0..480 {
        recording.add_measurement(&queries[1], after(round * 15), &Measurement::of(100.0));
        recording.add_measurement(&queries[2], after(round * 15), &Measurement::of(70.0));
    }
    let report = replay(&rule, &recording, after(0), START_UP);
    assert!(
        report.recorded.expect("recorded").seconds_above_limit > 7_000,
        "{report:?}"
    );
    assert!(report.replayed.seconds_above_limit < 600, "{report:?}");
    assert!(
        (19.0..26.0).contains(&report.replayed.replica_hours),
        "{report:?}"
    );
}

#[test]
fn queries_that_were_not_recorded_are_named() {
    let recording = record(&rule_with("strategy: target, target: 50", ""), 1, |_| 50.0);
    let other =
        parse_rule("  metrics: [{strategy: target, source: metrics, query: other, target: 50}]\n");
    assert_eq!(
        replay(&other, &recording, after(0), START_UP).not_recorded,
        ["metrics: other"]
    );
}

#[test]
fn a_forecast_shortens_the_time_above_the_limit_of_a_steep_morning() {
    let morning = |hour: f64| {
        100.0 + 900.0 * ((hour % 24.0 - 8.0) / 0.5).clamp(0.0, 1.0) * f64::from(hour % 24.0 < 18.0)
    };
    let run = |strategy: &str| {
        let rule = rule_with(&format!("{strategy}, target: 100, per_replica: true"), "");
        replay(
            &rule,
            &record(&rule, 9 * 24, morning),
            after(7 * 86_400),
            Duration::from_secs(300),
        )
        .replayed
    };
    let (target, forecast) = (
        run("strategy: target"),
        run("strategy: forecast, start_up: 5m"),
    );
    assert!(
        forecast.seconds_above_limit < target.seconds_above_limit,
        "{forecast:?} {target:?}"
    );
    assert!(
        forecast.replica_hours < target.replica_hours * 1.05,
        "{forecast:?} {target:?}"
    );
}

#[test]
fn a_schedule_without_metrics_is_replayed_by_the_clock() {
    let rule = parse_rule("  schedule: [{from: '12:00', to: '18:00', time_zone: UTC, min: 6}]\n");
    let usage = replay_schedule(
        &rule,
        &Recording::default(),
        after(0),
        after(86_400),
        START_UP,
    )
    .replayed;
    assert!(
        (usage.replica_hours - (18.0 * 2.0 + 6.0 * 6.0)).abs() < 0.01 && usage.changes == 2,
        "{usage:?}"
    );
}
