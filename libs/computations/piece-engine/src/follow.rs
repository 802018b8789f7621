//! Follows the files on this computer that a command names. That decides for the pieces that cannot be
//! observed, and which programs and scripts make an edition. It gets no further guesses.

mod code;
mod expectations;
pub(crate) mod fingerprint;
mod folders;
mod format1;
mod imports;
mod named_files;
mod reader;

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    path::{Path, PathBuf},
};

use pieces::{
    Fingerprint, ListedPiece, Piece, PieceCommands, PieceId, PieceKind, RawText, Record, Result,
    RunDescription, SeenPath, Signature, Start, Template, Usage, find_seen,
    plan::{Basis, Cause, History},
    results::RunData,
    template::names::{Name, NameKind, Names, remove_dots},
};
use serde::{Deserialize, Serialize};

use self::{
    code::{CodeFile, CodeFinder},
    reader::{PathReader, Sight},
};
use crate::sources::{FoundFiles, OwnOutputs};

pub(crate) use self::{
    code::{PROGRAM_PREFIX, search_program},
    folders::{FolderListing, is_word_at},
};
pub use self::{
    code::{is_executable, list_matches},
    named_files::{NamedFile, NamedFiles},
};

/// Beginning of the name of an `--input` in the signature.
const INPUT_PREFIX: &str = "--input ";

/// An argument of `--input`, with its files.
pub type InputFiles = (PathBuf, FoundFiles);

/// What a run remembers about the files that all pieces share.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SharedFiles {
    /// States of code and inputs by their names in the signature, so that unchanged files are not read again.
    states: BTreeMap<String, Fingerprint>,
    folders: BTreeMap<RawText, FolderListing>,
}

impl SharedFiles {
    /// Returns the scripts in the signature, and the programs that the command names by their paths.
    pub fn list_code(&self) -> impl Iterator<Item = (RawText, Fingerprint)> {
        self.states
            .iter()
            .filter(|(name, _)| {
                !name.starts_with(INPUT_PREFIX) && !name.as_bytes().starts_with(PROGRAM_PREFIX)
            })
            .map(|(name, state)| (name.as_str().into(), *state))
    }
}

/// Follows the files of one start. Threads may share it.
pub(crate) struct Follower<'f> {
    description: &'f RunDescription,
    commands: &'f PieceCommands,
    kind: PieceKind,
    /// What the command of all pieces names.
    names: Names,
    reader: PathReader<'f>,
    finder: CodeFinder,
    /// The code in the signature, with its state at the start.
    code: Vec<(CodeFile, Option<Fingerprint>)>,
    /// Versions of the shared folders at the start.
    versions: HashMap<RawText, u64>,
    /// The files of `--input`.
    inputs: HashSet<PathBuf>,
    lost_outputs: HashMap<(PieceId, Start), Cause>,
}

impl<'f> Follower<'f> {
    pub fn new(
        description: &'f RunDescription,
        commands: &'f PieceCommands,
        kind: PieceKind,
        own: &'f OwnOutputs,
    ) -> Self {
        let finder = CodeFinder::new(description.list_followed_variables(), true);
        let names = commands
            .shared()
            .map(|template| finder.list_names(template));

        Self {
            description,
            commands,
            kind,
            names: names.unwrap_or_default(),
            reader: PathReader::new(own),
            finder,
            code: vec![],
            versions: HashMap::new(),
            inputs: HashSet::new(),
            lost_outputs: HashMap::new(),
        }
    }

    /// Reads what all pieces depend on, and brings `shared` up to date.
    pub fn read_basis(
        &mut self,
        inputs: &[InputFiles],
        history: &History,
        shared: &mut SharedFiles,
    ) -> Basis {
        let mut signature = self.description.sign(self.commands, &self.kind);
        let known = std::mem::take(&mut shared.states);
        let mut add =
            |signature: &mut Signature,
             name: String,
             read: &dyn Fn(Option<Fingerprint>) -> Option<Fingerprint>| {
                let state = read(known.get(&name).copied());
                state
                    .iter()
                    .for_each(|state| signature.add(&name, &state.identify()));
                shared.states.extend(state.map(|state| (name, state)));
                state
            };

        for (argument, files) in inputs {
            let name = format!("{INPUT_PREFIX}{}", RawText::from(&**argument));
            add(&mut signature, name, &|known| {
                Some(fingerprint::read_files(files.paths(), Path::new(""), known))
            });
            self.inputs.extend(files.paths().map(remove_dots));
        }
        let settings = Some(pieces::hash_value(&signature));

        for file in self.list_shared_code(history) {
            let state = add(&mut signature, file.name.to_string(), &|known| {
                fingerprint::read_path(&file.path, known)
            });
            self.code.push((file, state));
        }

        self.read_folders(shared);
        Basis {
            signature,
            settings,
            variables: 0,
        }
    }

