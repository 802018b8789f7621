//! Turns a command with placeholders into the command of a piece. A value is always data: it is part of one argument,
//! and a shell gets it through a variable.

mod bash;
mod fill;
pub mod names;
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
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use self::{
    names::{Environment, Names},
    out_paths::OutPaths,
    placeholder::{Braces, Placeholder, Slot, Vocabulary},
    shell::{ShellText, Token},
    word::{
        Atom, Quoting, SimpleCommand, Statement, Word, find_shell_code, list_commands, to_atoms,
        to_literal,
    },
};
use crate::{Error, Piece, PieceKind, RawText, Result};

/// Shell that runs the text of `--shell`, `--split` and `--join`.
const SHELL: &str = "/bin/sh";
/// Shell for a text with its syntax.
pub const BASH: &str = "bash";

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
            Some(words) if !Path::new(SHELL).exists() => {
                Self::Words(words.into_iter().map(RawText).collect())
            }
            _ => Self::Shell(text),
        }
    }
}

impl fmt::Display for CommandLine {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Words(words) => {
                formatter.write_str(&words.iter().map(quote_word).collect::<Vec<_>>().join(" "))
            }
            Self::Shell(text) => text.fmt(formatter),
        }
    }
}

fn quote_word(word: &RawText) -> String {
    // Braces need no quotes unless they hold a list.
    let without_braces = RawText(
        word.0
            .iter()
            .map(|b| if b"{}".contains(b) { b'x' } else { *b })
            .collect(),
    );
    if without_braces.quote().contains('\'') {
        word.quote()
    } else {
        word.to_string()
    }
}

/// Folders that a command may name.
#[derive(Debug, Clone, Copy)]
pub struct Folders<'f> {
    /// `{out}`
    pub out: &'f Path,
    /// `{results}`. With `--from`, it has the folder of each piece, named by its index.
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
    /// The placeholders in front of which `_` is inserted, as the `$0` of `sh -c`.
    shell_names: Vec<usize>,
}

impl Template {
    /// Reads the command of the pieces. Appends their value if it has no placeholder for them.
    pub fn for_pieces(command: &CommandLine, kind: &PieceKind) -> Result<Self> {
        let template = Self::parse(command, Vocabulary::Pieces(kind))?;
        if *kind.without_grid() == PieceKind::Chunks && template.has_word("{}") {
            let hint = "leave out {}, or write - or /dev/stdin for a program that needs the name of a file";
            return Err(Error::invalid(
                "a chunk is no file: the command reads it on standard input",
                hint,
            ));
        }
        Ok(template)
    }

    /// Reads a command for several pieces, in which each word with a placeholder is repeated for all of them.
    pub fn for_batches(command: &CommandLine, kind: &PieceKind) -> Result<Self> {
        let mut template = Self::for_pieces(command, kind)?;
        template.name_inner_shells();

        let mut varying = (0..template.parsed.slots.len())
            .filter(|at| template.parsed.slots[*at].placeholder.varies());
        if template.is_shell
            && !varying.all(|at| {
                template
                    .list_words()
                    .any(|word| word.atoms == [Atom::Slot(at)])
            })
        {
            return Err(Error::invalid(
                "with --batch, a placeholder stands for several arguments, so in --shell it must be a word of its own",
                "to handle them one by one, write: for f in {}; do … || exit; done",
            ));
        }

        let has_several = list_commands(&template.parsed.statements).any(|command| {
            let varying = command.words.iter().filter(|word| {
                word.slots
                    .clone()
                    .any(|at| template.parsed.slots[at].placeholder.varies())
            });
            varying.count() > 1
        });
        if has_several {
            return Err(Error::invalid(
                "with --batch, a program can have only one argument with a placeholder of the piece, because `a {} {name}` \
                 would become `a FILE FILE NAME NAME`",
                "loop over the pieces, as in --shell 'for f in {}; do … || exit; done', or use --persistent or --call",
            ));
        }

        Ok(template)
    }

    /// Reads the command of `--persistent`. Its only placeholder is `{out}`.
    pub fn for_persistent(command: &CommandLine) -> Result<Self> {
        let template = Self::parse(command, Vocabulary::Listed)?;
        if template.has_word("{}") {
            let hint = "leave out {}, and read one piece per line from standard input";
            return Err(Error::invalid(
                "with --persistent, the command starts once for many pieces, so it has no {}",
                hint,
            ));
        }
        Ok(template)
    }

