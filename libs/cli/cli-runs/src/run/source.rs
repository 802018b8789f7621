//! Lists the pieces that the options of `run` name.

use std::{
    fs::{self, File},
    io::{self, BufRead as _, BufReader, Read},
    path::{Path, PathBuf},
    sync::mpsc,
};

use cli_base::{failure::Failure, report, text_file::TextFile};
use encoding_rs::{Encoding, UTF_8};
use piece_engine::{
    local::RunInspector,
    sources::{
        FileSearch, FoundFiles, OwnOutputs, list_chunks, list_lines, list_rows, visit_lines,
    },
};
use pieces::{
    IoContext as _, Piece, PieceList, RawText, Source,
    sources::{ChunkRules, NumberRange, Separator},
};
use tempfile::NamedTempFile;

use super::plain_text::PlainText;
use crate::{options::ComputationOptions, runs::open_local_runs};

/// Maximum size of a table that comes from a pipe. It is read twice, so it is copied to a file first.
const MAX_PIPED_BYTES: u64 = 1 << 30;

/// Beginning of a Parquet file, up to the first byte of its first page or of its footer.
const PARQUET_MARK: &[u8] = b"PAR1\x15";

/// Lines of a pipe that are read before a worker takes them.
const LINES_AHEAD: usize = 1_024;

