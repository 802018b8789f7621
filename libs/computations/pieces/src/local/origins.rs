//! The file `origins`: the files that the pieces of a run have written, and what they had read by then. Every run of the
//! working folder reads it. A file whose origin is lost counts as the user's own, so this one need not be durable.

use std::{
    collections::HashMap,
    fs::File,
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use super::{LocalRuns, RunFolder, path_sets::NeededSets};
use crate::{
    Fingerprint, IoContext as _, RawText, Result, Start,
    frames::{FrameReader, append_frame},
    observed::{Observation, SetId},
    stored::{Stored, is_default, read_named},
};

const FILE: &str = "origins";
/// Bytes that are read at once for a single origin. Most are shorter.
const ORIGIN_BUFFER_BYTES: usize = 512;

/// The state in which a piece has left a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionKind {
    /// An output.
    Output(Fingerprint),
    /// A file in a cache, or a temporary one. It may have only its stamp.
    Scratch(Fingerprint),
    /// A log or a folder, to which other pieces add. It has only its stamp.
    Shared(Fingerprint),
    /// It has read the file and removed it, as `gzip` and `mv` do.
    Packed,
    /// It has only removed it.
    Removed,
    /// Nothing: it has missed this file, or files in this folder, as another run had made them.
    Wanted,
}

impl VersionKind {
    /// Returns the state in which the piece has left the file.
    pub fn state(self) -> Option<Fingerprint> {
        match self {
            Self::Output(state) | Self::Scratch(state) | Self::Shared(state) => Some(state),
            Self::Packed | Self::Removed | Self::Wanted => None,
        }
    }
}

/// A path as a piece has left it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileVersion {
    /// The path, as records have it.
    pub path: RawText,
    /// Its kind.
    pub kind: VersionKind,
    /// Number of the parts of [`Origin::reads`] that the piece had read when it closed the file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub parts: usize,
    /// The write stamps of the earlier contents from which edits have led to this one, the oldest first.
    #[serde(default, skip_serializing_if = "is_default")]
    pub edited: Vec<u64>,
    /// The names of the runs that have written the file since it was last replaced, in the order of their first writes.
    /// Empty if only one has.
    #[serde(default, skip_serializing_if = "is_default")]
    pub editors: Vec<String>,
    /// False if the file existed before any piece wrote it. Earlier versions of Marea have not stored that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_created: Option<bool>,
    /// True for a cache that its program has collected from many files, and has then written under a lock.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_index: bool,
}

impl FileVersion {
    /// Returns true if a piece has created the file, so that it holds nothing of the user's own.
    pub fn is_created(&self) -> bool {
        self.is_created
            .unwrap_or(matches!(self.kind, VersionKind::Scratch(_)) && self.edited.is_empty())
    }
}

/// One execution of a piece that has written or removed files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Origin {
    /// Start during which it ran.
    pub start: Start,
    /// [`crate::Record::kept_changes`] of its record.
    #[serde(skip_serializing_if = "is_default")]
    pub kept_changes: u32,
    /// Its files.
    pub files: Vec<FileVersion>,
    /// Number of the id of the piece.
    pub piece: u64,
    /// Time of its end, in microseconds since 1970.
    pub ended: u64,
    /// True if it has failed or was stopped.
    #[serde(skip_serializing_if = "is_default")]
    pub has_failed: bool,
    /// [Hash](crate::plan::Basis::settings) of the command and its settings.
    pub settings: u64,
    /// The set with its variables.
    #[serde(skip_serializing_if = "is_default")]
    pub environment: Option<SetId>,
    /// The arguments of `--ignore`.
    #[serde(skip_serializing_if = "is_default")]
    pub ignored: Vec<RawText>,
    /// The files among `reads` that a value of the piece leads to, if it has written the cache of a tool.
    #[serde(skip_serializing_if = "is_default")]
    pub own_files: Vec<RawText>,
    /// The paths that it has read, in parts that end where it has closed a file.
    #[serde(skip_serializing_if = "is_default")]
    pub reads: Vec<Observation>,
}

impl Stored for Origin {}

/// The fields of an [`Origin`] that an index needs.
#[derive(Deserialize)]
pub struct OriginHead {
    /// See [`Origin::start`].
    pub start: Start,
    /// See [`Origin::kept_changes`].
    #[serde(default)]
    pub kept_changes: u32,
    /// See [`Origin::files`].
    pub files: Vec<FileVersion>,
}

