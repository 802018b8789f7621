use super::*;

#[test]
fn failures_are_logged_at_once_and_then_every_ten_seconds_with_their_number() {
    let (mut failures, start) = (AcceptFailures::default(), Instant::now());
    let logged: Vec<_> = (0..500)
        .map(|n| Duration::from_millis(50 * n))
        .filter_map(|elapsed| Some((elapsed.as_secs(), failures.count_failure(start + elapsed)?)))
        .collect();
    assert_eq!(logged, [(0, 1), (10, 200), (20, 200)]);
}
