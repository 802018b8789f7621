//! Turns a command with placeholders into the command of a piece. A value is always data: it is part of one argument,
//! and a shell gets it through a variable.

mod bash;
pub(crate) mod names;
mod out_paths;
mod placeholder;
mod shell;
#[cfg(test)]
mod tests;
mod warnings;
mod word;

use std::{
    ffi::OsString,
    fmt,
    os::unix::ffi::OsStringExt as _,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use self::{
    names::{Environment, Names},
    out_paths::OutPaths,
    placeholder::{Braces, Placeholder, Slot, Vocabulary},
    shell::{ShellText, Token},
    word::{Atom, Quoting, SimpleCommand, Statement, Word, find_shell_code, list_commands, to_atoms, to_literal},
};
use crate::{Error, Piece, PieceKind, RawText, Result};

/// Shell that runs the text of `--shell`, `--split` and `--join`.
const SHELL: &str = "/bin/sh";
/// Shell for a text with its syntax.
pub(crate) const BASH: &str = "bash";
/// Beginning of the names of the variables through which a shell gets values.
const VARIABLE_PREFIX: &str = "MAREA_VALUE_";

/// A command as the user wrote it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommandLine {
    /// A program and its arguments, run without a shell.
    Words(Vec<RawText>),
    /// Text for a shell.
    Shell(RawText),
}

impl CommandLine {
    /// Returns the command of `--split` or `--join`. A system without a shell runs the words of the text.
    pub fn from_text(text: RawText) -> Self {
        match shlex::bytes::split(&text.0) {
            Some(words) if !Path::new(SHELL).exists() => Self::Words(words.into_iter().map(RawText).collect()),
            _ => Self::Shell(text),
        }
    }
}

impl fmt::Display for CommandLine {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Braces need no quotes unless they hold a list.
        let without_braces =
            |word: &RawText| word.0.iter().map(|b| if b"{}".contains(b) { b'x' } else { *b }).collect();
        let quote = |word: &RawText| match RawText(without_braces(word)).quote().contains('\'') {
            true => word.quote(),
            false => word.to_string(),
        };
        match self {
            Self::Words(words) => formatter.write_str(&words.iter().map(quote).collect::<Vec<_>>().join(" ")),
            Self::Shell(text) => text.fmt(formatter),
        }
    }
}

/// Folders that a command may name.
#[derive(Debug, Clone, Copy)]
pub struct Folders<'f> {
    /// `{out}`
    pub out: &'f Path,
    /// `{results}`
    pub results: &'f Path,
}

/// Command of one piece.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Invocation {
    /// Program and arguments.
    pub words: Vec<OsString>,
    /// Further environment variables.
    pub variables: Vec<(String, OsString)>,
    /// Folders below `{out}` that are part of a value. They must be created.
    pub folders: Vec<PathBuf>,
}

/// A checked command with placeholders.
#[derive(Debug, Clone)]
pub struct Template {
    kind: PieceKind,
    /// Tokens of each word; for a shell, of its whole text.
    words: Vec<Vec<Token>>,
    is_shell: bool,
    /// Commands and placeholders, also of a command that no shell runs.
    parsed: ShellText,
    out_paths: OutPaths,
}

impl Template {
    /// Reads the command of the pieces. Appends their value if it has no placeholder for them.
    pub fn for_pieces(command: &CommandLine, kind: &PieceKind) -> Result<Self> {
        Self::parse(command, Vocabulary::Pieces(kind))
    }

    /// Reads a piece that is a whole command. Its only placeholder is `{out}`.
    pub fn for_listed(piece: &Piece) -> Result<Self> {
        Self::parse(&CommandLine::Shell(piece.value().clone()), Vocabulary::Listed)
    }

    /// Reads the command of `--join`, whose placeholders are `{results}` and `{out}`.
    pub fn for_join(command: &CommandLine) -> Result<Self> {
        Self::parse(command, Vocabulary::Join)
    }

