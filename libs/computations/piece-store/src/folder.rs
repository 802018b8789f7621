//! A folder in object storage.

use std::{io, ops::Range, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use object_store::{
    BackoffConfig, ClientOptions, ObjectStore, ObjectStoreExt as _, RetryConfig,
    aws::AmazonS3Builder, path::Path,
};

use crate::full_storage::{FullStorageConnector, convert_write_error};

/// Maximum size of an object that is read whole. Programs of a task can write to its folder.
const MAX_OBJECT_BYTES: u64 = 24 << 20;
/// Time limit of a request. None carries more than a few parts of a file.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);

/// Object in a list.
pub(crate) struct ListedObject {
    /// Path below the listed folder.
    pub name: String,
    pub bytes: u64,
    pub modified: Timestamp,
}

/// A folder in object storage. Cheap to clone.
#[derive(Clone)]
pub struct StoreFolder {
    pub(crate) store: Arc<dyn ObjectStore>,
    /// Beginning of all keys: empty, or ends with a slash.
    prefix: String,
    /// False if the login may only read objects by their names.
    may_list: bool,
}

impl StoreFolder {
    /// Opens a folder of a store. `prefix` is empty or ends with a slash.
    pub fn new(store: Arc<dyn ObjectStore>, prefix: &str) -> Self {
        Self {
            store,
            prefix: prefix.to_owned(),
            may_list: true,
        }
    }

    /// Opens a folder in S3. A request that fails for a temporary reason is repeated for `retry_time`.
    pub fn open_s3(
        builder: AmazonS3Builder,
        client: ClientOptions,
        prefix: &str,
        retry_time: Duration,
    ) -> io::Result<Self> {
        let backoff = BackoffConfig {
            max_backoff: Duration::from_secs(2),
            ..BackoffConfig::default()
        };
        let builder = builder.with_retry(RetryConfig {
            backoff,
            max_retries: usize::MAX,
            retry_timeout: retry_time,
        });

        // Google's storage may refuse a bulk delete.
        let builder = builder
            .with_disable_bulk_delete(true)
            .with_http_connector(FullStorageConnector);
        let client = client.with_allow_http(true).with_timeout(REQUEST_TIMEOUT);

        Ok(Self::new(
            Arc::new(builder.with_client_options(client).build()?),
            prefix,
        ))
    }

    /// Returns a folder below this one.
    #[must_use]
    pub fn join(&self, name: &str) -> Self {
        Self {
            prefix: format!("{}{name}/", self.prefix),
            ..self.clone()
        }
    }

    /// Marks a folder that the login may read, but not list. AWS denies a missing object there.
    #[must_use]
    pub fn without_listing(self) -> Self {
        Self {
            may_list: false,
            ..self
        }
    }

    pub(crate) fn locate(&self, name: &str) -> Path {
        Path::from(format!("{}{name}", self.prefix))
    }

    pub(crate) async fn get(&self, name: &str) -> io::Result<Option<Bytes>> {
        match self.store.get(&self.locate(name)).await {
            Ok(object) if object.meta.size > MAX_OBJECT_BYTES => {
                Err(io::Error::other(format!("{name} is too large")))
            }
            Ok(object) => Ok(Some(object.bytes().await?)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error @ object_store::Error::PermissionDenied { .. })
                if self.is_missing(name, &error).await =>
            {
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Returns true if access to an object was denied because it does not exist. AWS and Ceph answer like that unless
    /// the login may list the whole bucket. A wrong login must not make a run look new.
    async fn is_missing(&self, name: &str, error: &object_store::Error) -> bool {
        if !self.may_list {
            return error.to_string().contains("<Code>AccessDenied</Code>");
        }
        let folder = self.locate(name.rsplit_once('/').map_or("", |(folder, _)| folder));
        let listed = self.store.list_with_delimiter(Some(&folder)).await;
        listed.is_ok_and(|listed| {
            listed
                .objects
                .iter()
                .all(|object| object.location != self.locate(name))
        })
    }

    pub(crate) async fn get_range(&self, name: &str, range: Range<u64>) -> io::Result<Bytes> {
        Ok(self.store.get_range(&self.locate(name), range).await?)
    }

    pub(crate) async fn put(&self, name: &str, content: impl Into<Bytes>) -> io::Result<()> {
        self.store
            .put(&self.locate(name), content.into().into())
            .await
            .map_err(convert_write_error)?;
        Ok(())
    }

    /// Lists the objects below a folder of this one.
    pub(crate) async fn list(&self, folder: &str) -> io::Result<Vec<ListedObject>> {
        let path = self.locate(folder);
        let objects = self.store.list(Some(&path)).map_ok(|object| ListedObject {
            name: object
                .location
                .as_ref()
                .get(path.as_ref().len() + 1..)
                .unwrap_or_default()
                .to_owned(),
            bytes: object.size,
            modified: Timestamp::from_millisecond(object.last_modified.timestamp_millis())
                .unwrap_or_default(),
        });
        Ok(objects.try_collect().await?)
    }

    /// Deletes objects below a folder of this one, if they exist.
    pub(crate) async fn delete(
        &self,
        folder: &str,
        names: impl IntoIterator<Item = String>,
    ) -> io::Result<()> {
        let paths: Vec<_> = names
            .into_iter()
            .map(|name| Ok(self.locate(&format!("{folder}/{name}"))))
            .collect();
        let mut deleted = self.store.delete_stream(stream::iter(paths).boxed());
        while let Some(result) = deleted.next().await {
            match result {
                Ok(_) | Err(object_store::Error::NotFound { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// Deletes the objects below a folder of this one for which `is_needed` returns false.
    pub(crate) async fn retain(
        &self,
        folder: &str,
        is_needed: impl Fn(&str) -> bool,
    ) -> io::Result<()> {
        let names = self
            .list(folder)
            .await?
            .into_iter()
            .map(|object| object.name);
        self.delete(
            folder,
            names.filter(|name| !is_needed(name)).collect::<Vec<_>>(),
        )
        .await
    }
}
