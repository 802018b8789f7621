//! What a piece reads besides its values: a chunk of a file, an object, or results of an earlier run.

use std::{
    io::{self, BufRead as _, BufReader, Read, Write},
    path::Path,
};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3Default;

use crate::{
    Error, Extent, FileMerger, FileSink as _, IoContext as _, ObjectVersion, Record, Result, Saver,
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
    /// The results of the earlier pieces with one value of `--group-by`.
    Group(Vec<Record>),
}

impl Stored for PieceInput {}

impl PieceInput {
    /// Keeps what a later step needs of a record.
    pub fn shorten_record(record: Record) -> Record {
        let Record {
            id,
            start,
            content,
            stdout,
            heading_bytes,
            heading_hash,
            files,
            folders,
            ..
        } = record;

        Record {
            id,
            start,
            content,
            stdout,
            heading_bytes,
            heading_hash,
            files,
            folders,
            ..Record::default()
        }
    }

    /// Returns the results of the earlier run.
    pub fn list_records(&self) -> &[Record] {
        match self {
            Self::Earlier(record) => std::slice::from_ref(record),
            Self::Group(records) => records,
            Self::Chunk(_) | Self::Object(_) => &[],
        }
    }

    /// Returns a number that changes whenever the input does.
    pub fn version(&self) -> u64 {
        match self {
            Self::Chunk(chunk) => chunk.hash,
            Self::Earlier(record) => hash_value(&record.identify_result()),
            Self::Object(version) => hash_value(version),
            Self::Group(records) => {
                hash_value(&Vec::from_iter(records.iter().map(Record::identify_result)))
            }
        }
    }

    /// Returns the heading with which the input begins; empty if it has none.
    pub fn read_heading(&self, data: &dyn Bundles) -> Result<Vec<u8>> {
        let place = match self {
            Self::Chunk(chunk) => Extent {
                bytes: chunk.heading_bytes,
                ..Extent::default()
            },
            _ => {
                let first = self
                    .list_records()
                    .iter()
                    .find(|record| record.heading_bytes > 0);
                first
                    .map(|record| Extent {
                        bytes: record.heading_bytes,
                        ..record.stdout
                    })
                    .unwrap_or_default()
            }
        };

        let mut heading = vec![];
        open_whole(data, place)
            .and_then(|mut reader| reader.read_to_end(&mut heading))
            .during(READ_INPUT)?;
        Ok(heading)
    }

    /// Writes the input; of several in a batch, `joiner` keeps one heading. Fails if the file of a chunk has changed since it was cut.
    pub fn write(
        &self,
        data: &dyn Bundles,
        joiner: &mut OutputJoiner,
        output: &mut dyn Write,
    ) -> Result<()> {
        let Self::Chunk(chunk) = self else {
            return self
                .list_records()
                .iter()
                .try_for_each(|record| {
                    copy(
                        open_whole(data, joiner.select(record))?,
                        output,
                        &mut |_| {},
                    )
                })
                .during(READ_INPUT);
        };

        let mut hash = Xxh3Default::new();
        for (offset, bytes) in [(0, chunk.heading_bytes), (chunk.offset, chunk.bytes)] {
            let reader = data
                .open_extent(Extent {
                    bundle: 0,
                    offset,
                    bytes,
                })
                .during(READ_INPUT)?;
            copy(reader.take(bytes), output, &mut |bytes| hash.update(bytes)).during(READ_INPUT)?;
        }

        if hash.digest() != chunk.hash {
            let message = "the file of --chunks has changed since the run began";
            return Err(Error::invalid(
                message,
                "run the same command again; finished chunks are kept",
            ));
        }
        Ok(())
    }

    /// Creates a folder with the files of the earlier pieces. Within a group, a name that is taken gets the position of
    /// its piece.
    pub fn save_files(&self, data: &dyn Bundles, folder: &Path) -> Result<()> {
        if self.list_records().is_empty() {
            return Ok(());
        }

        std::fs::create_dir_all(folder).on_path("create", folder)?;
        let mut saver = Saver::open(folder, false)?;
        let mut merger = FileMerger::default();

        for (position, record) in (0..).zip(self.list_records()) {
            for (file, place) in record.list_files() {
                let (path, _) = merger.place(position, &file.path);
                saver.save(&path, file.permissions(), Some(place), || {
                    open_whole(data, place)
                })?;
            }
        }

        let mut folders = self
            .list_records()
            .iter()
            .flat_map(|record| &record.folders);
        folders.try_for_each(|folder| saver.save_folder(&folder.path, folder.mode))?;

        saver
            .finish()
            .refusals
            .first()
            .map_or(Ok(()), |refusal| Err(Error::invalid(refusal, "")))
    }
}

fn copy(
    reader: impl Read,
    output: &mut dyn Write,
    inspect: &mut dyn FnMut(&[u8]),
) -> io::Result<()> {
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