    /// Reads the command of `--split`, which has no placeholders.
    pub fn for_split(command: &CommandLine) -> Result<Self> {
        Self::parse(command, Vocabulary::Split)
    }

    fn parse(command: &CommandLine, vocabulary: Vocabulary<'_>) -> Result<Self> {
        let kind = if let Vocabulary::Pieces(kind) = vocabulary { kind.clone() } else { PieceKind::Lines };
        let (words, parsed) = match command {
            CommandLine::Words(words) => parse_words(words, vocabulary)?,
            CommandLine::Shell(text) => parse_text(text.0.trim_ascii(), vocabulary)?,
        };
        let is_shell = matches!(command, CommandLine::Shell(_));
        let mut template = Self { kind, words, is_shell, parsed, out_paths: OutPaths::default() };
        if !template.parsed.slots.iter().any(|slot| slot.placeholder.is_of_piece()) {
            vocabulary.list_appended().try_for_each(|slot| template.append_value(slot))?;
        }
        list_commands(&template.parsed.statements).try_for_each(|command| refuse_values_as_code(&command.words))?;
        if is_shell {
            bash::inspect_commands(&mut template.parsed);
        }
        bash::inspect_inner_shells(&mut template.parsed);
        template.out_paths = OutPaths::find(&mut template.parsed);
        Ok(template)
    }

    /// Appends a value as the last argument. After `;` or `|`, it would run as a program.
    fn append_value(&mut self, slot: Slot) -> Result<()> {
        let number = self.parsed.slots.len();
        let last = self.parsed.statements.last_mut().filter(|_| self.parsed.is_open_ended);
        let Some(Statement::Command(command)) = last else {
            let hint = "write {} where the value of the piece belongs";
            return Err(Error::invalid("the command has no placeholder, and no value can be appended to it", hint));
        };
        let source = format!("{{{number}}}").into_bytes();
        command.words.push(Word { atoms: vec![Atom::Slot(number)], source, slots: number..number + 1 });
        self.parsed.slots.push(slot);
        if self.is_shell {
            self.words[0].extend([Token::Text(b" ".to_vec()), Token::Slot(number)]);
        } else {
            self.words.push(vec![Token::Slot(number)]);
        }
        Ok(())
    }

    fn uses(&self, placeholder: Placeholder) -> bool {
        self.parsed.slots.iter().any(|slot| slot.placeholder == placeholder)
    }

    /// Returns true if the command contains `{out}`.
    pub fn uses_out(&self) -> bool {
        self.uses(Placeholder::Out)
    }

    /// Returns true if the command contains `{results}`.
    pub fn uses_results(&self) -> bool {
        self.uses(Placeholder::Results)
    }

    /// Returns true if the command contains `{index}`.
    pub fn uses_index(&self) -> bool {
        self.uses(Placeholder::Index)
    }

    /// Returns true if the command contains a placeholder of GNU parallel, such as `{.}`.
    pub(crate) fn uses_path_parts(&self) -> bool {
        self.parsed.slots.iter().any(|slot| matches!(slot.placeholder, Placeholder::Parallel(_)))
    }

    /// Returns true if a shell runs the command.
    pub fn is_shell(&self) -> bool {
        self.is_shell
    }

    /// Returns the syntax because of which bash runs the command.
    pub fn bash_syntax(&self) -> Option<&str> {
        self.parsed.bash_syntax.as_deref()
    }

    /// Returns the first program of the command, unless it depends on the piece or on the shell.
    pub(crate) fn program(&self) -> Option<RawText> {
        let mut commands = list_commands(&self.parsed.statements);
        let first = commands.next().filter(|command| command.assignments.is_empty())?;
        // A single word before further commands may define a function.
        let may_define = first.words.len() == 1 && commands.next().is_some();
        to_literal(&first.words.first().filter(|_| !may_define)?.atoms).map(RawText)
    }

