//! Reads the result of a run in the order of its pieces, wherever it is stored.

mod logs;
mod table;

use std::io::{self, BufWriter, Read, Write};

use serde::{Deserialize, Serialize};

use crate::{
    Bundles, Conflict, Error, Extent, FileMerger, FileSink, IoContext as _, ListedPiece,
    OutputFolder, Permissions, PieceKind, PieceTail, RawText, Record, Result, ResultFile,
    RunStatus,
    bundle::{OutputJoiner, WholeReader},
    open_whole,
};

pub use self::{
    logs::{LoggedStep, find_piece, read_tail, write_piece_log, write_run_log},
    table::{SortedTable, TableFormat, TableOrder, parse_texts, read_sorted_table, write_table},
};

/// Size of the buffer for an output.
const BUFFER_BYTES: usize = 1 << 16;

const COPY: &str = "copy the result";

/// A piece, and its record if it has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PieceState {
    /// The piece.
    pub listed: ListedPiece,
    /// Its record.
    pub record: Option<Record>,
}

/// Stored pieces and outputs of a run.
pub trait RunData: Bundles {
    /// Returns what the values are; `None` for a start of an earlier version.
    fn kind(&self) -> Option<&PieceKind>;

    /// Returns all pieces in their order.
    fn read_pieces(&self) -> Box<dyn Iterator<Item = Result<PieceState>> + '_>;

    /// Returns the record of `--join`, if it has run.
    fn joined(&self) -> Option<&Record>;

    /// Returns the pieces from this index on.
    fn read_pieces_from(&self, first: u32) -> Box<dyn Iterator<Item = Result<PieceState>> + '_> {
        Box::new(self.read_pieces().skip(first as usize))
    }

    /// Returns what the pieces that run or were interrupted have printed. With an index, the others may be missing.
    fn read_tails(&self, wanted: Option<u32>) -> Result<Vec<PieceTail>>;
}

/// File of a result.
pub struct MergedFile {
    /// Path in the result.
    pub path: RawText,
    /// Position of the piece that wrote it.
    pub index: u32,
    /// Content.
    pub place: Extent,
    /// Permissions.
    pub permissions: Permissions,
    /// Why it does not have the path that its piece gave it.
    pub conflict: Option<Conflict>,
}

impl MergedFile {
    /// Returns it as a status lists it.
    pub fn describe(&self) -> ResultFile {
        ResultFile {
            path: self.path.to_string(),
            bytes: self.place.bytes,
            index: self.index,
            place: self.place,
        }
    }
}

/// Writes bytes of a bundle.
pub fn copy_extent(
    data: &dyn Bundles,
    extent: Extent,
    output: &mut (impl Write + ?Sized),
) -> Result<()> {
    open_whole(data, extent)
        .and_then(|mut reader| io::copy(&mut reader, output))
        .map(drop)
        .during(COPY)
}

/// Visits the records that form the result: that of `--join`, or those of the successful pieces.
fn visit_records(
    data: &dyn RunData,
    mut visit: impl FnMut(u32, &Record) -> Result<()>,
) -> Result<()> {
    if let Some(joined) = data.joined().filter(|joined| joined.is_success()) {
        return visit(0, joined);
    }
    for state in data.read_pieces() {
        let PieceState { listed, record } = state?;
        record
            .filter(Record::is_success)
            .map_or(Ok(()), |record| visit(listed.index, &record))?;
    }
    Ok(())
}

/// Writes the standard output of the result.
pub fn write_output(data: &dyn RunData, output: &mut dyn Write) -> Result<()> {
    let mut output = BufWriter::with_capacity(BUFFER_BYTES, output);
    let mut joiner = OutputJoiner::default();
    visit_records(data, |_, record| {
        copy_extent(data, joiner.select(record), &mut output)
    })?;
    output.flush().during(COPY)
}

/// Writes the part of that output that comes from some pieces. `status` says whether an earlier one has the heading.
pub fn write_output_range(
    data: &dyn RunData,
    status: &RunStatus,
    pieces: std::ops::Range<u32>,
    output: &mut dyn Write,
) -> Result<()> {
    let mut output = BufWriter::with_capacity(BUFFER_BYTES, output);
    let mut joiner = OutputJoiner::default();
    if let Some(first) = status.heading_piece.filter(|first| *first < pieces.start) {
        // The last heading is mostly that of the piece before.
        let last = find_last_heading(data, pieces.start - 1..pieces.start).transpose();
        let last = last
            .or_else(|| find_last_heading(data, first..pieces.start).transpose())
            .transpose()?;
        last.iter().for_each(|record| _ = joiner.select(record));
    }

    for state in data.read_pieces_from(pieces.start).take(pieces.len()) {
        if let Some(record) = state?.record.filter(Record::is_success) {
            copy_extent(data, joiner.select(&record), &mut output)?;
        }
    }
    output.flush().during(COPY)
}

