use proptest::prelude::*;

use super::*;
use crate::{Cause, MissingReason, Reason, ReplicaLimits, WorkloadKind, tests::support::*};

fn query(text: &str) -> Arc<Query> {
    let settings = BTreeMap::from([("query".to_owned(), text.to_owned())]);
    Arc::new(Query {
        source: "metrics".into(),
        settings,
        workload: None,
    })
}

fn decision(seconds: u64, from: u32, to: u32, cause: Cause) -> RecordedDecision {
    let workload = WorkloadRef {
        kind: WorkloadKind::Deployment,
        namespace: "shop".into(),
        name: "gateway".into(),
    };
    let reason = Reason::new(cause, format!("measured after {seconds} s"));
    let decision = Decision {
        from,
        to,
        reason,
        limits: ReplicaLimits { min: 2, max: 20 },
        metrics: vec![],
    };
    RecordedDecision {
        at: after(seconds),
        rule: "gateway".into(),
        workload,
        applied: true,
        decision,
    }
}

#[test]
fn a_block_survives_encoding() {
    let mut block = Recording::default();
    let kinds = [
        Measurement::of(96.0),
        Measurement::Missing(MissingReason::Empty),
        Measurement::Missing(MissingReason::NotANumber),
        Measurement::Missing(MissingReason::Stale { seconds: 400 }),
        Measurement::Missing(MissingReason::ManySeries { count: 12 }),
        Measurement::of(-0.5),
    ];
    for (second, measurement) in (0..).step_by(15).zip(&kinds) {
        block.add_measurement(&query("a"), after(second), measurement);
        block.add_measurement(&query("b"), after(second), &Measurement::of(0.0));
    }
    block.add_decision(decision(0, 7, 9, Cause::Metric));
    let read = Recording::decode(&block.encode()).expect("a block");
    assert_eq!(read, block);
    let samples: Vec<_> = read.measurements(&query("a")).collect();
    assert_eq!(
        samples
            .iter()
            .map(|(_, measurement)| measurement.clone())
            .collect::<Vec<_>>(),
        kinds
    );
    assert_eq!(samples[1].0, after(15));
}

#[test]
fn a_decision_that_repeats_the_previous_one_is_left_out() {
    let mut block = Recording::default();
    for one in [
        decision(0, 7, 7, Cause::Metric),
        decision(15, 7, 7, Cause::Metric),
        decision(30, 7, 9, Cause::Metric),
        decision(45, 9, 9, Cause::Waiting),
        decision(60, 9, 9, Cause::Waiting),
    ] {
        block.add_decision(one);
    }
    let mut later = Recording::default();
    later.add_decision(decision(75, 9, 9, Cause::Waiting));
    block.append(later);
    assert_eq!(
        block.decisions().map(|one| one.at).collect::<Vec<_>>(),
        [after(0), after(30), after(45)]
    );
}

#[test]
fn a_day_of_a_noisy_metric_takes_less_than_five_bytes_per_value() {
    let mut block = Recording::default();
    for round in 0..5_760_u32 {
        let value = 420.0 + f64::from(round.wrapping_mul(2_654_435_761) >> 8) / 1e5;
        block.add_measurement(
            &query("a"),
            after(u64::from(round) * 15),
            &Measurement::of(value),
        );
    }
    let bytes = block.encode().len();
    assert!(bytes < 5_760 * 5, "{bytes} bytes");
}

#[test]
fn damaged_and_newer_blocks_are_refused() {
    let mut block = Recording::default();
    block.add_measurement(&query("a"), after(0), &Measurement::of(1.5));
    let mut bytes = block.encode();
    for length in 0..bytes.len() {
        assert_eq!(
            Recording::decode(&bytes[..length]),
            Err(InvalidRecording::Damaged),
            "{length}"
        );
    }
    bytes[3] = 9;
    assert_eq!(
        Recording::decode(&bytes),
        Err(InvalidRecording::UnknownFormat(9))
    );
}

proptest! {
    #[test]
    fn values_keep_five_digits(values in prop::collection::vec(any::<f64>().prop_filter("a number", |v| v.is_normal()), 1..50)) {
        let mut block = Recording::default();
        for (second, value) in values.iter().enumerate() {
            block.add_measurement(&query("a"), after(second as u64), &Measurement::of(*value));
        }
        let block = Recording::decode(&block.encode()).expect("a block");
        for (value, (_, measurement)) in values.iter().zip(block.measurements(&query("a"))) {
            let Measurement::Value(read) = measurement else { panic!("{measurement:?}") };
            prop_assert!((read / value - 1.0).abs() < 5e-6, "{value} became {read}");
        }
    }

    #[test]
    fn random_bytes_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let marked = [&b"MSR\x01"[..], &bytes].concat();
        drop(Recording::decode(&marked));
    }
}
