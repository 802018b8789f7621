//! Measures the duration and outcome of every store operation.

use std::{sync::Arc, time::Instant};

use async_trait::async_trait;
use bytes::Bytes;

use crate::{BlobEntry, Blobs, Error};

/// Histogram in seconds, by `operation` and `outcome` (`ok`, `unavailable`, `refused`, `corrupt`).
const OPERATION_SECONDS: &str = "marea_blobs_operation_seconds";

/// Store that measures the calls to another store.
pub struct MeasuredBlobs(pub Arc<dyn Blobs>);

fn record_duration<T>(operation: &'static str, began: Instant, result: Result<T, Error>) -> Result<T, Error> {
    let outcome = match &result {
        Ok(_) => "ok",
        Err(Error::Unavailable(_)) => "unavailable",
        Err(Error::Refused(_) | Error::Denied(_)) => "refused",
        Err(Error::Corrupt { .. }) => "corrupt",
    };
    metrics::histogram!(OPERATION_SECONDS, "operation" => operation, "outcome" => outcome).record(began.elapsed());
    result
}

#[async_trait]
impl Blobs for MeasuredBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        record_duration("create", Instant::now(), self.0.create(key, body).await)
    }

    async fn check(&self) -> Result<(), Error> {
        self.0.check().await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        record_duration("put", Instant::now(), self.0.put(key, body).await)
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        record_duration("get", Instant::now(), self.0.get(key).await)
    }

    async fn list(&self, prefix: &str, after: Option<&str>, limit: usize) -> Result<Vec<BlobEntry>, Error> {
        record_duration("list", Instant::now(), self.0.list(prefix, after, limit).await)
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        record_duration("delete", Instant::now(), self.0.delete(key).await)
    }
}
