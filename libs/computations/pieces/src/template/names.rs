//! Lists what a command names: paths, programs and code. Does no I/O, so any word may be a path.

mod arguments;

use std::{
    collections::HashMap,
    path::{Component, Path, PathBuf},
};

pub use self::arguments::Language;
pub use self::arguments::NameKind;
use self::arguments::{
    Role, assign_roles, insert_document, may_be_text, split_at_blanks, split_fragments,
};
use super::{
    shell::{SCRIPT_FOLDER, ShellText},
    word::{Atom, Redirection, SimpleCommand, Statement, Word, to_atoms, to_literal},
};
use crate::{RawText, seen::Usage};

/// Longest value of a variable, and longest path.
const MAX_ATOMS: usize = 4_096;
/// Maximum depth of texts for a shell within each other.
const MAX_NESTING: u32 = 4;
/// Variable with the number of the worker, from 0.
pub const WORKER_VARIABLE: &str = "MAREA_WORKER";
/// Variable with the GPUs that a process may use.
pub const GPU_VARIABLE: &str = "CUDA_VISIBLE_DEVICES";

/// Stands for the working folder of the run at the beginning of a path. No path contains this byte.
const RUN_FOLDER: u8 = 0;

/// Returns the value of an environment variable.
pub(crate) type Environment<'e> = &'e dyn Fn(&str) -> Option<Vec<u8>>;

/// A word, or a part of one, that may name something.
#[derive(Debug, Clone)]
pub struct Name {
    /// How the command uses it.
    pub kind: NameKind,
    /// Hash of the word as the user wrote it.
    pub word: u32,
    /// True for a whole word, and for the text after its `=`.
    pub is_whole: bool,
    /// Value of `PATH` at this place.
    pub program_path: Vec<u8>,
    /// Value of `PYTHONPATH` at this place.
    pub module_path: Vec<u8>,
    atoms: Vec<Atom>,
    /// Folder that `cd` has chosen.
    folder: Vec<Atom>,
}

impl Name {
    /// Returns true if it is the same for all pieces.
    pub fn is_shared(&self) -> bool {
        !self
            .atoms
            .iter()
            .chain(&self.folder)
            .any(|atom| matches!(atom, Atom::Slot(_)))
    }

    /// Returns its text. `values` has that of each placeholder.
    pub fn fill_text(&self, values: &[Vec<u8>]) -> RawText {
        RawText(fill_atoms(&self.atoms, values, false))
    }

    /// Returns the working folder of its command; empty for that of the run.
    pub fn fill_folder(&self, values: &[Vec<u8>]) -> PathBuf {
        remove_dots(RawText(fill_atoms(&self.folder, values, false)).as_path())
    }

    /// Returns its path from the working folder of the run.
    pub fn fill_path(&self, values: &[Vec<u8>]) -> PathBuf {
        let text = self.fill_text(values);
        let path = remove_dots(&self.fill_folder(values).join(text.as_path()));
        if path.as_os_str().is_empty() && !text.0.is_empty() {
            PathBuf::from(".")
        } else {
            path
        }
    }

    /// Returns it as a pattern, if the shell expands it.
    pub fn fill_pattern(&self, values: &[Vec<u8>]) -> Option<RawText> {
        let has = |byte| self.atoms.contains(&Atom::Unquoted(byte));
        if !(has(b'*') || has(b'?') || (has(b'[') && has(b']')) || (has(b'{') && has(b'}'))) {
            return None;
        }
        let folder = RawText(fill_atoms(&self.folder, values, true));
        Some(
            folder
                .as_path()
                .join(RawText(fill_atoms(&self.atoms, values, true)).as_path())
                .as_path()
                .into(),
        )
    }
}

/// Removes `./` and double slashes, so that a file has one spelling.
pub fn remove_dots(path: &Path) -> PathBuf {
    path.components()
        .filter(|part| *part != Component::CurDir)
        .collect()
}

fn fill_atoms(atoms: &[Atom], values: &[Vec<u8>], is_pattern: bool) -> Vec<u8> {
    let mut text = vec![];
    for atom in atoms {
        let literal = match atom {
            _ if atom.byte() == Some(RUN_FOLDER) => b".",
            Atom::Slot(number) => &values[*number][..],
            Atom::Byte(byte) => std::slice::from_ref(byte),
            other => {
                text.extend(other.byte());
                continue;
            }
        };
        for byte in literal {
            text.extend((is_pattern && b"*?[]{},\\".contains(byte)).then_some(b'\\'));
            text.push(*byte);
        }
    }
    text
}

