//! Writes the files of a result into a bucket, and never over an object that the run did not write.
//!
//! The metadata of an object names the run that wrote it. Whoever replaces the object also replaces that.

use std::io::{self, Read, Seek as _, Write as _};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use object_store::{
    Attribute, Attributes, Error, GetOptions, ObjectStore as _, PutMode, PutMultipartOptions,
    PutOptions, PutPayload, multipart::MultipartStore as _, path::Path,
};
use pieces::{
    Extent, FileSink, IoContext as _, ObjectVersion, Permissions, RawText, Result, SaveReport,
    hash_value,
};
use tempfile::SpooledTempFile;
use tokio::task::JoinSet;
use xxhash_rust::xxh3::Xxh3Default;

use crate::{
    Bucket,
    attempts::Attempts,
    errors::{Reach, explain_error},
    read_version,
};

/// Metadata with a hash of the name of the run.
const RUN_KEY: Attribute = Attribute::Metadata(std::borrow::Cow::Borrowed("marea-run"));
/// Metadata with a hash of the content.
const CONTENT_KEY: Attribute = Attribute::Metadata(std::borrow::Cow::Borrowed("marea-content"));
/// Larger files wait in a temporary file, and are sent in parts of at least this size.
const PART_BYTES: u64 = 8 << 20;
/// S3 allows this many parts.
const MAX_PARTS: u64 = 10_000;
/// Number of small files that are sent at the same time, and of the parts of a large one.
const MAX_REQUESTS: usize = 8;

/// The inner error is a refusal.
type Saved = Result<Result<(), String>>;

/// Writes files below a prefix.
pub struct BucketSaver {
    bucket: Bucket,
    run: String,
    overwrites: bool,
    uploads: JoinSet<Saved>,
    report: SaveReport,
}

/// A file on its way.
struct Upload {
    bucket: Bucket,
    key: Path,
    content: SpooledTempFile,
    bytes: u64,
    hash: u128,
    run: String,
    overwrites: bool,
}

impl BucketSaver {
    /// Opens a place for the files of the run `name`. With `overwrites`, any object may be replaced.
    pub fn new(bucket: Bucket, name: &str, overwrites: bool) -> Self {
        let run = format!("{:016x}", hash_value(&name));
        Self {
            bucket,
            run,
            overwrites,
            uploads: JoinSet::new(),
            report: SaveReport::default(),
        }
    }

    /// Waits for the last files, and returns the report.
    pub fn finish(mut self) -> Result<SaveReport> {
        self.await_uploads(0)?;
        self.report.refusals.sort_unstable();
        Ok(self.report)
    }

    /// Waits until at most this many files are on their way.
    fn await_uploads(&mut self, remaining: usize) -> Result<()> {
        while self.uploads.len() > remaining {
            let Some(ended) = self.bucket.runtime.block_on(self.uploads.join_next()) else {
                break;
            };
            match ended.map_err(io::Error::other).during("save a file")?? {
                Ok(()) => self.report.saved += 1,
                Err(reason) => self.report.refuse(reason),
            }
        }
        Ok(())
    }
}

impl FileSink for BucketSaver {
    fn save<R: Read>(
        &mut self,
        path: &RawText,
        _: Permissions,
        _: Option<Extent>,
        open: impl FnOnce() -> io::Result<R>,
    ) -> Result<()> {
        let folder = self.bucket.address.to_folder();
        let key = std::str::from_utf8(&path.0)
            .ok()
            .and_then(|path| Path::parse(format!("{folder}{path}")).ok());
        let Some(key) = key else {
            self.report.refuse(format!(
                "{path} cannot be the key of an object, which is UTF-8 without control characters"
            ));
            return Ok(());
        };

        let mut content = SpooledTempFile::new(PART_BYTES as usize);
        let (bytes, hash) = open()
            .and_then(|file| copy_and_hash(file, &mut content))
            .during("copy the result")?;

        let bucket = self.bucket.clone();
        let run = self.run.clone();
        let upload = Upload {
            bucket,
            key,
            content,
            bytes,
            hash,
            run,
            overwrites: self.overwrites,
        };

        self.uploads.spawn_on(upload.send(), &self.bucket.runtime);
        self.await_uploads(if bytes > PART_BYTES { 0 } else { MAX_REQUESTS })
    }

    /// A bucket has no folders.
    fn save_folder(&mut self, _: &RawText, _: u32) -> Result<()> {
        Ok(())
    }
}

fn copy_and_hash(mut file: impl Read, copy: &mut SpooledTempFile) -> io::Result<(u64, u128)> {
    let mut hash = Xxh3Default::new();
    let mut buffer = vec![0; 64 << 10];
    let mut bytes = 0;
    while let length @ 1.. = file.read(&mut buffer)? {
        hash.update(&buffer[..length]);
        copy.write_all(&buffer[..length])?;
        bytes += length as u64;
    }
    copy.rewind().map(|()| (bytes, hash.digest128()))
}

