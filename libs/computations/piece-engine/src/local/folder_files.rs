//! Remembers the files of the working folder, because an unobserved piece may have read any of them.
//!
//! A change during a start counts as the work of its pieces. A change between two starts is an *edit*, which outdates the
//! unobserved results that began after the file was created.

use std::{collections::BTreeMap, fs::Metadata, path::Path, time::UNIX_EPOCH};

use pieces::{
    Fingerprint, RawText, Record, Start,
    format::format_count,
    pattern::{PathPattern, is_pattern},
    plan::{Cause, CauseKind},
    template::names::remove_dots,
};
use serde::{Deserialize, Serialize};
use walkdir::{DirEntry, WalkDir};

use crate::{
    follow::fingerprint::{describe_attributes, read_change_time, read_file},
    observe::is_incidental_entry,
    sources::OwnOutputs,
};

/// Maximum number of files. In a larger folder, no unobserved result is reused.
const MAX_FILES: usize = 200_000;
/// The files nearest to the working folder are compared by content, up to these limits. For the others, a new
/// modification time is an edit.
const MAX_READ_FILES: usize = 2_000;
const MAX_READ_BYTES: u64 = 256 << 10;

#[derive(Debug, Clone, Serialize, Deserialize)]
struct FolderFile {
    /// A time at which it existed, in milliseconds since 1970.
    created: Start,
    state: Fingerprint,
}

/// A change of a known file.
pub(super) struct FileChange {
    created: Start,
    /// In microseconds since 1970; the maximum for a deletion, whose time is not known.
    pub time: u64,
}

/// What a run with unobserved pieces remembers of its working folder.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct FolderFiles {
    files: BTreeMap<RawText, FolderFile>,
    /// For each edited or deleted file, when it was created, and the latest start that has found an edit.
    edits: BTreeMap<RawText, (Start, Start)>,
    #[serde(skip)]
    is_too_large: bool,
}

/// The edits that count at one start.
#[derive(Default)]
pub(super) struct FolderEdits {
    /// For each start that has found edits, the oldest of these files with the time of its creation.
    periods: BTreeMap<Start, (Start, RawText)>,
    is_too_large: bool,
}

impl FolderFiles {
    /// Reads the folder, without the paths that `is_exempt` accepts. Returns the known files that differ.
    pub fn update(
        &mut self,
        own: &OwnOutputs,
        is_exempt: &dyn Fn(&Path) -> bool,
    ) -> BTreeMap<RawText, FileChange> {
        let mut found = list_files(own, is_exempt);
        self.is_too_large = found.len() > MAX_FILES;
        if self.is_too_large {
            return BTreeMap::new();
        }

        found.sort_by_key(|(path, _)| path.as_path().components().count());
        let mut earlier = std::mem::take(&mut self.files);
        let mut changed = BTreeMap::new();
        for (position, (path, about)) in found.into_iter().enumerate() {
            let known = earlier.remove(&path);
            let file = read_state(&path, &about, known.as_ref(), position < MAX_READ_FILES);
            if known.is_some_and(|known| known.state.identify() != file.state.identify()) {
                let time = read_change_time((&about).into());
                changed.insert(
                    path.clone(),
                    FileChange {
                        created: file.created,
                        time,
                    },
                );
            }
            self.files.insert(path, file);
        }

        for (path, file) in earlier {
            if path.as_path().exists() {
                // It is exempt only at this start.
                self.files.insert(path, file);
            } else {
                changed.insert(
                    path,
                    FileChange {
                        created: file.created,
                        time: u64::MAX,
                    },
                );
            }
        }
        changed
    }

    /// Notes changes as edits that a start has found.
    pub fn add_edits(&mut self, changed: BTreeMap<RawText, FileChange>, start: Start) {
        self.edits.extend(
            changed
                .into_iter()
                .map(|(path, change)| (path, (change.created, start))),
        );
    }

