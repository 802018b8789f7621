//! Reads the text for a shell: its commands, its placeholders with the quotes around each, and syntax of bash.
//!
//! A placeholder becomes a reference to a variable. So even where this reader misjudges the quotes, no value runs as
//! code.

mod words;

use std::{collections::BTreeSet, ops::Range};

pub(crate) use self::words::SCRIPT_FOLDER;
use super::{
    placeholder::{Slot, Vocabulary},
    word::{Atom, Quoting, Redirection, SimpleCommand, Statement, Word},
};
use crate::{Error, RawText, Result};

/// Maximum depth of parentheses and expansions. The reader needs stack for each level.
const MAX_DEPTH: usize = 50;
/// Words that may come before the program of a command, or end a compound one.
const KEYWORDS: [&str; 14] = [
    "if", "then", "else", "elif", "do", "while", "until", "!", "{", "}", "fi", "done", "esac",
    "time",
];
/// Redirections, each before those that it begins with, and whether only bash knows it. `None` names no file.
const REDIRECTIONS: [(&str, Option<Redirection>, bool); 10] = [
    ("&>>", Some(Redirection::Append), true),
    ("&>", Some(Redirection::Write), true),
    ("<<<", None, true),
    (">>", Some(Redirection::Append), false),
    (">&", None, false),
    ("<&", None, false),
    (">|", Some(Redirection::Write), false),
    ("<>", Some(Redirection::Read), false),
    (">", Some(Redirection::Write), false),
    ("<", Some(Redirection::Read), false),
];

/// What replaces a part of the text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Token {
    Text(Vec<u8>),
    /// The placeholder with this number.
    Slot(usize),
}

/// What the reader has found in a text.
#[derive(Debug, Clone, Default)]
pub(crate) struct ShellText {
    pub statements: Vec<Statement>,
    pub(super) slots: Vec<Slot>,
    /// Placeholders and escaped braces, in the order of the text.
    pub(super) replacements: Vec<(Range<usize>, Token)>,
    /// Names of the variables that it reads.
    pub variables: BTreeSet<String>,
    /// Names of the variables in arithmetic; `None` without any arithmetic.
    pub(super) arithmetic: Option<BTreeSet<String>>,
    /// First syntax that only bash knows.
    pub(super) bash_syntax: Option<String>,
    /// True if it has patterns such as `!(a|b)`, which bash knows only with an option.
    pub(super) has_extended_pattern: bool,
    /// True if a further word would be an argument of the last command.
    pub(super) is_open_ended: bool,
}

impl ShellText {
    /// Reads a text without placeholders, such as a script.
    pub fn parse_plain(text: &[u8]) -> Result<Self> {
        Self::parse(text, Vocabulary::Split)
    }

    pub(super) fn parse(text: &[u8], vocabulary: Vocabulary<'_>) -> Result<Self> {
        let mut reader = ShellReader {
            text,
            at: 0,
            depth: 0,
            vocabulary,
            here_ends: vec![],
            found: Self::default(),
        };
        reader.read_commands(None)?;
        Ok(reader.found)
    }

    pub(super) fn require_bash(&mut self, syntax: &str) {
        self.bash_syntax.get_or_insert_with(|| syntax.to_owned());
    }
}

struct ShellReader<'t> {
    text: &'t [u8],
    at: usize,
    depth: usize,
    vocabulary: Vocabulary<'t>,
    /// Last lines of the here-documents that begin after the current line.
    here_ends: Vec<Word>,
    found: ShellText,
}

