use proptest::prelude::*;

use super::*;
use crate::{Measurement, ReplicaLimits, tests::support::*};

fn busy_rule(kind: &str, more: &str) -> Rule {
    let rule = band_rule(&format!(
        "  busy: {{source: metrics, query: jobs, wait_at_most: 1h{more}}}\n"
    ));
    let kind = if kind == "StatefulSet" {
        WorkloadKind::StatefulSet
    } else {
        WorkloadKind::Deployment
    };
    Rule {
        workload: crate::WorkloadRef {
            kind,
            ..rule.workload.clone()
        },
        ..rule
    }
}

fn pod(name: &str) -> PodState {
    PodState {
        name: name.into(),
        running: true,
        ready: true,
        revision: "1".into(),
        deletion_cost: 0,
    }
}

fn pods(count: usize) -> Vec<PodState> {
    (0..count).map(|i| pod(&format!("web-{i}"))).collect()
}

fn work(per_pod: &[f64]) -> WorkPerPod {
    Ok(per_pod
        .iter()
        .enumerate()
        .map(|(i, work)| (format!("web-{i}"), *work))
        .collect())
}

fn step(from: u32, to: u32) -> Decision {
    let limits = ReplicaLimits { min: 0, max: 20 };
    Decision {
        from,
        to,
        reason: Reason::new(Cause::Metric, "idle"),
        limits,
        metrics: vec![],
    }
}

fn removed_pods(spared: &SparedStep) -> Vec<&str> {
    spared
        .deletion_costs
        .iter()
        .filter(|one| one.cost < 0)
        .map(|one| one.pod.as_str())
        .collect()
}

#[test]
fn a_pod_known_to_be_busy_is_not_chosen() {
    let rule = busy_rule("Deployment", "");
    let spared = spare_busy_pods(
        &rule,
        step(4, 2),
        &RuleMemory::default(),
        &pods(4),
        &work(&[3.0, 0.0, 1.0, 0.0]),
        after(0),
    );
    assert_eq!(
        (spared.decision.to, removed_pods(&spared)),
        (2, vec!["web-1", "web-3"])
    );
    assert_eq!(spared.deletion_costs.len(), 2, "other pods are not written");
}

#[test]
fn no_more_pods_are_removed_than_are_idle() {
    let rule = busy_rule("Deployment", "");
    let memory = RuleMemory::default();
    let spared = spare_busy_pods(
        &rule,
        step(4, 1),
        &memory,
        &pods(4),
        &work(&[1.0, 1.0, 0.0, 1.0]),
        after(0),
    );
    assert_eq!(
        (
            spared.decision.to,
            spared.decision.reason.cause,
            removed_pods(&spared)
        ),
        (3, Cause::BusyPods, vec!["web-2"])
    );
    let waiting = spare_busy_pods(
        &rule,
        step(4, 1),
        &memory,
        &pods(4),
        &work(&[1.0; 4]),
        after(0),
    );
    assert_eq!(
        waiting.decision.to_string(),
        "4: idle; 4 of 4 pods are working, so the step to 1 waits until 2026-07-01 11:00:00 UTC at most"
    );
    let over = spare_busy_pods(
        &rule,
        step(4, 1),
        &waiting.memory,
        &pods(4),
        &work(&[4.0, 1.0, 2.0, 3.0]),
        after(3_600),
    );
    assert_eq!(
        (over.decision.to, removed_pods(&over)),
        (1, vec!["web-1", "web-2", "web-3"]),
        "the least busy ones go"
    );
}

#[test]
fn a_partial_step_does_not_restart_the_longest_waiting_time() {
    let rule = busy_rule("Deployment", "");
    let first = spare_busy_pods(
        &rule,
        step(4, 1),
        &RuleMemory::default(),
        &pods(4),
        &work(&[1.0, 1.0, 0.0, 1.0]),
        after(0),
    );
    let mut memory = first.memory;
    memory.record_reduced_step(4, first.decision.to, after(0));
    let spare = |second| {
        spare_busy_pods(
            &rule,
            step(3, 1),
            &memory,
            &pods(3),
            &work(&[1.0; 3]),
            after(second),
        )
    };
    assert_eq!((spare(3_599).decision.to, spare(3_600).decision.to), (3, 1));
}

