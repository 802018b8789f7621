use object_store::{
    memory::InMemory,
    throttle::{ThrottleConfig, ThrottledStore},
};

use super::*;

/// Opens a store in memory with four blobs under `t/`, whose lists wait before each entry.
async fn open_slow_store(wait: Duration) -> ObjectBlobs {
    let slow_lists = ThrottleConfig {
        wait_list_per_entry: wait,
        ..ThrottleConfig::default()
    };
    let blobs = ObjectBlobs {
        store: Arc::new(ThrottledStore::new(InMemory::new(), slow_lists)),
        folder: None,
        base: String::new(),
        deadline: Duration::from_secs(6),
        conditional_writes_checked: OnceCell::new(),
    };
    for key in ["t/a", "t/b", "t/c", "t/d"] {
        blobs.put(key, Bytes::new()).await.unwrap();
    }
    blobs
}

#[tokio::test(start_paused = true)]
async fn a_long_list_may_take_longer_than_the_deadline_of_a_page() {
    let blobs = open_slow_store(Duration::from_secs(5)).await;
    assert_eq!(blobs.list("t/", None, 9).await.unwrap().len(), 4);
    assert_eq!(blobs.list("t/", Some("t/a"), 2).await.unwrap().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_list_fails_if_a_page_takes_longer_than_the_deadline() {
    let blobs = open_slow_store(Duration::from_secs(7)).await;
    assert!(matches!(
        blobs.list("t/", None, 9).await,
        Err(Error::Unavailable(_))
    ));
}