fn find_last_heading(data: &dyn RunData, pieces: std::ops::Range<u32>) -> Result<Option<Record>> {
    let mut states = data.read_pieces_from(pieces.start).take(pieces.len());
    states.try_fold(None, |last, state| {
        Ok(state?
            .record
            .filter(|record| record.is_success() && record.heading_bytes > 0)
            .or(last))
    })
}

/// Visits the files of the result.
pub fn visit_files(
    data: &dyn RunData,
    visit: &mut dyn FnMut(MergedFile) -> Result<()>,
) -> Result<()> {
    let mut merger = FileMerger::default();
    visit_records(data, |index, record| {
        record.list_files().try_for_each(|(file, place)| {
            let (path, conflict) = merger.place(index, &file.path);
            visit(MergedFile {
                path,
                index,
                place,
                permissions: file.permissions(),
                conflict,
            })
        })
    })
}

/// Visits the folders of the result that are empty or have permissions of their own.
fn visit_folders(
    data: &dyn RunData,
    mut visit: impl FnMut(&OutputFolder) -> Result<()>,
) -> Result<()> {
    visit_records(data, |_, record| {
        record.folders.iter().try_for_each(&mut visit)
    })
}

/// Finds a file of the result by its path, as a status shows it. The files in `status` need no search.
pub fn find_file(data: &dyn RunData, status: &RunStatus, path: &str) -> Result<Extent> {
    let mut found = status
        .files
        .iter()
        .find(|file| file.path == path)
        .map(|file| file.place);
    if found.is_none() {
        visit_files(data, &mut |file| {
            found = found.or((file.path.to_string() == path).then_some(file.place));
            Ok(())
        })?;
    }
    found.ok_or_else(|| {
        Error::invalid(
            format!("the result has no file `{}`", RawText::from(path)),
            "",
        )
    })
}

/// Writes the files of the result into a folder or a bucket.
pub fn save_files(data: &dyn RunData, saver: &mut impl FileSink) -> Result<()> {
    visit_files(data, &mut |file| {
        saver.save(&file.path, file.permissions, Some(file.place), || {
            open_whole(data, file.place)
        })
    })?;
    visit_folders(data, |folder| saver.save_folder(&folder.path, folder.mode))
}

/// Writes the files of the result as a tar archive.
pub fn write_archive(data: &dyn RunData, output: &mut dyn Write) -> Result<()> {
    let mut archive = tar::Builder::new(BufWriter::with_capacity(BUFFER_BYTES, output));
    let now = jiff::Timestamp::now().as_second().unsigned_abs();

    visit_files(data, &mut |file| {
        let mut header = tar::Header::new_gnu();
        header.set_size(file.place.bytes);
        header.set_mode(match file.permissions {
            Permissions::Exact(mode) => mode,
            Permissions::Usual { is_executable } => {
                if is_executable {
                    0o755
                } else {
                    0o644
                }
            }
        });
        header.set_mtime(now);
        let content = open_whole(data, file.place).during(COPY)?;
        archive
            .append_data(&mut header, file.path.as_path(), content)
            .during(COPY)
    })?;

    visit_folders(data, |folder| {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Directory);
        header.set_size(0);
        header.set_mode(folder.mode);
        header.set_mtime(now);
        archive
            .append_data(&mut header, folder.path.as_path(), io::empty())
            .during(COPY)
    })?;

    archive
        .into_inner()
        .and_then(|mut output| output.flush())
        .during(COPY)
}

/// Writes the files of an archive from [`write_archive`] into a folder or a bucket.
pub fn save_archive(mut archive: impl Read, saver: &mut impl FileSink) -> Result<()> {
    for entry in tar::Archive::new(&mut archive).entries().during(COPY)? {
        let entry = entry.during(COPY)?;
        let path = RawText(entry.path_bytes().into_owned());
        let bytes = entry.size();
        let mode = entry.header().mode().during(COPY)?;
        if entry.header().entry_type().is_dir() {
            saver.save_folder(&path, mode)?;
        } else {
            saver.save(&path, Permissions::Exact(mode), None, || {
                Ok(WholeReader((Box::new(entry) as Box<dyn Read>).take(bytes)))
            })?;
        }
    }
    // An archive has an end even if its writer has failed. The error follows it.
    io::copy(&mut archive, &mut io::sink())
        .map(drop)
        .during(COPY)
}