/// A word whose text only the running shell knows.
#[derive(Debug, Clone)]
pub struct UnknownName {
    /// The word as the user wrote it.
    pub source: RawText,
    /// How the command uses it.
    pub kind: NameKind,
}

/// Everything that a command names.
#[derive(Debug, Clone, Default)]
pub struct Names {
    /// Words whose text is known before the command runs.
    pub known: Vec<Name>,
    /// All other words.
    pub unknown: Vec<UnknownName>,
}

impl Names {
    pub(super) fn collect(text: &ShellText, environment: Environment<'_>) -> Self {
        Self::collect_in(text, environment, Scope::default())
    }

    /// Lists what a script for a shell names. It is in the folder `home`, and runs in `folder`.
    pub fn of_script(
        code: &[u8],
        home: &Path,
        folder: &Path,
        environment: Environment<'_>,
    ) -> crate::Result<Self> {
        let to_folder = |path: &Path| to_atoms(path.as_os_str().as_encoded_bytes());
        let mut scope = Scope {
            folder: to_folder(folder),
            ..Scope::default()
        };
        scope
            .variables
            .insert(SCRIPT_FOLDER.to_owned(), to_folder(home));
        Ok(Self::collect_in(
            &ShellText::parse_plain(code)?,
            environment,
            scope,
        ))
    }

    fn collect_in(text: &ShellText, environment: Environment<'_>, scope: Scope) -> Self {
        let own_folders = (0..text.slots.len())
            .filter(|number| !text.slots[*number].placeholder.is_of_piece())
            .map(Atom::Slot)
            .collect();
        let mut collector = Collector {
            names: Self::default(),
            environment,
            scope,
            own_folders,
            nesting: 0,
        };
        collector.add_text(text);
        collector.names
    }
}

/// State of a shell.
#[derive(Clone, Default)]
struct Scope {
    variables: HashMap<String, Vec<Atom>>,
    folder: Vec<Atom>,
    /// Folders that `popd` returns to.
    pushed: Vec<Vec<Atom>>,
}

/// Returns true for a path that doesn't depend on `cd`.
fn is_rooted(path: &[Atom]) -> bool {
    matches!(path.first().and_then(Atom::byte), Some(b'/' | RUN_FOLDER))
}

struct Collector<'e> {
    names: Names,
    environment: Environment<'e>,
    scope: Scope,
    /// The placeholders `{out}` and `{results}`. Paths below them belong to Marea.
    own_folders: Vec<Atom>,
    nesting: u32,
}

