//! A user's own bucket, for `--each s3://…` and `--save s3://…`. Only `marea` and the runner use this crate, never a
//! server.
//!
//! The methods block, like the crate `pieces`, so call them on a thread for blocking work.

mod attempts;
mod errors;
mod listing;
mod saver;
mod transport;

use std::{
    fs::File,
    io::{self, Write as _},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt as _, TryStreamExt as _};
use object_store::{
    ClientOptions, GetOptions, GetRange, ObjectMeta, ObjectStore as _, RetryConfig,
    aws::{AmazonS3, AmazonS3Builder},
    path::Path,
};
use piece_engine::{Executor, ObjectSource};
use pieces::{Error, ObjectVersion, Result, sources::BucketAddress};
use tokio::{runtime::Handle, sync::RwLock};

use self::{
    attempts::Attempts,
    errors::{Explanation, Reach, explain_error},
    transport::Connector,
};

pub use self::saver::BucketSaver;

/// Variables with the user's key.
pub const KEY_VARIABLES: [&str; 3] = [
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
];
/// Variables with the address of the store. The first that is set counts.
pub const ENDPOINT_VARIABLES: [&str; 2] = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"];
/// The same for its region.
pub const REGION_VARIABLES: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];

/// Longest time until a download notices a stop.
const STOP_INTERVAL: Duration = Duration::from_millis(100);

/// A place in a bucket. Cheap to clone.
#[derive(Clone)]
pub struct Bucket {
    address: BucketAddress,
    store: AmazonS3,
    /// Address of the store for messages.
    server: String,
    has_key: bool,
    /// Uploads share it, except those that are repeated.
    line: Arc<RwLock<()>>,
    runtime: Handle,
}

/// Returns the value of the first of some variables that is set.
pub fn read_first(
    names: &[&str],
    read_variable: impl Fn(&str) -> Option<String>,
) -> Option<String> {
    names
        .iter()
        .find_map(|name| read_variable(name).filter(|value| !value.is_empty()))
}

impl Bucket {
    /// Opens a bucket with the usual variables of AWS. Without a key, requests are anonymous: the identity of the machine
    /// is never used. Must be called within a Tokio runtime.
    pub fn open(
        address: &BucketAddress,
        read_variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self> {
        tls::install_tls();
        let read = |names: &[&str]| read_first(names, &read_variable);
        let client = ClientOptions::new()
            .with_allow_http(true)
            .with_timeout_disabled();

        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&address.bucket)
            .with_region(read(&REGION_VARIABLES).unwrap_or_else(|| "us-east-1".to_owned()))
            .with_retry(RetryConfig {
                max_retries: 0,
                ..RetryConfig::default()
            })
            .with_http_connector(Connector)
            .with_client_options(client);

        let endpoint = read(&ENDPOINT_VARIABLES);
        if let Some(endpoint) = &endpoint {
            check_endpoint(endpoint)
                .map_err(|message| Error::invalid(format!("AWS_ENDPOINT_URL: {message}"), ""))?;
            builder = builder.with_endpoint(endpoint.trim_end_matches('/'));
        }

        let [id, secret, token] =
            KEY_VARIABLES.map(|name| read(&[name]).map(|value| value.trim().to_owned()));
        if [&id, &secret, &token]
            .into_iter()
            .flatten()
            .any(|value| !value.bytes().all(|byte| byte.is_ascii_graphic()))
        {
            return Err(Error::invalid(
                "a variable with the key for the bucket has a space or an unusual character",
                "",
            ));
        }

        let has_key = id.is_some();
        builder = match (id, secret) {
            (Some(id), Some(secret)) => builder
                .with_access_key_id(id)
                .with_secret_access_key(secret),
            (None, None) => builder
                .with_skip_signature(true)
                .with_access_key_id("none")
                .with_secret_access_key("none"),
            _ => {
                return Err(Error::invalid(
                    "expected both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither",
                    "",
                ));
            }
        };

        let builder = token.into_iter().fold(builder, AmazonS3Builder::with_token);
        let store = builder
            .build()
            .map_err(|error| Error::invalid(format!("cannot use {address}: {error}"), ""))?;
        let server = endpoint.unwrap_or_else(|| "AWS".to_owned());
        Ok(Self {
            address: address.clone(),
            store,
            server,
            has_key,
            line: Arc::default(),
            runtime: Handle::current(),
        })
    }

