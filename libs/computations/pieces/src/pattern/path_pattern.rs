//! Patterns for `--ignore` and `--collect`, which are compared with paths without a look at the disk.

use std::path::{Path, PathBuf};

use super::{MAX_WORDS, decode, expand_braces, has_wildcard, matches_name, remove_escapes};
use crate::RawText;

/// Longest pattern of `--collect`.
const MAX_PATTERN_BYTES: usize = 1_000;

/// A pattern for files. If it matches a folder, it matches everything in it. Wildcards also match hidden names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PathPattern {
    /// The parts of each word that the braces stand for. That of an absolute path begins with `/`.
    words: Vec<Vec<Vec<u8>>>,
}

impl PathPattern {
    /// Reads a pattern for paths from the working folder. With `is_anywhere`, one without a slash matches a name in any
    /// folder, as in `.gitignore`. Returns `None` if it is empty, or its braces stand for too many words.
    pub fn parse(text: &[u8], is_anywhere: bool) -> Option<Self> {
        Some(Self {
            words: expand_braces(Some(text).filter(|text| !text.is_empty())?, MAX_WORDS)?
                .into_iter()
                .map(|word| split_word(&word, is_anywhere))
                .collect(),
        })
    }

    /// Returns true if the pattern matches a path, or one of its folders.
    pub fn matches(&self, path: &Path) -> bool {
        fn matches(parts: &[Vec<u8>], mut names: std::path::Iter<'_>) -> bool {
            match parts.split_first() {
                None => true,
                Some((part, rest)) if part == b"**" => {
                    matches(rest, names.clone())
                        || (names.next().is_some() && matches(parts, names))
                }
                Some((part, rest)) => {
                    let is_match = names.next().is_some_and(|name| {
                        let name = name.as_encoded_bytes();
                        if name == b"/" {
                            part == b"/"
                        } else {
                            matches_part(part, name)
                        }
                    });
                    is_match && matches(rest, names)
                }
            }
        }

        self.words.iter().any(|parts| matches(parts, path.iter()))
    }

    /// Returns true if it is for absolute paths.
    pub fn is_absolute(&self) -> bool {
        self.words.iter().flatten().any(|part| part == b"/")
    }

    /// Returns true if it can match only below the working folder.
    fn is_below(&self) -> bool {
        self.words.iter().all(|parts| {
            !parts.is_empty() && !parts.iter().any(|part| part == b"/" || part == b"..")
        })
    }

    /// Returns the paths at or below which all matches are, and how deep a match begins at most.
    pub fn list_roots(&self) -> impl Iterator<Item = (PathBuf, usize)> {
        self.words.iter().map(|parts| {
            let fixed = parts.iter().take_while(|part| !has_wildcard(part));
            let root: PathBuf = fixed
                .map(|part| RawText(remove_escapes(part)).as_path().to_owned())
                .collect();
            (
                root,
                if parts.iter().any(|part| part == b"**") {
                    usize::MAX
                } else {
                    parts.len()
                },
            )
        })
    }
}

fn split_word(word: &[u8], is_anywhere: bool) -> Vec<Vec<u8>> {
    let names = word
        .split(|byte| *byte == b'/')
        .filter(|part| !matches!(*part, b"" | b"."));
    let has_folder = word.strip_suffix(b"/").unwrap_or(word).contains(&b'/');
    let first = if word.starts_with(b"/") {
        Some(&b"/"[..])
    } else {
        (is_anywhere && !has_folder).then_some(&b"**"[..])
    };
    let mut parts: Vec<Vec<u8>> = first.into_iter().chain(names).map(<[u8]>::to_vec).collect();
    parts.dedup_by(|later, first| later == first && first == b"**");
    parts
}

/// The argument of `--collect`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CollectPattern(pub PathPattern);

impl std::str::FromStr for CollectPattern {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let pattern = if text.len() <= MAX_PATTERN_BYTES {
            PathPattern::parse(text.as_bytes(), false)
        } else {
            None
        };
        let expected = "expected a folder or a pattern below the working folder, of at most 1,000 bytes, such as results or \
                        'plots/*.png'";
        pattern
            .filter(PathPattern::is_below)
            .map(Self)
            .ok_or_else(|| expected.to_owned())
    }
}

/// Returns true if one part of a pattern, without braces, matches a name.
pub fn matches_part(part: &[u8], name: &[u8]) -> bool {
    matches_name(&decode(part), &decode(name))
}