    /// Returns the placeholders that are the last word of `sh -c TEXT`, if that text never reads them as `$0`. Each
    /// comes with the text.
    fn list_swallowed_values(&self) -> impl Iterator<Item = (usize, Vec<u8>)> {
        list_commands(&self.parsed.statements).filter_map(|command| {
            let [code, value] = &command.words[find_shell_code(&command.words)?..] else {
                return None;
            };
            let text = code.text();
            let reads_name = [&b"$0"[..], b"${0"]
                .iter()
                .any(|mark| memchr::memmem::find(&text, mark).is_some());
            let slot = value
                .slots
                .clone()
                .next()
                .filter(|at| self.parsed.slots[*at].placeholder.varies())?;
            (!reads_name && value.atoms == [Atom::Slot(slot)]).then_some((slot, text))
        })
    }

    /// Lets the text of `sh -c` have all pieces of a batch in `"$@"`.
    fn name_inner_shells(&mut self) {
        self.shell_names = self.list_swallowed_values().map(|(slot, _)| slot).collect();
    }

    /// Returns true if `sh -c` gets a `$0` that the user has not written.
    pub(crate) fn names_inner_shell(&self) -> bool {
        !self.shell_names.is_empty()
    }

    /// Returns the programs of all commands, as far as they depend neither on the piece nor on the shell.
    pub fn list_programs(&self) -> impl Iterator<Item = RawText> {
        list_commands(&self.parsed.statements)
            .filter_map(|command| to_literal(&command.words.first()?.atoms).map(RawText))
    }

    fn list_words(&self) -> impl Iterator<Item = &Word> {
        list_commands(&self.parsed.statements).flat_map(|command| &command.words)
    }

    /// Returns true if the user has written exactly this word.
    pub fn has_word(&self, text: impl AsRef<[u8]>) -> bool {
        self.list_words().any(|word| word.source == text.as_ref())
    }

    /// Reads a piece that is a whole command. Its only placeholder is `{out}`.
    pub fn for_listed(piece: &Piece) -> Result<Self> {
        Self::parse(
            &CommandLine::Shell(piece.value().clone()),
            Vocabulary::Listed,
        )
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
        let kind = if let Vocabulary::Pieces(kind) = vocabulary {
            kind.clone()
        } else {
            PieceKind::Lines
        };
        let (words, parsed) = match command {
            CommandLine::Words(words) => parse_words(words, vocabulary)?,
            CommandLine::Shell(text) => parse_text(text.0.trim_ascii(), vocabulary)?,
        };

        let is_shell = matches!(command, CommandLine::Shell(_));
        let mut template = Self {
            kind,
            words,
            is_shell,
            parsed,
            out_paths: OutPaths::default(),
            shell_names: vec![],
        };

        for placeholder in vocabulary.list_appended(&template.parsed.slots) {
            template.append_value(Slot::new(placeholder, true, Quoting::None))?;
        }

        list_commands(&template.parsed.statements)
            .try_for_each(|command| refuse_values_as_code(&command.words))?;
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
        let last = if self.parsed.is_open_ended {
            self.parsed.statements.last_mut()
        } else {
            None
        };

        let Some(Statement::Command(command)) = last else {
            // Such a command may need only the standard input.
            if slot.placeholder == Placeholder::Inputs {
                return Ok(());
            }
            let hint = "write {} where the value of the piece belongs";
            return Err(Error::invalid(
                "the command has no placeholder, and no value can be appended to it",
                hint,
            ));
        };

        let source = format!("{{{number}}}").into_bytes();
        command.words.push(Word {
            atoms: vec![Atom::Slot(number)],
            source,
            slots: number..number + 1,
        });
        self.parsed.slots.push(slot);

        if self.is_shell {
            self.words[0].extend([Token::Text(b" ".to_vec()), Token::Slot(number)]);
        } else {
            self.words.push(vec![Token::Slot(number)]);
        }
        Ok(())
    }

    fn uses(&self, placeholder: Placeholder) -> bool {
        self.parsed
            .slots
            .iter()
            .any(|slot| slot.placeholder == placeholder)
    }

    /// Returns true if the command contains `{out}`.
    pub fn uses_out(&self) -> bool {
        self.uses(Placeholder::Out)
    }

    /// Returns true if the command contains `{results}`.
    pub fn uses_results(&self) -> bool {
        self.uses(Placeholder::Results)
    }

    /// Returns true if the command names the folder with the files of an earlier piece.
    pub fn uses_inputs(&self) -> bool {
        self.uses(Placeholder::Inputs)
    }

    /// Returns true if the command contains the column with this name.
    pub fn uses_column(&self, name: &str) -> bool {
        let position = self
            .kind
            .list_columns()
            .iter()
            .position(|column| *column == name);
        position.is_some_and(|at| {
            self.uses(Placeholder::Column(at + usize::from(self.kind.has_value())))
        })
    }

