use scaling::MissingReason;

use super::*;

fn time(second: i64) -> Timestamp {
    Timestamp::from_second(second).expect("a time")
}

#[test]
fn peaks_and_gaps_remain_in_reduced_series() {
    let missing = Measurement::Missing(MissingReason::Empty);
    let values = [
        (time(0), Measurement::Value(1.0)),
        (time(15), Measurement::Value(9.0)),
        (time(30), Measurement::Value(2.0)),
        (time(60), missing.clone()),
        (time(75), missing),
    ];
    let points = reduce_points(values.into_iter(), SignedDuration::from_secs(60));
    let expected = [(0, Some(9.0)), (60, None)].map(|(at, value)| MeasuredPoint {
        at: time(at),
        value,
    });
    assert_eq!(points, expected);
}