/// The files of a source.
pub enum OpenSource<'o> {
    Each(FoundFiles),
    Lines(&'o Path, Separator),
    /// The file as the user named it, and its text in UTF-8.
    Rows(&'o Path, NamedTempFile),
    Range(NumberRange),
    /// The file as the user named it, and its text.
    Chunks(&'o Path, PlainText, ChunkRules),
    /// The pieces come from a command, from another run, from a bucket, or from the grid alone.
    Other,
}

impl<'o> OpenSource<'o> {
    /// Finds the files, or decodes the table. There may be at most `max_files` files.
    pub fn open(
        source: &Source,
        options: &'o ComputationOptions,
        max_files: u32,
    ) -> Result<Self, Failure> {
        let pieces = &options.pieces;
        let list = pieces
            .lines
            .as_deref()
            .or(pieces.rows.as_deref())
            .or(pieces.chunks.as_deref())
            .unwrap_or(Path::new("-"));

        Ok(match source {
            Source::Files => Self::Each(find_files("--each", &pieces.each, options, max_files)?),
            Source::Lines(separator) => Self::Lines(list, *separator),
            Source::Rows => {
                Self::Rows(list, decode_text(list, open_input(list)?, pieces.encoding)?)
            }
            Source::Range(range) => Self::Range(*range),
            Source::Chunks(rules) => Self::Chunks(
                list,
                PlainText::open(list, open_input(list)?, &name_input(list))?,
                *rules,
            ),
            Source::Split(..) | Source::Earlier(_) | Source::Objects(_) | Source::Grid => {
                Self::Other
            }
        })
    }

    /// Lists at most `limit` pieces, without the grid; `None` for [`OpenSource::Other`].
    pub fn list(
        &self,
        encoding: Option<&'static Encoding>,
        limit: u32,
    ) -> Result<Option<PieceList>, Failure> {
        let reopen = |copy: &NamedTempFile| {
            copy.reopen()
                .map(BufReader::new)
                .during("read a temporary file")
        };

        let (list, name) = match self {
            Self::Other => return Ok(None),
            Self::Chunks(path, text, rules) => (
                list_chunks(&text.file, *rules, &name_input(path), limit)?,
                name_input(path),
            ),
            Self::Each(files) => return Ok(Some(files.list(limit)?)),
            Self::Range(range) => return Ok(Some(range.list(limit)?)),
            Self::Rows(path, copy) => (
                list_rows(reopen(copy)?, &name_input(path), limit)?,
                name_input(path),
            ),
            Self::Lines(path, separator) => {
                let mut reader = BufReader::new(open_input(path)?);
                let name = name_input(path);
                refuse_parquet(reader.fill_buf().on_path("read", path)?, path)?;
                let marked = Encoding::for_bom(reader.fill_buf().on_path("read", path)?)
                    .map(|(encoding, _)| encoding);

                // Otherwise the bytes stay as they are, because they may be names of files.
                let list = if marked
                    .or(encoding)
                    .is_some_and(|encoding| encoding != UTF_8)
                {
                    let decoded = decode_text(path, reader, encoding)?;
                    list_lines(reopen(&decoded)?, *separator, &name, limit)?
                } else {
                    list_lines(reader, *separator, &name, limit)?
                };
                (list, name)
            }
        };

        refuse_empty(list, &name).map(Some)
    }
}

/// Reads the lines of standard input on a thread of its own, as fast as they are taken.
pub fn read_lines_meanwhile(separator: Separator) -> mpsc::Receiver<pieces::Result<Piece>> {
    let (sender, lines) = mpsc::sync_channel(LINES_AHEAD);
    std::thread::spawn(move || {
        if let Err(error) = visit_lines(
            io::stdin().lock(),
            separator,
            &name_input(Path::new("-")),
            |piece| {
                sender
                    .send(Ok(piece))
                    .map_err(|_| pieces::Error::invalid("the run has ended", ""))
            },
        ) {
            // Without a receiver, the run has ended for another reason.
            let _ = sender.send(Err(error));
        }
    });
    lines
}

/// Fails if a list has no piece. `name` says where it comes from.
pub fn refuse_empty(list: PieceList, name: &str) -> Result<PieceList, Failure> {
    if list.count() == 0 {
        Err(Failure::usage(format!(
            "{name} has no pieces, so there is nothing to run"
        )))
    } else {
        Ok(list)
    }
}

fn name_input(path: &Path) -> String {
    if path == Path::new("-") {
        "the standard input".to_owned()
    } else {
        RawText::from(path).to_string()
    }
}

fn open_input(path: &Path) -> Result<Box<dyn Read>, Failure> {
    if path == Path::new("-") {
        return Ok(Box::new(io::stdin()));
    }
    let file = File::open(path).and_then(|file| {
        if path.is_dir() {
            Err(io::ErrorKind::IsADirectory.into())
        } else {
            Ok(file)
        }
    });
    Ok(Box::new(file.map_err(|error| {
        Failure::usage(format!("cannot read {}: {error}", name_input(path)))
    })?))
}

fn refuse_parquet(beginning: &[u8], path: &Path) -> Result<(), Failure> {
    if !beginning.starts_with(PARQUET_MARK) {
        return Ok(());
    }
    let file = serde_json::json!(if path == Path::new("-") {
        "FILE".to_owned()
    } else {
        name_input(path)
    });
    Err(Failure::usage(format!(
        "{} is a Parquet file, which `marea run` does not read",
        name_input(path)
    ))
    .hint(format_args!(
        "pass its rows from Python: marea.run(COMMAND, name=NAME, rows=pandas.read_parquet({file}))"
    )))
}

/// Returns a temporary file with the text of a file in UTF-8. `content` is read if the file is a pipe.
fn decode_text(
    path: &Path,
    content: impl Read,
    encoding: Option<&'static Encoding>,
) -> Result<NamedTempFile, Failure> {
    let copy = |mut from: &mut dyn Read| {
        let copied =
            NamedTempFile::new().and_then(|mut file| Ok((io::copy(&mut from, &mut file)?, file)));
        copied.during(&format!("copy {} to a temporary file", name_input(path)))
    };

    let piped = if path.is_file() {
        None
    } else {
        Some(copy(&mut content.take(MAX_PIPED_BYTES + 1))?)
    };

    if piped
        .as_ref()
        .is_some_and(|(bytes, _)| *bytes > MAX_PIPED_BYTES)
    {
        return Err(Failure::usage(format!(
            "{} has more than 1 GiB; save it as a file",
            name_input(path)
        )));
    }

    let file = piped.as_ref().map_or(path, |(_, file)| file.path());
    let mut beginning = vec![];
    File::open(file)
        .and_then(|file| {
            file.take(PARQUET_MARK.len() as u64)
                .read_to_end(&mut beginning)
        })
        .on_path("read", path)?;
    refuse_parquet(&beginning, path)?;

    let text = TextFile::examine(file, encoding, "run")?;
    Ok(copy(&mut text.open().on_path("read", path)?)?.1)
}

/// Returns where this command writes: its redirected output, the state folder and the folder of `--save`.
pub fn find_own_outputs(options: &ComputationOptions) -> OwnOutputs {
    let runs = open_local_runs().ok();
    OwnOutputs::find(
        runs.iter()
            .map(|runs| runs.path())
            .chain(options.pieces.saving.save.as_deref()),
    )
}

/// Finds the files of an option, without those that this run has saved or will save.
pub fn find_files(
    option: &str,
    paths: &[PathBuf],
    options: &ComputationOptions,
    limit: u32,
) -> Result<FoundFiles, Failure> {
    let runs = open_local_runs().ok();
    let here = fs::canonicalize(".").during("read the working folder")?;
    let save = options
        .pieces
        .saving
        .save
        .as_ref()
        .and_then(|folder| fs::canonicalize(folder).ok());

    let named: Vec<PathBuf> = paths
        .iter()
        .filter(|path| path.is_dir())
        .filter_map(|path| fs::canonicalize(path).ok())
        .collect();
    if save.as_ref().is_some_and(|save| named.contains(save)) {
        return Err(Failure::usage(format!(
            "--save names a folder of {option}, so the results would become inputs"
        ))
        .hint("save them in a folder of their own"));
    }

    let is_skipped = |folder: &Path| {
        let is_saved = save.as_deref() == Some(folder)
            || runs
                .as_ref()
                .is_some_and(|runs| runs.holds_outputs(options.name.as_str(), folder));
        // The user wants the files of a folder that is named, and `--save .` leaves nothing else.
        let is_wanted =
            here.starts_with(folder) || named.iter().any(|named| named.starts_with(folder));
        is_saved && !is_wanted
    };

    let own = find_own_outputs(options);
    let is_local_list = option == "--each" && options.image.is_none();
    let folder = if is_local_list {
        runs.as_ref()
            .map(|runs| runs.locate(&here, options.name.as_str()))
    } else {
        None
    };

    // A run that cannot be read has no earlier pieces, and its start reports why.
    let earlier = folder.filter(|folder| !folder.list_neighbors(&[&here]).is_empty());
    let removed = earlier.and_then(|folder| {
        RunInspector::open(&folder, own.clone(), &[])
            .ok()?
            .find_removed_files()
            .ok()
    });

    let found = FileSearch {
        option,
        limit,
        is_skipped: &is_skipped,
        own: &own,
        removed: &removed.unwrap_or_default(),
    }
    .find(paths)?;

    found
        .describe_left_out()
        .for_each(|text| report!("{option}: {text}"));
    Ok(found)
}
