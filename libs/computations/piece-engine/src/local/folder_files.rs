//! Remembers the files of the working folder, because an unobserved piece may have read any of them.
//!
//! A change during a start counts as the work of its pieces. A change between two starts is an *edit*, which outdates the
//! unobserved results that began after the file was created.

use std::{
    collections::BTreeMap,
    fs::{File, Metadata},
    path::Path,
    time::UNIX_EPOCH,
};

use pieces::{
    Fingerprint, RawText, Record, Start,
    format::format_count,
    observed::SetId,
    pattern::{PathPattern, is_pattern},
    plan::{Cause, CauseKind},
    template::names::remove_dots,
};
use serde::{Deserialize, Serialize};
use walkdir::WalkDir;

use crate::{
    follow::fingerprint::{
        choose_limit, describe_attributes, hash_bytes, read_change_time, read_file, stamp_file,
    },
    observe::is_incidental_entry,
    sources::OwnOutputs,
};

/// Maximum number of files. In a larger folder, no unobserved result is reused.
const MAX_FILES: usize = 200_000;
/// Number of files nearest to the working folder that are compared by content. For the others, a new time is an edit.
const MAX_READ_FILES: usize = 2_000;
/// Maximum number of starts of which it is remembered that their pieces have overwritten files.
const MAX_OVERWRITES: usize = 100;

#[derive(Debug, Clone, Serialize, Deserialize)]
struct FolderFile {
    /// A time at which it existed, in milliseconds since 1970.
    created: Start,
    state: Fingerprint,
}

/// What the pieces of a start have run with.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct StartBasis {
    pub start: Start,
    /// Hash of the signature.
    pub signature: u64,
    pub environment: SetId,
}

/// What a run with unobserved pieces remembers of its working folder.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct FolderFiles {
    files: BTreeMap<RawText, FolderFile>,
    /// For each edited or deleted file, when it was created, and the latest start that has found an edit.
    edits: BTreeMap<RawText, (Start, Start)>,
    pub latest: StartBasis,
    /// The starts whose pieces have overwritten a file, each with one. It may be the output of an earlier result.
    overwrites: Vec<(StartBasis, RawText)>,
    #[serde(skip)]
    is_too_large: bool,
}

/// The edits that count at one start.
#[derive(Default)]
pub(super) struct FolderEdits {
    /// For each start that has found edits, the oldest of these files with the time of its creation.
    periods: BTreeMap<Start, (Start, Cause)>,
}

impl FolderFiles {
    /// Reads the folder, without the paths that `is_exempt` accepts. The changes before `idle_since`, in microseconds since
    /// 1970, are the work of the latest start. Returns the other changed files, each with the time of its creation.
    pub fn update(
        &mut self,
        own: &OwnOutputs,
        is_exempt: &dyn Fn(&Path) -> bool,
        idle_since: u64,
    ) -> BTreeMap<RawText, Start> {
        let mut changed = BTreeMap::new();
        let mut found = list_files(own, is_exempt);
        self.is_too_large = found.len() > MAX_FILES;
        if self.is_too_large {
            return changed;
        }

        found.sort_by_key(|(path, _)| path.as_path().components().count());
        let limit = choose_limit(
            found
                .iter()
                .take(MAX_READ_FILES)
                .map(|(_, about)| about.len())
                .sum(),
        );
        let mut earlier = std::mem::take(&mut self.files);
        for (position, (path, about)) in found.into_iter().enumerate() {
            let known = earlier.remove(&path);
            let state = match known.as_ref().map(|known| known.state) {
                Some(state) if state.stamp == stamp_file(&about) && !state.is_recent => state,
                _ if position < MAX_READ_FILES => read_file(path.as_path(), &about, None, limit),
                _ => describe_attributes((&about).into()),
            };

            let created = known
                .as_ref()
                .map_or_else(|| read_birth(&about), |known| known.created);
            if let Some(known) = known
                && known.state.identify() != state.identify()
            {
                if read_change_time((&about).into()) >= idle_since {
                    changed.insert(path.clone(), created);
                } else {
                    self.note_overwrite(&path, known.state);
                }
            }
            self.files.insert(path, FolderFile { created, state });
        }

        // The files that still exist are exempt only at this start.
        self.files
            .extend(earlier.extract_if(.., |path, _| path.as_path().exists()));
        changed.extend(earlier.into_iter().map(|(path, file)| (path, file.created)));
        changed
    }

