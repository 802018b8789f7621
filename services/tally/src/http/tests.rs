use super::*;

#[test]
fn a_client_learns_that_a_rebuild_failed_because_the_clocks_differ() {
    let refused = store_unavailable(StoreError::ClocksDiffer);
    assert!(
        refused.detail().contains("synchronize the clocks"),
        "{}",
        refused.detail()
    );
}
