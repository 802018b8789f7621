//! Reads one word of the text for a shell, with its quotes and expansions.

use super::{ShellReader, Token};
use crate::{
    Result,
    template::{
        placeholder::{Braces, Slot},
        word::{Atom, Quoting, Word, measure_name, to_atoms},
    },
};

/// Variable that stands for the folder of the running script. No shell allows this name.
pub(crate) const SCRIPT_FOLDER: &str = "script folder";

impl ShellReader<'_> {
    /// Reads a word. `may_assign` is true before the program; `end` is the byte that ends the current subshell.
    pub(super) fn read_word(&mut self, may_assign: bool, end: Option<u8>) -> Result<Word> {
        let begin = self.at;
        let first_slot = self.found.slots.len();
        let mut atoms: Vec<Atom> = vec![];

        loop {
            let last = atoms.last().cloned();
            let is_assigned = last == Some(Atom::Unquoted(b'='));
            // The value of a variable may begin an argument later.
            let begins_word = atoms.is_empty() || (may_assign && is_assigned);
            if self.read_braces(Quoting::None, begins_word, &mut atoms)? {
                continue;
            }

            match self.rest() {
                [b'<' | b'>', b'(', ..] => {
                    self.found
                        .require_bash(if self.rest()[0] == b'<' { "<(" } else { ">(" });
                    self.at += 2;
                    self.read_subshell(b')')?;
                    atoms.extend(to_atoms(b"/dev/fd/63"));
                }
                [b'(', ..] if is_assigned => self.read_group("=(", &mut atoms)?,
                [b'(', rest @ ..]
                    if matches!(last, Some(Atom::Unquoted(b'@' | b'!' | b'+' | b'*' | b'?')))
                        && !(may_assign && atoms.len() == 1)
                        && !rest.starts_with(b")") =>
                {
                    self.found.has_extended_pattern = true;
                    self.read_group("an extended pattern", &mut atoms)?;
                }
                []
                | [
                    b' ' | b'\t' | b'\n' | b';' | b'&' | b'|' | b'<' | b'>' | b'(' | b')',
                    ..,
                ] => break,
                [b'`', ..] if end == Some(b'`') => break,
                [b'[', ..] if may_assign && self.is_indexed_assignment(begin) => {
                    self.found.require_bash("an array");
                    self.at += 1;
                    self.read_arithmetic(b']')?;
                }
                [b'~', next @ ..] if begins_word && matches!(next, [] | [b'/' | b' ', ..]) => {
                    self.at += 1;
                    atoms.push(Atom::variable("HOME"));
                }
                _ => self.read_part(Quoting::None, begins_word, &mut atoms)?,
            }
        }

        let source = self.text[begin..self.at.min(self.text.len())].to_vec();
        Ok(Word {
            atoms,
            source,
            slots: first_slot..self.found.slots.len(),
        })
    }

    /// Returns true at the bracket of `name[…]=`.
    fn is_indexed_assignment(&self, begin: usize) -> bool {
        let name = &self.text[begin..self.at];
        let after_index = self
            .rest()
            .splitn(2, |byte| *byte == b']')
            .nth(1)
            .unwrap_or_default();
        !name.is_empty()
            && measure_name(name) == name.len()
            && matches!(after_index, [b'=', ..] | [b'+', b'=', ..])
    }

    /// Reads the list of an array, or of an extended pattern.
    fn read_group(&mut self, syntax: &str, atoms: &mut Vec<Atom>) -> Result<()> {
        self.found.require_bash(syntax);
        self.at += 1;
        atoms.push(Atom::Unknown);
        self.descend(|reader| {
            while !reader.rest().is_empty() && !reader.skip(")") {
                if reader.rest()[0] == b'[' {
                    reader.found.arithmetic.get_or_insert_default();
                }
                if reader.read_word(false, None)?.source.is_empty() {
                    reader.at += 1;
                }
            }
            Ok(())
        })
    }

    /// Reads a placeholder or escaped braces. Returns false if neither comes next.
    pub(super) fn read_braces(
        &mut self,
        quoting: Quoting,
        begins_word: bool,
        atoms: &mut Vec<Atom>,
    ) -> Result<bool> {
        if !self.rest().starts_with(b"{") {
            return Ok(false);
        }
        let Some((braces, length)) = self.vocabulary.read_braces(self.text, self.at)? else {
            return Ok(false);
        };

        let token = match braces {
            Braces::Escaped(text) => {
                atoms.extend(to_atoms(text));
                Token::Text(text.to_vec())
            }
            Braces::Placeholder(placeholder) => {
                atoms.push(Atom::Slot(self.found.slots.len()));
                self.found
                    .slots
                    .push(Slot::new(placeholder, begins_word, quoting));
                Token::Slot(self.found.slots.len() - 1)
            }
        };

        self.found
            .replacements
            .push((self.at..self.at + length, token));
        self.at += length;
        Ok(true)
    }

    /// Reads one byte, quoted text or expansion, outside of quotes or within double quotes.
    pub(super) fn read_part(
        &mut self,
        quoting: Quoting,
        begins_word: bool,
        atoms: &mut Vec<Atom>,
    ) -> Result<()> {
        let is_quoted = quoting == Quoting::Double;
        let rest = self.rest();
        self.at += 1;

        match rest {
            [b'\\', b'\n', ..] => self.at += 1,
            [b'\\', byte, ..] => {
                self.at += 1;
                atoms.extend((is_quoted && !b"$`\"\\".contains(byte)).then_some(Atom::Byte(b'\\')));
                atoms.push(Atom::Byte(*byte));
            }
            [b'\'', ..] if !is_quoted => self.read_quoted(Quoting::Single, begins_word, atoms)?,
            [b'"', ..] => self.read_quoted(Quoting::Double, begins_word, atoms)?,
            [b'$', b'\'', ..] if !is_quoted => {
                self.found.require_bash("$'");
                self.at += 1;
                self.read_quoted(Quoting::Escaped, begins_word, atoms)?;
            }
            [b'$', b'"', ..] if !is_quoted => self.found.require_bash("$\""),
            [b'$', ..] => {
                self.descend(|reader| reader.read_expansion(quoting, atoms))?;
                if let (Quoting::None, Some(Atom::Variable { is_split, .. })) =
                    (quoting, atoms.last_mut())
                {
                    *is_split = true;
                }
            }
            [b'`', ..] => self.read_substitution(b'`', atoms)?,
            [byte, ..] => atoms.push(if is_quoted {
                Atom::Byte(*byte)
            } else {
                Atom::Unquoted(*byte)
            }),
            [] => {}
        }
        Ok(())
    }

    /// Reads a text in quotes, after the opening one.
    fn read_quoted(
        &mut self,
        quoting: Quoting,
        begins_word: bool,
        atoms: &mut Vec<Atom>,
    ) -> Result<()> {
        let before = atoms.len();
        while !self.skip(if quoting == Quoting::Double {
            "\""
        } else {
            "'"
        }) {
            let begins_word = begins_word && atoms.len() == before;
            match self.rest() {
                [] => return Err(self.refuse_open_quote()),
                _ if self.read_braces(quoting, begins_word, atoms)? => {}
                _ if quoting == Quoting::Double => self.read_part(quoting, begins_word, atoms)?,
                [b'\\', byte, ..] if quoting == Quoting::Escaped => {
                    self.at += 2;
                    atoms.extend(to_atoms(&[b'\\', *byte]));
                }
                [byte, ..] => {
                    self.at += 1;
                    atoms.push(Atom::Byte(*byte));
                }
            }
        }

        Ok(())
    }

    /// Reads what follows a dollar sign.
    fn read_expansion(&mut self, quoting: Quoting, atoms: &mut Vec<Atom>) -> Result<()> {
        let name_length = measure_name(self.rest());
        if self.rest().starts_with(b"{}")
            && self.vocabulary.read_braces(self.text, self.at)?.is_some()
        {
            // A price such as `${}`. The sign must not join the reference that replaces the placeholder.
            self.found
                .replacements
                .push((self.at - 1..self.at, Token::Text(b"\\$".to_vec())));
            atoms.push(Atom::Byte(b'$'));
        } else if self.skip("((") {
            self.read_arithmetic(b')')?;
            self.skip(")");
            atoms.push(Atom::Unknown);
        } else if self.skip("[") {
            self.found.require_bash("$[");
            self.read_arithmetic(b']')?;
            atoms.push(Atom::Unknown);
        } else if self.skip("(") {
            self.read_substitution(b')', atoms)?;
        } else if self.skip("{") {
            atoms.push(self.read_parameter(quoting)?);
        } else if name_length > 0 {
            atoms.push(Atom::variable(&self.read_name(name_length)));
        } else if let [digit @ b'0'..=b'9', ..] = self.rest() {
            self.at += 1;
            atoms.push(Atom::variable(&char::from(*digit).to_string()));
        } else if matches!(
            self.rest(),
            [b'$' | b'?' | b'!' | b'#' | b'@' | b'*' | b'-', ..]
        ) {
            self.at += 1;
            atoms.push(Atom::Unknown);
        } else {
            atoms.push(Atom::Byte(b'$'));
        }
        Ok(())
    }

    fn read_name(&mut self, length: usize) -> String {
        let name = String::from_utf8_lossy(&self.rest()[..length]).into_owned();
        self.at += length;
        self.found.variables.insert(name.clone());
        name
    }

    /// Reads `$(…)` or backticks. Knows the results of the usual ways to ask for a folder.
    fn read_substitution(&mut self, end: u8, atoms: &mut Vec<Atom>) -> Result<()> {
        let begin = self.at;
        if matches!(self.rest().trim_ascii_start(), [b'<', next, ..] if !b"<(".contains(next)) {
            self.found.require_bash("$(<");
        }
        self.read_subshell(end)?;

        let inner = String::from_utf8_lossy(&self.text[begin..self.at.min(self.text.len())]);
        if inner.contains("dirname")
            && ["$0", "${0}", "BASH_SOURCE"]
                .iter()
                .any(|name| inner.contains(name))
        {
            atoms.push(Atom::variable(SCRIPT_FOLDER));
            atoms.extend(to_atoms(&b"/..".repeat(inner.matches("/..").count())));
        } else if inner.trim_end_matches([')', '`']).trim() == "pwd" {
            atoms.push(Atom::variable("PWD"));
        } else {
            atoms.push(Atom::Unknown);
        }
        Ok(())
    }

    /// Reads `${…}` after its opening brace.
    fn read_parameter(&mut self, quoting: Quoting) -> Result<Atom> {
        let begin = self.at;
        let is_indirect = !self.rest().starts_with(b"!}") && self.skip("!");
        let is_plain = !is_indirect && !self.skip("#");
        let digits = self
            .rest()
            .iter()
            .take_while(|byte| byte.is_ascii_digit())
            .count();
        let name = self.read_name(measure_name(self.rest()).max(digits));

        if is_indirect {
            self.found.require_bash("${!");
            self.found.arithmetic.get_or_insert_default();
        }
        if self.skip("[") {
            self.found.require_bash("an array");
            self.read_arithmetic(b']')?;
        }

        let operator = self.at;
        match self.rest() {
            [b':', b'-' | b'=' | b'?' | b'+', ..] => {}
            [b':', ..] => {
                self.found.require_bash("${NAME:…}");
                return self.read_arithmetic(b'}').map(|()| Atom::Unknown);
            }
            [b'/' | b'^' | b',' | b'@', ..] if !name.is_empty() => {
                self.found
                    .require_bash(&format!("${{NAME{}…}}", char::from(self.rest()[0])));
            }
            _ => {}
        }

        while !self.rest().is_empty() && !self.skip("}") {
            if !self.read_braces(quoting, false, &mut vec![])? {
                self.read_part(quoting, false, &mut vec![])?;
            }
        }

        Ok(match &self.text[operator..self.at.min(self.text.len())] {
            b"%/*}" if name == "0" || name == "BASH_SOURCE" => Atom::variable(SCRIPT_FOLDER),
            _ if !is_plain || operator != begin + name.len() => Atom::Unknown,
            b"}" => Atom::variable(&name),
            [b':', b'-' | b'=', default @ .., b'}'] if is_plain_text(default) => Atom::Variable {
                name,
                default: default.to_vec(),
                is_split: false,
            },
            _ => Atom::Unknown,
        })
    }

    /// Reads arithmetic, up to and including the bracket that ends it.
    pub(super) fn read_arithmetic(&mut self, end: u8) -> Result<()> {
        self.found.arithmetic.get_or_insert_default();
        while let [byte, ..] = self.rest() {
            let mut atoms = vec![];
            let name_length = measure_name(self.rest());
            if let Some(operator) = ["**", "++", "--", "10#"]
                .into_iter()
                .find(|operator| self.skip(operator))
            {
                self.found.require_bash(operator);
            } else if *byte == end {
                self.at += 1;
                break;
            } else if name_length > 0 {
                atoms.push(Atom::variable(&self.read_name(name_length)));
            } else if matches!(byte, b'(' | b'[') {
                self.at += 1;
                self.descend(|reader| {
                    reader.read_arithmetic(if *byte == b'(' { b')' } else { b']' })
                })?;
            } else if matches!(byte, b'$' | b'`') {
                self.read_part(Quoting::Arithmetic, false, &mut atoms)?;
            } else if !self.read_braces(Quoting::Arithmetic, false, &mut atoms)? {
                self.at += 1;
            }

            for atom in atoms {
                if let Atom::Variable { name, .. } = atom {
                    self.found.arithmetic.get_or_insert_default().insert(name);
                }
            }
        }
        Ok(())
    }
}

/// Returns whether `text` has no expansions, quotes or backslashes.
fn is_plain_text(text: &[u8]) -> bool {
    !text.iter().any(|byte| b"$`{\"'\\".contains(byte))
}
