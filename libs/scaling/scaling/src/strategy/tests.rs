use std::time::Duration;

use super::*;
use crate::{Patterns, tests::support::*};

fn input(value: f64, replicas: u32) -> StrategyInput<'static> {
    StrategyInput {
        value,
        additional: &[],
        replicas,
        ready: replicas,
        remembered: None,
        pattern: None,
        now: after(0),
        unit: "",
    }
}

fn strategy(keys: &str) -> Arc<dyn Strategy> {
    rule_with(keys, "").metrics[0].strategy.clone()
}

#[test]
fn threshold_takes_fixed_steps_outside_its_band() {
    let threshold =
        strategy("strategy: threshold, scale_up_above: 80, scale_down_below: 40, step: 3");
    let replicas = [81.0, 80.0, 40.0, 39.0]
        .map(|value| threshold.desired_replicas(&input(value, 10)).replicas);
    assert_eq!(replicas, [13, 10, 10, 7]);
}

#[test]
fn threshold_never_steps_down_so_far_that_it_would_step_up_again() {
    let threshold = strategy(
        "strategy: threshold, per_replica: true, scale_up_above: 50, scale_down_below: 40, step: 5",
    );
    let proposal = threshold.desired_replicas(&input(350.0, 10));
    assert_eq!(
        (proposal.replicas, proposal.text.as_str()),
        (7, "35 per replica, below 40")
    );
    assert_eq!(threshold.desired_replicas(&input(39.0, 1)).replicas, 1);
}

#[test]
fn target_is_proportional_with_a_tolerance() {
    let total = strategy("strategy: target, target: 10, per_replica: true");
    let replicas = [109.0, 111.0, 91.0, 89.0, 0.0]
        .map(|value| total.desired_replicas(&input(value, 10)).replicas);
    assert_eq!(replicas, [10, 12, 10, 9, 0]);
    assert_eq!(total.desired_replicas(&input(25.0, 0)).replicas, 3);
}

#[test]
fn target_does_not_remove_replicas_while_others_are_starting() {
    let average = strategy("strategy: target, target: 50");
    let starting = |value| {
        average
            .desired_replicas(&StrategyInput {
                ready: 4,
                ..input(value, 10)
            })
            .replicas
    };
    assert_eq!(
        starting(100.0),
        10,
        "the six that start will take their share"
    );
    assert_eq!(starting(25.0), 8);
    assert_eq!(starting(200.0), 16);
}

#[test]
fn backlog_empties_the_queue_in_time_with_the_measured_throughput() {
    let backlog = rule_with(
        "strategy: backlog, empty_within: 100s, arrivals: {query: a}, processed: {query: b}",
        "",
    );
    let backlog = &backlog.metrics[0].strategy;
    let rates = [("arrivals", 40.0), ("processed", 20.0)];
    let proposal = backlog.desired_replicas(&StrategyInput {
        additional: &rates,
        ..input(1_000.0, 2)
    });
    // (40 + 1,000 / 100) / 10
    assert_eq!((proposal.replicas, proposal.remember), (5, Some(10.0)));
    let text = "1000 messages waiting and 40/s arriving; a replica processes 10/s, and the queue should be empty within 100s";
    assert_eq!(proposal.text, text);
    // An idle replica processes less than it could.
    let idle = [("arrivals", 5.0), ("processed", 5.0)];
    let proposal = backlog.desired_replicas(&StrategyInput {
        additional: &idle,
        remembered: Some(10.0),
        ..input(0.0, 5)
    });
    assert_eq!((proposal.replicas, proposal.remember), (1, Some(10.0)));
}

#[test]
fn backlog_with_a_known_throughput_needs_only_the_length_of_the_queue() {
    let backlog = strategy("strategy: backlog, throughput: 1, empty_within: 1s");
    let proposal = backlog.desired_replicas(&input(12.0, 0));
    assert_eq!(
        (
            proposal.replicas,
            backlog.desired_replicas(&input(0.0, 12)).replicas
        ),
        (12, 0)
    );
    let text =
        "12 messages waiting; a replica processes 1/s, and the queue should be empty within 1s";
    assert_eq!(proposal.text, text);
    assert_eq!(
        backlog.desired_replicas(&input(0.0, 1)).text,
        "0 messages waiting"
    );
}