#[test]
fn a_failed_query_for_busy_pods_is_named_with_rule_line_and_field() {
    let rule = busy_rule("Deployment", "");
    let missing = Err(MissingReason::Empty);
    let spared = spare_busy_pods(
        &rule,
        step(2, 1),
        &RuleMemory::default(),
        &pods(2),
        &missing,
        after(0),
    );
    let text = spared.decision.reason.text;
    assert!(
        text.contains("(rule `gateway`, line 11, rules[0].busy: "),
        "{text}"
    );
}

#[test]
fn a_stateful_set_keeps_busy_pods_with_high_ordinals() {
    let rule = busy_rule("StatefulSet", "");
    let spare = |jobs: &[f64]| {
        let spared = spare_busy_pods(
            &rule,
            step(12, 8),
            &RuleMemory::default(),
            &pods(12),
            &work(jobs),
            after(0),
        );
        assert_eq!(spared.deletion_costs, []);
        spared.decision.to
    };
    let mut jobs = [0.0; 12];
    assert_eq!(spare(&jobs), 8);
    jobs[9] = 1.0;
    assert_eq!(spare(&jobs), 10);
    jobs[11] = 1.0;
    assert_eq!(spare(&jobs), 12);
}

#[test]
fn a_step_that_keeps_idle_pods_is_explained() {
    let explain = |kind, pods: &[PodState], jobs: &[f64]| {
        let (rule, from) = (busy_rule(kind, ""), u32::try_from(pods.len()).expect("few"));
        let spared = spare_busy_pods(
            &rule,
            step(from, 0),
            &RuleMemory::default(),
            pods,
            &work(jobs),
            after(0),
        );
        let text = spared.decision.reason.text;
        text.split_once(", so the step")
            .expect("a reason")
            .0
            .to_owned()
    };
    assert_eq!(
        explain("StatefulSet", &pods(3), &[0.0, 1.0, 0.0]),
        "idle; 1 of 3 pods is working; `web-1` would go next"
    );
    let mut rollout = pods(3);
    rollout[0].revision = "2".into();
    assert_eq!(
        explain("Deployment", &rollout, &[0.0, 0.0, 1.0]),
        "idle; 1 of 3 pods is working during a rollout"
    );
    // For example with a wrong `pod_label`.
    let unknown = "idle; 1 of 3 pods is working, and 2 have no value (rule `gateway`, line 11, rules[0].busy)";
    assert_eq!(explain("Deployment", &pods(3), &[1.0]), unknown);
}

#[test]
fn busy_pods_come_before_limits_by_time() {
    let night = "  schedule: [{from: '22:00', to: '06:00', time_zone: UTC, max: 4}]\n";
    let rule = band_rule(&format!(
        "{night}  busy: {{source: metrics, query: jobs}}\n"
    ));
    let (mut scaled, now) = (ScaledWorkload::new(6), time("2026-07-01T22:00:00Z"));
    let decision = scaled.decide(&rule, &Measurement::of(360.0), now);
    assert_eq!(decision.to, 4);
    let jobs = work(&[1.0, 1.0, 1.0, 1.0, 1.0, 0.0]);
    let spared = spare_busy_pods(&rule, decision, &scaled.memory, &pods(6), &jobs, now);
    assert_eq!(
        (spared.decision.to, removed_pods(&spared)),
        (5, vec!["web-5"])
    );
}

#[test]
fn a_stateful_set_keeps_its_busy_highest_pod_while_a_lower_one_is_replaced() {
    let mut all = pods(4);
    all.remove(1);
    let rule = busy_rule("StatefulSet", "");
    let spare = |jobs| {
        spare_busy_pods(
            &rule,
            step(4, 3),
            &RuleMemory::default(),
            &all,
            &work(jobs),
            after(0),
        )
        .decision
        .to
    };
    assert_eq!(
        (spare(&[0.0, 0.0, 0.0, 1.0]), spare(&[1.0, 1.0, 1.0, 0.0])),
        (4, 3)
    );
}