    /// Notes a file that the latest start has changed, unless it has only appended to it.
    fn note_overwrite(&mut self, path: &RawText, before: Fingerprint) {
        let is_known = self
            .overwrites
            .last()
            .is_some_and(|(basis, _)| basis.start == self.latest.start);
        if is_known {
            return;
        }
        let is_appended = before.bytes > 0
            && File::open(path.as_path())
                .and_then(|file| hash_bytes(file, before.bytes))
                .is_ok_and(|hash| hash == before.content);
        if !is_appended {
            self.overwrites.push((self.latest, path.clone()));
            self.overwrites
                .drain(..self.overwrites.len().saturating_sub(MAX_OVERWRITES));
        }
    }

    /// Notes the result of [`FolderFiles::update`] as edits that the latest start has found.
    pub fn add_edits(&mut self, changed: BTreeMap<RawText, Start>) {
        for (path, created) in changed {
            self.edits.entry(path).or_insert((created, 0)).1 = self.latest.start;
        }
    }

    /// `is_other` returns true for a start that differs from this one in its command or its variables.
    pub fn list_edits(
        &self,
        is_exempt: &dyn Fn(&Path) -> bool,
        is_other: impl Fn(&StartBasis) -> bool,
    ) -> FolderEdits {
        let edits = self
            .edits
            .iter()
            .map(|(path, (created, found))| (*found, *created, CauseKind::Edited, path));
        let overwrites = self.overwrites.iter().filter(|(basis, _)| is_other(basis));
        let overwrites =
            overwrites.map(|(basis, path)| (basis.start, 0, CauseKind::OutputChanged, path));

        let mut periods: BTreeMap<Start, (Start, Cause)> = BTreeMap::new();
        for (found, created, kind, path) in edits.chain(overwrites) {
            if !is_exempt(path.as_path())
                && periods.get(&found).is_none_or(|oldest| created < oldest.0)
            {
                periods.insert(found, (created, Cause::new(kind, path)));
            }
        }

        if self.is_too_large {
            let path = format_count(MAX_FILES as u64, "file").as_str().into();
            periods.insert(Start::MAX, (0, Cause::new(CauseKind::LargeFolder, &path)));
        }
        FolderEdits { periods }
    }
}

impl FolderEdits {
    /// Returns an edit that has outdated a result that was not fully observed.
    pub fn find(&self, record: &Record) -> Option<Cause> {
        let start = record.start.max(record.kept_at);
        let mut later = self.periods.range(start + 1..).map(|(_, edit)| edit);
        Some(later.rfind(|(created, _)| *created <= start)?.1.clone())
    }
}

/// Lists one file more than the limit at most.
fn list_files(own: &OwnOutputs, is_exempt: &dyn Fn(&Path) -> bool) -> Vec<(RawText, Metadata)> {
    let entries = WalkDir::new(".")
        .min_depth(1)
        .follow_links(true)
        .sort_by_file_name()
        .into_iter()
        .filter_entry(|entry| {
            let name = entry.file_name().as_encoded_bytes();
            let is_left_out = name.starts_with(b".")
                || is_incidental_entry(name)
                || (entry.file_type().is_dir() && own.holds_results(entry.path()))
                || is_exempt(&remove_dots(entry.path()));
            !is_left_out
        });

    // A piece cannot read what Marea cannot.
    let files = entries.flatten().filter_map(|entry| {
        let about = entry.path().metadata().ok()?;
        (about.is_file() && !own.is_redirected(&about))
            .then(|| (RawText::from(&*remove_dots(entry.path())), about))
    });
    files.take(MAX_FILES + 1).collect()
}

/// Returns the earliest known time at which a file existed. Not every disk knows when one was born.
fn read_birth(about: &Metadata) -> Start {
    let changed = read_change_time(about.into()) / 1_000;
    let born = about
        .created()
        .ok()
        .and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    born.map_or(changed, |time| changed.min(time.as_millis() as u64))
}

/// Removes a file, the files in a folder, or the matches of a pattern.
pub(super) fn remove_matches(paths: &mut BTreeMap<RawText, Start>, named: &RawText) {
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

    paths
        .extract_if(RawText(beginning.to_vec())..end, |path, _| match &pattern {
            Some(pattern) => pattern.matches(path.as_path()),
            None => !beginning.is_empty() && path.as_path().starts_with(named.as_path()),
        })
        .for_each(drop);
}
