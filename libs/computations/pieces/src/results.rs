//! Reads the result of a run in the order of its pieces, wherever it is stored.

use std::{
    io::{self, BufWriter, Read, Write},
    path::Path,
};

use serde::{Deserialize, Serialize};

use crate::{
    BundleWriter, Conflict, Ending, Error, Executor, Extent, FileMerger, Folders, IoContext as _, Job, ListedPiece,
    OutputFolder, Permissions, RawText, Record, Result, RunStatus, Saver, Step, Template,
    format::{format_bytes, format_count, format_seconds},
    remove_folder,
};

/// Shown end of the standard output in the log of a piece.
const LOGGED_STDOUT_BYTES: u64 = 64 << 10;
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

/// A piece or the command of `--join`, for its log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoggedStep {
    /// A piece.
    Piece(PieceState),
    /// The record of `--join`.
    Join(Record),
}

impl LoggedStep {
    fn record(&self) -> Option<&Record> {
        match self {
            Self::Piece(state) => state.record.as_ref(),
            Self::Join(record) => Some(record),
        }
    }
}

/// Stored pieces and outputs of a run.
pub trait RunData: Sync {
    /// Returns all pieces in their order.
    fn read_pieces(&self) -> Box<dyn Iterator<Item = Result<PieceState>> + '_>;

    /// Returns the record of `--join`, if it has run.
    fn joined(&self) -> Option<&Record>;

    /// Opens bytes of a bundle. The reader may end early if the bundle is damaged.
    fn open_extent(&self, extent: Extent) -> io::Result<Box<dyn Read + '_>>;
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

/// Reads exactly this many bytes, or fails.
struct WholeReader<'r>(io::Take<Box<dyn Read + 'r>>);

impl Read for WholeReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.0.read(buffer)? {
            0 if self.0.limit() > 0 && !buffer.is_empty() => {
                Err(io::Error::other("a stored output is incomplete; run the command with --again"))
            }
            read => Ok(read),
        }
    }
}

/// Opens bytes of a bundle. The reader fails if some are missing.
pub fn open_whole(data: &dyn RunData, extent: Extent) -> io::Result<impl Read + '_> {
    let reader = if extent.bytes == 0 { Box::new(io::empty()) } else { data.open_extent(extent)? };
    Ok(WholeReader(reader.take(extent.bytes)))
}

/// Writes bytes of a bundle.
pub fn copy_extent(data: &dyn RunData, extent: Extent, output: &mut (impl Write + ?Sized)) -> Result<()> {
    open_whole(data, extent).and_then(|mut reader| io::copy(&mut reader, output)).map(drop).during(COPY)
}

/// Visits the records that form the result: that of `--join`, or those of the successful pieces.
fn visit_records(data: &dyn RunData, mut visit: impl FnMut(u32, &Record) -> Result<()>) -> Result<()> {
    if let Some(joined) = data.joined().filter(|joined| joined.is_success()) {
        return visit(0, joined);
    }
    for state in data.read_pieces() {
        let PieceState { listed, record } = state?;
        record.filter(Record::is_success).map_or(Ok(()), |record| visit(listed.index, &record))?;
    }
    Ok(())
}

/// Writes the standard output of the result.
pub fn write_output(data: &dyn RunData, output: &mut dyn Write) -> Result<()> {
    let mut output = BufWriter::with_capacity(BUFFER_BYTES, output);
    visit_records(data, |_, record| copy_extent(data, record.stdout, &mut output))?;
    output.flush().during(COPY)
}

/// Visits the files of the result.
pub fn visit_files(data: &dyn RunData, visit: &mut dyn FnMut(MergedFile) -> Result<()>) -> Result<()> {
    let mut merger = FileMerger::default();
    visit_records(data, |index, record| {
        record.list_files().try_for_each(|(file, place)| {
            let (path, conflict) = merger.place(index, &file.path);
            let permissions =
                file.mode.map_or(Permissions::Usual { is_executable: file.executable }, Permissions::Exact);
            visit(MergedFile { path, index, place, permissions, conflict })
        })
    })
}

