//! Expands patterns as bash does with its option `globstar`, and names what they leave out.

mod path_pattern;
#[cfg(test)]
mod tests;

use std::{
    fs,
    path::{Path, PathBuf},
};

pub use self::path_pattern::{CollectPattern, PathPattern, matches_part};
use crate::{Error, IoContext as _, RawText, Result, format::format_number};

/// Maximum number of words that the braces of one pattern stand for.
const MAX_WORDS: usize = 1_000_000;

/// What a pattern has found.
#[derive(Debug, PartialEq, Eq)]
pub enum PatternMatch {
    /// An entry of any type.
    Found(PathBuf),
    /// A hidden entry that would match otherwise, or a link that was not followed.
    LeftOut(PathBuf),
    /// A name from braces that does not exist.
    Missing(PathBuf),
}

/// Returns true if a text has a character that makes it a pattern.
pub fn is_pattern(text: &[u8]) -> bool {
    text.iter().any(|byte| b"*?[{".contains(byte))
}

/// Visits the matches of a pattern. Does not look into folders for which `is_skipped` returns true.
pub fn visit_matches(
    pattern: &[u8],
    is_skipped: &dyn Fn(&Path) -> bool,
    visit: &mut dyn FnMut(PatternMatch) -> Result<()>,
) -> Result<()> {
    let words = expand_braces(pattern, MAX_WORDS).ok_or_else(|| {
        let pattern = RawText(pattern.to_vec());
        let limit = format_number(MAX_WORDS as u64);
        Error::invalid(
            format!("the braces of `{pattern}` stand for more than {limit} names"),
            "",
        )
    })?;

    for word in words {
        let parts: Vec<&[u8]> = word
            .split(|byte| *byte == b'/')
            .filter(|part| !part.is_empty())
            .collect();
        let has_wildcard = parts.iter().any(|part| has_wildcard(part));

        let mut search = Search {
            wants_folders: word.ends_with(b"/"),
            has_wildcard,
            is_skipped,
            visit,
        };
        search.visit_below(
            Path::new(if word.starts_with(b"/") { "/" } else { "" }),
            &parts,
        )?;
    }
    Ok(())
}

/// Returns true if the key of an object, or a folder of it, matches a pattern without braces.
pub fn matches_key(pattern: &[u8], key: &str) -> bool {
    fn matches(parts: &[&[u8]], names: &[&str]) -> bool {
        let is_shown = |name: &str| !name.starts_with('.');
        match (parts, names) {
            ([], _) => names.iter().all(|name| is_shown(name)),
            (_, []) => false,
            ([b"**", rest @ ..], [name, below @ ..]) => {
                matches(rest, names) || (is_shown(name) && matches(parts, below))
            }
            ([part, rest @ ..], [name, below @ ..]) => {
                (is_shown(name) || part.starts_with(b"."))
                    && matches_name(&decode(part), &decode(name.as_bytes()))
                    && matches(rest, below)
            }
        }
    }

    let mut parts: Vec<&[u8]> = pattern
        .split(|byte| *byte == b'/')
        .filter(|part| !part.is_empty())
        .collect();
    parts.dedup_by(|later, first| later == first && *first == b"**");
    matches(&parts, &key.split('/').collect::<Vec<_>>())
}

struct Search<'s> {
    wants_folders: bool,
    has_wildcard: bool,
    is_skipped: &'s dyn Fn(&Path) -> bool,
    visit: &'s mut dyn FnMut(PatternMatch) -> Result<()>,
}

