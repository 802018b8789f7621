//! Stores blobs. The trait [`Blobs`] has two implementations, `object_store` (S3, GCS, folder) and the embedded
//! database. The crates `task-records` and `contest-records` add typed paths.
//!
//! Blob storage is the source of truth. Data that can be lost and rebuilt belongs in `task-states` and `counters`.
//! This crate never logs the body of a blob.

mod change_mark;
pub mod embedded;
pub mod json;
mod measured_blobs;
pub mod object;

use async_trait::async_trait;
use bytes::Bytes;
pub use change_mark::ChangeMark;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
pub use measured_blobs::MeasuredBlobs;
pub use object::conditional::PROBE_KEY;

/// Number of blobs that are deleted at the same time.
const CONCURRENT_DELETIONS: usize = 16;

/// Error of a blob store.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// Temporary; retry.
    #[error("blob storage did not answer: {0}")]
    Unavailable(String),
    /// Permanent, for example because the store ignores `If-None-Match: *`, so that `create` would overwrite records.
    #[error("{0}")]
    Refused(String),
    /// The store denies access, for example because of a wrong key. Only [`Blobs::check`] returns this error. Later
    /// calls return [`Error::Unavailable`], because an administrator can grant access while a service runs.
    #[error("blob storage denies access: {0}")]
    Denied(String),
    /// Stored data is invalid.
    #[error("the record `{key}` is invalid: {reason}")]
    Corrupt {
        /// Key of the record.
        key: String,
        /// Description of the error.
        reason: String,
    },
}

/// Beginning of the reason of an [`Error::Unavailable`] that lasts until somebody repairs a folder.
const FOLDER_FAULT: &str = "the storage folder ";

impl Error {
    /// Returns the path, the cause and the remedy if the store is a folder that is full or may not be used. This counts
    /// as an outage, because work continues after the repair, but trying again before that does not help.
    pub fn describe_folder_fault(&self) -> Option<&str> {
        match self {
            Self::Unavailable(reason) if reason.starts_with(FOLDER_FAULT) => Some(reason),
            _ => None,
        }
    }
}

/// Blob in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlobEntry {
    /// Key.
    pub key: String,
    /// Time of the last write, by the store's clock.
    pub modified: Timestamp,
}

/// Store of blobs by key. Keys are `/`-separated segments of `[A-Za-z0-9._-]`, except `.` and `..`.
#[async_trait]
pub trait Blobs: Send + Sync + 'static {
    /// Writes a new blob. Returns `false`, without a write, if the key exists. Durable on return.
    ///
    /// May also return `false` if the store repeated the request and the first attempt wrote the blob.
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error>;

    /// Checks that [`Blobs::create`] works on this store: [`Error::Refused`] if the store would overwrite blobs,
    /// [`Error::Denied`] if it denies access, [`Error::Unavailable`] if there is no answer.
    async fn check(&self) -> Result<(), Error> {
        Ok(())
    }

    /// Writes a blob, or replaces it. Durable on return.
    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error>;

    /// Returns the reason if the last write failed and writes still do. Only [`MeasuredBlobs`] knows.
    async fn find_write_refusal(&self) -> Option<String> {
        None
    }

    /// Reads a blob.
    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error>;

    /// Lists up to `limit` blobs after the key `after` that begin with `prefix`, sorted by key. `prefix` is empty or
    /// ends with `/`.
    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error>;

    /// Deletes a blob if it exists. Durable on return.
    async fn delete(&self, key: &str) -> Result<(), Error>;
}

impl dyn Blobs {
    /// Deletes all blobs that begin with `prefix`, which ends with `/`.
    pub async fn delete_folder(&self, prefix: &str) -> Result<(), Error> {
        self.delete_all(
            self.list(prefix, None, usize::MAX)
                .await?
                .into_iter()
                .map(|entry| entry.key)
                .collect(),
        )
        .await
    }

    /// Deletes blobs, several at the same time.
    pub async fn delete_all(&self, keys: Vec<String>) -> Result<(), Error> {
        let deletions = stream::iter(keys).map(|key| async move { self.delete(&key).await });
        deletions
            .buffer_unordered(CONCURRENT_DELETIONS)
            .try_collect()
            .await
    }
}
