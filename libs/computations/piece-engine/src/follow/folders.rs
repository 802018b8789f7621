//! Folders that all pieces name. Such a folder may hold inputs, such as a model, and outputs, as after `--outdir`.
//!
//! Reading it around each piece would take too long, so it is read before and after a start. A new file belongs to the
//! pieces that ran when it was written.

use std::{
    collections::{BTreeMap, HashSet},
    fs::{self, Metadata},
    path::{Path, PathBuf},
};

use pieces::{
    Fingerprint, PieceId, RawText, Result, Start, hash_value,
    plan::{Cause, CauseKind, EditionId},
    results::{PieceState, RunData},
};
use serde::{Deserialize, Serialize};

use super::fingerprint::{choose_limit, find_clock_tick, read_change_time, read_file};

/// Number of rewritten files with the names of their pieces from which all of them count as outputs.
const MIN_REWRITTEN_OUTPUTS: usize = 3;

/// The record of a piece that may have written a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct FileOwner {
    piece: PieceId,
    start: Start,
    edition: EditionId,
    /// True if a piece of another edition has written the file since.
    is_displaced: bool,
    /// True if the file has the name of the piece.
    has_name: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum FileRole {
    Input,
    /// An input that was written during a piece. If that happens again, it is an output.
    Suspect,
    Output(Vec<FileOwner>),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ListedFile {
    state: Fingerprint,
    role: FileRole,
}

impl ListedFile {
    fn is_output(&self) -> bool {
        matches!(self.role, FileRole::Output(_))
    }
}

/// A file that was written since the listing.
struct WrittenFile {
    name: RawText,
    state: Fingerprint,
    /// Earliest and latest time of the write, in microseconds since 1970.
    time: (u64, u64),
    /// Pieces that ran then.
    candidates: Vec<FileOwner>,
}

impl WrittenFile {
    fn has_name_of_piece(&self) -> bool {
        self.candidates.iter().any(|owner| owner.has_name)
    }
}

/// The files of a folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FolderListing {
    /// Hash of the inputs, which the records contain; 0 without any.
    pub version: u64,
    /// Latest start during which an input has changed. Part of the version, so that an undone change counts, too.
    disturbed: Start,
    /// By their paths below the folder.
    files: BTreeMap<RawText, ListedFile>,
}

impl FolderListing {
    fn read_states(
        &self,
        folder: &Path,
        paths: &[PathBuf],
    ) -> Vec<(RawText, Metadata, Fingerprint)> {
        let files: Vec<_> = paths
            .iter()
            .filter_map(|path| Some((path, fs::metadata(path).ok()?)))
            .collect();
        let limit = choose_limit(files.iter().map(|(_, about)| about.len()).sum());

        files
            .into_iter()
            .map(|(path, about)| {
                let name = RawText::from(path.strip_prefix(folder).unwrap_or(path));
                let state = read_file(
                    path,
                    &about,
                    self.files.get(&name).map(|file| file.state),
                    limit,
                );
                (name, about, state)
            })
            .collect()
    }

    /// An empty file, such as `.gitkeep`, says nothing about the purpose of a folder.
    fn has_inputs(&self) -> bool {
        self.files.iter().any(|(name, file)| {
            !file.is_output() && file.state.bytes > 0 && name.0 != b".gitignore"
        })
    }

    fn update_version(&mut self) {
        let inputs = self.files.iter().filter(|(_, file)| !file.is_output());
        let inputs: Vec<_> = inputs
            .map(|(name, file)| (name, file.state.identify()))
            .collect();
        self.version = if inputs.is_empty() {
            0
        } else {
            hash_value(&(self.disturbed, inputs))
        };
    }

    /// Takes over the changes since the last start. Returns the records whose outputs are gone or changed.
    pub(super) fn compare(
        &mut self,
        folder: &Path,
        paths: &[PathBuf],
    ) -> Vec<((PieceId, Start), Cause)> {
        let mut now: BTreeMap<_, _> = self
            .read_states(folder, paths)
            .into_iter()
            .map(|(name, _, state)| (name, state))
            .collect();
        let has_only_outputs = self.files.values().any(ListedFile::is_output) && !self.has_inputs();

        let mut lost = vec![];
        let mut has_changed = false;
        self.files.retain(|name, file| {
            let state = now.remove(name);
            let is_same = state.is_some_and(|state| state.identify() == file.state.identify());

            // It may be something that the first piece has downloaded for all.
            if state.is_some()
                && !is_same
                && let FileRole::Output(owners) = &file.role
                && !owners.is_empty()
                && !owners.iter().any(|owner| owner.has_name)
            {
                file.role = FileRole::Suspect;
            }

            let FileRole::Output(owners) = &file.role else {
                has_changed |= !is_same;
                return state.map(|state| file.state = state).is_some();
            };

            let kind = if state.is_some() {
                CauseKind::OutputChanged
            } else {
                CauseKind::OutputGone
            };
            let affected = owners.iter().filter(|owner| !is_same || owner.is_displaced);
            for owner in affected {
                let path = folder.join(name.as_path()).as_path().into();
                lost.push(((owner.piece, owner.start), Cause { kind, path }));
            }

            if is_same && let Some(state) = state {
                file.state = state;
            }
            state.is_some() || !owners.is_empty()
        });

        has_changed |= !now.is_empty() && !has_only_outputs;
        let role = if has_only_outputs {
            FileRole::Output(vec![])
        } else {
            FileRole::Input
        };
        self.files.extend(now.into_iter().map(|(name, state)| {
            (
                name,
                ListedFile {
                    state,
                    role: role.clone(),
                },
            )
        }));

        if has_changed {
            self.update_version();
        }
        lost
    }

