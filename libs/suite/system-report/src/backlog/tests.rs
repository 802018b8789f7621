use std::time::Duration;

use super::*;

/// Returns a reading of a window of 10 s, in which this many batches of one size were published.
fn publish(second: i64, batches: f64, size: f64, depth: f64) -> Reading {
    let mut reading = Reading::new(
        Timestamp::from_second(second).expect("a time"),
        Duration::from_secs(10),
    );
    reading.set(Measure::Batches, BALLOTS, batches / 10.0);
    reading.set(Measure::BatchedBallots, BALLOTS, batches * size / 10.0);
    reading.set(Measure::Depth, "tally", depth);
    reading
}

#[test]
fn the_waiting_batches_are_the_latest_ones() {
    let readings = [
        publish(10, 5_000.0, 1.0, 0.0),
        publish(20, 50.0, 200.0, 50.0),
        publish(30, 20.0, 100.0, 70.0),
    ];
    assert_eq!(estimate_waiting_ballots(&readings), Some(12_000));
}

#[test]
fn overlapping_windows_count_a_batch_once() {
    let readings = [
        publish(10, 10.0, 1.0, 10.0),
        publish(15, 10.0, 100.0, 20.0),
        publish(20, 10.0, 100.0, 20.0),
    ];
    assert_eq!(estimate_waiting_ballots(&readings), Some(1_010));
}

#[test]
fn a_queue_that_filled_before_the_first_reading_has_an_unknown_number_of_ballots_until_a_batch_is_seen()
 {
    let idle = publish(10, 0.0, 0.0, 500.0);
    assert_eq!(estimate_waiting_ballots(std::slice::from_ref(&idle)), None);
    assert_eq!(
        estimate_waiting_ballots(&[idle, publish(20, 2.0, 33.0, 502.0)]),
        Some(16_600)
    );
}

#[test]
fn an_empty_queue_has_no_ballots_and_an_unknown_one_is_unknown() {
    assert_eq!(
        estimate_waiting_ballots(&[publish(10, 0.0, 0.0, 0.0)]),
        Some(0)
    );
    assert_eq!(
        estimate_waiting_ballots(&[publish(10, 5.0, 5.0, f64::NAN)]),
        None
    );
}

#[test]
fn a_beat_has_no_ballots_and_does_not_hide_older_batches() {
    assert_eq!(
        estimate_waiting_ballots(&[publish(10, 1.0, 0.0, 1.0)]),
        Some(0)
    );
    assert_eq!(
        estimate_waiting_ballots(&[publish(10, 1.0, 0.0, 500.0)]),
        None
    );
    let readings = [
        publish(10, 500.0, 200.0, 0.0),
        publish(20, 120.0, 100.0, 120.0),
        publish(30, 4.0, 0.0, 124.0),
    ];
    assert_eq!(estimate_waiting_ballots(&readings), Some(12_000));
}

#[test]
fn markers_are_not_taken_for_batches_from_before_the_queue_was_empty() {
    let mut readings = [
        publish(10, 500.0, 5_000.0, 500.0),
        publish(20, 0.0, 0.0, 100.0),
        publish(30, 120.0, 100.0, 0.0),
        publish(40, 0.0, 0.0, 0.0),
        publish(50, 0.0, 0.0, 123.0),
    ];
    assert_eq!(estimate_waiting_ballots(&readings), Some(12_300));
    readings[2..4]
        .iter_mut()
        .for_each(|reading| reading.set(Measure::Depth, "tally", 3.0));
    assert_eq!(estimate_waiting_ballots(&readings), Some(27_000));
}