    fn list_shared_code(&self, history: &History) -> Vec<CodeFile> {
        let shared = self.names.known.iter().filter(|name| name.is_shared());
        let mut files: Vec<CodeFile> = shared
            .flat_map(|name| self.finder.find(name, &[]).to_vec())
            .collect();
        // A command may build its own program.
        files.retain(|file| {
            !self
                .list_shared_data()
                .filter(|name| {
                    name.kind != NameKind::Data(Usage::Read) || history.is_written(name.word)
                })
                .any(|name| name.fill_path(&[]) == file.path)
        });
        files.sort_by(|a, b| a.name.cmp(&b.name));
        files.dedup_by(|a, b| a.name == b.name);
        files
    }

    fn list_shared_data(&self) -> impl Iterator<Item = &Name> {
        self.names
            .known
            .iter()
            .filter(|name| name.is_shared() && matches!(name.kind, NameKind::Data(_)))
    }

    fn list_shared_paths(&self) -> impl Iterator<Item = RawText> {
        let read = self
            .list_shared_data()
            .filter(|name| name.kind == NameKind::Data(Usage::Read));
        read.map(|name| name.fill_path(&[]).as_path().into())
    }

    fn read_folders(&mut self, shared: &mut SharedFiles) {
        for path in Vec::from_iter(self.list_shared_paths()) {
            if !path.as_path().is_dir() && !shared.folders.contains_key(&path) {
                continue;
            }
            let listing = shared.folders.entry(path.clone()).or_default();
            if let Some(files) = self.reader.list_folder(path.as_path()) {
                self.lost_outputs
                    .extend(listing.compare(path.as_path(), &files));
            }
            self.versions.insert(path, listing.version);
        }
    }

    /// Finds the files that the pieces of a start have written into shared folders. Returns remarks about the others.
    pub fn settle_folders(
        &self,
        shared: &mut SharedFiles,
        data: &dyn RunData,
        start: Start,
    ) -> Result<Vec<String>> {
        let mut notes = vec![];
        for (path, files) in self.list_shared_folders() {
            let listing = shared.folders.entry(path.clone()).or_default();
            let changed = listing.settle(path.as_path(), &files, data, start)?;
            notes.extend(changed.map(|file| {
                format!("{file} changed while the pieces ran, so the same command runs them again")
            }));
        }
        Ok(notes)
    }

    /// Notes the files that `--join` has written into shared folders since it began.
    pub fn settle_join(&self, shared: &mut SharedFiles, began: u64) {
        for (path, files) in self.list_shared_folders() {
            let listing = shared.folders.entry(path.clone()).or_default();
            listing.settle_join(path.as_path(), &files, began);
        }
    }

    fn list_shared_folders(&self) -> impl Iterator<Item = (RawText, Vec<PathBuf>)> {
        self.list_shared_paths()
            .filter(|path| path.as_path().is_dir())
            .filter_map(|path| Some((path.clone(), self.reader.list_folder(path.as_path())?)))
    }

    /// Returns the code in the signature that has changed since the start.
    pub fn find_changed_code(&self) -> Option<&RawText> {
        self.code
            .iter()
            .find(|(file, state)| {
                fingerprint::read_path(&file.path, *state).map(Fingerprint::identify)
                    != state.map(Fingerprint::identify)
            })
            .map(|(file, _)| &file.name)
    }

    /// Returns remarks about the folders and patterns that cannot be followed.
    pub fn list_notes(&self) -> Vec<String> {
        self.reader.list_notes()
    }