    /// Records the files that were written while the pieces ran. Returns an input that has changed meanwhile.
    pub(super) fn settle(
        &mut self,
        folder: &Path,
        paths: &[PathBuf],
        data: &dyn RunData,
        start: Start,
    ) -> Result<Option<RawText>> {
        let mut written = vec![];
        for (name, about, state) in self.read_states(folder, paths) {
            match self
                .files
                .get_mut(&name)
                .filter(|file| file.state.identify_write() == state.identify_write())
            {
                Some(file) if file.role == FileRole::Suspect => file.role = FileRole::Input,
                Some(_) => {}
                None => written.push(WrittenFile {
                    name,
                    state,
                    time: read_write_time(&about),
                    candidates: vec![],
                }),
            }
        }
        if written.is_empty() {
            return Ok(None);
        }

        let pieces = find_candidates(&mut written, data, start)?;
        // The next start takes the other files for somebody else's.
        written.retain(|file| !file.candidates.is_empty());

        let has_inputs = self.has_inputs();
        let new = written
            .iter()
            .filter(|file| !self.files.contains_key(&file.name))
            .count();
        let named = written
            .iter()
            .filter(|file| file.has_name_of_piece())
            .count();

        let mut changed = None;
        for file in written {
            let before = self.files.remove(&file.name);
            let is_output = match before.as_ref().map(|before| &before.role) {
                None => !has_inputs || file.has_name_of_piece() || (new >= 2 && 2 * new >= pieces),
                Some(FileRole::Input) => file.has_name_of_piece() && named >= MIN_REWRITTEN_OUTPUTS,
                Some(FileRole::Suspect | FileRole::Output(_)) => true,
            };

            if !is_output
                && before
                    .as_ref()
                    .is_none_or(|before| before.state.identify() != file.state.identify())
            {
                changed = Some(folder.join(file.name.as_path()).as_path().into());
            }

            let role = if is_output {
                FileRole::Output(list_owners(&file, before))
            } else {
                FileRole::Suspect
            };
            self.files.insert(
                file.name,
                ListedFile {
                    state: file.state,
                    role,
                },
            );
        }

        if changed.is_some() {
            self.disturbed = start;
            self.update_version();
        }
        Ok(changed)
    }

    /// Takes the new files since `began` for outputs of `--join`, which are no inputs of the pieces.
    pub(super) fn settle_join(&mut self, folder: &Path, paths: &[PathBuf], began: u64) {
        for (name, about, state) in self.read_states(folder, paths) {
            if read_write_time(&about).1 >= began {
                self.files.entry(name).or_insert(ListedFile {
                    state,
                    role: FileRole::Output(vec![]),
                });
            }
        }
    }
}

/// Returns the earliest and latest time of the last write, in microseconds since 1970.
fn read_write_time(about: &Metadata) -> (u64, u64) {
    let earliest = read_change_time(about.into());
    (
        earliest,
        earliest + find_clock_tick(about.into()).as_micros() as u64,
    )
}

/// Finds the pieces that ran while each file was written. Returns the number of pieces that ran.
fn find_candidates(written: &mut [WrittenFile], data: &dyn RunData, start: Start) -> Result<usize> {
    written.sort_unstable_by_key(|file| file.time.1);
    let mut pieces = 0;
    for state in data.read_pieces() {
        let PieceState { listed, record } = state?;
        let Some(record) = record.filter(|record| record.start == start) else {
            continue;
        };

        pieces += 1;
        let stem = listed
            .piece
            .value()
            .as_path()
            .file_stem()
            .unwrap_or_default()
            .as_encoded_bytes();

        let first = written.partition_point(|file| file.time.1 < record.began);
        for file in written[first..]
            .iter_mut()
            .take_while(|file| file.time.0 <= record.ended)
        {
            let edition = record.edition;
            let has_name = contains_word(&file.name.0, stem);
            file.candidates.push(FileOwner {
                piece: record.id,
                start,
                edition,
                is_displaced: false,
                has_name,
            });
        }
    }
    Ok(pieces)
}

/// Returns true if no further letter or digit continues a part of a text. `1` is in `out1`, not in `12`.
pub(crate) fn is_word_at(text: &[u8], begin: usize, length: usize) -> bool {
    let continues = |inner: u8, outer: Option<&u8>| {
        outer.is_some_and(|outer| {
            outer.is_ascii_alphanumeric() && outer.is_ascii_digit() == inner.is_ascii_digit()
        })
    };
    !continues(text[begin], text[..begin].last())
        && !continues(text[begin + length - 1], text.get(begin + length))
}

/// Returns true if a text contains a word that no further letter or digit continues.
fn contains_word(text: &[u8], word: &[u8]) -> bool {
    !word.is_empty()
        && text
            .windows(word.len())
            .enumerate()
            .any(|(at, part)| part == word && is_word_at(text, at, word.len()))
}

/// Returns the pieces that may have written a file, and those of other editions whose version it has replaced.
fn list_owners(file: &WrittenFile, before: Option<ListedFile>) -> Vec<FileOwner> {
    let candidates = file
        .candidates
        .iter()
        .filter(|owner| owner.has_name || !file.has_name_of_piece());
    let mut owners: Vec<FileOwner> = candidates.cloned().collect();

    if let Some(ListedFile {
        state,
        role: FileRole::Output(earlier),
    }) = before
    {
        let editions: HashSet<EditionId> = owners.iter().map(|owner| owner.edition).collect();
        let differs = state.identify() != file.state.identify();
        let others = earlier
            .into_iter()
            .filter(|owner| !editions.contains(&owner.edition));
        owners.extend(others.map(|owner| FileOwner {
            is_displaced: owner.is_displaced || differs,
            ..owner
        }));
    }
    owners
}