    pub fn list_edits(&self, is_exempt: &dyn Fn(&Path) -> bool) -> FolderEdits {
        let mut periods = BTreeMap::new();
        for (path, (created, found)) in self
            .edits
            .iter()
            .filter(|(path, _)| !is_exempt(path.as_path()))
        {
            let oldest = periods.entry(*found).or_insert((*created, path.clone()));
            if *created < oldest.0 {
                *oldest = (*created, path.clone());
            }
        }
        FolderEdits {
            periods,
            is_too_large: self.is_too_large,
        }
    }
}

impl FolderEdits {
    /// Returns an edit that has outdated a result that was not fully observed.
    pub fn find(&self, record: &Record) -> Option<Cause> {
        if self.is_too_large {
            let path = format_count(MAX_FILES as u64, "file").as_str().into();
            return Some(Cause {
                kind: CauseKind::LargeFolder,
                path,
            });
        }

        let start = record.start.max(record.kept_at);
        let mut later = self.periods.range(start + 1..).map(|(_, edit)| edit);
        let (_, path) = later.rfind(|(created, _)| *created <= start)?;
        Some(Cause {
            kind: CauseKind::Edited,
            path: path.clone(),
        })
    }
}

/// Lists one file more than the limit at most.
fn list_files(own: &OwnOutputs, is_exempt: &dyn Fn(&Path) -> bool) -> Vec<(RawText, Metadata)> {
    let is_wanted = |entry: &DirEntry| {
        let name = entry.file_name().as_encoded_bytes();
        let is_left_out = name.starts_with(b".")
            || is_incidental_entry(name)
            || (entry.file_type().is_dir() && own.holds_results(entry.path()))
            || is_exempt(&remove_dots(entry.path()));
        !is_left_out
    };
    let entries = WalkDir::new(".")
        .min_depth(1)
        .sort_by_file_name()
        .into_iter()
        .filter_entry(is_wanted);

    // A piece cannot read what Marea cannot.
    let files = entries.flatten().filter_map(|entry| {
        let about = entry.path().metadata().ok()?;
        (about.is_file() && !own.is_redirected(&about))
            .then(|| (RawText::from(&*remove_dots(entry.path())), about))
    });
    files.take(MAX_FILES + 1).collect()
}

fn read_state(
    path: &RawText,
    about: &Metadata,
    known: Option<&FolderFile>,
    may_read: bool,
) -> FolderFile {
    // A file stays compared in the way in which it was first.
    let is_read = known.map_or(may_read, |known| known.state.modified == 0);
    let state = if is_read && about.len() <= MAX_READ_BYTES {
        read_file(
            path.as_path(),
            about,
            known.map(|known| known.state),
            MAX_READ_BYTES,
        )
    } else {
        describe_attributes(about.into())
    };

    // An editor may replace the file, and not every disk knows when one was born.
    let changed = read_change_time(about.into()) / 1_000;
    let born = about
        .created()
        .ok()
        .and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    let born = born.map_or(changed, |time| changed.min(time.as_millis() as u64));
    FolderFile {
        created: known.map_or(born, |known| known.created),
        state,
    }
}

/// Removes a file, the files in a folder, or the matches of a pattern.
pub(super) fn remove_matches(paths: &mut BTreeMap<RawText, FileChange>, named: &RawText) {
    let pattern = if is_pattern(&named.0) {
        PathPattern::parse(&named.0, false)
    } else {
        None
    };
    let beginning = named
        .0
        .split(|byte| pattern.is_some() && b"*?[{".contains(byte))
        .next()
        .unwrap_or_default();
    let end = RawText([beginning, &[u8::MAX]].concat());

    let is_match = |path: &RawText, _: &mut FileChange| match &pattern {
        Some(pattern) => pattern.matches(path.as_path()),
        None => !beginning.is_empty() && path.as_path().starts_with(named.as_path()),
    };
    paths
        .extract_if(RawText(beginning.to_vec())..end, is_match)
        .for_each(drop);
}