#[test]
fn pods_without_a_value_count_as_busy() {
    let unknown = |more: &str, work: &WorkPerPod| {
        let rule = busy_rule("Deployment", more);
        spare_busy_pods(
            &rule,
            step(2, 1),
            &RuleMemory::default(),
            &pods(2),
            work,
            after(0),
        )
        .decision
        .to
    };
    assert_eq!(unknown("", &work(&[])), 2);
    assert_eq!(unknown(", when_empty: 0", &work(&[])), 1);
    assert_eq!(unknown(", when_empty: 0", &Err(MissingReason::Empty)), 2);
    assert_eq!(
        unknown(", policy: idle_first", &Err(MissingReason::Empty)),
        1
    );
}

#[test]
fn a_busy_pod_that_is_not_ready_stops_the_step_because_it_would_go_first() {
    let mut all = pods(3);
    all[1].ready = false;
    let rule = busy_rule("Deployment", "");
    let spared = spare_busy_pods(
        &rule,
        step(3, 2),
        &RuleMemory::default(),
        &all,
        &work(&[0.0, 1.0, 0.0]),
        after(0),
    );
    assert_eq!(spared.decision.to, 3);
    all[1].running = false;
    let spared = spare_busy_pods(
        &rule,
        step(3, 2),
        &RuleMemory::default(),
        &all,
        &work(&[0.0, 1.0, 1.0]),
        after(0),
    );
    assert_eq!(
        (spared.decision.to, removed_pods(&spared)),
        (2, vec!["web-1"])
    );
}

#[test]
fn a_rollout_stops_steps_down_while_pods_are_busy() {
    let mut all = pods(3);
    all[0].revision = "2".into();
    let rule = busy_rule("Deployment", "");
    let spare = |jobs| {
        spare_busy_pods(
            &rule,
            step(3, 2),
            &RuleMemory::default(),
            &all,
            &work(jobs),
            after(0),
        )
        .decision
        .to
    };
    assert_eq!((spare(&[0.0, 0.0, 1.0]), spare(&[0.0; 3])), (3, 2));
}

#[test]
fn costs_of_an_earlier_step_are_removed() {
    let mut all = pods(2);
    all[0].deletion_cost = COST_OF_REMOVED_PODS;
    let rule = busy_rule("Deployment", "");
    let spared = spare_busy_pods(
        &rule,
        step(2, 1),
        &RuleMemory::default(),
        &all,
        &work(&[1.0, 0.0]),
        after(0),
    );
    let costs: Vec<_> = spared
        .deletion_costs
        .iter()
        .map(|one| (one.pod.as_str(), one.cost))
        .collect();
    assert_eq!(costs, [("web-1", COST_OF_REMOVED_PODS), ("web-0", 0)]);
}

proptest! {
    #[test]
    fn removed_pods_are_idle_and_cost_least(
        jobs in prop::collection::vec(0_u8..3, 1..12),
        ready in prop::collection::vec(any::<bool>(), 12),
        to in 0_u32..12,
    ) {
        let from = u32::try_from(jobs.len()).expect("few");
        let mut all = pods(jobs.len());
        all.iter_mut().zip(ready).for_each(|(pod, ready)| pod.ready = ready);
        let jobs: Vec<_> = jobs.into_iter().map(f64::from).collect();
        let rule = busy_rule("Deployment", "");
        let spared = spare_busy_pods(&rule, step(from, to.min(from)), &RuleMemory::default(), &all, &work(&jobs), after(0));
        let cost = |pod: &PodState| spared.deletion_costs.iter().find(|one| one.pod == pod.name).map_or(0, |one| one.cost);
        // The order of the ReplicaSet controller.
        all.sort_by_key(|pod| (pod.ready, cost(pod)));
        for gone in all.iter().take(usize::try_from(from - spared.decision.to).expect("few")) {
            let index: usize = gone.name["web-".len()..].parse().expect("an ordinal");
            prop_assert!(jobs[index] <= 0.0, "{} is busy", gone.name);
        }
    }
}