impl From<Origin> for OriginHead {
    fn from(
        Origin {
            start,
            kept_changes,
            files,
            ..
        }: Origin,
    ) -> Self {
        Self {
            start,
            kept_changes,
            files,
        }
    }
}

/// The file `origins` of one run.
pub struct OriginLog {
    path: PathBuf,
    /// `None` until the run has an origin.
    file: Option<File>,
    is_writable: bool,
    /// Length of the whole origins in the file.
    length: u64,
}

impl OriginLog {
    /// Visits the origins of a run with their offsets, the oldest first. Stops at one that cannot be read.
    pub fn open(folder: &RunFolder, mut visit: impl FnMut(u64, OriginHead)) -> Self {
        let path = folder.join(FILE);
        let file = File::open(&path).ok();
        let mut length = 0;
        if let Some(mut reader) = file.as_ref().map(FrameReader::new) {
            while let Ok(Some(head)) = reader.read_part::<Origin, _>(read_named) {
                visit(std::mem::replace(&mut length, reader.offset), head);
            }
        }
        Self {
            path,
            file,
            is_writable: false,
            length,
        }
    }

    /// Returns the origin at an offset.
    pub fn read(&self, offset: u64) -> Option<Origin> {
        FrameReader::at(self.file.as_ref()?, offset, ORIGIN_BUFFER_BYTES)
            .read_value()
            .ok()
            .flatten()
    }

    /// Appends an origin, and returns its offset. The caller must have the lock of the run.
    pub fn append(&mut self, origin: &Origin) -> Result<u64> {
        let mut bytes = vec![];
        append_frame(&mut bytes, origin);
        let offset = self.length;
        self.open_writable()
            .and_then(|file| file.write_all_at(&bytes, offset))
            .on_path("write", &self.path)?;
        self.length += bytes.len() as u64;
        Ok(offset)
    }

    fn open_writable(&mut self) -> io::Result<&File> {
        let file = match self.file.take() {
            Some(file) if self.is_writable => file,
            _ => {
                let file = File::options()
                    .read(true)
                    .write(true)
                    .create(true)
                    .truncate(false)
                    .open(&self.path)?;
                file.set_len(self.length).map(|()| file)?
            }
        };
        self.is_writable = true;
        Ok(self.file.insert(file))
    }
}

impl RunFolder {
    /// Returns the other runs of these working folders whose pieces have written files.
    pub fn list_neighbors(&self, working_folders: &[&Path]) -> Vec<RunFolder> {
        let runs = LocalRuns::new(self.locate_state().to_owned());
        let entries = std::fs::read_dir(runs.path().join("runs"))
            .into_iter()
            .flatten()
            .flatten();
        let neighbors = entries
            .map(|entry| RunFolder::new(entry.path()))
            .filter(|run| {
                let key = run.key();
                let name = key.rsplit_once('-').map_or("", |(name, _)| name);
                key != self.key()
                    && working_folders
                        .iter()
                        .any(|folder| runs.locate(folder, name).key() == key)
            });
        neighbors.filter(|run| run.join(FILE).exists()).collect()
    }

    /// Drops the origins whose files all have later ones, and notes the sets that the others need.
    pub(super) fn compact_origins(&self, sets: &mut NeededSets) -> Result<()> {
        let mut latest = HashMap::new();
        let log = OriginLog::open(self, |offset, head| {
            for FileVersion { path, kind, .. } in head.files {
                // Temporary files have new names at each start.
                let is_gone = matches!(kind, VersionKind::Scratch(_))
                    && path.as_path().is_absolute()
                    && !path.as_path().exists();
                latest.insert(
                    (path, kind == VersionKind::Wanted),
                    (!is_gone).then_some(offset),
                );
            }
        });

        let mut offsets: Vec<u64> = latest.into_values().flatten().collect();
        offsets.sort_unstable();
        offsets.dedup();

        let mut kept = vec![];
        for origin in offsets.into_iter().filter_map(|offset| log.read(offset)) {
            origin.reads.iter().for_each(|part| sets.add(part));
            sets.add_environment(origin.environment);
            append_frame(&mut kept, &origin);
        }

        if kept.len() as u64 == log.length {
            Ok(())
        } else {
            self.replace_file(FILE, &kept, true)
        }
    }
}
