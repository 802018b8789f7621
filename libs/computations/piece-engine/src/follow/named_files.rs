//! Finds the files on this computer that a command for a cluster needs.

use std::{
    collections::{BTreeMap, HashSet},
    path::PathBuf,
};

use pieces::{
    ListedPiece, Template, Usage,
    template::names::{Name, NameKind, Names},
};

use super::code::{CodeFinder, list_matches};

/// A file that a command names or loads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedFile {
    /// Path as the command has it; that of a loaded file starts in the working folder if it is below that.
    pub path: PathBuf,
    /// True if it is a whole word of the command, or follows `=` in one.
    pub is_whole_word: bool,
}

/// Finds the files and folders on this computer that commands for a cluster need.
pub struct NamedFiles(CodeFinder);

impl NamedFiles {
    /// Prepares the search for commands with these variables, and none of this computer.
    pub fn new(variables: BTreeMap<String, String>) -> Self {
        Self(CodeFinder::new(variables, false))
    }

    /// Returns the programs and scripts that a command starts for all pieces, the programs first.
    pub fn find_started(&self, template: &Template) -> Vec<PathBuf> {
        let names = self.0.list_names(template).known;
        let select = |is_wanted: fn(NameKind) -> bool| {
            names
                .iter()
                .filter(move |name| name.is_shared() && is_wanted(name.kind))
                .map(|name| name.fill_path(&[]))
        };
        select(|kind| kind == NameKind::Program)
            .chain(select(|kind| matches!(kind, NameKind::Script(_))))
            .collect()
    }

    /// Returns the existing paths that a command names for all pieces, and the code that it loads.
    pub fn find_shared(&self, template: &Template) -> Vec<NamedFile> {
        self.find_files(self.0.list_names(template))
    }

    /// Returns the code that a line of `--commands` loads. Its other files belong to its piece alone.
    pub fn find_line_code(&self, line: &Template) -> Vec<NamedFile> {
        let mut names = self.0.list_names(line);
        names
            .known
            .retain(|name| !matches!(name.kind, NameKind::Data(_)));
        self.find_files(names)
    }

    fn find_files(&self, names: Names) -> Vec<NamedFile> {
        let mut files = vec![];
        names.unknown.iter().for_each(|name| {
            self.0
                .note_unfollowed(&name.source, "only the shell knows its value")
        });

        for name in names.known.iter().filter(|name| name.is_shared()) {
            let path = name.fill_path(&[]);
            let pattern = name.fill_pattern(&[]);
            match name.kind {
                NameKind::Data(Usage::Read) if pattern.is_some() => {
                    let matches = pattern.iter().flat_map(list_matches);
                    files.extend(matches.map(|path| NamedFile {
                        path,
                        is_whole_word: false,
                    }));
                }
                NameKind::Data(Usage::Read) if path.exists() && path.file_name().is_some() => {
                    let is_whole_word =
                        name.is_whole && name.fill_folder(&[]).as_os_str().is_empty();
                    files.push(NamedFile {
                        path,
                        is_whole_word,
                    });
                }
                _ => files.extend(self.find_code(name, &[])),
            }
        }
        files
    }

    /// Returns the code that a command loads only for some of these pieces.
    pub fn find_own_code(
        &self,
        template: &Template,
        pieces: impl Iterator<Item = ListedPiece>,
    ) -> Vec<NamedFile> {
        let mut names = self.0.list_names(template).known;
        names.retain(|name| !name.is_shared() && !matches!(name.kind, NameKind::Data(_)));
        let values = pieces
            .take_while(|_| !names.is_empty())
            .map(|listed| template.list_values(listed.index, &listed.piece));

        let mut seen = HashSet::new();
        let files = values.flat_map(|values| {
            let loaded = names.iter().flat_map(|name| self.find_code(name, &values));
            // The file of the piece itself is sent as such.
            loaded
                .filter(|file| {
                    !values
                        .iter()
                        .any(|value| value == file.path.as_os_str().as_encoded_bytes())
                })
                .collect::<Vec<_>>()
        });

        files
            .filter(|file| seen.insert(file.path.clone()))
            .filter(|file| {
                let is_hidden = file
                    .path
                    .iter()
                    .any(|name| name != ".." && name.as_encoded_bytes().starts_with(b"."));
                is_hidden.then(|| {
                    self.0.note_unfollowed(
                        &file.path.as_path().into(),
                        "a value never sends a hidden file",
                    )
                });
                !is_hidden
            })
            .map(|file| NamedFile {
                is_whole_word: false,
                ..file
            })
            .collect()
    }

    fn find_code(&self, name: &Name, values: &[Vec<u8>]) -> Vec<NamedFile> {
        self.0
            .find(name, values)
            .iter()
            .map(|file| {
                let path = if file.is_named {
                    file.path.clone()
                } else {
                    file.name.as_path().to_owned()
                };
                NamedFile {
                    path,
                    is_whole_word: file.is_named,
                }
            })
            .collect()
    }

    /// Returns remarks about code that may be missing.
    pub fn list_notes(&self) -> Vec<String> {
        self.0
            .take_unfollowed()
            .into_iter()
            .map(|(what, reason)| {
                format!("files of `{what}` are not sent, because {reason}; add them with --input")
            })
            .collect()
    }
}