    /// Returns true if the command contains `{index}`.
    pub fn uses_index(&self) -> bool {
        self.uses(Placeholder::Index)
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
    pub fn program(&self) -> Option<RawText> {
        let mut commands = list_commands(&self.parsed.statements);
        let first = commands
            .next()
            .filter(|command| command.assignments.is_empty())?;
        // A single word before further commands may define a function.
        let may_define = first.words.len() == 1 && commands.next().is_some();
        if may_define {
            return None;
        }
        to_literal(&first.words.first()?.atoms).map(RawText)
    }

    /// Returns the first program if Marea looks it up in `PATH` itself, and no shell does.
    pub fn find_searched_program(&self) -> Option<RawText> {
        self.program()
            .filter(|name| !self.is_shell() && !name.0.contains(&b'/'))
    }

    /// Returns the paths, programs and variables that the command names.
    pub fn list_names(&self, environment: Environment<'_>) -> Names {
        Names::collect(&self.parsed, environment)
    }

    /// Returns the text of each placeholder for a piece, as [`names::Name`] takes it.
    pub fn list_values(&self, index: u32, piece: &Piece) -> Vec<Vec<u8>> {
        self.parsed
            .slots
            .iter()
            .map(|slot| slot.placeholder.select_value(index, piece))
            .collect()
    }

    /// Returns the shell and its options, which the text follows.
    pub fn list_shell_words(&self) -> &'static [&'static str] {
        match self.bash_syntax() {
            Some(_) if self.parsed.has_extended_pattern => &[BASH, "-O", "extglob", "-c"],
            Some(_) => &[BASH, "-c"],
            None => &[SHELL, "-c"],
        }
    }
}

/// Tokens of each word, and the commands.
type ParsedCommand = (Vec<Vec<Token>>, ShellText);

fn parse_text(text: &[u8], vocabulary: Vocabulary<'_>) -> Result<ParsedCommand> {
    if text.is_empty() {
        return Err(Error::invalid(
            "the command is empty",
            "expected a command for a shell",
        ));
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
        return Err(Error::invalid(
            "the command is empty",
            "expected a program and its arguments",
        ));
    }

    let mut parsed = ShellText {
        is_open_ended: true,
        ..ShellText::default()
    };
    let words = words
        .iter()
        .map(|word| parse_word(&word.0, vocabulary, &mut parsed.slots));
    let words = words.collect::<Result<Vec<Word>>>()?;

    let tokens = words
        .iter()
        .map(|word| {
            word.atoms
                .iter()
                .map(|atom| match atom {
                    Atom::Slot(number) => Token::Slot(*number),
                    other => Token::Text(other.byte().into_iter().collect()),
                })
                .collect()
        })
        .collect();

    parsed.statements.push(Statement::Command(SimpleCommand {
        words,
        ..SimpleCommand::default()
    }));
    Ok((tokens, parsed))
}

/// Splits an argument into text and placeholders, which it adds to `slots`.
fn parse_word(text: &[u8], vocabulary: Vocabulary<'_>, slots: &mut Vec<Slot>) -> Result<Word> {
    let first_slot = slots.len();
    let mut atoms = vec![];
    let mut at = 0;
    while at < text.len() {
        let (braces, length) = vocabulary
            .read_braces(text, at)?
            .unwrap_or((Braces::Escaped(&text[at..=at]), 1));
        match braces {
            Braces::Escaped(text) => atoms.extend(to_atoms(text)),
            Braces::Placeholder(placeholder) => {
                atoms.push(Atom::Slot(slots.len()));
                slots.push(Slot::new(placeholder, at == 0, Quoting::None));
            }
        }
        at += length;
    }

    Ok(Word {
        atoms,
        source: text.to_vec(),
        slots: first_slot..slots.len(),
    })
}

fn refuse_values_as_code(words: &[Word]) -> Result<()> {
    let program = words
        .iter()
        .find(|word| !word.is_one_of(&["command", "builtin"]));
    let has_value = |word: &Word| !word.slots.is_empty();
    let evaluates = program.is_some_and(|word| word.is_one_of(&["eval", "trap"]))
        && words.iter().any(has_value);
    if evaluates || find_shell_code(words).is_some_and(|code| has_value(&words[code])) {
        return Err(Error::invalid(
            "a placeholder inside the text of `sh -c`, `eval` or `trap` would turn values into shell code",
            "give that text to --shell, which passes values safely: --shell 'gzip < {} > {out}/{name}.gz'; if each \
             line is a whole command, use --commands instead of a command",
        ));
    }
    Ok(())
}
