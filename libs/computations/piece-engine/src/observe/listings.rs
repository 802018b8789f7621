//! The names in the folders that pieces have listed.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
};

use observer::FolderEntry;
use pieces::{
    RawText,
    observed::{ObservedPath, PathSet, PathState, SetId},
    template::names::remove_dots,
};

use super::{ObservedFiles, modules::list_modules, places::is_incidental_entry};

/// The entries of a folder before a worker first listed it. Later listings may have seen more, which is safe: the next
/// start takes that for a change.
struct ListedFolder {
    entries: Vec<FolderEntry>,
    /// The sets with their names and with their modules.
    sets: [Option<SetId>; 2],
}

/// The folders that one worker has listed.
pub(super) struct ListedFolders<'f> {
    files: &'f ObservedFiles,
    folders: HashMap<PathBuf, ListedFolder>,
}

impl<'f> ListedFolders<'f> {
    pub fn new(files: &'f ObservedFiles) -> Self {
        Self {
            files,
            folders: HashMap::new(),
        }
    }

    pub fn add(&mut self, folders: Vec<(PathBuf, Vec<FolderEntry>)>) {
        self.folders
            .extend(folders.into_iter().map(|(folder, entries)| {
                (
                    folder,
                    ListedFolder {
                        entries,
                        sets: [None; 2],
                    },
                )
            }));
    }

    pub fn clear(&mut self) {
        self.folders.clear();
    }

    /// Returns the set with the entries of a folder, or with its modules.
    pub fn find_names(&mut self, folder: &Path, name: &RawText, wants_modules: bool) -> SetId {
        let ListedFolder { entries, sets } =
            self.folders
                .entry(folder.to_owned())
                .or_insert_with(|| ListedFolder {
                    entries: FolderEntry::list(folder),
                    sets: [None; 2],
                });

        *sets[usize::from(wants_modules)].get_or_insert_with(|| {
            let names = if wants_modules {
                list_modules(folder, entries)
            } else {
                list_names(entries)
            };

            let mut writes = self.files.writes.lock();
            names
                .iter()
                .for_each(|entry| writes.note_listed(&locate_entry(name, entry)));
            drop(writes);
            self.files.add_names(names)
        })
    }
}

/// Returns the sorted names of the entries that count.
pub(super) fn list_names(entries: &[FolderEntry]) -> Vec<RawText> {
    let names = entries
        .iter()
        .filter(|entry| !is_incidental_entry(&entry.name))
        .map(|entry| RawText(entry.name.clone()));
    let mut names: Vec<RawText> = names.collect();
    names.sort_unstable();
    names
}

/// Returns the path of an entry, as records have it.
pub(super) fn locate_entry(folder: &RawText, name: &RawText) -> RawText {
    remove_dots(&folder.as_path().join(name.as_path()))
        .as_path()
        .into()
}

impl ObservedFiles {
    /// Stores the sorted names in a folder.
    pub(super) fn add_names(&self, names: Vec<RawText>) -> SetId {
        let paths = names
            .into_iter()
            .map(|name| ObservedPath(name, PathState::FileExists))
            .collect();
        self.sets.lock().add(PathSet {
            parent: None,
            paths,
        })
    }
}
