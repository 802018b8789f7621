//! Reads any part of an uploaded file without fetching the rest, for the blocking code of `pieces`.

use std::io::{self, Read};

use bytes::{Buf as _, Bytes};
use computation::{PART_BYTES, UploadFile};
use parking_lot::Mutex;
use pieces::{Bundles, Extent};
use tokio::runtime::Handle;

use crate::UploadStore;

/// Number of parts that stay in memory: that with the heading, and the two in which a chunk begins and ends.
const KEPT_PARTS: usize = 3;

/// A file in object storage. Its methods block, so call them on a thread for blocking work.
pub struct UploadedFile {
    store: UploadStore,
    parts: Vec<String>,
    runtime: Handle,
    /// Parts with their numbers, the last one that was used at the end.
    kept: Mutex<Vec<(usize, Bytes)>>,
}

impl UploadStore {
    /// Opens a file of an upload. Must be called within a Tokio runtime.
    pub fn open_file(&self, file: &UploadFile) -> UploadedFile {
        UploadedFile {
            store: self.clone(),
            parts: file.parts.clone(),
            runtime: Handle::current(),
            kept: Mutex::default(),
        }
    }
}

impl UploadedFile {
    /// Returns the bytes from a position to the end of its part.
    fn read_from(&self, offset: u64) -> io::Result<Bytes> {
        let number = (offset / PART_BYTES) as usize;
        let Some(name) = self.parts.get(number) else {
            return Ok(Bytes::new());
        };
        let mut kept = self.kept.lock();
        let content = match kept.iter().position(|(known, _)| *known == number) {
            Some(at) => kept.remove(at).1,
            None => self
                .runtime
                .block_on(self.store.read_part(name))
                .map_err(io::Error::other)?,
        };
        if kept.len() == KEPT_PARTS {
            kept.remove(0);
        }
        kept.push((number, content.clone()));
        Ok(content.slice(content.len().min((offset % PART_BYTES) as usize)..))
    }
}

/// The file is the only bundle for its chunks.
impl Bundles for UploadedFile {
    fn open_extent(&self, extent: Extent) -> io::Result<Box<dyn Read + '_>> {
        Ok(Box::new(PartReader {
            file: self,
            offset: extent.offset,
        }))
    }
}

struct PartReader<'f> {
    file: &'f UploadedFile,
    offset: u64,
}

impl Read for PartReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_from(self.offset)?.reader().read(buffer)?;
        self.offset += read as u64;
        Ok(read)
    }
}