    /// Returns the paths that a piece names, sorted. Those for which `is_log` returns true are not read.
    pub fn read_paths(
        &self,
        listed: &ListedPiece,
        earlier: &[SeenPath],
        is_log: &dyn Fn(&SeenPath) -> bool,
    ) -> Vec<SeenPath> {
        let Ok(template) = self.commands.select(&listed.piece) else {
            return vec![];
        };

        let values = template.list_values(listed.index, &listed.piece);
        let own_names;
        let (names, has_values) = match self.commands {
            PieceCommands::Same(_) => (&self.names, true),
            PieceCommands::Listed => {
                own_names = self.finder.list_names(&template);
                (&own_names, false)
            }
        };

        let mut sights = self.list_sights(names, &values, self.commands.shared().is_some());
        for (column, value) in listed
            .piece
            .0
            .iter()
            .enumerate()
            .filter(|(at, _)| has_values && self.kind.may_be_path(*at))
        {
            let usage = if self.kind.is_file(column) {
                Usage::Input
            } else {
                Usage::Read
            };
            sights.extend(Sight::of_value(value, usage, column, &sights));
        }

        for (position, text) in self.list_item_texts(&listed.piece).iter().enumerate() {
            sights.extend(Sight::of_value(
                text,
                Usage::Read,
                listed.piece.0.len() + position,
                &sights,
            ));
        }

        self.read_sights(sights, listed.id, earlier, is_log)
    }

    /// Returns the texts in an item of `marea.Pool` or `marea.map`, unless its cell `path` stands for its files.
    fn list_item_texts(&self, piece: &Piece) -> Vec<RawText> {
        match &piece.0[..] {
            [item, path] if path.0.is_empty() && self.is_json_call() => pieces::list_texts(item),
            [item, ..] if piece.is_pool_item() => pieces::list_texts(item),
            _ => vec![],
        }
    }

    fn is_json_call(&self) -> bool {
        self.description
            .options
            .set
            .iter()
            .any(|(name, _)| name == "MAREA_CALL_JSON")
    }

    /// Returns the paths and the code that the command of `--join` names.
    pub fn read_join_paths(&self, template: &Template, earlier: &[SeenPath]) -> Vec<SeenPath> {
        let sights = self.list_sights(
            &self.finder.list_names(template),
            &template.list_values(0, Piece::NONE),
            false,
        );
        self.read_sights(sights, PieceId::JOIN, earlier, &|_| false)
    }

    /// Lists what to look at. With `has_signature`, the signature covers the code that all pieces share.
    fn list_sights(&self, names: &Names, values: &[Vec<u8>], has_signature: bool) -> Vec<Sight> {
        let mut sights = vec![];
        for name in &names.known {
            let is_shared = has_signature && name.is_shared();
            match name.kind {
                NameKind::Data(usage) => {
                    sights.push(Sight::of_name(name, values, usage, is_shared))
                }
                _ if is_shared => {}
                _ => sights.extend(
                    self.finder
                        .find(name, values)
                        .iter()
                        .map(|file| Sight::of_code(file, name.word)),
                ),
            }
        }
        sights
    }

    fn read_sights(
        &self,
        mut sights: Vec<Sight>,
        piece: PieceId,
        earlier: &[SeenPath],
        is_log: &dyn Fn(&SeenPath) -> bool,
    ) -> Vec<SeenPath> {
        sights.sort_by(|a, b| a.rank().cmp(&b.rank()));
        sights.dedup_by(|later, first| later.seen.path == first.seen.path);

        sights
            .into_iter()
            .map(|sight| match self.versions.get(&sight.seen.path) {
                // `--join` reads the outputs in such a folder, too.
                Some(version) if piece != PieceId::JOIN && !sight.seen.path.as_path().is_file() => {
                    let state = (*version != 0).then(|| Fingerprint {
                        content: *version,
                        ..Fingerprint::default()
                    });
                    SeenPath {
                        usage: Usage::SharedFolder,
                        is_shared: true,
                        state,
                        ..sight.seen
                    }
                }
                _ if is_log(&sight.seen) => sight.seen,
                _ => {
                    let known = find_seen(earlier, &sight.seen.path).and_then(|seen| seen.state);
                    self.reader.read(sight, piece, known)
                }
            })
            .collect()
    }

    /// Returns the stamp that a record of format 1 has if the input of its piece is unchanged.
    pub fn stamp_format1(&self, listed: &ListedPiece) -> u64 {
        format1::stamp_piece(&self.kind, &listed.piece)
    }

    /// Finds an output of a piece in a shared folder that is gone or changed.
    pub fn find_lost_output(&self, record: &Record) -> Option<Cause> {
        self.lost_outputs.get(&(record.id, record.start)).cloned()
    }

    pub fn commands(&self) -> &PieceCommands {
        self.commands
    }

    /// Returns true for a file that the signature covers.
    pub fn is_signed(&self, path: &Path) -> bool {
        self.inputs.contains(path) || self.code.iter().any(|(file, _)| file.path == path)
    }
}
