//! A store that records its requests, and stops writing like a process that crashes.

use std::sync::Arc;

use async_trait::async_trait;
use blobs::{BlobEntry, Blobs, Error};
use bytes::Bytes;
use parking_lot::Mutex;

/// Wraps a store.
pub struct RecordedBlobs {
    inner: Arc<dyn Blobs>,
    requests: Mutex<Vec<String>>,
    writes_left: Mutex<usize>,
}

impl RecordedBlobs {
    /// Passes all requests on.
    pub fn new(inner: Arc<dyn Blobs>) -> Arc<Self> {
        Self::with_write_limit(inner, usize::MAX)
    }

    /// Refuses all writes after this number.
    pub fn with_write_limit(inner: Arc<dyn Blobs>, writes: usize) -> Arc<Self> {
        Arc::new(Self {
            inner,
            requests: Mutex::default(),
            writes_left: Mutex::new(writes),
        })
    }

    /// Returns the requests since the last call, such as `get KEY`, `list PREFIX` and `write KEY`.
    pub fn take_requests(&self) -> Vec<String> {
        std::mem::take(&mut self.requests.lock())
    }

    fn record_write(&self, key: &str) -> Result<(), Error> {
        self.requests.lock().push(format!("write {key}"));
        let mut left = self.writes_left.lock();
        *left = left
            .checked_sub(1)
            .ok_or_else(|| Error::Unavailable("the test refuses writes".to_owned()))?;
        Ok(())
    }
}

#[async_trait]
impl Blobs for RecordedBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        self.record_write(key)?;
        self.inner.create(key, body).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        self.record_write(key)?;
        self.inner.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        self.requests.lock().push(format!("get {key}"));
        self.inner.get(key).await
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        self.requests.lock().push(format!("list {prefix}"));
        self.inner.list(prefix, after, limit).await
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        self.record_write(key)?;
        self.inner.delete(key).await
    }
}
