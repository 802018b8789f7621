use embedded::Database;
use task_model::TaskId;
use task_states::embedded::EmbeddedStateStore;

use super::*;

async fn states() -> (Arc<dyn StateStore>, TaskKey) {
    let states = EmbeddedStateStore::open(Database::open_temporary().unwrap())
        .await
        .unwrap();
    (
        Arc::new(states),
        TaskKey {
            tenant: "local".parse().unwrap(),
            id: TaskId::new(),
        },
    )
}

#[tokio::test]
async fn a_lease_that_was_held_all_the_time_excludes_other_writers() {
    let (states, key) = states().await;
    for _ in 0..2 {
        let held = HeldLease::acquire(&states, &key, "a")
            .await
            .unwrap()
            .unwrap();
        assert_eq!(
            held.hold_during(async { 1 }).await,
            (1, Exclusivity::Certain)
        );
    }
}

#[tokio::test]
async fn a_lease_that_was_taken_over_or_lost_allows_other_writers() {
    let (states, key) = states().await;
    states
        .acquire_lease(&key, "dead", Duration::ZERO)
        .await
        .unwrap()
        .unwrap();
    let held = HeldLease::acquire(&states, &key, "a")
        .await
        .unwrap()
        .unwrap();
    let lease = held.lease.clone();
    assert_eq!(held.hold_during(async {}).await.1, Exclusivity::InDoubt);
    let held = HeldLease::acquire(&states, &key, "a")
        .await
        .unwrap()
        .unwrap();
    assert!(lease.epoch < held.lease.epoch);
    let lease = held.lease.clone();
    let lost = held
        .hold_during(async { states.release_lease(&lease).await.unwrap() })
        .await;
    assert_eq!(lost, (true, Exclusivity::InDoubt));
}