impl<'t> ShellReader<'t> {
    fn rest(&self) -> &'t [u8] {
        &self.text[self.at.min(self.text.len())..]
    }

    /// Moves past a text if it comes next.
    fn skip(&mut self, text: &str) -> bool {
        let is_next = self.rest().starts_with(text.as_bytes());
        self.at += if is_next { text.len() } else { 0 };
        is_next
    }

    fn skip_blanks(&mut self) {
        while self.skip(" ") || self.skip("\t") || self.skip("\\\n") {}
    }

    /// Calls a function one level deeper.
    fn descend<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        if self.depth == MAX_DEPTH {
            return Err(Error::invalid(
                format!("the command is nested more than {MAX_DEPTH} levels deep"),
                "",
            ));
        }
        self.depth += 1;
        let result = read(self);
        self.depth -= 1;
        result
    }

    /// Reads the commands of a subshell, up to and including the byte that ends it.
    fn read_subshell(&mut self, end: u8) -> Result<()> {
        self.found.statements.push(Statement::Enter);
        self.descend(|reader| reader.read_commands(Some(end)))?;
        self.found.statements.push(Statement::Leave);
        Ok(())
    }

    fn read_commands(&mut self, end: Option<u8>) -> Result<()> {
        let mut command = SimpleCommand::default();
        let mut open_cases = 0u32;

        loop {
            self.skip_blanks();
            match self.rest() {
                [] => break,
                // The words so far are patterns of `case`.
                [b')', ..] if open_cases > 0 => {
                    self.at += 1;
                    command.words.clear();
                }
                [byte, ..] if Some(*byte) == end => {
                    self.at += 1;
                    break;
                }
                [b'#', ..] => {
                    self.end_command(&mut command);
                    self.at += self
                        .rest()
                        .iter()
                        .take_while(|byte| **byte != b'\n')
                        .count();
                }
                [b'<' | b'>', b'(', ..] => self.add_word(&mut command, end, &mut open_cases)?,
                [b'<' | b'>', ..] | [b'&', b'>', ..] => self.read_redirection(&mut command, end)?,
                [b'(', ..] => self.read_parenthesis(&mut command)?,
                [b';' | b'&' | b'|' | b'\n' | b')', ..] => {
                    self.end_command(&mut command);
                    self.read_separator()?;
                }
                _ => self.add_word(&mut command, end, &mut open_cases)?,
            }
        }

        self.found.is_open_ended =
            end.is_none() && !command.words.is_empty() && self.here_ends.is_empty();
        self.end_command(&mut command);
        Ok(())
    }

    fn end_command(&mut self, command: &mut SimpleCommand) {
        if !(command.words.is_empty()
            && command.assignments.is_empty()
            && command.redirections.is_empty())
        {
            self.found
                .statements
                .push(Statement::Command(std::mem::take(command)));
        }
    }

    fn read_separator(&mut self) -> Result<()> {
        if let Some(syntax) = ["|&", ";&"].into_iter().find(|syntax| self.skip(syntax)) {
            self.found.require_bash(syntax);
        } else if self.skip("\n") {
            self.read_here_documents()?;
        } else if !self.skip("&&") && !self.skip("||") {
            self.at += 1;
        }
        Ok(())
    }

    fn read_parenthesis(&mut self, command: &mut SimpleCommand) -> Result<()> {
        self.end_command(command);
        if self.skip("((") {
            self.found.require_bash("((");
            return self.read_arithmetic(b')').map(|()| _ = self.skip(")"));
        }
        self.at += 1;
        self.read_subshell(b')')
    }

    fn add_word(
        &mut self,
        command: &mut SimpleCommand,
        end: Option<u8>,
        open_cases: &mut u32,
    ) -> Result<()> {
        let is_first = command.words.is_empty();
        let word = self.read_word(is_first, end)?;
        let is_keyword = |keywords: &[&str]| {
            is_first && keywords.iter().any(|text| text.as_bytes() == word.source)
        };

        *open_cases = (*open_cases + u32::from(is_keyword(&["case"])))
            .saturating_sub(is_keyword(&["esac"]).into());
        if is_keyword(&["time"]) && !self.rest().trim_ascii_start().starts_with(b"-") {
            self.found.require_bash("time");
        }

        let is_descriptor =
            word.source.iter().all(u8::is_ascii_digit) && matches!(self.rest(), [b'<' | b'>', ..]);
        if is_keyword(&["[["]) {
            command.words.push(word);
            self.read_condition(command)?;
        } else if is_first && word.split_assignment().is_some() {
            command.assignments.push(word);
        } else if !is_keyword(&KEYWORDS) && !is_descriptor {
            command.words.push(word);
        }
        Ok(())
    }

    /// Reads the rest of `[[ … ]]`, in which operators end no command.
    fn read_condition(&mut self, command: &mut SimpleCommand) -> Result<()> {
        self.found.require_bash("[[");
        while !self.rest().is_empty()
            && command.words.last().is_none_or(|word| word.source != b"]]")
        {
            if b" \t\n<>()&|;".contains(&self.rest()[0]) {
                self.at += 1;
            } else {
                command.words.push(self.read_word(false, None)?);
            }
        }
        Ok(())
    }

    fn read_redirection(&mut self, command: &mut SimpleCommand, end: Option<u8>) -> Result<()> {
        if !self.rest().starts_with(b"<<<") && (self.skip("<<-") || self.skip("<<")) {
            self.skip_blanks();
            let last_line = self.read_word(false, end)?;
            self.here_ends.push(last_line);
            command.document = Some(vec![]);
            return Ok(());
        }

        let found = REDIRECTIONS
            .into_iter()
            .find(|(operator, ..)| self.skip(operator));
        let (operator, mut redirection, is_of_bash) = found.expect("the caller has seen one");
        self.skip_blanks();
        let word = self.read_word(false, end)?;

        let is_descriptor = word
            .text()
            .iter()
            .all(|byte| byte.is_ascii_digit() || *byte == b'-');
        if operator == ">&" && !is_descriptor {
            redirection = Some(Redirection::Write);
            self.found.require_bash(operator);
        }
        if is_of_bash {
            self.found.require_bash(operator);
        }

        command
            .redirections
            .extend(redirection.map(|redirection| (redirection, word)));
        Ok(())
    }

    fn read_here_documents(&mut self) -> Result<()> {
        for last_line in std::mem::take(&mut self.here_ends) {
            let mut document = vec![b'\n'];
            let is_expanded = last_line.text() == last_line.source;
            while let Some(line) = self.rest().split_inclusive(|byte| *byte == b'\n').next() {
                let slots = self.found.slots.len();
                let end = self.at + line.len();
                while self.at < end {
                    self.read_here_text(is_expanded)?;
                }
                if self.found.slots.len() > slots {
                    let hint = "set a variable in the first line, as in `file={}`, and use $file";
                    return Err(Error::invalid(
                        "a placeholder cannot be used in a here-document",
                        hint,
                    ));
                }

                if line.trim_ascii() == last_line.text() {
                    break;
                }
                document.extend(line);
            }

            let waiting = self
                .found
                .statements
                .iter_mut()
                .find_map(|statement| match statement {
                    Statement::Command(command) => {
                        command.document.as_mut().filter(|text| text.is_empty())
                    }
                    Statement::Enter | Statement::Leave => None,
                });
            waiting
                .into_iter()
                .for_each(|text| text.clone_from(&document));
        }
        Ok(())
    }

    /// Reads one byte, placeholder or expansion of a here-document.
    fn read_here_text(&mut self, is_expanded: bool) -> Result<()> {
        let mut atoms: Vec<Atom> = vec![];
        if is_expanded
            && matches!(
                self.rest(),
                [b'$' | b'`', ..] | [b'\\', b'$' | b'`' | b'\\', ..]
            )
        {
            self.read_part(Quoting::Double, false, &mut atoms)?;
        } else if !self.read_braces(Quoting::None, false, &mut atoms)? {
            self.at += 1;
        }
        Ok(())
    }

    fn refuse_open_quote(&self) -> Error {
        Error::invalid(
            format!(
                "a quotation mark is not closed in `{}`",
                RawText(self.text.to_vec())
            ),
            "",
        )
    }
}
