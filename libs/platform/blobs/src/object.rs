//! Stores blobs in `object_store`: S3, GCS or a folder.

pub(crate) mod conditional;
mod folder;
mod open;
#[cfg(test)]
mod tests;
mod throttling;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use jiff::Timestamp;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, path::Path};
pub use open::{OpenError, Options};
use tokio::sync::OnceCell;

use crate::{
    BlobEntry, Blobs, Error,
    object::{folder::Folder, throttling::repeat_throttled},
};

/// Attempts to create an object. S3 refuses one with 409 while another writer creates the same key, but that writer may
/// still fail.
const MAX_CONFLICT_ATTEMPTS: usize = 3;

/// Blobs in a bucket or a folder.
pub struct ObjectBlobs {
    store: Arc<dyn ObjectStore>,
    /// Set if the store is a folder. Replaces `store` for everything but `put`, because object_store does not sort the
    /// lists of a folder, does not sync deletes, and syncs creates more often than necessary.
    folder: Option<Folder>,
    /// Prefix of every key.
    base: String,
    /// Time limit of a call, or of each page of a list.
    deadline: Duration,
    /// Set after the store has proven that it supports conditional writes.
    conditional_writes_checked: OnceCell<()>,
}

impl ObjectBlobs {
    fn object_path(&self, key: &str) -> Result<Path, Error> {
        Path::parse(format!("{}{key}", self.base)).map_err(|e| invalid_key(key, &e))
    }

    /// Ends a call at the deadline, including all retries.
    async fn run_with_deadline<T>(
        &self,
        call: impl Future<Output = object_store::Result<T>>,
    ) -> Result<StoreResponse<T>, Error> {
        self.run_reporting_denial(call)
            .await
            .map_err(count_as_outage)
    }

    /// Like [`Self::run_with_deadline`], but returns [`Error::Denied`] if the store denies access.
    async fn run_reporting_denial<T>(
        &self,
        call: impl Future<Output = object_store::Result<T>>,
    ) -> Result<StoreResponse<T>, Error> {
        let Ok(result) = tokio::time::timeout(self.deadline, call).await else {
            return Err(Error::Unavailable(format!(
                "no response within {} s",
                self.deadline.as_secs_f32()
            )));
        };

        match result {
            Ok(value) => Ok(StoreResponse::Done(value)),
            Err(object_store::Error::NotFound { .. }) => Ok(StoreResponse::Absent),
            Err(object_store::Error::AlreadyExists { .. }) => Ok(StoreResponse::Present),
            Err(
                error @ (object_store::Error::PermissionDenied { .. }
                | object_store::Error::Unauthenticated { .. }),
            ) => Err(Error::Denied(error.to_string())),
            Err(error) => Err(match &self.folder {
                Some(folder) => folder.explain_error(&error),
                None => Error::Unavailable(error.to_string()),
            }),
        }
    }

    fn to_entry(&self, meta: &ObjectMeta) -> Option<BlobEntry> {
        let key = meta.location.as_ref().strip_prefix(&self.base)?.to_owned();
        let modified = Timestamp::from_millisecond(meta.last_modified.timestamp_millis()).ok()?;
        Some(BlobEntry { key, modified })
    }

    async fn create_object(&self, path: &Path, body: &Bytes) -> Result<bool, Error> {
        for _ in 0..MAX_CONFLICT_ATTEMPTS {
            if self.try_create(path, body).await? {
                return Ok(true);
            }
            if let StoreResponse::Done(_) = self.run_reporting_denial(self.store.head(path)).await?
            {
                return Ok(false);
            }
        }
        Err(Error::Unavailable(
            "other writers block the key; try again".to_owned(),
        ))
    }

    /// Returns `false` if the object exists, or if another writer may be creating it.
    async fn try_create(&self, path: &Path, body: &Bytes) -> Result<bool, Error> {
        let put = repeat_throttled(self.deadline, || {
            self.store
                .put_opts(path, body.clone().into(), PutMode::Create.into())
        });
        match self.run_reporting_denial(put).await? {
            StoreResponse::Done(_) => Ok(true),
            StoreResponse::Present => Ok(false),
            StoreResponse::Absent => Err(missing_bucket()),
        }
    }
}

/// Response of a store. Two kinds of errors are regular responses.
enum StoreResponse<T> {
    Done(T),
    Absent,
    Present,
}

fn invalid_key(key: &str, reason: &dyn std::fmt::Display) -> Error {
    Error::Corrupt {
        key: key.to_owned(),
        reason: reason.to_string(),
    }
}

/// Turns the permanent errors of [`Blobs::check`] into a temporary one. They end only the start of a service. A running
/// service tries again with each call, because an administrator can grant access or upgrade the store in the meantime.
fn count_as_outage(error: Error) -> Error {
    match error {
        Error::Refused(reason) | Error::Denied(reason) => Error::Unavailable(reason),
        error => error,
    }
}

fn missing_bucket() -> Error {
    Error::Unavailable("the bucket or folder does not exist; create it".to_owned())
}

#[async_trait]
impl Blobs for ObjectBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        let path = self.object_path(key)?;
        if let Some(folder) = &self.folder {
            return folder.create(path.as_ref(), body).await;
        }
        // A service also starts while the store is unavailable and cannot be checked. Check the store here, because
        // records must not go to a store that might overwrite them.
        self.check().await.map_err(count_as_outage)?;
        self.create_object(&path, &body)
            .await
            .map_err(count_as_outage)
    }

    async fn check(&self) -> Result<(), Error> {
        if self.folder.is_some() {
            return Ok(());
        }
        self.conditional_writes_checked
            .get_or_try_init(|| self.probe_conditional_writes())
            .await
            .copied()
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        let path = self.object_path(key)?;
        let put = repeat_throttled(self.deadline, || self.store.put(&path, body.clone().into()));
        match self.run_with_deadline(put).await? {
            StoreResponse::Done(_) => Ok(()),
            StoreResponse::Absent => Err(missing_bucket()),
            StoreResponse::Present => Err(Error::Unavailable(
                "another writer blocks the key; try again".to_owned(),
            )),
        }
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        let path = self.object_path(key)?;
        if let Some(folder) = &self.folder {
            return folder.get(path.as_ref()).await;
        }
        match self
            .run_with_deadline(async { self.store.get(&path).await?.bytes().await })
            .await?
        {
            StoreResponse::Done(body) => Ok(Some(body)),
            StoreResponse::Absent | StoreResponse::Present => Ok(None),
        }
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        if let Some(folder) = &self.folder {
            return folder.list(prefix, after, limit).await;
        }

        let under = self.object_path(prefix)?;
        let listed = match after {
            Some(after) => self
                .store
                .list_with_offset(Some(&under), &self.object_path(after)?),
            None => self.store.list(Some(&under)),
        };

        let mut listed = listed.take(limit);
        let mut found = vec![];
        // Only the first entry of a page has to wait for the store, so the deadline applies to each page.
        loop {
            match self.run_with_deadline(listed.try_next()).await? {
                StoreResponse::Done(Some(meta)) => found.extend(self.to_entry(&meta)),
                StoreResponse::Done(None) => return Ok(found),
                StoreResponse::Absent | StoreResponse::Present => return Err(missing_bucket()),
            }
        }
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        let path = self.object_path(key)?;
        if let Some(folder) = &self.folder {
            return folder.delete(path.as_ref()).await;
        }
        self.run_with_deadline(repeat_throttled(self.deadline, || self.store.delete(&path)))
            .await
            .map(drop)
    }
}
