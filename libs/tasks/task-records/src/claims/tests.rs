use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use async_trait::async_trait;
use blobs::{BlobEntry, Blobs, Error};
use bytes::Bytes;
use jiff::Timestamp;

use crate::{Records, listing::MAX_KEYS_PER_LIST};

/// Store with the claims of one name, from 1 to `last`. Counts the requests that S3 would need.
struct ClaimedStore {
    last: u32,
    requests: AtomicUsize,
}

#[async_trait]
impl Blobs for ClaimedStore {
    async fn create(&self, _: &str, _: Bytes) -> Result<bool, Error> {
        Ok(false)
    }

    async fn put(&self, _: &str, _: Bytes) -> Result<(), Error> {
        Ok(())
    }

    async fn get(&self, _: &str) -> Result<Option<Bytes>, Error> {
        Ok(None)
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        let after: u32 = after.map_or(0, |key| key[prefix.len()..].parse().expect("a number"));
        let numbers = (after + 1..=self.last).take(limit);
        let entry = |number: u32| BlobEntry {
            key: format!("{prefix}{number:06}"),
            modified: Timestamp::UNIX_EPOCH,
        };
        let entries: Vec<_> = numbers.map(entry).collect();
        self.requests.fetch_add(
            entries.len().div_ceil(MAX_KEYS_PER_LIST).max(1),
            Ordering::SeqCst,
        );
        Ok(entries)
    }

    async fn delete(&self, _: &str) -> Result<(), Error> {
        Ok(())
    }
}

#[tokio::test]
async fn the_last_claim_of_a_name_that_many_tasks_had_is_found_with_few_requests() {
    let (tenant, name) = (
        "acme".parse().expect("a label"),
        "nightly".parse().expect("a label"),
    );
    for last in [0, 1, 999, 1_000, 1_001, 5_000, 12_345, 100_000, 999_999] {
        let store = Arc::new(ClaimedStore {
            last,
            requests: AtomicUsize::new(0),
        });
        let found = Records::new(store.clone())
            .names()
            .find_last_claim(&tenant, &name)
            .await
            .expect("listed");
        assert_eq!(found.map_or(0, |(number, _)| number), last);
        let requests = store.requests.load(Ordering::SeqCst);
        assert!(requests < 25, "{last}: {requests}");
    }
}