impl Upload {
    async fn send(mut self) -> Saved {
        let mut sent = self.replace_if_allowed().await;
        // If the answer to a request was lost, its repetition has found the work done.
        if matches!(
            sent,
            Err(Error::AlreadyExists { .. } | Error::NotFound { .. })
        ) {
            self.content.rewind().during("read a temporary file")?;
            sent = self.replace_if_allowed().await;
        }

        match sent {
            Ok(true) => Ok(Ok(())),
            Ok(false) | Err(Error::AlreadyExists { .. }) => {
                let bucket = &self.bucket.address.bucket;
                Ok(Err(format!(
                    "s3://{bucket}/{} exists with other content, which this run did not write",
                    self.key
                )))
            }
            // The answer to `HEAD` has no body that would name the cause.
            Err(error) if explain_error(&error, &self.bucket).reach == Reach::Request => Err(self
                .bucket
                .refuse("write to", &self.bucket.find_fault().await.unwrap_or(error))),
            Err(error) => Err(self.bucket.refuse("write to", &error)),
        }
    }

    /// Returns true if the object has the content afterwards.
    async fn replace_if_allowed(&mut self) -> object_store::Result<bool> {
        let head = Attempts::new()
            .repeat(&self.bucket, || {
                self.bucket.store.get_opts(
                    &self.key,
                    GetOptions {
                        head: true,
                        ..GetOptions::default()
                    },
                )
            })
            .await;

        let existing = match head {
            Ok(existing) => existing,
            // Without the permission to list, AWS denies a missing key.
            Err(Error::NotFound { .. } | Error::PermissionDenied { .. }) => {
                return self
                    .write(if self.overwrites {
                        PutMode::Overwrite
                    } else {
                        PutMode::Create
                    })
                    .await;
            }
            Err(error) => return Err(error),
        };

        let has = |key, value: &str| {
            existing
                .attributes
                .get(key)
                .is_some_and(|own| own.as_ref() == value)
        };
        let is_own = has(&RUN_KEY, &self.run);
        if is_own && has(&CONTENT_KEY, &format!("{:032x}", self.hash)) {
            Ok(true)
        } else if is_own || self.overwrites {
            self.write(PutMode::Overwrite).await
        } else {
            Ok(existing.meta.size == self.bytes
                && self.has_same_content(&read_version(&existing.meta)).await?)
        }
    }

    async fn has_same_content(&self, version: &ObjectVersion) -> object_store::Result<bool> {
        let mut hash = Box::new(Xxh3Default::new());
        let read = self
            .bucket
            .read_object(&self.key, version, |part: &[u8]| {
                hash.update(part);
                Ok(())
            })
            .await?;
        Ok(matches!(read, Ok(true)) && hash.digest128() == self.hash)
    }

    async fn write(&mut self, mode: PutMode) -> object_store::Result<bool> {
        let Self {
            bucket,
            key,
            content,
            bytes,
            hash,
            run,
            ..
        } = self;
        let bucket = &*bucket;
        let key = &*key;
        let attributes = Attributes::from_iter([
            (RUN_KEY, run.clone()),
            (CONTENT_KEY, format!("{hash:032x}")),
        ]);

        let part_bytes = PART_BYTES.max(bytes.div_ceil(MAX_PARTS));
        let mut read_part = || {
            let mut part = vec![];
            let read = content.take(part_bytes).read_to_end(&mut part);
            read.map(|_| PutPayload::from(part))
                .map_err(|error| Error::Generic {
                    store: "a temporary file",
                    source: error.into(),
                })
        };

        if *bytes <= PART_BYTES {
            return put_object(bucket, key, read_part()?, mode, attributes)
                .await
                .map(|()| true);
        }

        // Such an upload has no condition. So an empty object takes the key first, if it is still free.
        if mode == PutMode::Create {
            put_object(
                bucket,
                key,
                PutPayload::new(),
                mode,
                Attributes::from_iter([(RUN_KEY, run.clone())]),
            )
            .await?;
        }

        let options = PutMultipartOptions {
            attributes,
            ..PutMultipartOptions::default()
        };
        let store = &bucket.store;
        let id = &Attempts::new()
            .repeat(bucket, || store.create_multipart_opts(key, options.clone()))
            .await?;

        let parts = stream::iter(0..bytes.div_ceil(part_bytes) as usize)
            .map(|number| {
                let part = read_part();
                async move {
                    let part = part?;
                    Attempts::for_transfer()
                        .upload(bucket, || store.put_part(key, id, number, part.clone()))
                        .await
                }
            })
            .buffered(MAX_REQUESTS);

        let complete = async {
            let parts: Vec<_> = parts.try_collect().await?;
            Attempts::for_transfer()
                .repeat(bucket, || store.complete_multipart(key, id, parts.clone()))
                .await
        };

        let completed = complete.await;
        if completed.is_err() {
            // Its parts would be billed for ever. The first error is the one to report.
            let _ = store.abort_multipart(key, id).await;
        }
        completed.map(|_| true)
    }
}

async fn put_object(
    bucket: &Bucket,
    key: &Path,
    content: PutPayload,
    mode: PutMode,
    attributes: Attributes,
) -> object_store::Result<()> {
    let put = |mode| {
        let options = PutOptions {
            mode,
            attributes: attributes.clone(),
            ..PutOptions::default()
        };
        let content = &content;
        Attempts::new().upload(bucket, move || {
            bucket.store.put_opts(key, content.clone(), options.clone())
        })
    };

    match put(mode).await {
        // Some stores know no conditions. `HEAD` has not found the object a moment ago.
        Err(error) if error.to_string().contains("<Code>NotImplemented</Code>") => {
            put(PutMode::Overwrite).await.map(drop)
        }
        answer => answer.map(drop),
    }
}
