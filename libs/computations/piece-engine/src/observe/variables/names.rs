//! Finds the names of environment variables in the text of a script, by the forms that most languages share.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

/// Words by which code reads the environment, in lower case. Any word that ends with `getenv` counts, too.
const READERS: [&str; 7] = [
    "env", "environ", "environb", "envvar", "ifdef", "ifndef", "printenv",
];
/// Longer words are data.
const MAX_NAME_BYTES: usize = 128;
/// Maximum distance between the braces in `const { A, B } = process.env`.
const MAX_LIST_BYTES: usize = 4 << 10;

/// How sure it is that a word names an environment variable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Evidence {
    /// It may also be a variable of the script itself, or any other string.
    Possible,
    /// The code looks it up in the environment, or has a default for it.
    Certain,
}

/// A word with the rest of its line.
struct Word<'t> {
    before: &'t [u8],
    name: &'t str,
    after: &'t [u8],
}

fn is_name_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

fn split_words(line: &[u8]) -> impl Iterator<Item = Word<'_>> {
    let mut end = 0;
    line.chunk_by(|a, b| is_name_byte(*a) == is_name_byte(*b))
        .filter_map(move |part| {
            let begin = end;
            end += part.len();
            if !is_name_byte(part[0]) || part[0].is_ascii_digit() || part.len() > MAX_NAME_BYTES {
                return None;
            }
            Some(Word {
                before: &line[..begin],
                name: str::from_utf8(part).ok()?,
                after: &line[end..],
            })
        })
}

/// Returns the words of a text.
pub(super) fn list_words(text: &[u8]) -> impl Iterator<Item = &str> {
    split_words(text).map(|word| word.name)
}

impl Word<'_> {
    fn is_reader(&self) -> bool {
        let has_ending = |end: &str| {
            self.name[self.name.len().saturating_sub(end.len())..].eq_ignore_ascii_case(end)
        };
        READERS
            .iter()
            .any(|reader| reader.eq_ignore_ascii_case(self.name))
            || has_ending("getenv")
    }

    fn is_upper_case(&self) -> bool {
        self.name.bytes().any(|byte| byte.is_ascii_uppercase())
            && !self.name.bytes().any(|byte| byte.is_ascii_lowercase())
    }

    fn follows_any(&self, texts: &[&str]) -> bool {
        texts
            .iter()
            .any(|text| self.before.ends_with(text.as_bytes()))
    }

    fn precedes_any(&self, texts: &[&str]) -> bool {
        texts
            .iter()
            .any(|text| self.after.trim_ascii_start().starts_with(text.as_bytes()))
    }

    /// Returns true for a whole string. Within JSON, its quotes have backslashes.
    fn is_quoted(&self) -> bool {
        let after = self.after.strip_prefix(b"\\").unwrap_or(self.after);
        matches!(self.before.last(), Some(b'"' | b'\'')) && after.first() == self.before.last()
    }

    /// `is_near_reader` is true if its line reads the environment, or continues a call that does.
    fn judge(&self, is_near_reader: bool, is_in_arithmetic: bool) -> Option<Evidence> {
        let is_member = self.follows_any(&["process.env.", "ENV{", "env:", "printenv "]);
        let has_default =
            self.follows_any(&["${"]) && self.precedes_any(&[":-", ":=", ":?", "-", "=", "?"]);
        let is_expanded = self.follows_any(&["$", "${", "${#", "${!"])
            || (self.follows_any(&["$("]) && self.precedes_any(&[")", ":"]));
        let is_looked_up = is_member || (is_near_reader && self.is_quoted());
        // A further argument is a default.
        let is_key = is_member
            || (is_looked_up
                && !self.before[..self.before.len() - 1]
                    .trim_ascii_end()
                    .ends_with(b","));

        if self.is_upper_case() && (is_key || has_default || self.precedes_any(&["?="])) {
            return Some(Evidence::Certain);
        }

        let may_be_bare = is_near_reader
            || self.is_quoted()
            || self.follows_any(&["-v "])
            || self.precedes_any(&["+="]);
        let is_possible = is_expanded
            || is_looked_up
            || is_in_arithmetic
            || (self.is_upper_case() && may_be_bare);
        (is_possible && !self.is_reader()).then_some(Evidence::Possible)
    }
}

/// Returns the words of a script that may name an environment variable.
pub(super) fn find_names(text: &[u8]) -> BTreeMap<&str, Evidence> {
    let mut names = BTreeMap::new();
    let mut add = |name, evidence: Evidence| {
        let known = names.entry(name).or_insert(evidence);
        *known = evidence.max(*known);
    };

    let mut begin = 0;
    let mut continues_reader = false;
    for line in text.split_inclusive(|byte| *byte == b'\n') {
        let has_reader = split_words(line).any(|word| word.is_reader());
        let arithmetic = find_arithmetic(line);
        for word in split_words(line) {
            let is_in_arithmetic = arithmetic.is_some_and(|position| word.before.len() > position);
            if let Some(evidence) = word.judge(has_reader || continues_reader, is_in_arithmetic) {
                add(word.name, evidence);
            }
        }

        if has_reader && line.trim_ascii_start().starts_with(b"}") {
            let before = &text[begin - MAX_LIST_BYTES.min(begin)..begin];
            let list = before
                .rsplit(|byte| *byte == b'{')
                .next()
                .unwrap_or_default();
            split_words(list)
                .filter(Word::is_upper_case)
                .for_each(|word| add(word.name, Evidence::Possible));
        }

        continues_reader = has_reader && matches!(line.trim_ascii_end().last(), Some(b'(' | b'['));
        begin += line.len();
    }
    names
}

/// Returns where a line has the arithmetic of a shell, in which variables need no `$`.
fn find_arithmetic(line: &[u8]) -> Option<usize> {
    let position = memchr::memmem::find(line, b"((")?;
    let before = &line[..position];
    let is_command = ["", "if", "elif", "for", "while", "until"]
        .map(str::as_bytes)
        .contains(&before.trim_ascii());
    (is_command || before.ends_with(b"$")).then_some(position)
}