impl Collector<'_> {
    fn add_text(&mut self, text: &ShellText) {
        let mut outer = vec![];
        for statement in &text.statements {
            match statement {
                Statement::Command(command) => self.add_command(command),
                Statement::Enter => outer.push(self.scope.clone()),
                Statement::Leave => self.scope = outer.pop().unwrap_or_default(),
            }
        }
    }

    fn look_up(&self, name: &str) -> Option<Vec<Atom>> {
        match self.scope.variables.get(name) {
            Some(value) => Some(value.clone()),
            None if name == "PWD" => Some(self.locate_folder()),
            None => (self.environment)(name).map(|value| to_atoms(&value)),
        }
    }

    fn locate_folder(&self) -> Vec<Atom> {
        match &self.scope.folder[..] {
            [] => to_atoms(&[RUN_FOLDER]),
            folder if is_rooted(folder) => folder.to_vec(),
            folder => [&to_atoms(&[RUN_FOLDER, b'/']), folder].concat(),
        }
    }

    /// Replaces the variables by their values.
    fn expand(&self, atoms: &[Atom]) -> Vec<Atom> {
        atoms
            .iter()
            .flat_map(|atom| self.expand_atom(atom))
            .collect()
    }

    fn expand_atom(&self, atom: &Atom) -> Vec<Atom> {
        let Atom::Variable {
            name,
            default,
            is_split,
        } = atom
        else {
            return vec![atom.clone()];
        };

        match self.look_up(name).filter(|value| !value.is_empty()) {
            Some(value) if value.len() <= MAX_ATOMS => value
                .into_iter()
                .map(|atom| match atom.byte() {
                    Some(byte) if *is_split && b" \t\n*?[]".contains(&byte) => Atom::Unquoted(byte),
                    Some(byte) if byte.is_ascii_whitespace() => Atom::Byte(byte),
                    _ => atom,
                })
                .collect(),
            None if !default.is_empty() => to_atoms(default),
            _ => vec![Atom::Unknown],
        }
    }

    fn assign(&mut self, word: &Word) {
        if let Some((name, value)) = word.split_assignment() {
            self.scope.variables.insert(name, self.expand(value));
        }
    }

    fn add_command(&mut self, command: &SimpleCommand) {
        let before = self.scope.variables.clone();
        for word in &command.assignments {
            self.assign(word);
            self.add_data(word, Usage::Read, true);
        }

        for (redirection, word) in &command.redirections {
            let usage = match redirection {
                Redirection::Read => Usage::Read,
                Redirection::Write => Usage::Write,
                Redirection::Append => Usage::Append,
            };
            self.add_name(
                word,
                &self.expand(&word.atoms),
                NameKind::Data(usage),
                false,
            );
            if usage == Usage::Read && word.slots.is_empty() {
                self.add_name(word, &self.expand(&word.atoms), NameKind::Importer, true);
            }
        }

        let words: Vec<Word> = command
            .words
            .iter()
            .map(|word| Word {
                atoms: self.expand(&word.atoms),
                ..word.clone()
            })
            .collect();

        if words
            .split_first()
            .is_none_or(|(program, arguments)| self.change_scope(program, arguments))
        {
            return;
        }

        let mut words: Vec<Word> = words.iter().flat_map(split_at_blanks).collect();
        insert_document(&mut words, command.document.as_deref());
        for (at, (word, role)) in words.iter().zip(assign_roles(&words)).enumerate() {
            match role {
                Role::Ignored => {}
                Role::Assignment => {
                    self.assign(word);
                    self.add_data(word, Usage::Read, true);
                }
                Role::ShellCode => self.add_shell_code(&words[at..]),
                Role::Name(NameKind::Data(usage)) => self.add_data(word, usage, false),
                Role::Name(kind @ NameKind::Inline(_)) => {
                    self.add_name(word, &word.atoms, kind, true);
                    self.add_data(word, Usage::Read, true);
                }
                Role::Name(kind) => self.add_name(word, &word.atoms, kind, false),
                Role::Argument { also } => {
                    self.add_data(word, Usage::Read, may_be_text(&words, at));
                    also.iter()
                        .for_each(|kind| self.add_name(word, &word.atoms, *kind, true));
                }
            }
        }

        self.scope.variables = before;
    }

    /// Follows a command that changes the state of the shell. Returns false for any other.
    fn change_scope(&mut self, program: &Word, arguments: &[Word]) -> bool {
        let name_of = |word: &Word| String::from_utf8_lossy(&word.text()).into_owned();
        if program.is_one_of(&["cd", "pushd", "popd"]) {
            self.change_folder(program, arguments.iter().rfind(|word| word.text() != b"--"));
        } else if program.is_one_of(&["export", "local", "readonly", "declare", "typeset"]) {
            for word in arguments {
                self.assign(word);
                self.add_data(word, Usage::Read, true);
            }
        } else if program.is_one_of(&["read"]) {
            self.scope.variables.extend(
                arguments
                    .iter()
                    .map(|word| (name_of(word), vec![Atom::Unknown])),
            );
        } else if let (true, [name, _, list @ ..]) = (program.is_one_of(&["for"]), arguments) {
            list.iter()
                .for_each(|word| self.add_data(word, Usage::Read, true));
            let value = if let [only] = list {
                only.atoms.clone()
            } else {
                vec![Atom::Unknown]
            };
            self.scope.variables.insert(name_of(name), value);
        } else {
            return false;
        }
        true
    }

    fn change_folder(&mut self, program: &Word, argument: Option<&Word>) {
        let here = self.locate_folder();
        let target = match argument {
            None if program.is_one_of(&["popd"]) => self.scope.pushed.pop(),
            Some(word) if word.is_one_of(&["-"]) => self.scope.variables.get("OLDPWD").cloned(),
            word => word.map(|word| word.atoms.clone()),
        };
        let target = target.unwrap_or(vec![Atom::Unknown]);

        // Programs such as `make` read the folder of a piece without naming anything in it.
        if let Some(word) = argument
            && to_literal(&target).is_none()
        {
            self.add_name(word, &target, NameKind::Data(Usage::Read), false);
        }

        self.scope
            .pushed
            .extend(program.is_one_of(&["pushd"]).then(|| here.clone()));
        self.scope.variables.insert("OLDPWD".to_owned(), here);

        if is_rooted(&target) || self.scope.folder.is_empty() || self.scope.folder.len() > MAX_ATOMS
        {
            self.scope.folder = target;
        } else {
            self.scope
                .folder
                .extend([Atom::Byte(b'/')].into_iter().chain(target));
        }
    }

    /// Adds the text of `sh -c`, which is the first word. The others are its parameters.
    fn add_shell_code(&mut self, words: &[Word]) {
        let code = if self.nesting < MAX_NESTING {
            to_literal(&words[0].atoms)
        } else {
            None
        };
        let Some(text) = code.and_then(|code| ShellText::parse_plain(&code).ok()) else {
            return self.add_name(&words[0], &[Atom::Unknown], NameKind::Program, false);
        };
        let outer = self.scope.clone();
        let parameters = words[1..]
            .iter()
            .enumerate()
            .map(|(number, word)| (number.to_string(), word.atoms.clone()));
        self.scope.variables.extend(parameters);
        self.nesting += 1;
        self.add_text(&text);
        self.nesting -= 1;
        self.scope = outer;
    }

    /// Adds a word that may be a path, and the parts of it that may be one, as in `--model=a.bin`.
    fn add_data(&mut self, word: &Word, usage: Usage, may_be_text: bool) {
        let atoms = self.expand(&word.atoms);
        let is_path = atoms.iter().any(|atom| atom.byte() == Some(b'/'));
        self.add_name(
            word,
            &atoms,
            NameKind::Data(usage),
            may_be_text && !(is_path && word.split_assignment().is_some()),
        );

        for (number, fragment) in split_fragments(&atoms).into_iter().enumerate() {
            let first = self.names.known.len();
            self.add_name(word, fragment.atoms, NameKind::Data(usage), true);
            if word.slots.is_empty() {
                self.add_name(word, fragment.atoms, NameKind::Importer, true);
            }
            for name in &mut self.names.known[first..] {
                name.is_whole = fragment.follows_equals;
                name.word = name.word.wrapping_add(number as u32 + 1);
            }
        }
    }

    fn add_name(&mut self, word: &Word, atoms: &[Atom], kind: NameKind, may_be_text: bool) {
        let has_folder = atoms.iter().any(|atom| atom.byte() == Some(b'/'));
        let is_searched = kind == NameKind::Program && !has_folder;
        let folder = if is_rooted(atoms) || is_searched {
            &[][..]
        } else {
            &self.scope.folder
        };
        let all = || folder.iter().chain(atoms);

        let is_inline = matches!(kind, NameKind::Inline(_));
        if atoms.is_empty()
            || (!is_inline
                && (atoms.len() > MAX_ATOMS || all().any(|a| self.own_folders.contains(a))))
        {
            return;
        }

        if !is_inline && all().any(|atom| *atom == Atom::Unknown) {
            let source = RawText(word.source.clone());
            self.names
                .unknown
                .extend((!may_be_text).then_some(UnknownName { source, kind }));
            return;
        }

        let read_list = |name| {
            fill_atoms(
                &without_slots(self.look_up(name).unwrap_or_default()),
                &[],
                false,
            )
        };
        let is_code = !matches!(kind, NameKind::Data(_));

        self.names.known.push(Name {
            kind,
            word: crc32fast::hash(&word.source),
            is_whole: true,
            program_path: if is_code { read_list("PATH") } else { vec![] },
            module_path: if is_code {
                read_list("PYTHONPATH")
            } else {
                vec![]
            },
            atoms: if is_inline {
                without_slots(atoms.to_vec())
            } else {
                atoms.to_vec()
            },
            folder: folder.to_vec(),
        });
    }
}

fn without_slots(mut atoms: Vec<Atom>) -> Vec<Atom> {
    atoms.retain(|atom| atom.byte().is_some());
    atoms
}
