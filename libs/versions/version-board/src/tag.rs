//! Finds a version or a commit in the tag of an image.

use std::iter::successors;

/// Fewest digits that identify a commit, as Git abbreviates them.
pub const MIN_COMMIT_DIGITS: usize = 7;
/// Characters between the parts of a version or a tag.
pub const SEPARATORS: [char; 4] = ['-', '_', '.', '+'];
/// Words that mark a release before the one with the same numbers, the earliest first.
pub const PRE_RELEASES: [&str; 7] = [
    "snapshot", "nightly", "canary", "alpha", "beta", "preview", "rc",
];
/// Words that mark a release after the one with the same numbers.
const CORRECTIONS: [&str; 4] = ["fix", "hotfix", "patch", "post"];
/// Maximum number of words on each side of a version. Every pair of sides is tried.
const MAX_ADDED_WORDS: usize = 4;

/// Returns true if a tag is the version, perhaps with words around it and a commit after it: `release-5.2`,
/// `3.1.40-prod`, `1.4.2-g9f1c3ab`.
pub fn has_version(tag: &str, version: &str) -> bool {
    let starts = successors(Some(tag), |rest| drop_first_word(rest)).take(MAX_ADDED_WORDS + 1);
    let mut cores = starts.flat_map(|start| {
        successors(Some(start), |rest| drop_last_word(rest)).take(MAX_ADDED_WORDS + 1)
    });
    cores.any(|core| is_same_version(core, version))
}

fn drop_first_word(tag: &str) -> Option<&str> {
    let (word, rest) = tag.split_once(SEPARATORS)?;
    is_neutral_word(word).then_some(rest)
}

fn drop_last_word(tag: &str) -> Option<&str> {
    let (rest, word) = tag.rsplit_once(SEPARATORS)?;
    (is_neutral_word(word) || may_be_commit(word.trim_start_matches('g'))).then_some(rest)
}

/// Returns true for a word that does not make a version another release, such as the name of an environment.
fn is_neutral_word(word: &str) -> bool {
    word.len() > 1
        && word.bytes().all(|b| b.is_ascii_alphabetic())
        && !PRE_RELEASES
            .iter()
            .chain(&CORRECTIONS)
            .any(|mark| mark.eq_ignore_ascii_case(word))
}

/// Returns true if a tag names the commit, and false if it names another one. `None` if it names none.
pub fn compare_commit(tag: &str, commit: &str) -> Option<bool> {
    let commits = || {
        tag.split(|c: char| !c.is_ascii_alphanumeric())
            .map(|part| part.trim_start_matches('g'))
            .filter(|part| may_be_commit(part))
    };
    if commits().any(|part| is_same_commit(part, commit)) {
        return Some(true);
    }
    // A part without letters may be a date.
    commits()
        .any(|part| part.contains(|c: char| c.is_ascii_alphabetic()))
        .then_some(false)
}

/// Returns true for at least seven hexadecimal digits.
pub fn may_be_commit(text: &str) -> bool {
    text.len() >= MIN_COMMIT_DIGITS && text.bytes().all(|b| b.is_ascii_hexdigit())
}

/// Drops a leading `v`, and replaces characters that tags cannot contain as build tools do.
pub fn normalize_version(version: &str) -> impl Iterator<Item = char> {
    let rest = version
        .strip_prefix(['v', 'V'])
        .filter(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    rest.unwrap_or(version)
        .chars()
        .map(|c| if matches!(c, '+' | '_') { '-' } else { c })
}

/// Compares versions in any spelling.
pub fn is_same_version(one: &str, other: &str) -> bool {
    normalize_version(one).eq(normalize_version(other))
}

/// Compares commits of different lengths.
pub fn is_same_commit(one: &str, other: &str) -> bool {
    let length = one.len().min(other.len());
    let starts = one.get(..length).zip(other.get(..length));
    length >= MIN_COMMIT_DIGITS
        && starts.is_some_and(|(one, other)| one.eq_ignore_ascii_case(other))
}