impl Search<'_> {
    fn visit_below(&mut self, path: &Path, parts: &[&[u8]]) -> Result<()> {
        match parts {
            [] if self.wants_folders && !path.is_dir() => Ok(()),
            [] => (self.visit)(PatternMatch::Found(path.to_owned())),
            [b"**", b"**", ..] => self.visit_below(path, &parts[1..]),
            [b"**"] if !self.wants_folders => self.visit_tree(path, &[b"*"], true),
            [b"**", rest @ ..] => self.visit_tree(path, rest, !path.as_os_str().is_empty()),
            [part, rest @ ..] if has_wildcard(part) => self.visit_entries(path, part, rest),
            [part, rest @ ..] => {
                let path = path.join(RawText(remove_escapes(part)).as_path());
                if !rest.is_empty() || path.symlink_metadata().is_ok() {
                    self.visit_below(&path, rest)
                } else if self.has_wildcard {
                    Ok(())
                } else {
                    (self.visit)(PatternMatch::Missing(path))
                }
            }
        }
    }

    fn visit_entries(&mut self, folder: &Path, part: &[u8], rest: &[&[u8]]) -> Result<()> {
        let pattern = decode(part);
        let wants_hidden = part.starts_with(b".") || part.starts_with(b"\\.");
        for (path, kind) in self.list_entries(folder)? {
            let name = path.file_name().unwrap_or_default().as_encoded_bytes();
            if !matches_name(&pattern, &decode(name)) || (!rest.is_empty() && kind.is_file()) {
                continue;
            }
            if (name.starts_with(b".") && !wants_hidden) || (!rest.is_empty() && !path.exists()) {
                (self.visit)(PatternMatch::LeftOut(path))?;
            } else {
                self.visit_below(&path, rest)?;
            }
        }
        Ok(())
    }

    /// Visits the matches in a folder and all below it. Like bash, it may look into a link, but goes no deeper there.
    fn visit_tree(&mut self, folder: &Path, rest: &[&[u8]], enters_links: bool) -> Result<()> {
        self.visit_below(folder, rest)?;
        for (path, kind) in self
            .list_entries(folder)?
            .into_iter()
            .filter(|(_, kind)| !kind.is_file())
        {
            let is_hidden = path
                .file_name()
                .unwrap_or_default()
                .as_encoded_bytes()
                .starts_with(b".");

            if kind.is_dir() && !is_hidden {
                self.visit_tree(&path, rest, enters_links)?;
            } else if path.is_dir() && !is_hidden && enters_links && rest != [b"*"] {
                self.visit_below(&path, rest)?;
                let deeper = self
                    .list_entries(&path)?
                    .into_iter()
                    .filter(|(path, _)| path.is_dir());
                deeper
                    .map(|(path, _)| PatternMatch::LeftOut(path))
                    .try_for_each(&mut *self.visit)?;
            } else if path.is_dir() || !path.exists() {
                (self.visit)(PatternMatch::LeftOut(path))?;
            }
        }
        Ok(())
    }

    fn list_entries(&self, folder: &Path) -> Result<Vec<(PathBuf, fs::FileType)>> {
        let readable = Path::new(".").join(folder);
        if !readable.is_dir() || (folder.file_name().is_some() && (self.is_skipped)(folder)) {
            return Ok(vec![]);
        }
        fs::read_dir(&readable)
            .and_then(|entries| {
                entries
                    .map(|entry| {
                        let entry = entry?;
                        Ok((folder.join(entry.file_name()), entry.file_type()?))
                    })
                    .collect()
            })
            .on_path("read", folder)
    }
}

fn has_wildcard(part: &[u8]) -> bool {
    list_unescaped(part).any(|(_, byte)| b"*?[".contains(&byte))
}

/// Returns the bytes that no backslash escapes, with their positions.
fn list_unescaped(text: &[u8]) -> impl Iterator<Item = (usize, u8)> {
    let mut is_escaped = false;
    text.iter().copied().enumerate().filter(move |(_, byte)| {
        let counts = !is_escaped && *byte != b'\\';
        is_escaped = !is_escaped && *byte == b'\\';
        counts
    })
}

fn remove_escapes(text: &[u8]) -> Vec<u8> {
    let mut bytes = text.iter().copied();
    std::iter::from_fn(|| {
        bytes.next().map(|byte| {
            if byte == b'\\' {
                bytes.next().unwrap_or(byte)
            } else {
                byte
            }
        })
    })
    .collect()
}

/// Returns the characters of a name. Each byte that is not UTF-8 becomes one of a private range.
fn decode(text: &[u8]) -> Vec<char> {
    text.utf8_chunks()
        .flat_map(|chunk| {
            chunk.valid().chars().chain(
                chunk
                    .invalid()
                    .iter()
                    .map(|byte| char::from_u32(0x10_ff00 + u32::from(*byte)).unwrap_or_default()),
            )
        })
        .collect()
}

fn matches_name(mut pattern: &[char], mut name: &[char]) -> bool {
    // What follows the last star, and the rest of the name that it has not taken.
    let mut retry: Option<(&[char], &[char])> = None;
    loop {
        if let ['*', rest @ ..] = pattern {
            pattern = rest;
            retry = Some((rest, name));
        } else if let Some(length) = name
            .first()
            .and_then(|character| match_character(pattern, *character))
        {
            pattern = &pattern[length..];
            name = &name[1..];
        } else if pattern.is_empty() && name.is_empty() {
            return true;
        } else if let Some((after_star, [_, untaken @ ..])) = retry {
            pattern = after_star;
            name = untaken;
            retry = Some((after_star, untaken));
        } else {
            return false;
        }
    }
}

/// Returns the length of the first element of a pattern, if it matches the character.
fn match_character(pattern: &[char], character: char) -> Option<usize> {
    let (is_match, length) = match pattern {
        [] => return None,
        ['?', ..] => (true, 1),
        ['\\', escaped, ..] => (*escaped == character, 2),
        ['[', ..] => match_brackets(pattern, character).unwrap_or((character == '[', 1)),
        [literal, ..] => (*literal == character, 1),
    };
    is_match.then_some(length)
}

