use scaling::MissingReason;

use super::*;

fn value(name: &str, integer: i64, float: f64) -> MetricValue {
    MetricValue {
        metric_name: name.to_owned(),
        metric_value: integer,
        metric_value_float: float,
    }
}

#[test]
fn a_value_is_an_integer_or_a_float() {
    assert_eq!(
        choose_value(&[value("queue", 7, 0.0)], "queue"),
        Measurement::Value(7.0)
    );
    assert_eq!(
        choose_value(&[value("queue", 7, 7.5)], "queue"),
        Measurement::Value(7.5)
    );
    assert_eq!(
        choose_value(&[value("queue", 0, 0.0)], "queue"),
        Measurement::Value(0.0)
    );
}

#[test]
fn no_value_several_values_and_nan_are_missing() {
    let missing = |values: &[MetricValue]| match choose_value(values, "queue") {
        Measurement::Missing(reason) => reason,
        other => panic!("{other:?}"),
    };
    assert_eq!(missing(&[]), MissingReason::Empty);
    assert_eq!(
        missing(&[value("queue", 1, f64::NAN)]),
        MissingReason::NotANumber
    );
    assert_eq!(
        missing(&[value("queue", 1, 0.0), value("queue", 2, 0.0)]),
        MissingReason::ManySeries { count: 2 }
    );
}

#[test]
fn the_only_metric_needs_no_name() {
    let metric = |name: &str| MetricSpec {
        metric_name: name.to_owned(),
        target_size: 5,
        target_size_float: 0.0,
    };
    assert_eq!(
        choose_metric(vec![metric("a")], "").unwrap().metric_name,
        "a"
    );
    assert_eq!(
        choose_metric(vec![metric("a"), metric("b")], "a")
            .unwrap()
            .metric_name,
        "a"
    );
    for (metrics, name) in [
        (vec![metric("a"), metric("b")], ""),
        (vec![metric("a")], "b"),
        (vec![], ""),
    ] {
        assert!(choose_metric(metrics, name).is_err(), "{name}");
    }
}

#[test]
fn the_generated_code_matches_the_proto_file() {
    let generated = testkit_grpc::generate("libs/suite/metric-sources", "externalscaler");
    testkit::manual::check_file(
        "libs/suite/metric-sources/src/generated/externalscaler.rs",
        generated.code.as_bytes(),
    );
}
