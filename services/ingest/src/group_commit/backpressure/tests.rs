use super::*;

#[test]
fn incomplete_data_has_its_own_budget() {
    let backpressure = Arc::new(Backpressure::default());
    let mut slow: Vec<_> = (0..64)
        .map(|_| IncompleteUpload::new(&backpressure))
        .collect();
    let accepted = slow
        .iter_mut()
        .filter_map(|upload| upload.add_bytes(1 << 20).then_some(()))
        .count();
    assert_eq!(accepted, 16);
    assert!(
        backpressure.accepts_requests(),
        "complete votes are still accepted"
    );
    let mut small = IncompleteUpload::new(&backpressure);
    assert!(
        small.add_bytes(ALWAYS_ACCEPTED_BYTES),
        "a vote in two pieces is accepted"
    );
    assert!(!small.add_bytes(1));
    drop(slow);
    assert_eq!(backpressure.incomplete_bytes(), ALWAYS_ACCEPTED_BYTES + 1);
    small.release_bytes();
    assert!(small.add_bytes(1 << 20));
    drop(small);
    assert_eq!(backpressure.incomplete_bytes(), 0);
}
