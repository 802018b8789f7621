//! Finds invisible characters that break a file. They come with text that is copied from web pages and chats.

use crate::{Problem, text::is_invisible};

use crate::tree::narrow;

/// An invisible character at a place where nobody means one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StrayCharacter {
    /// Line, from 1.
    pub line: u32,
    /// Column in characters, from 1.
    pub column: u32,
    /// Name and correction, for example "a zero-width space (U+200B); delete it".
    pub description: String,
}

impl StrayCharacter {
    /// Describes the character at this byte of a text.
    fn at(text: &str, byte: usize) -> Option<Self> {
        let (before, rest) = text.split_at(byte);
        Some(Self {
            line: narrow(before.matches('\n').count() + 1),
            column: narrow(
                before
                    .chars()
                    .rev()
                    .take_while(|character| *character != '\n')
                    .count()
                    + 1,
            ),
            description: describe_invisible(rest)?,
        })
    }
}

/// Returns true for a character that looks like a space or like nothing, and that is no white space in YAML.
fn is_disguised(character: char) -> bool {
    match character {
        ' '..='~' | '\t' | '\n' | '\r' => false,
        _ => character.is_whitespace() || is_invisible(character),
    }
}

/// Names the first such character in a text, and says how to correct it.
pub(crate) fn describe_invisible(text: &str) -> Option<String> {
    let character = text.chars().find(|character| is_disguised(*character))?;
    let name = match character {
        '\u{a0}' | '\u{2007}' | '\u{202f}' => "a no-break space",
        '\u{200b}' => "a zero-width space",
        '\u{feff}' => "a byte-order mark",
        _ if character.is_control() => "a control character",
        _ if character.is_whitespace() => "a special space",
        _ => "an invisible character",
    };
    let advice = if character.is_whitespace() {
        "replace it with a plain space"
    } else {
        "delete it"
    };
    Some(format!("{name} (U+{:04X}); {advice}", u32::from(character)))
}

/// Returns the first invisible character of a key, a value or a whole file that is probably a mistake. Skips comment
/// lines, spaces between words, and the joiners and marks of other scripts.
pub fn find_stray_character(text: &str) -> Option<StrayCharacter> {
    let mut start = 0;
    for line in text.split_inclusive('\n') {
        let is_comment = line.trim_ascii_start().starts_with('#');
        if !is_comment
            && let Some((at, _)) = line.char_indices().find(|(at, c)| is_stray(line, *at, *c))
        {
            return StrayCharacter::at(text, start + at);
        }
        start += line.len();
    }
    None
}

fn is_stray(line: &str, at: usize, character: char) -> bool {
    if !is_disguised(character) {
        return false;
    }
    let before = &line[..at];
    let after = &line[at + character.len_utf8()..];
    let previous = before.chars().next_back();
    let next = after.chars().next();
    if character.is_whitespace() {
        // The places where YAML expects a space.
        return matches!(previous, None | Some(' ' | ':' | '-'))
            || matches!(next, None | Some('\r' | '\n'));
    }
    previous.is_none_or(|c| c.is_ascii()) && next.is_none_or(|c| c.is_ascii() || c == character)
}

/// Returns the invisible character that causes the first syntax error of a text. `find_error` parses a text.
pub fn find_invisible_cause(
    text: &str,
    error: &Problem,
    find_error: impl Fn(&str) -> Option<Problem>,
) -> Option<StrayCharacter> {
    let suspects: Vec<usize> = text
        .char_indices()
        .filter(|(_, c)| is_disguised(*c))
        .map(|(at, _)| at)
        .collect();
    // Such characters are harmless in values and comments. The cause is the first one whose correction has an effect.
    let cause = suspects.partition_point(|last| {
        find_error(&correct_up_to(text, *last))
            .is_some_and(|other| other.line == error.line && other.message == error.message)
    });
    StrayCharacter::at(text, *suspects.get(cause)?)
}

/// Returns the text as it looks, up to and including the character at the byte `last`.
fn correct_up_to(text: &str, last: usize) -> String {
    let mut corrected = String::new();
    for (at, character) in text.char_indices() {
        if at > last || !is_disguised(character) {
            corrected.push(character);
        } else if character.is_whitespace() || text[..at].ends_with(':') {
            // After a colon, it may stand in place of the space.
            corrected.push(' ');
        }
    }
    corrected
}
