//! The parts of a command, as far as they are known before it runs.

use std::ops::Range;

/// How a shell reads the place of a placeholder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Quoting {
    None,
    Single,
    Double,
    /// `$'…'` of bash.
    Escaped,
    /// `$(( … ))`, an index or an offset.
    Arithmetic,
}

/// Smallest part of a word.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Atom {
    /// A byte that stands for itself.
    Byte(u8),
    /// A byte outside of quotes, which may be part of a pattern.
    Unquoted(u8),
    /// The placeholder with this number.
    Slot(usize),
    /// A variable of the shell, and the text that replaces it if it is empty. Outside of quotes, its value is split.
    Variable {
        name: String,
        default: Vec<u8>,
        is_split: bool,
    },
    /// An expansion whose result only the running shell knows.
    Unknown,
}

impl Atom {
    pub fn variable(name: &str) -> Self {
        Self::Variable {
            name: name.to_owned(),
            default: vec![],
            is_split: false,
        }
    }

    pub fn byte(&self) -> Option<u8> {
        match self {
            Self::Byte(byte) | Self::Unquoted(byte) => Some(*byte),
            _ => None,
        }
    }
}

/// Returns a text as atoms.
pub(crate) fn to_atoms(text: &[u8]) -> Vec<Atom> {
    text.iter().copied().map(Atom::Byte).collect()
}

/// Returns the text of atoms that are all bytes.
pub(crate) fn to_literal(atoms: &[Atom]) -> Option<Vec<u8>> {
    atoms.iter().map(Atom::byte).collect()
}

/// Word of a command.
#[derive(Debug, Clone, Default)]
pub(crate) struct Word {
    pub atoms: Vec<Atom>,
    /// Text as the user wrote it.
    pub source: Vec<u8>,
    /// Numbers of its placeholders, including those within expansions.
    pub slots: Range<usize>,
}

impl Word {
    /// Returns its bytes, without placeholders and expansions.
    pub fn text(&self) -> Vec<u8> {
        self.atoms.iter().filter_map(Atom::byte).collect()
    }

    /// Returns true if it is exactly one of these texts.
    pub fn is_one_of(&self, texts: &[&str]) -> bool {
        to_literal(&self.atoms).is_some_and(|own| texts.iter().any(|text| text.as_bytes() == own))
    }

    /// Returns the text after the last slash.
    pub fn file_name(&self) -> String {
        let text = self.text();
        String::from_utf8_lossy(text.rsplit(|byte| *byte == b'/').next().unwrap_or_default())
            .into_owned()
    }

    /// Returns name and value if the word has the form `NAME=VALUE`.
    pub fn split_assignment(&self) -> Option<(String, &[Atom])> {
        let end = self
            .atoms
            .iter()
            .position(|atom| atom.byte() == Some(b'='))?;
        let name = String::from_utf8(to_literal(&self.atoms[..end])?).ok()?;
        (!name.is_empty() && measure_name(name.as_bytes()) == name.len())
            .then(|| (name, &self.atoms[end + 1..]))
    }
}

/// Returns the length of the name of a variable at the beginning of a text.
pub(crate) fn measure_name(text: &[u8]) -> usize {
    if text.first().is_some_and(u8::is_ascii_digit) {
        return 0;
    }
    text.iter()
        .take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'_')
        .count()
}

/// What a redirection does with its file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Redirection {
    Read,
    Write,
    Append,
}

/// A program with its arguments.
#[derive(Debug, Clone, Default)]
pub(crate) struct SimpleCommand {
    /// Words of the form `NAME=VALUE` in front of the program.
    pub assignments: Vec<Word>,
    pub words: Vec<Word>,
    pub redirections: Vec<(Redirection, Word)>,
    /// Text of its here-document; empty until the reader has reached that.
    pub document: Option<Vec<u8>>,
}

impl SimpleCommand {
    /// Returns true if its first word is one of these.
    pub fn begins_with(&self, names: &[&str]) -> bool {
        self.words.first().is_some_and(|word| word.is_one_of(names))
    }
}

/// Part of a command, in the order in which a shell reaches it.
#[derive(Debug, Clone)]
pub(crate) enum Statement {
    Command(SimpleCommand),
    /// Beginning of a subshell, whose variables and working folder end with it.
    Enter,
    Leave,
}

/// Returns the commands among the statements.
pub(crate) fn list_commands(statements: &[Statement]) -> impl Iterator<Item = &SimpleCommand> {
    statements.iter().filter_map(|statement| match statement {
        Statement::Command(command) => Some(command),
        Statement::Enter | Statement::Leave => None,
    })
}

/// Programs that run the text after `-c` as shell code.
const SHELLS: [&str; 10] = [
    "sh", "bash", "dash", "ash", "zsh", "ksh", "mksh", "fish", "csh", "tcsh",
];

/// Returns true for the name of a shell.
pub(crate) fn is_shell_name(name: &str) -> bool {
    SHELLS.contains(&name)
}

/// Returns the position of the text that a shell among the words runs because of its option `-c`.
pub(crate) fn find_shell_code(words: &[Word]) -> Option<usize> {
    let mut shells = words
        .iter()
        .enumerate()
        .filter(|(_, word)| is_shell_name(&word.file_name()));

    shells.find_map(|(shell, _)| {
        let mut rest = words.iter().enumerate().skip(shell + 1);
        let mut has_code = false;
        while let Some((at, word)) = rest.next() {
            match &word.text()[..] {
                _ if !word.slots.is_empty() => return has_code.then_some(at),
                [b'-', b'-', ..] => {}
                [b'-' | b'+', letters @ ..] => {
                    has_code |= letters.contains(&b'c');
                    // As in `-o pipefail`.
                    if letters.contains(&b'o') || letters.contains(&b'O') {
                        rest.next();
                    }
                }
                _ => return has_code.then_some(at),
            }
        }
        None
    })
}
