//! Tests of the autoscaler's records.

use std::sync::Arc;

use blobs::Blobs;
use jiff::Timestamp;
use task_records::Records;

type Store = Arc<dyn Blobs>;

async fn last_state(records: &Records) -> Option<(u64, String)> {
    records.scaling().read_state().await.expect("a read")
}

pub async fn a_process_that_lost_the_leadership_cannot_store_a_state(store: Store) {
    let records = Records::new(store);
    assert_eq!(last_state(&records).await, None);
    assert!(
        records
            .scaling()
            .create_state(1, &"old leader")
            .await
            .expect("a create")
    );
    assert!(
        records
            .scaling()
            .create_state(2, &"new leader")
            .await
            .expect("a create")
    );
    assert!(
        !records
            .scaling()
            .create_state(2, &"old leader")
            .await
            .expect("an answer")
    );
    assert_eq!(
        last_state(&records).await,
        Some((2, "new leader".to_owned()))
    );
    // Storing the same state again succeeds, because the first attempt of a repeated request may have written it.
    assert!(
        records
            .scaling()
            .create_state(2, &"new leader")
            .await
            .expect("an answer")
    );
}

pub async fn only_the_last_states_are_kept(store: Store) {
    let records = Records::new(store.clone());
    for n in 1..=25 {
        assert!(
            records
                .scaling()
                .create_state(n, &n)
                .await
                .expect("a create")
        );
    }
    let kept = store
        .list("_scaling/states/", None, usize::MAX)
        .await
        .expect("a list");
    assert_eq!(kept.len(), 10);
    assert_eq!(
        records.scaling().read_state::<u64>().await.expect("a read"),
        Some((25, 25))
    );
    assert!(
        records
            .list_tenants_with_task_records()
            .await
            .expect("a list")
            .is_empty()
    );
}

pub async fn recordings_are_listed_from_the_oldest(store: Store) {
    let records = Records::new(store);
    let time = |second| Timestamp::from_second(second).expect("a time");
    let late = records
        .scaling()
        .put_recording(time(1_800_000_000), "late".into())
        .await
        .expect("a put");
    let early = records
        .scaling()
        .put_recording(time(1_700_000_000), "early".into())
        .await
        .expect("a put");
    let longer = records
        .scaling()
        .put_recording(time(1_700_000_000), "early and more".into())
        .await
        .expect("a put");
    assert_eq!(
        records.scaling().list_recordings().await.expect("a list"),
        [early, longer, late]
    );
    assert_eq!(
        records
            .scaling()
            .read_recording(longer)
            .await
            .expect("a read")
            .as_deref(),
        Some(&b"early and more"[..])
    );
    records
        .scaling()
        .delete_recording(early)
        .await
        .expect("a delete");
    assert_eq!(
        records
            .scaling()
            .read_recording(early)
            .await
            .expect("a read"),
        None
    );
    assert_eq!(
        records.scaling().list_recordings().await.expect("a list"),
        [longer, late]
    );
}