/// Visits the folders of the result that are empty or have permissions of their own.
fn visit_folders(data: &dyn RunData, mut visit: impl FnMut(&OutputFolder) -> Result<()>) -> Result<()> {
    visit_records(data, |_, record| record.folders.iter().try_for_each(&mut visit))
}

/// Finds a file of the result by its path, as a status shows it. The files in `status` need no search.
pub fn find_file(data: &dyn RunData, status: &RunStatus, path: &str) -> Result<Extent> {
    let mut found = status.files.iter().find(|file| file.path == path).map(|file| file.place);
    if found.is_none() {
        visit_files(data, &mut |file| {
            found = found.or((file.path.to_string() == path).then_some(file.place));
            Ok(())
        })?;
    }
    found.ok_or_else(|| Error::invalid(format!("the result has no file `{}`", RawText::from(path)), ""))
}

/// Writes the files of the result into a folder.
pub fn save_files(data: &dyn RunData, saver: &mut Saver) -> Result<()> {
    visit_files(data, &mut |file| {
        saver.save(&file.path, file.permissions, Some(file.place), || open_whole(data, file.place))
    })?;
    visit_folders(data, |folder| saver.save_folder(&folder.path, folder.mode))
}

/// Runs the command of `--join` with the outputs of the pieces. Its folders are created below `scratch`. Returns `None`
/// if the executor was stopped.
pub fn run_join(
    executor: &Executor,
    template: &Template,
    data: &dyn RunData,
    scratch: &Path,
    bundle: &mut BundleWriter,
) -> Result<Option<Record>> {
    let (out, results) = (scratch.join("joined"), scratch.join("results"));
    if template.uses_results() {
        remove_folder(&results);
        let mut saver = Saver::open(&results, false)?;
        save_files(data, &mut saver)?;
        if let Some(refusal) = saver.finish().refusals.first() {
            remove_folder(&results);
            let reason = refusal.replacen(&RawText::from(&*results).to_string(), "{results}", 1);
            let reason = format!(
                "it would miss a file: {}; give each piece its own names",
                reason.split(';').next().unwrap_or_default()
            );
            return Ok(Some(Record { ending: Ending::Other(reason), stdout: bundle.end(), ..Record::default() }));
        }
    }
    let input = |pipe: &mut dyn Write| write_output(data, pipe);
    let job = Job { input: Some(&input), ..Job::once(template, Folders { out: &out, results: &results }) };
    let record = executor.run(job, bundle);
    remove_folder(&results);
    record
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
        archive.append_data(&mut header, file.path.as_path(), content).during(COPY)
    })?;
    visit_folders(data, |folder| {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(tar::EntryType::Directory);
        header.set_size(0);
        header.set_mode(folder.mode);
        header.set_mtime(now);
        archive.append_data(&mut header, folder.path.as_path(), io::empty()).during(COPY)
    })?;
    archive.into_inner().and_then(|mut output| output.flush()).during(COPY)
}

/// Writes the files of an archive from [`write_archive`] into a folder.
pub fn save_archive(mut archive: impl Read, saver: &mut Saver) -> Result<()> {
    for entry in tar::Archive::new(&mut archive).entries().during(COPY)? {
        let entry = entry.during(COPY)?;
        let (path, bytes) = (RawText(entry.path_bytes().into_owned()), entry.size());
        let mode = entry.header().mode().during(COPY)?;
        if entry.header().entry_type().is_dir() {
            saver.save_folder(&path, mode)?;
        } else {
            let open = || Ok(WholeReader((Box::new(entry) as Box<dyn Read>).take(bytes)));
            saver.save(&path, Permissions::Exact(mode), None, open)?;
        }
    }
    // An archive has an end even if its writer has failed. The error follows it.
    io::copy(&mut archive, &mut io::sink()).map(drop).during(COPY)
}

