//! Opens a store from its URL.

use std::{collections::BTreeMap, fmt, path::PathBuf, str::FromStr, sync::Arc, time::Duration};

use object_store::{
    BackoffConfig, ClientOptions, ObjectStore, RetryConfig,
    aws::{AmazonS3Builder, AmazonS3ConfigKey},
    gcp::{GoogleCloudStorageBuilder, GoogleConfigKey},
    local::LocalFileSystem,
    path::Path,
};
use tokio::sync::OnceCell;

use crate::object::{Folder, ObjectBlobs};

const URL_FORMS: &str = "expected s3://bucket/prefix, gs://bucket/prefix, file:///folder or a path";
/// Added to the error about a file that object_store cannot read, for example of the type `external_account`.
const SUPPORTED_GCS_CREDENTIALS: &str = "use a file of the type `service_account` or `authorized_user`, or, on GKE and \
                                         Compute Engine, no file, so that the metadata server provides credentials";

/// Error in the configuration of a store.
#[derive(Debug, thiserror::Error)]
#[error("cannot open blob storage `{url}`: {reason}")]
pub struct OpenError {
    url: String,
    reason: String,
}

/// Settings and time-outs of a store.
#[derive(Clone)]
pub struct Options {
    /// Settings of the store by the names that object_store documents, for example `aws_endpoint`, `aws_region`,
    /// `aws_access_key_id`, `aws_secret_access_key`, `aws_allow_http`, `google_service_account_path`. Override the
    /// environment variables `AWS_*` and `GOOGLE_*`.
    pub settings: BTreeMap<String, String>,
    /// Time-out of a new connection. A store in the same region answers in milliseconds.
    pub connect_timeout: Duration,
    /// Time-out of a request. The largest record, 8 MiB, takes 3 s at 25 Mbit/s.
    pub request_timeout: Duration,
    /// Maximum number of retries after 5xx, 429 or, if the request may be repeated, a time-out. A throttled write
    /// is repeated until the deadline.
    pub retries: usize,
    /// Time-out of a call with all retries, or of each page of a list, after which the store counts as unavailable.
    /// Must be below 10 s, because a consumer unsubscribes if calls still fail 10 s after the first one failed, and two
    /// failures in a row should not be enough for that.
    pub deadline: Duration,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            settings: BTreeMap::new(),
            connect_timeout: Duration::from_secs(1),
            request_timeout: Duration::from_secs(3),
            retries: 3,
            deadline: Duration::from_secs(6),
        }
    }
}

impl fmt::Debug for Options {
    /// Shows only the names of the settings, because values may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("settings", &self.settings.keys())
            .field("deadline", &self.deadline)
            .finish_non_exhaustive()
    }
}

impl Options {
    fn client_options(&self) -> ClientOptions {
        ClientOptions::new()
            .with_timeout(self.request_timeout)
            .with_connect_timeout(self.connect_timeout)
    }

    fn retry_config(&self) -> RetryConfig {
        let backoff = BackoffConfig {
            init_backoff: Duration::from_millis(50),
            max_backoff: Duration::from_secs(1),
            ..BackoffConfig::default()
        };
        RetryConfig {
            backoff,
            max_retries: self.retries,
            retry_timeout: self.deadline,
        }
    }
}

impl ObjectBlobs {
    /// Opens `s3://bucket/prefix`, `gs://bucket/prefix`, `file:///folder` or a plain path. Creates a missing folder. A
    /// missing bucket fails the first call.
    pub fn open(url: &str, options: &Options) -> Result<Self, OpenError> {
        let opened = match url.split_once("://") {
            Some(("s3", rest)) => open_bucket(rest, options, open_s3),
            Some(("gs", rest)) => open_bucket(rest, options, open_gcs),
            Some(("file", path)) => open_folder(path.into(), options),
            None => open_folder(url.into(), options),
            Some(_) => Err(URL_FORMS.to_owned()),
        };
        opened.map_err(|reason| OpenError {
            url: url.to_owned(),
            reason,
        })
    }
}