    fn refuse(&self, verb: &str, error: &object_store::Error) -> Error {
        let Explanation { reason, hint, .. } = explain_error(error, self);
        Error::invalid(format!("cannot {verb} {}: {reason}", self.address), hint)
    }

    fn convert(&self, error: &object_store::Error) -> io::Error {
        let Explanation {
            reach,
            reason,
            hint,
        } = explain_error(error, self);
        let kind = match reach {
            Reach::Connection | Reach::Moment => io::ErrorKind::NotConnected,
            Reach::Bucket => io::ErrorKind::ConnectionRefused,
            Reach::Request => io::ErrorKind::Other,
        };
        io::Error::new(kind, Error::invalid(reason, hint).describe())
    }

    /// Passes the content of an object to `take`, and resumes after each break. Returns false if the object is not in
    /// this version.
    async fn read_object(
        &self,
        key: &Path,
        version: &ObjectVersion,
        mut take: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> object_store::Result<io::Result<bool>> {
        let mut attempts = Attempts::new();
        let mut offset = 0;

        loop {
            let options = GetOptions {
                range: (offset > 0).then_some(GetRange::Offset(offset)),
                ..GetOptions::default()
            };
            let mut parts = match self.store.get_opts(key, options).await {
                Ok(object) if read_version(&object.meta) != *version => return Ok(Ok(false)),
                Ok(object) => object.into_stream(),
                Err(error) => futures::stream::iter([Err(error)]).boxed(),
            };

            loop {
                match parts.try_next().await {
                    Ok(Some(part)) => {
                        if let Err(error) = take(&part) {
                            return Ok(Err(error));
                        }
                        offset += part.len() as u64;
                        attempts = Attempts::for_transfer();
                    }
                    Ok(None) => return Ok(Ok(true)),
                    Err(_) if offset > 0 && offset == version.bytes => return Ok(Ok(true)),
                    Err(error) => break attempts.pause(error, self).await?,
                }
            }
        }
    }
}

/// Checks the address of a store.
pub fn check_endpoint(url: &str) -> Result<(), String> {
    let rest = url
        .strip_prefix("https://")
        .or_else(|| url.strip_prefix("http://"))
        .unwrap_or_default();
    let is_valid = rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '[')
        && rest
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-._:/[]".contains(c));
    is_valid.then_some(()).ok_or_else(|| {
        "expected an address such as https://s3.example.org, without a login".to_owned()
    })
}

fn read_version(object: &ObjectMeta) -> ObjectVersion {
    let tag = object
        .e_tag
        .as_deref()
        .map(|tag| tag.trim_start_matches("W/").trim_matches('"'))
        .filter(|tag| !tag.is_empty());
    ObjectVersion {
        bytes: object.size,
        tag: tag.map_or_else(
            || object.last_modified.timestamp().to_string(),
            str::to_owned,
        ),
    }
}

impl ObjectSource for Bucket {
    fn download(
        &self,
        key: &str,
        version: &ObjectVersion,
        mut file: &File,
        executor: &Executor,
    ) -> io::Result<()> {
        let fetch = async {
            let key = Path::parse(key).map_err(io::Error::other)?;
            let read = self
                .read_object(&key, version, |part| file.write_all(part))
                .await;
            let is_same = read.map_err(|error| self.convert(&error))??;
            is_same.then_some(()).ok_or_else(|| {
                io::Error::other("it has changed since the run began; run the same command again")
            })
        };

        let await_stop = async {
            while !executor.is_stopped() {
                tokio::time::sleep(STOP_INTERVAL).await;
            }
        };

        self.runtime.block_on(async {
            tokio::select! {
                fetched = Box::pin(fetch) => fetched,
                () = await_stop => Err(io::ErrorKind::Interrupted.into()),
            }
        })
    }
}
