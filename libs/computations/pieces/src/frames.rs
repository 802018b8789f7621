//! Files of values, each with its length and a checksum, so that a write that a crash cut off is recognized.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, Read},
    os::unix::fs::FileExt as _,
};

use serde::Serialize;

use crate::stored::{Stored, append_named, read_named};

/// Bytes in front of each value: its length, and its CRC-32.
const HEAD_BYTES: usize = 8;
/// Bit of the length that is set for a value of format 2.
const FORMAT_2_BIT: u32 = 1 << 31;
/// Maximum length of a value. A larger one in a file is damage.
const MAX_VALUE_BYTES: usize = 1 << 30;
/// Size of the buffer for reading a whole file.
const BUFFER_BYTES: usize = 1 << 16;

/// Appends a value to a buffer.
pub(crate) fn append_frame(buffer: &mut Vec<u8>, value: &impl Serialize) {
    let start = buffer.len();
    buffer.extend([0; HEAD_BYTES]);
    append_named(buffer, value);
    let (head, body) = buffer[start..].split_at_mut(HEAD_BYTES);
    head[..4].copy_from_slice(&(body.len() as u32 | FORMAT_2_BIT).to_le_bytes());
    head[4..].copy_from_slice(&crc32fast::hash(body).to_le_bytes());
}

/// Reads a file from a position. Does not move the position that all handles of the file share.
pub struct FileCursor<F> {
    /// The file.
    pub file: F,
    /// Position of the next byte.
    pub offset: u64,
}

impl<F: std::borrow::Borrow<File>> Read for FileCursor<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.borrow().read_at(buffer, self.offset)?;
        self.offset += read as u64;
        Ok(read)
    }
}

/// Reads the values of a file in order.
pub(crate) struct FrameReader<'f> {
    reader: BufReader<FileCursor<&'f File>>,
    body: Vec<u8>,
    /// Position after the last whole value.
    pub offset: u64,
}

impl<'f> FrameReader<'f> {
    pub fn new(file: &'f File) -> Self {
        Self::at(file, 0, BUFFER_BYTES)
    }

    /// Starts at the value that begins at `offset`.
    pub fn at(file: &'f File, offset: u64, buffer_bytes: usize) -> Self {
        Self {
            reader: BufReader::with_capacity(buffer_bytes, FileCursor { file, offset }),
            body: vec![],
            offset,
        }
    }

    /// Returns the next value; `None` at the end of the file, and at a value that is cut off or damaged.
    pub fn read_value<T: Stored>(&mut self) -> io::Result<Option<T>> {
        self.read_part::<T, T>(|bytes| read_named(bytes))
    }

    /// Returns a part of the next value, which `read` takes from one of format 2.
    pub fn read_part<T: Stored, P: From<T>>(
        &mut self,
        read: fn(&[u8]) -> io::Result<P>,
    ) -> io::Result<Option<P>> {
        if !read_bytes(&mut self.reader, HEAD_BYTES, &mut self.body)? {
            return Ok(None);
        }

        let number =
            |at: usize| u32::from_le_bytes(std::array::from_fn(|byte| self.body[at + byte]));
        let is_format1 = number(0) & FORMAT_2_BIT == 0;
        let length = (number(0) & !FORMAT_2_BIT) as usize;
        let checksum = number(4);

        // After a power loss, a file may end with zeros.
        if !(1..=MAX_VALUE_BYTES).contains(&length)
            || !read_bytes(&mut self.reader, length, &mut self.body)?
            || crc32fast::hash(&self.body) != checksum
        {
            return Ok(None);
        }

        self.offset += (HEAD_BYTES + length) as u64;
        if is_format1 {
            T::take_format1(&self.body).map(|(value, _)| Some(value.into()))
        } else {
            read(&self.body).map(Some)
        }
    }
}

/// Replaces the content of `buffer`. Returns false if the reader has fewer bytes.
fn read_bytes(reader: &mut impl BufRead, length: usize, buffer: &mut Vec<u8>) -> io::Result<bool> {
    buffer.clear();
    if let Some(bytes) = reader.fill_buf()?.get(..length) {
        buffer.extend_from_slice(bytes);
        reader.consume(length);
        return Ok(true);
    }
    Ok(reader.take(length as u64).read_to_end(buffer)? == length)
}
