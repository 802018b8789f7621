//! A user's own bucket, for `--each s3://…` and `--save s3://…`. Only `marea` and the runner use this crate, never a
//! server.
//!
//! The methods block, like the crate `pieces`, so call them on a thread for blocking work.

mod errors;
mod saver;

use std::{
    fs::File,
    io::{self, Write as _},
    time::Duration,
};

use futures::TryStreamExt as _;
use object_store::{
    BackoffConfig, ClientOptions, ObjectMeta, ObjectStoreExt as _, RetryConfig,
    aws::{AmazonS3, AmazonS3Builder},
    list::{PaginatedListOptions, PaginatedListStore as _},
    path::Path,
};
use piece_engine::{Executor, ObjectSource, sources::ObjectLister};
use pieces::{Error, ObjectVersion, PieceList, Result, sources::BucketAddress};
use tokio::runtime::Handle;

use self::errors::{NETWORK_HINT, explain_error};

pub use self::saver::BucketSaver;

/// Variables with the user's key.
pub const KEY_VARIABLES: [&str; 3] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
/// Variables with the address of the store. The first that is set counts.
pub const ENDPOINT_VARIABLES: [&str; 2] = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"];
/// The same for its region.
pub const REGION_VARIABLES: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];

/// Time for which a request is repeated. That also covers the moment in which a network policy does not know a new pod.
const RETRY_TIME: Duration = Duration::from_secs(15);
/// Longest silence of the store. A whole transfer has no time limit.
const READ_TIMEOUT: Duration = Duration::from_secs(120);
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
    runtime: Handle,
}

/// Returns the value of the first of some variables that is set.
pub fn read_first(names: &[&str], read_variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    names.iter().find_map(|name| read_variable(name).filter(|value| !value.is_empty()))
}