/// Returns whether `[…]` matches, and its length; `None` if it is not closed.
fn match_brackets(pattern: &[char], character: char) -> Option<(bool, usize)> {
    let is_negated = matches!(pattern.get(1), Some('!' | '^'));
    let first = 1 + usize::from(is_negated);
    let mut at = first;
    let mut is_member = false;
    loop {
        let class_end = pattern[at..]
            .windows(2)
            .position(|pair| pair == [':', ']'])
            .filter(|end| *end >= 2);

        let (matches, length) = match (&pattern[at..], class_end) {
            ([], _) => return None,
            ([']', ..], _) if at > first => return Some((is_member != is_negated, at + 1)),
            (rest @ ['[', ':', ..], Some(end)) => (
                is_in_class(&String::from_iter(&rest[2..end]), character),
                end + 2,
            ),
            (['\\', escaped, ..], _) => (*escaped == character, 2),
            ([low, '-', high, ..], _) if *high != ']' => ((*low..=*high).contains(&character), 3),
            ([member, ..], _) => (*member == character, 1),
        };

        is_member |= matches;
        at += length;
    }
}

fn is_in_class(class: &str, character: char) -> bool {
    match class {
        "alnum" => character.is_alphanumeric(),
        "alpha" => character.is_alphabetic(),
        "ascii" => character.is_ascii(),
        "blank" => character == ' ' || character == '\t',
        "cntrl" => character.is_control(),
        "digit" => character.is_ascii_digit(),
        "graph" => !character.is_control() && !character.is_whitespace(),
        "lower" => character.is_lowercase(),
        "print" => !character.is_control(),
        "punct" => character.is_ascii_punctuation(),
        "space" => character.is_whitespace(),
        "upper" => character.is_uppercase(),
        "word" => character.is_alphanumeric() || character == '_',
        "xdigit" => character.is_ascii_hexdigit(),
        _ => false,
    }
}

/// Expands `{a,b}` and `{1..3}`. Returns `None` for more than `limit` words.
pub fn expand_braces(text: &[u8], limit: usize) -> Option<Vec<Vec<u8>>> {
    let mut words = vec![];
    let mut pending = vec![text.to_vec()];
    while let Some(text) = pending.pop() {
        let mut openings = list_unescaped(&text).filter(|(_, byte)| *byte == b'{');
        match openings.find_map(|(open, _)| Some((open, read_alternatives(&text[open..], limit)?)))
        {
            Some((open, (alternatives, length))) => {
                pending.extend(
                    alternatives
                        .iter()
                        .rev()
                        .map(|middle| [&text[..open], middle, &text[open + length..]].concat()),
                );
            }
            None => words.push(text.clone()),
        }

        if words.len() + pending.len() > limit {
            return None;
        }
    }
    Some(words)
}

/// Returns the alternatives of the braces at the beginning of a text, and their length.
fn read_alternatives(text: &[u8], limit: usize) -> Option<(Vec<Vec<u8>>, usize)> {
    let mut alternatives = vec![];
    let mut begin = 1;
    let mut depth = 0;
    for (at, byte) in list_unescaped(text) {
        match byte {
            b'{' => depth += 1,
            b'}' => depth -= 1,
            _ => {}
        }

        if depth == 0 && alternatives.is_empty() {
            return Some((
                list_sequence(std::str::from_utf8(&text[1..at]).ok()?, limit)?,
                at + 1,
            ));
        }
        if depth == 0 || (depth == 1 && byte == b',') {
            alternatives.push(text[begin..at].to_vec());
            begin = at + 1;
        }
        if depth == 0 {
            return Some((alternatives, at + 1));
        }
    }
    None
}

/// Lists a sequence such as `01..10`, `a..f` or `1..9..2`; no more than one item over the limit.
fn list_sequence(text: &str, limit: usize) -> Option<Vec<Vec<u8>>> {
    let (first, rest) = text.split_once("..")?;
    let (last, step) = rest.split_once("..").unwrap_or((rest, "1"));
    let step = usize::try_from(step.parse::<i64>().ok()?.unsigned_abs().max(1)).ok()?;

    let count = |from: i64, to: i64| {
        let steps = (0..=from.abs_diff(to)).step_by(step).take(limit + 1);
        steps.map(move |by| {
            if from <= to {
                from.wrapping_add_unsigned(by)
            } else {
                from.wrapping_sub_unsigned(by)
            }
        })
    };

    if let ([from], [to]) = (first.as_bytes(), last.as_bytes())
        && from.is_ascii_alphabetic()
        && to.is_ascii_alphabetic()
    {
        return Some(
            count((*from).into(), (*to).into())
                .map(|letter| vec![letter as u8])
                .collect(),
        );
    }

    let is_padded = [first, last]
        .iter()
        .any(|end| end.len() > 1 && end.starts_with('0'));
    let width = if is_padded {
        first.len().max(last.len())
    } else {
        0
    };

    Some(
        count(first.parse().ok()?, last.parse().ok()?)
            .map(|number| format!("{number:0width$}").into_bytes())
            .collect(),
    )
}
