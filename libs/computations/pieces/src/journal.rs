//! The records of a run, in the order in which its pieces ended.

mod head;
#[cfg(test)]
mod tests;

use std::{cmp::Reverse, collections::HashSet, fs::File, io, os::unix::fs::FileExt as _};

use self::head::RecordHead;
use crate::{
    IoContext as _, ListedPiece, PieceId, Record,
    frames::{FrameReader, append_frame},
    plan::{EditionId, History},
};

/// Bytes that are read at once for a single record. Most records are shorter.
const RECORD_BUFFER_BYTES: usize = 512;

/// Number of records that are written at once.
const GROUP_RECORDS: usize = 256;

/// Appends records to a file.
pub struct Journal {
    file: File,
    length: u64,
    buffer: Vec<u8>,
}

impl Journal {
    /// Continues the file of an index, without the end that a crash may have cut off.
    pub fn resume(index: &JournalIndex) -> io::Result<Self> {
        index.file.set_len(index.length)?;
        Ok(Self {
            file: index.file.try_clone()?,
            length: index.length,
            buffer: vec![],
        })
    }

    /// Appends records. After an error, the next call overwrites the incomplete records.
    pub fn append<'r>(&mut self, records: impl IntoIterator<Item = &'r Record>) -> io::Result<()> {
        self.buffer.clear();
        records
            .into_iter()
            .for_each(|record| append_frame(&mut self.buffer, record));
        self.file.write_all_at(&self.buffer, self.length)?;
        self.length += self.buffer.len() as u64;
        Ok(())
    }

    /// Appends any number of records, a few at a time.
    pub fn append_all(
        &mut self,
        mut records: impl Iterator<Item = io::Result<Record>>,
    ) -> io::Result<()> {
        loop {
            let group = records
                .by_ref()
                .take(GROUP_RECORDS)
                .collect::<io::Result<Vec<_>>>()?;
            if group.is_empty() {
                return Ok(());
            }
            self.append(&group)?;
        }
    }

    /// Makes the records durable.
    pub fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }
}

/// Place of a record.
struct IndexEntry {
    id: PieceId,
    offset: u64,
    edition: EditionId,
    is_success: bool,
}

/// Finds the records that count: in each edition, the newest one of a piece and its newest successful one. Needs 32
/// bytes of memory per record.
pub struct JournalIndex {
    file: File,
    length: u64,
    /// Sorted by id and edition, the newest first.
    entries: Vec<IndexEntry>,
    /// Number of records that a newer one has replaced.
    replaced: usize,
}

impl JournalIndex {
    /// Reads a journal up to its end, or to a record that a crash has cut off.
    pub fn read(file: File) -> io::Result<Self> {
        let mut reader = FrameReader::new(&file);
        let mut entries = vec![];
        let mut length = 0;
        while let Some(RecordHead {
            id,
            edition,
            is_success,
        }) = reader.read_part::<Record, _>(RecordHead::read)?
        {
            entries.push(IndexEntry {
                id,
                offset: length,
                edition,
                is_success,
            });
            length = reader.offset;
        }

        entries.sort_unstable_by_key(|entry| {
            (
                u128::from_be_bytes(entry.id.0),
                entry.edition,
                Reverse(entry.offset),
            )
        });

        let all = entries.len();
        entries.dedup_by(|older, newer| {
            (older.id, older.edition) == (newer.id, newer.edition)
                && (newer.is_success || !older.is_success)
        });

        Ok(Self {
            file,
            length,
            replaced: all - entries.len(),
            entries,
        })
    }

    fn select_entries(&self, id: PieceId) -> impl Iterator<Item = &IndexEntry> {
        let number = u128::from_be_bytes(id.0);
        let is_before = |entry: &IndexEntry| u128::from_be_bytes(entry.id.0) < number;
        // Ids are hashes, so their place can be guessed. That saves most of the cache misses of a search.
        let count = self.entries.len();
        let guess = (((number >> 64) * count as u128) >> 64) as usize;
        let mut window = guess.saturating_sub(count.isqrt())..(guess + count.isqrt()).min(count);
        if !self.entries[..window.start].last().is_none_or(is_before)
            || self.entries.get(window.end).is_some_and(is_before)
        {
            window = 0..count;
        }
        let first = window.start + self.entries[window].partition_point(is_before);
        self.entries[first..]
            .iter()
            .take_while(move |entry| entry.id == id)
    }

    fn read_record(&self, entry: &IndexEntry) -> io::Result<Record> {
        let record = FrameReader::at(&self.file, entry.offset, RECORD_BUFFER_BYTES).read_value()?;
        record.ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }

    /// Returns the records of a piece in all editions, the newest first.
    pub fn find_all(&self, id: PieceId) -> io::Result<Vec<Record>> {
        let mut entries: Vec<&IndexEntry> = self.select_entries(id).collect();
        entries.sort_unstable_by_key(|entry| Reverse(entry.offset));
        entries
            .into_iter()
            .map(|entry| self.read_record(entry))
            .collect()
    }

    /// Returns a piece with its records, for the planner.
    pub fn add_records(&self, listed: ListedPiece) -> crate::Result<(ListedPiece, Vec<Record>)> {
        let records = self.find_all(listed.id).during("read the journal")?;
        Ok((listed, records))
    }

    /// Returns the newest record of a piece in an edition; with `must_succeed`, the newest successful one.
    pub(crate) fn find(
        &self,
        id: PieceId,
        edition: EditionId,
        must_succeed: bool,
    ) -> io::Result<Option<Record>> {
        let entry = self
            .select_entries(id)
            .find(|entry| entry.edition == edition && (entry.is_success || !must_succeed));
        entry.map(|entry| self.read_record(entry)).transpose()
    }

    /// Returns the editions in which a piece has succeeded.
    pub fn list_editions(&self) -> HashSet<EditionId> {
        self.entries
            .iter()
            .filter(|entry| entry.is_success)
            .map(|entry| entry.edition)
            .collect()
    }

    /// Returns true if most records are replaced by newer ones, or the history has dropped an edition.
    pub fn needs_compaction(&self, history: &History) -> bool {
        self.replaced >= self.entries.len().max(1)
            || self
                .entries
                .iter()
                .any(|entry| !history.keeps(entry.edition))
    }

    /// Returns the records of the editions that the history keeps. Of two records of a piece, the older comes first.
    pub fn read_kept<'i>(
        &'i self,
        history: &'i History,
    ) -> impl Iterator<Item = io::Result<Record>> + 'i {
        self.entries
            .chunk_by(|a, b| a.id == b.id)
            .flat_map(|entries| {
                let mut kept: Vec<&IndexEntry> = entries
                    .iter()
                    .filter(|entry| history.keeps(entry.edition))
                    .collect();
                kept.sort_unstable_by_key(|entry| entry.offset);
                kept.into_iter().map(|entry| self.read_record(entry))
            })
    }
}
