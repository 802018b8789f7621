//! Reads the state of the files, folders and patterns that pieces name, and notes those that cannot be followed.

use std::{
    collections::{BTreeMap, HashMap},
    fs,
    path::{Path, PathBuf},
    time::Instant,
};

use parking_lot::Mutex;
use pieces::{
    Error, Fingerprint, PieceId, RawText, SeenPath, Usage,
    format::format_number,
    pattern::{PatternMatch, visit_matches},
    template::names::{Name, remove_dots},
};
use walkdir::WalkDir;

use super::{code::CodeFile, fingerprint};
use crate::sources::OwnOutputs;

/// Maximum number of entries of a folder or a pattern that are followed.
const MAX_ENTRIES: usize = 20_000;
/// Entries that programs and file managers create by themselves.
const IGNORED_NAMES: [&str; 3] = ["__pycache__", ".DS_Store", ".ipynb_checkpoints"];
/// Folders whose entries are no files in the usual sense.
const SYSTEM_FOLDERS: [&str; 3] = ["/dev", "/proc", "/sys"];
/// A folder that several pieces name is read again after this many times the duration of its reading.
const REST_FACTOR: u32 = 20;
/// Maximum number of remembered states. All are forgotten then.
const MAX_REMEMBERED: usize = 10_000;
/// A file of this size is remembered even if it seems to belong to one piece, because a column may name it for many.
const REMEMBERED_BYTES: u64 = 64 << 10;
/// Maximum number of notes about paths that are not followed.
const MAX_NOTES: usize = 5;

/// A path to look at.
pub(super) struct Sight {
    /// The path, without its state.
    pub seen: SeenPath,
    target: Target,
}

enum Target {
    /// The path itself, whatever it is.
    Path,
    /// The path if it is a file.
    File,
    /// This file.
    Code(PathBuf),
    /// The files that the path matches.
    Pattern,
}

impl Sight {
    pub fn of_name(name: &Name, values: &[Vec<u8>], usage: Usage, is_shared: bool) -> Self {
        let (path, target) = match name.fill_pattern(values) {
            Some(pattern) => (pattern, Target::Pattern),
            None => (name.fill_path(values).as_path().into(), Target::Path),
        };
        Self {
            seen: SeenPath {
                path,
                word: name.word,
                usage,
                is_shared,
                ..SeenPath::default()
            },
            target,
        }
    }

    /// Looks at a value of a piece, even if the command uses only a part of it. `others` may cover it already.
    pub fn of_value(value: &RawText, usage: Usage, column: usize, others: &[Self]) -> Option<Self> {
        let path = remove_dots(value.as_path()).as_path().into();
        let is_covered =
            usage != Usage::Input && others.iter().any(|other| other.seen.path == path);
        let seen = SeenPath {
            path,
            word: column as u32,
            usage,
            ..SeenPath::default()
        };
        (!is_covered).then_some(Self {
            seen,
            target: Target::File,
        })
    }

    /// Returns the sort key. If several entries have the same path, the first counts.
    pub fn rank(&self) -> (&RawText, Usage, bool) {
        (
            &self.seen.path,
            self.seen.usage,
            !matches!(self.target, Target::Pattern),
        )
    }

    pub fn of_code(file: &CodeFile, word: u32) -> Self {
        let seen = SeenPath {
            path: file.name.clone(),
            word,
            usage: Usage::Input,
            ..SeenPath::default()
        };
        Self {
            seen,
            target: Target::Code(file.path.clone()),
        }
    }
}

/// The last state of a path that took some time to read.
#[derive(Clone, Copy)]
struct Remembered {
    /// `Err` if it cannot be followed.
    state: Result<Option<Fingerprint>, ()>,
    /// The only piece that has asked for it; `None` after several.
    piece: Option<PieceId>,
    rests_until: Instant,
}

/// Reads paths. Threads may share it.
pub(super) struct PathReader<'r> {
    own: &'r OwnOutputs,
    working_folder: PathBuf,
    remembered: Mutex<HashMap<RawText, Remembered>>,
    /// Why something is not followed, by its name.
    unfollowed: Mutex<BTreeMap<RawText, String>>,
}

impl<'r> PathReader<'r> {
    pub fn new(own: &'r OwnOutputs) -> Self {
        let working_folder = fs::canonicalize(".").unwrap_or_default();
        Self {
            own,
            working_folder,
            remembered: Mutex::default(),
            unfollowed: Mutex::default(),
        }
    }

