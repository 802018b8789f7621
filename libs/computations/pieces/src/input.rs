//! What a piece reads besides its values: a chunk of a file, an object, or the result of a piece of an earlier run.

use std::{
    io::{self, BufRead as _, BufReader, Read, Write},
    path::Path,
};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3Default;

use crate::{
    Error, Extent, FileSink as _, IoContext as _, ObjectVersion, Record, Result, Saver,
    bundle::{Bundles, OutputJoiner, open_whole},
    hash_value,
    stored::Stored,
};

/// Size of the buffer for copying.
const BUFFER_BYTES: usize = 128 << 10;

const READ_INPUT: &str = "pass on the input of a piece";

/// Place of a chunk in its file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chunk {
    /// Position of the first byte.
    pub offset: u64,
    /// Length, without the heading.
    pub bytes: u64,
    /// Length of the heading at the beginning of the file, or 0.
    pub heading_bytes: u64,
    /// Hash of the heading and the chunk.
    pub hash: u64,
}

/// Input of a piece. The bytes of a standard input are in [`Bundles`]: those of the earlier run, or the file as the only
/// one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PieceInput {
    /// A part of the file of `--chunks`.
    Chunk(Chunk),
    /// The result of a piece of the run of `--from`.
    Earlier(Box<Record>),
    /// An object of `--each`, whose key is the value of the piece.
    Object(ObjectVersion),
}

impl Stored for PieceInput {}

impl PieceInput {
    /// Keeps what a later step needs of a record.
    pub fn from_record(record: Record) -> Self {
        let Record { id, start, stdout, heading_bytes, files, folders, .. } = record;
        Self::Earlier(Box::new(Record { id, start, stdout, heading_bytes, files, folders, ..Record::default() }))
    }

    /// Returns a number that changes whenever the input does.
    pub fn version(&self) -> u64 {
        match self {
            Self::Chunk(chunk) => chunk.hash,
            // A piece counts once per start.
            Self::Earlier(record) => hash_value(&(record.id, record.start)),
            Self::Object(version) => hash_value(version),
        }
    }

    /// Returns the heading with which the input begins; empty if it has none.
    pub fn read_heading(&self, data: &dyn Bundles) -> Result<Vec<u8>> {
        let place = match self {
            Self::Chunk(chunk) => Extent { bytes: chunk.heading_bytes, ..Extent::default() },
            Self::Earlier(record) => Extent { bytes: record.heading_bytes, ..record.stdout },
            Self::Object(_) => Extent::default(),
        };
        let mut heading = vec![];
        open_whole(data, place).and_then(|mut reader| reader.read_to_end(&mut heading)).during(READ_INPUT)?;
        Ok(heading)
    }

    /// Writes the input; of several in a batch, `joiner` keeps one heading. Fails if the file of a chunk has changed since it was cut.
    pub fn write(&self, data: &dyn Bundles, joiner: &mut OutputJoiner, output: &mut dyn Write) -> Result<()> {
        let chunk = match self {
            Self::Chunk(chunk) => chunk,
            Self::Object(_) => return Ok(()),
            Self::Earlier(record) => {
                let copied = open_whole(data, joiner.select(record.stdout, record.heading_bytes))
                    .and_then(|reader| copy(reader, output, &mut |_| {}));
                return copied.during(READ_INPUT);
            }
        };
        let mut hash = Xxh3Default::new();
        for (offset, bytes) in [(0, chunk.heading_bytes), (chunk.offset, chunk.bytes)] {
            let reader = data.open_extent(Extent { bundle: 0, offset, bytes }).during(READ_INPUT)?;
            copy(reader.take(bytes), output, &mut |bytes| hash.update(bytes)).during(READ_INPUT)?;
        }
        if hash.digest() != chunk.hash {
            let message = "the file of --chunks has changed since the run began";
            return Err(Error::invalid(message, "run the same command again; finished chunks are kept"));
        }
        Ok(())
    }

    /// Creates a folder with the files of an earlier piece.
    pub fn save_files(&self, data: &dyn Bundles, folder: &Path) -> Result<()> {
        let Self::Earlier(record) = self else { return Ok(()) };
        std::fs::create_dir_all(folder).on_path("create", folder)?;
        let mut saver = Saver::open(folder, false)?;
        for (file, place) in record.list_files() {
            saver.save(&file.path, file.permissions(), Some(place), || open_whole(data, place))?;
        }
        record.folders.iter().try_for_each(|folder| saver.save_folder(&folder.path, folder.mode))?;
        saver.finish().refusals.first().map_or(Ok(()), |refusal| Err(Error::invalid(refusal, "")))
    }
}

fn copy(reader: impl Read, output: &mut dyn Write, inspect: &mut dyn FnMut(&[u8])) -> io::Result<()> {
    let mut reader = BufReader::with_capacity(BUFFER_BYTES, reader);
    loop {
        let bytes = reader.fill_buf()?;
        if bytes.is_empty() {
            return Ok(());
        }
        inspect(bytes);
        output.write_all(bytes)?;
        let length = bytes.len();
        reader.consume(length);
    }
}