    /// Returns the paths, programs and variables that the command names.
    pub(crate) fn list_names(&self, environment: Environment<'_>) -> Names {
        Names::collect(&self.parsed, environment)
    }

    /// Returns the text of each placeholder for a piece, as [`names::Name`] takes it.
    pub(crate) fn list_values(&self, index: u32, piece: &Piece) -> Vec<Vec<u8>> {
        self.parsed.slots.iter().map(|slot| slot.placeholder.select_value(index, piece)).collect()
    }

    /// Returns the command of a piece. The error says why the piece cannot run.
    pub fn fill(&self, index: u32, piece: &Piece, folders: Folders<'_>) -> Result<Invocation, String> {
        let values = self.fill_slots(index, piece, folders);
        let mut invocation = Invocation { folders: self.out_paths.list_folders(&values)?, ..Invocation::default() };
        if self.is_shell {
            invocation.words.extend(self.list_shell_words().iter().map(OsString::from));
        }
        for tokens in &self.words {
            let mut word = vec![];
            for token in tokens {
                match token {
                    Token::Text(text) => word.extend_from_slice(text),
                    Token::Slot(number) if self.is_shell => {
                        let name = format!("{VARIABLE_PREFIX}{number}");
                        word.extend(self.parsed.slots[*number].refer_to(&name, &values[*number])?.into_bytes());
                        invocation.variables.push((name, OsString::from_vec(values[*number].0.clone())));
                    }
                    Token::Slot(number) => word.extend_from_slice(&values[*number].0),
                }
            }
            invocation.words.push(OsString::from_vec(word));
        }
        if self.parsed.arithmetic.is_some() && self.parsed.slots.iter().any(|slot| slot.placeholder.is_of_piece()) {
            bash::refuse_code_in_values(piece)?;
        }
        Ok(invocation)
    }

    /// Returns the shell and its options, which the text follows.
    pub(crate) fn list_shell_words(&self) -> &'static [&'static str] {
        match self.bash_syntax() {
            Some(_) if self.parsed.has_extended_pattern => &[BASH, "-O", "extglob", "-c"],
            Some(_) => &[BASH, "-c"],
            None => &[SHELL, "-c"],
        }
    }

    /// Returns the command of a piece as a person would type it. `{out}` stays.
    pub fn show(&self, index: u32, piece: &Piece) -> String {
        let folders = Folders { out: Path::new("{out}"), results: Path::new("{results}") };
        let values = self.fill_slots(index, piece, folders);
        let show_token = |token: &Token| match token {
            Token::Text(text) => text.clone(),
            Token::Slot(number) => match self.parsed.slots[*number] {
                slot if self.is_shell && slot.placeholder.is_of_piece() => {
                    slot.insert_value(&values[*number]).into_bytes()
                }
                _ => values[*number].0.clone(),
            },
        };
        let mut words = self.words.iter().map(|tokens| RawText(tokens.iter().flat_map(show_token).collect()));
        match self.is_shell {
            true => words.next().unwrap_or_default().to_string(),
            false => CommandLine::Words(words.collect()).to_string(),
        }
    }

    fn fill_slots(&self, index: u32, piece: &Piece, folders: Folders<'_>) -> Vec<RawText> {
        self.parsed.slots.iter().map(|slot| self.fill_slot(*slot, index, piece, folders)).collect()
    }

    fn fill_slot(&self, slot: Slot, index: u32, piece: &Piece, folders: Folders<'_>) -> RawText {
        let value = match slot.placeholder {
            Placeholder::Out => return folders.out.into(),
            Placeholder::Results => return folders.results.into(),
            placeholder => placeholder.select_value(index, piece),
        };
        // Other values may be meant as options, or be negative numbers.
        let is_path = || match self.kind {
            PieceKind::Files => true,
            PieceKind::Numbers => false,
            PieceKind::Lines | PieceKind::Rows(_) => {
                slot.placeholder.select_source(piece).as_path().symlink_metadata().is_ok()
            }
        };
        if slot.is_below_out {
            RawText(out_paths::remove_parent_steps(&value))
        } else if slot.begins_word && value.starts_with(b"-") && is_path() {
            RawText([b"./", &value[..]].concat())
        } else {
            RawText(value)
        }
    }
}