/// Finds a piece by its value, else by its file name, else by its position. `#3` is always a position.
pub fn find_piece(data: &dyn RunData, wanted: &str) -> Result<LoggedStep> {
    let position: Option<u32> = wanted.strip_prefix('#').unwrap_or(wanted).parse().ok();
    let (mut by_name, mut by_position) = (None, None);
    for state in data.read_pieces() {
        let state = state?;
        let (piece, path) = (&state.listed.piece, state.listed.piece.value().as_path());
        if path == Path::new(wanted.strip_prefix("./").unwrap_or(wanted))
            || [piece.label(), piece.label().replace(", ", ",")].iter().any(|label| label == wanted)
        {
            return Ok(LoggedStep::Piece(state));
        } else if by_name.is_none() && path.file_name().is_some_and(|name| name == wanted) {
            by_name = Some(state);
        } else if position == Some(state.listed.index) {
            by_position = Some(state);
        }
    }
    let joined = data.joined().filter(|_| wanted.trim_start_matches('-') == "join").cloned().map(LoggedStep::Join);
    by_name.or(by_position).map(LoggedStep::Piece).or(joined).ok_or_else(|| {
        let hint = "expected its value, such as the path of a file, or its position from 0, such as #3";
        Error::invalid(format!("the run has no piece `{}`", RawText::from(wanted)), hint)
    })
}

/// Writes how a piece ended, its standard error, and the end of its standard output.
pub fn write_piece_log(data: &dyn RunData, state: &LoggedStep, output: &mut dyn Write) -> Result<()> {
    writeln!(output, "{}", describe_piece(state)).during(COPY)?;
    let Some(record) = state.record() else { return Ok(()) };
    let skipped = record.stdout.bytes.saturating_sub(LOGGED_STDOUT_BYTES);
    let stdout =
        Extent { offset: record.stdout.offset + skipped, bytes: record.stdout.bytes - skipped, ..record.stdout };
    let stdout_title = if skipped > 0 { "end of standard output" } else { "standard output" };
    for (title, extent) in [("standard error", record.stderr()), (stdout_title, stdout)] {
        if extent.bytes > 0 {
            writeln!(output, "--- {title}").during(COPY)?;
            write_lines(data, extent, output)?;
        }
    }
    Ok(())
}

/// Writes the standard error of all pieces that have failed or have written any.
pub fn write_run_log(data: &dyn RunData, output: &mut dyn Write) -> Result<()> {
    let mut output = BufWriter::with_capacity(BUFFER_BYTES, output);
    let pieces = data.read_pieces().map(|state| state.map(LoggedStep::Piece));
    for state in pieces.chain(data.joined().cloned().map(LoggedStep::Join).map(Ok)) {
        let state = state?;
        if let Some(record) = state.record().filter(|record| !record.is_success() || record.stderr_bytes > 0) {
            writeln!(output, "--- {}", describe_piece(&state)).during(COPY)?;
            write_lines(data, record.stderr(), &mut output)?;
        }
    }
    output.flush().during(COPY)
}

/// Writes a short text, and ends its last line.
fn write_lines(data: &dyn RunData, extent: Extent, output: &mut dyn Write) -> Result<()> {
    let mut last = vec![];
    let before_last = extent.bytes.saturating_sub(1);
    let mut reader = open_whole(data, extent).during(COPY)?;
    io::copy(&mut (&mut reader).take(before_last), output).and_then(|_| reader.read_to_end(&mut last)).during(COPY)?;
    last.extend(last.first().filter(|byte| **byte != b'\n').map(|_| b'\n'));
    output.write_all(&last).during(COPY)
}

fn describe_piece(step: &LoggedStep) -> String {
    let name = match step {
        LoggedStep::Join(_) => Step::Join.to_string(),
        LoggedStep::Piece(PieceState { listed, .. }) => {
            format!("{} ({})", Step::Piece(listed.index), listed.piece.label())
        }
    };
    let Some(record) = step.record() else { return format!("{name}: not finished") };
    let (time, memory) = (format_seconds(record.micros as f64 / 1e6), format_bytes(record.memory_kib << 10));
    format!("{name}: {}; {time}, at most {memory}, {}", record.ending, format_count(record.attempts, "attempt"))
}
