//! Stores the plan, the results and the joined files in blob storage.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use futures::TryStreamExt;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutPayload, path::Path};
use serde::{Serialize, de::DeserializeOwned};

use crate::Settings;

/// Folder of a computation in blob storage.
pub struct Store {
    store: Box<dyn ObjectStore>,
    /// Folder of the joined files.
    root: Path,
    /// Folder of everything else.
    parts: Path,
}

impl Store {
    /// Opens the folder of a computation.
    pub fn open(settings: &Settings) -> Result<Self> {
        let url = settings.storage();
        let url = url
            .parse()
            .with_context(|| format!("`{url}` is not a URL such as s3://bucket/prefix"))?;

        // By default, the client refuses endpoints without TLS.
        let is_plain =
            std::env::var("AWS_ENDPOINT_URL").is_ok_and(|endpoint| endpoint.starts_with("http://"));
        let allow_http = is_plain.then(|| ("AWS_ALLOW_HTTP".to_owned(), "true".to_owned()));
        let (store, folder) =
            object_store::parse_url_opts(&url, std::env::vars().chain(allow_http))?;

        let enter = |folder: Path, name: Option<&str>| {
            name.into_iter().fold(folder, |path, name| path.join(name))
        };
        let root = enter(folder, settings.run());
        Ok(Self {
            store,
            parts: enter(root.clone(), settings.marea_run.as_deref()),
            root,
        })
    }

    /// Stores a value. Keeps an existing one.
    pub async fn create<T: Serialize>(&self, name: &str, value: &T) -> Result<()> {
        let body = PutPayload::from(serde_json::to_vec(value)?);
        match self
            .store
            .put_opts(&self.path(name), body, PutMode::Create.into())
            .await
        {
            Ok(_) | Err(object_store::Error::AlreadyExists { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Stores a joined file. Replaces that of an earlier run.
    pub async fn replace_file(&self, name: &str, content: Vec<u8>) -> Result<()> {
        self.store
            .put(&self.root.clone().join(name), PutPayload::from(content))
            .await?;
        Ok(())
    }

    /// Returns a value, or `None` if it does not exist.
    pub async fn get<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>> {
        match self.store.get(&self.path(name)).await {
            Ok(found) => Ok(Some(serde_json::from_slice(&found.bytes().await?)?)),
            // S3 reports a missing file as forbidden to users who may only list their own folder.
            Err(
                object_store::Error::NotFound { .. } | object_store::Error::PermissionDenied { .. },
            ) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the numbers of the chunks that have a result.
    pub async fn list_results(&self) -> Result<BTreeSet<u32>> {
        let files: Vec<ObjectMeta> = self
            .store
            .list(Some(&self.path("results")))
            .try_collect()
            .await?;
        Ok(files
            .iter()
            .filter_map(|file| file.location.filename()?.parse().ok())
            .collect())
    }

    fn path(&self, name: &str) -> Path {
        name.split('/')
            .fold(self.parts.clone(), |path, part| path.join(part))
    }
}

/// Returns the name of a chunk's result.
pub fn result(chunk: u32) -> String {
    format!("results/{chunk:06}")
}