impl Bucket {
    /// Opens a bucket with the usual variables of AWS. Without a key, requests are anonymous: the identity of the machine
    /// is never used. Must be called within a Tokio runtime.
    pub fn open(address: &BucketAddress, read_variable: impl Fn(&str) -> Option<String>) -> Result<Self> {
        tls::install_tls();
        let read = |names: &[&str]| read_first(names, &read_variable);
        let backoff = BackoffConfig { max_backoff: Duration::from_secs(2), ..BackoffConfig::default() };
        let client = ClientOptions::new().with_allow_http(true).with_timeout_disabled().with_read_timeout(READ_TIMEOUT);
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&address.bucket)
            .with_region(read(&REGION_VARIABLES).unwrap_or_else(|| "us-east-1".to_owned()))
            .with_retry(RetryConfig { backoff, max_retries: usize::MAX, retry_timeout: RETRY_TIME })
            .with_client_options(client);
        let endpoint = read(&ENDPOINT_VARIABLES);
        if let Some(endpoint) = &endpoint {
            check_endpoint(endpoint).map_err(|message| Error::invalid(format!("AWS_ENDPOINT_URL: {message}"), ""))?;
            builder = builder.with_endpoint(endpoint.trim_end_matches('/'));
        }
        let [id, secret, token] = KEY_VARIABLES.map(|name| read(&[name]).map(|value| value.trim().to_owned()));
        if [&id, &secret, &token].into_iter().flatten().any(|value| !value.bytes().all(|byte| byte.is_ascii_graphic()))
        {
            return Err(Error::invalid(
                "a variable with the key for the bucket has a space or an unusual character",
                "",
            ));
        }
        let has_key = id.is_some();
        builder = match (id, secret) {
            (Some(id), Some(secret)) => builder.with_access_key_id(id).with_secret_access_key(secret),
            (None, None) => builder.with_skip_signature(true).with_access_key_id("none").with_secret_access_key("none"),
            _ => {
                return Err(Error::invalid(
                    "expected both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither",
                    "",
                ));
            }
        };
        let builder = token.into_iter().fold(builder, AmazonS3Builder::with_token);
        let store = builder.build().map_err(|error| Error::invalid(format!("cannot use {address}: {error}"), ""))?;
        let server = endpoint.unwrap_or_else(|| "AWS".to_owned());
        Ok(Self { address: address.clone(), store, server, has_key, runtime: Handle::current() })
    }

    /// Lists one piece per object, in the order of their keys. Objects below `save` are left out.
    pub fn list_pieces(&self, save: Option<&BucketAddress>) -> Result<PieceList> {
        let mut lister = ObjectLister::new(&self.address, save)?;
        for prefix in self.address.list_prefixes() {
            if lister.is_empty() {
                self.list_prefix(&prefix, &mut lister)?;
            }
        }
        lister.finish()
    }

    fn list_prefix(&self, prefix: &str, lister: &mut ObjectLister<'_>) -> Result<()> {
        let mut page_token = None;
        loop {
            let options = PaginatedListOptions { page_token, ..PaginatedListOptions::default() };
            let page = self.runtime.block_on(self.store.list_paginated(Some(prefix), options));
            let page = page.map_err(|error| self.refuse("list", &error))?;
            for object in &page.result.objects {
                let is_folder = object.size == 0 && !self.exists(&object.location)?;
                if !is_folder && !lister.add(object.location.as_ref(), read_version(object))? {
                    return Ok(());
                }
            }
            page_token = page.page_token;
            if page_token.is_none() {
                return Ok(());
            }
        }
    }

    /// Returns false for the mark of a folder, whose key `object_store` lists without its last slash.
    fn exists(&self, key: &Path) -> Result<bool> {
        match self.runtime.block_on(self.store.head(key)) {
            // AWS denies a missing key to a login that may list only some folders.
            Err(object_store::Error::NotFound { .. } | object_store::Error::PermissionDenied { .. }) => Ok(false),
            found => found.map(|_| true).map_err(|error| self.refuse("read", &error)),
        }
    }

    fn refuse(&self, verb: &str, error: &object_store::Error) -> Error {
        let (reason, hint) = explain_error(error, self);
        Error::invalid(format!("cannot {verb} {}: {reason}", self.address), hint)
    }

    fn convert(&self, error: &object_store::Error) -> io::Error {
        let (reason, hint) = explain_error(error, self);
        let kind = if hint == NETWORK_HINT { io::ErrorKind::NotConnected } else { io::ErrorKind::Other };
        io::Error::new(kind, Error::invalid(reason, hint).describe())
    }
}

/// Checks the address of a store.
pub fn check_endpoint(url: &str) -> Result<(), String> {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://")).unwrap_or_default();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._:/[]".contains(c);
    let is_valid = rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '[') && rest.chars().all(is_plain);
    is_valid
        .then_some(())
        .ok_or_else(|| "expected an address such as https://s3.example.org, without a login".to_owned())
}

fn read_version(object: &ObjectMeta) -> ObjectVersion {
    let tag =
        object.e_tag.as_deref().map(|tag| tag.trim_start_matches("W/").trim_matches('"')).filter(|tag| !tag.is_empty());
    ObjectVersion {
        bytes: object.size,
        tag: tag.map_or_else(|| object.last_modified.timestamp().to_string(), str::to_owned),
    }
}

impl ObjectSource for Bucket {
    fn download(&self, key: &str, version: &ObjectVersion, mut file: &File, executor: &Executor) -> io::Result<()> {
        let fetch = async {
            let object = self.store.get(&Path::parse(key).map_err(io::Error::other)?).await;
            let object = object.map_err(|error| self.convert(&error))?;
            if read_version(&object.meta) != *version {
                return Err(io::Error::other("it has changed since the run began; run the same command again"));
            }
            let mut parts = object.into_stream();
            while let Some(part) = parts.try_next().await.map_err(|error| self.convert(&error))? {
                file.write_all(&part)?;
            }
            Ok(())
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