#[test]
fn forecast_acts_ahead_but_never_below_the_current_need() {
    let rule = rule_with(
        "strategy: forecast, target: 10, per_replica: true, tolerance: 1%, start_up: 30m",
        "",
    );
    let (query, forecast) = (&rule.metrics[0].inputs[0].query, &rule.metrics[0].strategy);
    let mut patterns = Patterns::default();
    for step in 0..7 * 24 * 12 {
        let at = after(0) - Duration::from_secs(7 * 86_400) + Duration::from_secs(step * 300);
        let is_day = (8..20).contains(&(at.as_second().rem_euclid(86_400) / 3_600));
        patterns.learn(query, at, if is_day { 200.0 } else { 100.0 });
    }
    let replicas = |now: &str, value| {
        let pattern = patterns.get(query);
        forecast
            .desired_replicas(&StrategyInput {
                pattern,
                now: time(now),
                ..input(value, 10)
            })
            .replicas
    };
    assert_eq!(replicas("2026-07-02T05:00:00Z", 100.0), 10);
    assert_eq!(
        replicas("2026-07-02T07:45:00Z", 100.0),
        20,
        "before the day starts"
    );
    assert_eq!(
        replicas("2026-07-02T19:45:00Z", 200.0),
        20,
        "the night has not begun"
    );
}

#[test]
fn numbers_are_short_but_exact_enough() {
    let shown = [0.0, 0.12345, 9.5, 12.34, 96.0, 99.96, 1_250.4].map(format_number);
    assert_eq!(shown, ["0", "0.123", "9.5", "12.3", "96", "100", "1250"]);
}

#[test]
fn backlog_learns_no_throughput_from_idle_replicas() {
    let rule = rule_with(
        "strategy: backlog, empty_within: 100s, processed: {query: b}",
        "",
    );
    let backlog = &rule.metrics[0].strategy;
    let propose = |waiting, processed, replicas| {
        let rates = [("processed", processed)];
        let proposal = backlog.desired_replicas(&StrategyInput {
            additional: &rates,
            ..input(waiting, replicas)
        });
        (proposal.replicas, proposal.remember)
    };
    assert_eq!(
        propose(0.0, 5.0, 5),
        (4, None),
        "fewer replicas will show their throughput"
    );
    assert_eq!(propose(0.0, 5.0, 1), (1, None));
    assert_eq!(propose(0.0, 0.0, 5), (0, None), "there is nothing to do");
    assert_eq!(
        propose(100.0, 0.0, 0),
        (1, None),
        "one replica has to work first"
    );
    assert_eq!(propose(100.0, 20.0, 2), (3, Some(10.0)));
}

#[test]
fn the_extra_pods_of_a_rollout_cause_no_step() {
    let average = strategy("strategy: target, target: 50");
    let rolling = |value| {
        average
            .desired_replicas(&StrategyInput {
                ready: 15,
                ..input(value, 12)
            })
            .replicas
    };
    assert_eq!(
        rolling(44.0),
        12,
        "an average below the target is no demand"
    );
    assert_eq!(rolling(40.0), 12, "twelve pods will have this load again");
    assert_eq!([rolling(20.0), rolling(100.0)], [6, 24]);
}

#[test]
fn limits_can_be_quantities() {
    let replicas = |keys: &str, value| strategy(keys).desired_replicas(&input(value, 2)).replicas;
    assert_eq!(
        replicas("strategy: target, target: 256Mi", 512.0 * 1_048_576.0),
        4
    );
    assert_eq!(replicas("strategy: target, target: 100m", 0.3), 6);
    assert_eq!(
        replicas(
            "strategy: threshold, scale_up_above: 1k, scale_down_below: 500m",
            1_001.0
        ),
        3
    );
}