    fn note_unfollowed(&self, name: &RawText, reason: &str) {
        let mut unfollowed = self.unfollowed.lock();
        if unfollowed.len() <= MAX_NOTES {
            unfollowed
                .entry(name.clone())
                .or_insert_with(|| reason.to_owned());
        }
    }

    pub fn list_notes(&self) -> Vec<String> {
        let unfollowed = self.unfollowed.lock();
        let notes = unfollowed.iter().take(MAX_NOTES).map(|(name, reason)| {
            format!(
                "changes of `{name}` may go unnoticed, because {reason}; name the files that matter with --input, or use --again"
            )
        });
        notes
            .chain(
                (unfollowed.len() > MAX_NOTES)
                    .then(|| "the same holds for further paths".to_owned()),
            )
            .collect()
    }

    /// Returns a path with its state. `known` is an earlier state.
    pub fn read(
        &self,
        Sight { seen, target }: Sight,
        piece: PieceId,
        known: Option<Fingerprint>,
    ) -> SeenPath {
        let path = match &target {
            Target::Code(path) => path,
            _ => seen.path.as_path(),
        };
        let is_system = SYSTEM_FOLDERS.iter().any(|folder| path.starts_with(folder))
            && !path.starts_with("/dev/shm");
        let about = if is_system {
            None
        } else {
            fs::metadata(path).ok()
        };

        let state = match (&target, about) {
            (Target::Pattern, _) => {
                self.read_set(&seen, piece, known, || self.list_matches(&seen.path))
            }
            (_, None) => Ok(None),
            (_, Some(about)) if about.is_file() && self.own.is_redirected(&about) => Ok(None),
            (Target::Path, Some(about)) if !seen.usage.has_content() => {
                let stamp = if about.is_file() {
                    fingerprint::stamp_file(&about)
                } else {
                    0
                };
                Ok((about.is_file() || about.is_dir()).then(|| Fingerprint {
                    stamp,
                    ..Fingerprint::default()
                }))
            }
            (_, Some(about)) if about.is_file() => {
                Ok(Some(self.read_file(&seen, path, &about, known)))
            }
            // Pieces have created it during this start.
            (Target::Path, Some(about)) if about.is_dir() && seen.is_shared => Err(()),
            (Target::Path, Some(about)) if about.is_dir() => {
                self.read_set(&seen, piece, known, || self.list_folder(path))
            }
            _ => Ok(None),
        };

        match state {
            Ok(state) => SeenPath { state, ..seen },
            Err(()) => SeenPath {
                usage: Usage::Unfollowed,
                ..seen
            },
        }
    }

    fn read_file(
        &self,
        seen: &SeenPath,
        path: &Path,
        about: &fs::Metadata,
        known: Option<Fingerprint>,
    ) -> Fingerprint {
        if !seen.is_shared && about.len() < REMEMBERED_BYTES {
            return fingerprint::read_file(path, about, known, fingerprint::MAX_COMPARED_BYTES);
        }

        let stamp = fingerprint::stamp_file(about);
        let remembered = self
            .remembered
            .lock()
            .get(&seen.path)
            .and_then(|known| known.state.ok().flatten());
        let known = remembered.filter(|state| state.stamp == stamp).or(known);
        let state = fingerprint::read_file(path, about, known, fingerprint::MAX_COMPARED_BYTES);

        if remembered != Some(state) {
            self.remember(
                &seen.path,
                Remembered {
                    state: Ok(Some(state)),
                    piece: None,
                    rests_until: Instant::now(),
                },
            );
        }
        state
    }

    fn remember(&self, path: &RawText, state: Remembered) {
        let mut remembered = self.remembered.lock();
        if remembered.len() == MAX_REMEMBERED {
            remembered.clear();
        }
        remembered.insert(path.clone(), state);
    }

