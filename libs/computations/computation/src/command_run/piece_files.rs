//! Finds the uploaded files that a piece needs for itself. `marea run`, the coordinator and the workers use the same rule.

use std::{collections::BTreeMap, ops::Bound, path::PathBuf};

use pieces::{
    Fingerprint, ListedPiece, PieceCommands, PieceKind, RawText, RunDescription, SeenPath, Usage,
    hash_value,
    pattern::{expand_braces, matches_key},
    template::names::{NameKind, Names, remove_dots},
};

use crate::{FileRole, FileUpload, MAX_UPLOAD_FILES, UploadFile};

/// What may be a path in a piece.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PiecePath {
    /// A value, a text in a value that is JSON, or a word of the command with its placeholders filled.
    Plain(PathBuf),
    /// Such a word that the shell expands.
    Pattern(RawText),
}

/// Lists what pieces name. Does no I/O, so any text may be a path.
pub struct PiecePathFinder {
    commands: PieceCommands,
    kind: PieceKind,
    variables: BTreeMap<String, String>,
    /// What the command of all pieces names.
    names: Names,
}

impl PiecePathFinder {
    /// Prepares the search for the pieces of a run.
    pub fn new(run: &RunDescription, commands: &PieceCommands, kind: &PieceKind) -> Self {
        let variables = run.list_followed_variables();
        let mut finder = Self {
            commands: commands.clone(),
            kind: kind.clone(),
            variables,
            names: Names::default(),
        };
        finder.names = commands
            .shared()
            .map(|template| finder.list_names(template))
            .unwrap_or_default();
        finder.names.known.retain(|name| !name.is_shared());
        finder
    }

    fn list_names(&self, template: &pieces::Template) -> Names {
        template.list_names(&|name| {
            self.variables
                .get(name)
                .map(|value| value.clone().into_bytes())
        })
    }

    /// Returns what a piece names and the other pieces need not, without its file of `--each`.
    pub fn list_paths(&self, listed: &ListedPiece) -> Vec<PiecePath> {
        let Ok(template) = self.commands.select(&listed.piece) else {
            return vec![];
        };

        let values = template.list_values(listed.index, &listed.piece);
        let is_line = self.commands.shared().is_none();
        let own_names = is_line.then(|| self.list_names(&template));
        let names = own_names.as_ref().unwrap_or(&self.names).known.iter();

        let words = names
            .filter(|name| name.kind == NameKind::Data(Usage::Read))
            .map(|name| {
                name.fill_pattern(&values).map_or_else(
                    || PiecePath::Plain(name.fill_path(&values)),
                    PiecePath::Pattern,
                )
            });

        let cells = listed
            .piece
            .0
            .iter()
            .enumerate()
            .filter(|(column, _)| !is_line && self.kind.may_be_path(*column));
        let texts = cells.flat_map(|(_, value)| pieces::list_texts(value));

        let own_file = self
            .kind
            .is_file(0)
            .then(|| PiecePath::Plain(remove_dots(listed.piece.value().as_path())));
        let paths = words.chain(texts.map(|text| PiecePath::Plain(remove_dots(text.as_path()))));
        paths
            .filter(|path| Some(path) != own_file.as_ref())
            .collect()
    }
}

/// The uploaded files that only some pieces need.
pub struct PieceFiles {
    each: BTreeMap<RawText, UploadFile>,
    named: BTreeMap<RawText, UploadFile>,
    finder: PiecePathFinder,
}

impl PieceFiles {
    /// Takes them from an upload.
    pub fn new(upload: &FileUpload, finder: PiecePathFinder) -> Self {
        let index = |role| {
            upload
                .select(role)
                .map(|file| (file.path.clone(), file.clone()))
                .collect()
        };
        Self {
            each: index(FileRole::Each),
            named: index(FileRole::Named),
            finder,
        }
    }

    /// Returns the file of `--each` of a piece.
    pub fn find_own(&self, listed: &ListedPiece) -> Option<&UploadFile> {
        self.each.get(listed.piece.value())
    }

    /// Returns the files of a piece, sorted by their paths.
    pub fn select(&self, listed: &ListedPiece) -> Vec<&UploadFile> {
        let mut files = Vec::from_iter(self.find_own(listed));
        for path in if self.named.is_empty() {
            vec![]
        } else {
            self.finder.list_paths(listed)
        } {
            match path {
                PiecePath::Plain(path) => files.extend(self.named.get(&path.as_path().into())),
                PiecePath::Pattern(pattern) => {
                    let words =
                        expand_braces(&pattern.0, MAX_UPLOAD_FILES as usize).unwrap_or_default();
                    words
                        .into_iter()
                        .for_each(|word| files.extend(self.select_matches(&RawText(word))));
                }
            }
        }

        files.sort_by_key(|file| &file.path);
        files.dedup_by_key(|file| &file.path);
        files
    }

    fn select_matches(&self, pattern: &RawText) -> Vec<&UploadFile> {
        let pattern = RawText::from(&*remove_dots(pattern.as_path())).0;
        let prefix = RawText(
            pattern
                .iter()
                .copied()
                .take_while(|byte| !b"*?[\\".contains(byte))
                .collect(),
        );
        let candidates = self
            .named
            .range((Bound::Included(&prefix), Bound::Unbounded));
        let candidates = candidates
            .take_while(|(path, _)| path.0.starts_with(&prefix.0))
            .map(|(_, file)| file);
        candidates
            .filter(|file| matches_key(&pattern, &String::from_utf8_lossy(&file.path.0)))
            .collect()
    }
}

/// Returns what a piece sees of its own files, which are sorted.
pub fn list_seen_paths<'f>(files: impl IntoIterator<Item = &'f UploadFile>) -> Vec<SeenPath> {
    files
        .into_iter()
        .map(|file| {
            let state = Fingerprint {
                content: hash_value(&file.parts),
                bytes: file.bytes,
                ..Fingerprint::default()
            };
            SeenPath {
                path: file.path.clone(),
                usage: Usage::Input,
                state: Some(state),
                ..SeenPath::default()
            }
        })
        .collect()
}
