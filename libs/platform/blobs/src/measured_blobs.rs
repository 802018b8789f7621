//! Measures the duration and outcome of every store operation, and notices a store that refuses writes.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;

use crate::{BlobEntry, Blobs, Error};

/// Histogram in seconds, by `operation` and `outcome` (`ok`, `unavailable`, `refused`, `corrupt`).
const OPERATION_SECONDS: &str = "marea_blobs_operation_seconds";

/// Prefix of the blobs by which a process finds out whether writes work again.
const WRITE_TESTS: &str = "_write-tests/";
/// Number of these blobs. All replicas test after an outage, and Google allows one write per second and object.
const WRITE_TEST_KEYS: i32 = 61;
/// Content of such a blob: one block of a file system, so that a full disk has no room for it.
static WRITE_TEST_BODY: [u8; 4096] = [b' '; 4096];
/// Time limit for writing it, within that of a readiness check. Clients repeat a write that a full store refuses, so it
/// takes longer.
const WRITE_TEST_TIMEOUT: Duration = Duration::from_millis(1_500);

/// Store that measures the calls to another store.
pub struct MeasuredBlobs {
    inner: Arc<dyn Blobs>,
    /// Reason why the last write failed; `None` if it succeeded.
    failed_write: Mutex<Option<String>>,
}

impl MeasuredBlobs {
    /// Wraps a store.
    pub fn new(inner: Arc<dyn Blobs>) -> Self {
        Self {
            inner,
            failed_write: Mutex::default(),
        }
    }

    fn note_write<T>(&self, result: Result<T, Error>) -> Result<T, Error> {
        *self.failed_write.lock() = match &result {
            Err(Error::Unavailable(reason)) => Some(reason.clone()),
            _ => None,
        };
        result
    }
}

fn record_duration<T>(
    operation: &'static str,
    began: Instant,
    result: Result<T, Error>,
) -> Result<T, Error> {
    let outcome = match &result {
        Ok(_) => "ok",
        Err(Error::Unavailable(_)) => "unavailable",
        Err(Error::Refused(_) | Error::Denied(_)) => "refused",
        Err(Error::Corrupt { .. }) => "corrupt",
    };
    metrics::histogram!(OPERATION_SECONDS, "operation" => operation, "outcome" => outcome)
        .record(began.elapsed());
    result
}

#[async_trait]
impl Blobs for MeasuredBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        self.note_write(record_duration(
            "create",
            Instant::now(),
            self.inner.create(key, body).await,
        ))
    }

    async fn check(&self) -> Result<(), Error> {
        self.inner.check().await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        self.note_write(record_duration(
            "put",
            Instant::now(),
            self.inner.put(key, body).await,
        ))
    }

    async fn find_write_refusal(&self) -> Option<String> {
        self.failed_write.lock().as_ref()?;
        let key = format!(
            "{WRITE_TESTS}{}",
            jiff::Timestamp::now().subsec_microsecond() % WRITE_TEST_KEYS
        );
        let test = self.put(&key, Bytes::from_static(&WRITE_TEST_BODY));
        let _elapsed = tokio::time::timeout(WRITE_TEST_TIMEOUT, test).await;
        self.failed_write.lock().clone()
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        record_duration("get", Instant::now(), self.inner.get(key).await)
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        record_duration(
            "list",
            Instant::now(),
            self.inner.list(prefix, after, limit).await,
        )
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        record_duration("delete", Instant::now(), self.inner.delete(key).await)
    }
}
