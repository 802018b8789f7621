//! Compares texts across Unicode spellings. `ó` may be one character or an `o` with an accent, and web pages often
//! contain no-break spaces; both look the same on screen.
//!
//! Ballots keep the spelling in which they were cast. Counting, searching and comparing use the normalized one.

use std::{borrow::Cow, iter, ops::RangeInclusive};

use unicode_normalization::{IsNormalized, UnicodeNormalization as _, is_nfc_quick};

#[cfg(test)]
mod tests;

/// Longest voter name, in characters.
pub const MAX_VOTER_LENGTH: usize = 200;

/// No-break spaces, which look like plain ones.
const NO_BREAK_SPACES: [char; 3] = ['\u{a0}', '\u{2007}', '\u{202f}'];
/// Tone marks that the Vietnamese keyboard of Windows writes separately, after a composed letter.
const TONE_MARKS: [char; 5] = ['\u{300}', '\u{301}', '\u{303}', '\u{309}', '\u{323}'];
/// Accents of Latin, Greek and Cyrillic letters. The marks of other scripts are vowels, which make another word.
const ACCENTS: RangeInclusive<char> = '\u{300}'..='\u{36f}';
/// Line breaks and tabs.
const BREAKS: [char; 8] = [
    '\n', '\r', '\t', '\u{b}', '\u{c}', '\u{85}', '\u{2028}', '\u{2029}',
];

/// Factor by which another spelling can make a name longer in bytes. Decomposed Korean needs 3.
const SPELLING_FACTOR: usize = 4;
/// Further bytes that a spelling of a name may have, for spaces and invisible characters.
const SPACING_BYTES: usize = 64;

/// Returns the length in bytes above which a text is no spelling of a name of this length.
pub(crate) fn limit_spelling(name_bytes: usize) -> usize {
    SPELLING_FACTOR * name_bytes + SPACING_BYTES
}

/// Returns true if a byte of the text is wanted. Every text of every ballot comes here, and a loop without an early
/// exit lets the processor test many bytes at once.
pub(crate) fn has_byte(text: &str, is_wanted: impl Fn(u8) -> bool) -> bool {
    text.bytes()
        .fold(false, |found, byte| found | is_wanted(byte))
}

/// Normalizes a text: composed (NFC), with plain spaces. Borrows if it is already normalized, as almost all texts are.
pub fn normalized(text: &str) -> Cow<'_, str> {
    // Below U+0300 there are no combining marks, and the only no-break space begins with 0xc2.
    if !has_byte(text, |byte| byte >= 0xcc || byte == 0xc2)
        || (!text.contains(NO_BREAK_SPACES) && is_nfc_quick(text.chars()) == IsNormalized::Yes)
    {
        return Cow::Borrowed(text);
    }
    Cow::Owned(text.nfc().map(replace_no_break_space).collect())
}

fn replace_no_break_space(character: char) -> char {
    if NO_BREAK_SPACES.contains(&character) {
        ' '
    } else {
        character
    }
}

/// Returns the text that a name shares with all its spellings and letter cases. Upper case comes first, because `ß` and
/// `ς` have no capitals of their own.
pub fn fold_case(text: &str) -> String {
    let folded = normalized(&normalized(text).to_uppercase().to_lowercase()).into_owned();
    // Folding can lengthen a name.
    folded.chars().take(MAX_VOTER_LENGTH).collect()
}

/// Returns the text that a typed one shares with all that differ in letter case, spacing or invisible characters.
/// Only between two digits does a space matter, because `1 2` is not `12`.
pub fn fold_typed(text: &str) -> String {
    let mut folded = String::with_capacity(text.len());
    let is_digit = |character: char| character.is_ascii_digit();
    for word in text.split_whitespace() {
        if folded.ends_with(is_digit) && word.starts_with(is_digit) {
            folded.push(' ');
        }
        folded.push_str(word);
    }
    if folded.is_ascii() {
        folded.make_ascii_lowercase();
        return folded;
    }
    fold_letters(&folded)
        .filter(|character| !is_invisible(*character))
        .nfc()
        .collect()
}

