//! Writes the files of a result into a bucket, and never over an object that the run did not write.
//!
//! The metadata of an object names the run that wrote it. Whoever replaces the object also replaces that.

use std::io::{self, Read, Seek as _, Write as _};

use futures::TryStreamExt as _;
use object_store::{
    Attribute, Attributes, Error, GetOptions, ObjectStore as _, ObjectStoreExt as _, PutMode, PutMultipartOptions,
    PutOptions, WriteMultipart, path::Path,
};
use pieces::{Extent, FileSink, IoContext as _, Permissions, RawText, Result, SaveReport, hash_value};
use tempfile::SpooledTempFile;
use tokio::task::JoinSet;
use xxhash_rust::xxh3::Xxh3Default;

use crate::Bucket;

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
        Self { bucket, run, overwrites, uploads: JoinSet::new(), report: SaveReport::default() }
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
            let Some(ended) = self.bucket.runtime.block_on(self.uploads.join_next()) else { break };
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
        let key = std::str::from_utf8(&path.0).ok().and_then(|path| Path::parse(format!("{folder}{path}")).ok());
        let Some(key) = key else {
            self.report
                .refuse(format!("{path} cannot be the key of an object, which is UTF-8 without control characters"));
            return Ok(());
        };
        let mut content = SpooledTempFile::new(PART_BYTES as usize);
        let (bytes, hash) = open().and_then(|file| copy_and_hash(file, &mut content)).during("copy the result")?;
        let (bucket, run) = (self.bucket.clone(), self.run.clone());
        let upload = Upload { bucket, key, content, bytes, hash, run, overwrites: self.overwrites };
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
        match self.replace_if_allowed().await {
            Ok(true) => Ok(Ok(())),
            Ok(false) | Err(Error::AlreadyExists { .. }) => {
                let bucket = &self.bucket.address.bucket;
                Ok(Err(format!("s3://{bucket}/{} exists with other content, which this run did not write", self.key)))
            }
            Err(error) => Err(self.bucket.refuse("write to", &error)),
        }
    }

    /// Returns true if the object has the content afterwards.
    async fn replace_if_allowed(&mut self) -> object_store::Result<bool> {
        let head = GetOptions { head: true, ..GetOptions::default() };
        let existing = match self.bucket.store.get_opts(&self.key, head).await {
            Ok(existing) => existing,
            // Without the permission to list, AWS denies a missing key.
            Err(Error::NotFound { .. } | Error::PermissionDenied { .. }) => {
                return self.write(if self.overwrites { PutMode::Overwrite } else { PutMode::Create }).await;
            }
            Err(error) => return Err(error),
        };
        let has = |key, value: &str| existing.attributes.get(key).is_some_and(|own| own.as_ref() == value);
        let is_own = has(&RUN_KEY, &self.run);
        if is_own && has(&CONTENT_KEY, &format!("{:032x}", self.hash)) {
            Ok(true)
        } else if is_own || self.overwrites {
            self.write(PutMode::Overwrite).await
        } else {
            Ok(existing.meta.size == self.bytes && self.hash_existing().await? == self.hash)
        }
    }

    async fn hash_existing(&self) -> object_store::Result<u128> {
        let mut parts = self.bucket.store.get(&self.key).await?.into_stream();
        let mut hash = Box::new(Xxh3Default::new());
        while let Some(part) = parts.try_next().await? {
            hash.update(&part);
        }
        Ok(hash.digest128())
    }

    async fn write(&mut self, mode: PutMode) -> object_store::Result<bool> {
        let attributes =
            Attributes::from_iter([(RUN_KEY, self.run.clone()), (CONTENT_KEY, format!("{:032x}", self.hash))]);
        let part_bytes = PART_BYTES.max(self.bytes.div_ceil(MAX_PARTS));
        let mut read_part = || {
            let mut part = vec![];
            let read = (&mut self.content).take(part_bytes).read_to_end(&mut part);
            read.map(|_| part).map_err(|error| Error::Generic { store: "a temporary file", source: error.into() })
        };
        let store = &self.bucket.store;
        if self.bytes <= PART_BYTES {
            let options = PutOptions { mode, attributes, ..PutOptions::default() };
            return store.put_opts(&self.key, read_part()?.into(), options).await.map(|_| true);
        }
        // Such an upload has no condition. So an empty object takes the key first, if it is still free.
        if mode == PutMode::Create {
            let attributes = Attributes::from_iter([(RUN_KEY, self.run.clone())]);
            store.put_opts(&self.key, vec![].into(), PutOptions { mode, attributes, ..PutOptions::default() }).await?;
        }
        let options = PutMultipartOptions { attributes, ..PutMultipartOptions::default() };
        let upload = store.put_multipart_opts(&self.key, options).await?;
        let mut upload = WriteMultipart::new_with_chunk_size(upload, part_bytes as usize);
        for _ in 0..self.bytes.div_ceil(part_bytes) {
            upload.wait_for_capacity(MAX_REQUESTS).await?;
            upload.put(read_part()?.into());
        }
        upload.finish().await.map(|_| true)
    }
}