/// Tokens of each word, and the commands.
type ParsedCommand = (Vec<Vec<Token>>, ShellText);

fn parse_text(text: &[u8], vocabulary: Vocabulary<'_>) -> Result<ParsedCommand> {
    if text.is_empty() {
        return Err(Error::invalid("the command is empty", "expected a command for a shell"));
    }
    let mut parsed = ShellText::parse(text, vocabulary)?;
    bash::refuse_prompt_expansion(text, matches!(vocabulary, Vocabulary::Pieces(_)))?;
    let mut tokens = vec![];
    let mut at = 0;
    for (range, token) in std::mem::take(&mut parsed.replacements) {
        tokens.extend([Token::Text(text[at..range.start].to_vec()), token]);
        at = range.end;
    }
    tokens.push(Token::Text(text[at..].to_vec()));
    Ok((vec![tokens], parsed))
}

fn parse_words(words: &[RawText], vocabulary: Vocabulary<'_>) -> Result<ParsedCommand> {
    if words.first().is_none_or(|program| program.0.is_empty()) {
        return Err(Error::invalid("the command is empty", "expected a program and its arguments"));
    }
    let mut parsed = ShellText { is_open_ended: true, ..ShellText::default() };
    let words = words.iter().map(|word| parse_word(&word.0, vocabulary, &mut parsed.slots));
    let words = words.collect::<Result<Vec<Word>>>()?;
    let to_token = |atom: &Atom| match atom {
        Atom::Slot(number) => Token::Slot(*number),
        other => Token::Text(other.byte().into_iter().collect()),
    };
    let tokens = words.iter().map(|word| word.atoms.iter().map(to_token).collect()).collect();
    parsed.statements.push(Statement::Command(SimpleCommand { words, ..SimpleCommand::default() }));
    Ok((tokens, parsed))
}

/// Splits an argument into text and placeholders, which it adds to `slots`.
fn parse_word(text: &[u8], vocabulary: Vocabulary<'_>, slots: &mut Vec<Slot>) -> Result<Word> {
    let first_slot = slots.len();
    let mut atoms = vec![];
    let mut at = 0;
    while at < text.len() {
        let (braces, length) = vocabulary.read_braces(text, at)?.unwrap_or((Braces::Escaped(&text[at..=at]), 1));
        match braces {
            Braces::Escaped(text) => atoms.extend(to_atoms(text)),
            Braces::Placeholder(placeholder) => {
                atoms.push(Atom::Slot(slots.len()));
                slots.push(Slot::new(placeholder, at == 0, Quoting::None));
            }
        }
        at += length;
    }
    Ok(Word { atoms, source: text.to_vec(), slots: first_slot..slots.len() })
}

fn refuse_values_as_code(words: &[Word]) -> Result<()> {
    let program = words.iter().find(|word| !word.is_one_of(&["command", "builtin"]));
    let has_value = |word: &Word| !word.slots.is_empty();
    let evaluates = program.is_some_and(|word| word.is_one_of(&["eval", "trap"])) && words.iter().any(has_value);
    if evaluates || find_shell_code(words).is_some_and(|code| has_value(&words[code])) {
        return Err(Error::invalid(
            "a placeholder inside the text of `sh -c`, `eval` or `trap` would turn values into shell code",
            "give that text to --shell, which passes values safely: --shell 'gzip < {} > {out}/{name}.gz'; if each \
             line is a whole command, use --commands instead of a command",
        ));
    }
    Ok(())
}