/// Replaces the quotes and dashes that phones and word processors insert by those of a keyboard.
pub fn straighten_quotes(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        return text.into();
    }
    text.chars()
        .map(|character| match character {
            '\u{2018}'..='\u{201b}'
            | '\u{2032}'
            | '\u{2039}'
            | '\u{203a}'
            | '\u{2bc}'
            | '\u{b4}' => '\'',
            '\u{201c}'..='\u{201f}' | '\u{2033}' | '\u{ab}' | '\u{bb}' => '"',
            '\u{2010}'..='\u{2015}' | '\u{2212}' => '-',
            other => other,
        })
        .collect()
}

/// Returns true for the soft hyphen, characters without a width, marks of direction, and selectors of variants.
pub(crate) fn is_invisible(character: char) -> bool {
    matches!(
        character,
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}'
    )
}

/// Returns the characters of a text in lower case, with accents after their letters. Lazy, so that comparing two
/// different texts ends early.
pub(crate) fn fold_letters(text: &str) -> impl Iterator<Item = char> {
    text.nfd()
        .flat_map(char::to_uppercase)
        .flat_map(char::to_lowercase)
        .map(replace_no_break_space)
}

/// Returns the characters of a text in lower case and without accents.
pub fn fold_accents(text: &str) -> impl Iterator<Item = char> {
    fold_letters(text).filter(|character| !ACCENTS.contains(character))
}

/// Joins the lines of a text: each line break or tab, with the blanks around it, becomes a space.
pub fn join_lines(text: Cow<'_, str>) -> Cow<'_, str> {
    let may_break = has_byte(&text, |byte| matches!(byte, b'\t'..=b'\r' | 0xc2 | 0xe2));
    if !may_break || !text.contains(BREAKS) {
        return text;
    }
    text.split(BREAKS)
        .map(str::trim)
        .filter(|part| !part.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
        .into()
}

/// Returns true if two texts differ at most in their spelling.
pub fn is_same_text(one: &str, other: &str) -> bool {
    one == other || (!(one.is_ascii() && other.is_ascii()) && normalized(one) == normalized(other))
}

/// Returns other spellings that keyboards and systems produce: normalized, decomposed, and composed letters with
/// separate tone marks. Empty for most texts; mixed spellings are not covered.
pub fn other_spellings(text: &str) -> Vec<String> {
    let mut others = Vec::new();
    if text.is_ascii() {
        return others;
    }
    let normalized = normalized(text);
    for spelling in [
        normalized.to_string(),
        normalized.nfd().collect(),
        separate_tone_marks(&normalized),
    ] {
        if spelling != text && !others.contains(&spelling) {
            others.push(spelling);
        }
    }
    others
}

/// Returns every spelling that a store may hold: the text itself, its other spellings, and each with no-break spaces.
pub fn stored_spellings(text: &str) -> Vec<String> {
    let mut all = other_spellings(text);
    all.insert(0, text.to_owned());
    let with_no_break_spaces: Vec<String> = all
        .iter()
        .filter(|one| one.contains(' '))
        .map(|one| one.replace(' ', "\u{a0}"))
        .collect();
    all.extend(with_no_break_spaces);
    all
}

fn separate_tone_marks(text: &str) -> String {
    let mut separated = String::with_capacity(text.len() + 8);
    for character in text.nfc() {
        let parts = iter::once(character).nfd();
        let (marks, letter): (Vec<char>, Vec<char>) =
            parts.partition(|part| TONE_MARKS.contains(part));
        let spelling: String = letter.into_iter().nfc().chain(marks).collect();

        // Accents that are stacked in another order make another letter.
        if spelling.nfc().eq([character]) {
            separated.push_str(&spelling);
        } else {
            separated.push(character);
        }
    }
    separated
}
