use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use async_trait::async_trait;
use blobs::{BlobEntry, Blobs, Error, embedded::EmbeddedBlobs};
use bytes::Bytes;
use embedded::Database;
use version_board::ServiceHistory;

use super::{CreateOutcome, HistoryStore, ServiceKey};

/// Loses a number of reads, as if other processes had deleted the blobs after they were listed.
struct LossyBlobs {
    inner: EmbeddedBlobs,
    lost_reads: AtomicUsize,
}

#[async_trait]
impl Blobs for LossyBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        self.inner.create(key, body).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        self.inner.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        let is_lost = key.starts_with(task_records::VERSION_HISTORIES)
            && self
                .lost_reads
                .try_update(Relaxed, Relaxed, |left| left.checked_sub(1))
                .is_ok();
        if is_lost {
            Ok(None)
        } else {
            self.inner.get(key).await
        }
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        self.inner.list(prefix, after, limit).await
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        self.inner.delete(key).await
    }
}

async fn open_store(lost_reads: usize) -> HistoryStore {
    let inner = EmbeddedBlobs::open(Database::open_temporary().unwrap())
        .await
        .unwrap();
    HistoryStore::new(Arc::new(LossyBlobs {
        inner,
        lost_reads: lost_reads.into(),
    }))
}

fn checkout() -> ServiceKey {
    ServiceKey {
        tenant: "shop".parse().unwrap(),
        service: "checkout".parse().unwrap(),
    }
}

/// Stores a history, and reads it while the store loses reads.
async fn read_history(lost_reads: usize) -> Result<(u64, ServiceHistory), Error> {
    let store = open_store(lost_reads).await;
    let outcome = store
        .create_next(&checkout(), 0, &ServiceHistory::default())
        .await
        .unwrap();
    assert_eq!(outcome, CreateOutcome::Created);
    store.read_last(&checkout()).await
}

#[tokio::test]
async fn a_history_that_was_replaced_is_read_again() {
    assert_eq!(read_history(2).await.unwrap().0, 1);
}

#[tokio::test]
async fn a_history_that_is_listed_but_never_found_is_an_error() {
    let error = read_history(usize::MAX).await.unwrap_err();
    assert!(matches!(error, Error::Corrupt { .. }), "{error}");
}

#[tokio::test]
async fn a_number_is_taken_only_by_a_different_history() {
    let (store, key) = (open_store(0).await, checkout());
    let (one, mut other) = (ServiceHistory::default(), ServiceHistory::default());
    other.repository = Some("https://git.example/shop/checkout".to_owned());
    for (last, history, expected) in [
        (0, &one, CreateOutcome::Created),
        // The store may repeat a request.
        (0, &one, CreateOutcome::Created),
        (0, &other, CreateOutcome::NumberTaken),
        (1, &other, CreateOutcome::Created),
        (0, &one, CreateOutcome::Overtaken),
    ] {
        assert_eq!(
            store.create_next(&key, last, history).await.unwrap(),
            expected
        );
    }
    assert_eq!(store.read_last(&key).await.unwrap(), (2, other));
}