    /// Reads the files of a folder or a pattern. An outdated state is safe: it repeats the piece at the next start.
    fn read_set(
        &self,
        seen: &SeenPath,
        piece: PieceId,
        known: Option<Fingerprint>,
        list: impl FnOnce() -> Option<Vec<PathBuf>>,
    ) -> Result<Option<Fingerprint>, ()> {
        let began = Instant::now();
        let last = self.remembered.lock().get(&seen.path).copied();
        if let Some(last) =
            last.filter(|last| last.piece != Some(piece) && began < last.rests_until)
        {
            return last.state;
        }

        let known = last.and_then(|last| last.state.ok().flatten()).or(known);
        let state = list().ok_or(()).map(|files| {
            let paths = files.iter().map(PathBuf::as_path);
            Some(fingerprint::read_files(paths, Path::new(""), known))
        });

        let piece = Some(piece).filter(|piece| last.is_none_or(|last| last.piece == Some(*piece)));
        // Small folders are always read.
        let rest = began
            .elapsed()
            .saturating_sub(std::time::Duration::from_millis(1))
            * REST_FACTOR;
        self.remember(
            &seen.path,
            Remembered {
                state,
                piece,
                rests_until: Instant::now() + rest,
            },
        );
        state
    }

    /// Returns the files of a folder, sorted; `None` if it is not followed.
    pub fn list_folder(&self, folder: &Path) -> Option<Vec<PathBuf>> {
        let Ok(real) = fs::canonicalize(folder) else {
            return Some(vec![]);
        };
        if self.working_folder.starts_with(&real) {
            // Edits in the working folder count anyway, and `/` is rather a text.
            if real != self.working_folder && real != Path::new("/") {
                self.note_unfollowed(&folder.into(), "it contains the whole working folder");
            }
            return None;
        }

        let is_scratch = [std::env::temp_dir(), "/tmp".into()]
            .iter()
            .any(|path| fs::canonicalize(path).is_ok_and(|path| path == real));
        if is_scratch
            || SYSTEM_FOLDERS
                .iter()
                .any(|system| real.starts_with(system) && !real.starts_with("/dev/shm"))
        {
            return None;
        }

        let mut files = vec![];
        if !self.add_files(folder, &mut files) {
            self.note_too_large(&folder.into());
            return None;
        }
        files.sort_unstable();
        Some(files)
    }

    /// Adds the files below a folder. Returns false if there are too many entries.
    fn add_files(&self, folder: &Path, files: &mut Vec<PathBuf>) -> bool {
        let entries = WalkDir::new(folder)
            .follow_links(true)
            .into_iter()
            .filter_entry(|entry| {
                let is_own = entry.depth() > 0
                    && entry.file_type().is_dir()
                    && self.own.holds_results(entry.path());
                !is_own && !IGNORED_NAMES.iter().any(|name| entry.file_name() == *name)
            });

        let mut links_up = vec![];
        for (count, entry) in (files.len()..).zip(entries) {
            if count > MAX_ENTRIES {
                return false;
            }
            match entry {
                Ok(entry) => {
                    if entry.file_type().is_file() && !self.own.is_redirected_path(entry.path()) {
                        files.push(entry.into_path());
                    }
                }
                // walkdir takes such a link for a loop, although it leads to further files.
                Err(error) => {
                    if let Some(link) = error.path().filter(|link| is_above(link, folder)) {
                        links_up.push(link.to_owned());
                    }
                }
            }
        }
        links_up.iter().all(|link| self.add_files(link, files))
    }

    fn list_matches(&self, pattern: &RawText) -> Option<Vec<PathBuf>> {
        let mut files = vec![];
        let visited = visit_matches(&pattern.0, &|_| false, &mut |found| match found {
            PatternMatch::Found(path) if !self.add_files(&path, &mut files) => {
                Err(Error::invalid("", ""))
            }
            _ => Ok(()),
        });
        match &visited {
            Ok(()) => files.sort_unstable(),
            Err(Error::Invalid { .. }) => self.note_too_large(pattern),
            Err(error) => self.note_unfollowed(pattern, &format!("Marea {error}")),
        }
        visited.ok().map(|()| files)
    }

    fn note_too_large(&self, name: &RawText) {
        self.note_unfollowed(
            name,
            &format!(
                "it has more than {} entries",
                format_number(MAX_ENTRIES as u64)
            ),
        );
    }
}

/// Returns true if a path leads to another folder that contains `folder`.
fn is_above(path: &Path, folder: &Path) -> bool {
    let (Ok(path), Ok(folder)) = (fs::canonicalize(path), fs::canonicalize(folder)) else {
        return false;
    };
    folder != path && folder.starts_with(path)
}
