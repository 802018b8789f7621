use jiff::Timestamp;
use metrics_exporter_prometheus::PrometheusBuilder;
use scaling::{Cause, MetricProposal, Reason, ReplicaLimits, WorkloadKind, WorkloadRef};

use super::*;

fn decision() -> RecordedDecision {
    let name = |text: &str| text.to_owned();
    let proposal = MetricProposal {
        name: name("load"),
        measurement: Measurement::Value(96.0),
        replicas: 9,
        text: name(""),
    };
    RecordedDecision {
        at: Timestamp::UNIX_EPOCH,
        rule: name("gateway"),
        workload: WorkloadRef {
            kind: WorkloadKind::Deployment,
            namespace: name("shop"),
            name: name("gateway"),
        },
        applied: true,
        decision: Decision {
            from: 7,
            to: 9,
            reason: Reason {
                cause: Cause::Metric,
                text: name(""),
            },
            limits: ReplicaLimits { min: 2, max: 20 },
            metrics: vec![proposal],
        },
    }
}

#[test]
fn a_rule_that_this_replica_no_longer_applies_has_no_values() {
    let recorder = PrometheusBuilder::new().build_recorder();
    metrics::with_local_recorder(&recorder, || {
        let state = RuleState::new("gateway");
        state.set_decision(decision());
        let shown = recorder.handle().render();
        assert!(
            shown.contains("autoscaler_rule_replicas{rule=\"gateway\"} 9"),
            "{shown}"
        );
        assert!(
            shown.contains("autoscaler_metric_value{rule=\"gateway\",metric=\"load\"} 96"),
            "{shown}"
        );
        drop(state);
        let shown = recorder.handle().render();
        let values = shown
            .lines()
            .filter(|line| !line.is_empty() && !line.starts_with('#'));
        let left: Vec<&str> = values
            .filter(|line| !line.ends_with(" NaN") && !line.ends_with(" 0"))
            .collect();
        assert!(left.is_empty(), "{left:?}");
    });
}