/// Opens the bucket of this name.
type OpenStore = fn(&str, &Options) -> Result<Arc<dyn ObjectStore>, String>;

/// Opens `bucket/prefix`.
fn open_bucket(
    location: &str,
    options: &Options,
    open_store: OpenStore,
) -> Result<ObjectBlobs, String> {
    let (bucket, prefix) = location.split_once('/').unwrap_or((location, ""));
    if bucket.is_empty() {
        return Err(URL_FORMS.to_owned());
    }

    let prefix = prefix.trim_matches('/');
    Path::parse(prefix).map_err(|e| e.to_string())?;
    let base = if prefix.is_empty() {
        String::new()
    } else {
        format!("{prefix}/")
    };

    let store = open_store(bucket, options)?;
    let deadline = options.deadline;
    Ok(ObjectBlobs {
        store,
        folder: None,
        base,
        deadline,
        conditional_writes_checked: OnceCell::new(),
    })
}

/// Returns the environment variables of the store (`AWS_*`, `GOOGLE_*`), then the settings of the options, which
/// override them. Replaces the builders' `from_env`, whose client settings are lost when the time-outs are set.
fn read_settings<K: FromStr>(
    variables: &str,
    options: &Options,
) -> Result<Vec<(K, String)>, String> {
    let from_environment = std::env::vars_os().filter_map(|(name, value)| {
        let name = name
            .to_str()
            .filter(|name| name.starts_with(variables))?
            .to_ascii_lowercase();
        Some((name.parse().ok()?, value.into_string().ok()?))
    });

    let from_options = options.settings.iter().map(|(name, value)| {
        let key = name.parse().map_err(|_| {
            format!(
                "`{name}` is not a setting of this store; see the documentation of object_store"
            )
        })?;
        Ok((key, value.clone()))
    });

    from_environment.map(Ok).chain(from_options).collect()
}

fn open_s3(bucket: &str, options: &Options) -> Result<Arc<dyn ObjectStore>, String> {
    let mut builder = AmazonS3Builder::new();
    let mut client = options.client_options();
    // Google may refuse the request for many keys, and only one is deleted at a time.
    builder = builder.with_disable_bulk_delete(true);
    for (key, value) in read_settings("AWS_", options)? {
        match key {
            AmazonS3ConfigKey::Client(key) => client = client.with_config(key, value),
            key => builder = builder.with_config(key, value),
        }
    }
    let builder = builder
        .with_bucket_name(bucket)
        .with_retry(options.retry_config())
        .with_client_options(client);
    Ok(Arc::new(builder.build().map_err(|e| e.to_string())?))
}

fn open_gcs(bucket: &str, options: &Options) -> Result<Arc<dyn ObjectStore>, String> {
    let mut builder = GoogleCloudStorageBuilder::new();
    let mut client = options.client_options();
    for (key, value) in read_settings("GOOGLE_", options)? {
        match key {
            GoogleConfigKey::Client(key) => client = client.with_config(key, value),
            key => builder = builder.with_config(key, value),
        }
    }

    let builder = builder
        .with_bucket_name(bucket)
        .with_retry(options.retry_config())
        .with_client_options(client);
    let store = builder.build().map_err(|error| match error.to_string() {
        reason if reason.contains("decode service account file") => {
            format!("{reason}; {SUPPORTED_GCS_CREDENTIALS}")
        }
        reason => reason,
    })?;
    Ok(Arc::new(store))
}

fn open_folder(root: PathBuf, options: &Options) -> Result<ObjectBlobs, String> {
    std::fs::create_dir_all(&root).map_err(|e| e.to_string())?;
    let store = LocalFileSystem::new_with_prefix(&root)
        .map_err(|e| e.to_string())?
        .with_fsync(true);
    Ok(ObjectBlobs {
        store: Arc::new(store),
        folder: Some(Folder::new(root, options.deadline)),
        base: String::new(),
        deadline: options.deadline,
        conditional_writes_checked: OnceCell::new(),
    })
}
