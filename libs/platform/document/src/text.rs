//! Prepares untrusted text for display: escapes invisible characters, and cleans lines of logs.

#[cfg(test)]
mod tests;

/// Format characters (Unicode category Cf) and line and paragraph separators. They are invisible, and some reverse the
/// direction of the text around them. `char::is_control` covers control characters.
const INVISIBLE_RANGES: [(char, char); 20] = [
    ('\u{ad}', '\u{ad}'),
    ('\u{600}', '\u{605}'),
    ('\u{61c}', '\u{61c}'),
    ('\u{6dd}', '\u{6dd}'),
    ('\u{70f}', '\u{70f}'),
    ('\u{890}', '\u{891}'),
    ('\u{8e2}', '\u{8e2}'),
    ('\u{180e}', '\u{180e}'),
    ('\u{200b}', '\u{200f}'),
    ('\u{2028}', '\u{202e}'),
    ('\u{2060}', '\u{206f}'),
    ('\u{feff}', '\u{feff}'),
    ('\u{fff9}', '\u{fffb}'),
    ('\u{110bd}', '\u{110bd}'),
    ('\u{110cd}', '\u{110cd}'),
    ('\u{13430}', '\u{1343f}'),
    ('\u{1bca0}', '\u{1bca3}'),
    ('\u{1d173}', '\u{1d17a}'),
    ('\u{e0001}', '\u{e0001}'),
    ('\u{e0020}', '\u{e007f}'),
];

/// Returns true for a control or format character, or a line or paragraph separator. Many of them are harmless; text
/// for people loses only those that are [disruptive](is_disruptive).
pub fn is_invisible(c: char) -> bool {
    c.is_control()
        || INVISIBLE_RANGES
            .iter()
            .any(|(first, last)| (*first..=*last).contains(&c))
}

/// Returns true for a character that acts on a terminal, breaks a line, or reorders or hides the text after it.
/// Joiners, direction marks and other format characters that scripts and emoji need are not disruptive.
pub fn is_disruptive(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{206f}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}')
}

/// Returns a text on one line, with single spaces between its words.
pub fn join_lines(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Cuts a text to `max_bytes`, including the ellipsis that marks the cut.
pub fn shorten_to_bytes(text: &str, max_bytes: usize) -> String {
    const ELLIPSIS: char = '…';
    if text.len() <= max_bytes {
        return text.to_owned();
    }
    format!(
        "{}{ELLIPSIS}",
        &text[..text.floor_char_boundary(max_bytes.saturating_sub(ELLIPSIS.len_utf8()))]
    )
}

/// Returns the first character that could disguise a name, such as that of a file.
pub fn find_disguise(name: &str) -> Option<char> {
    let is_disguise = select_disguises(name);
    name.chars().find(|c| is_disguise(*c))
}

/// Replaces the characters that could disguise a name with escapes such as `\u{202e}`.
pub fn escape_invisible(name: &str) -> String {
    let is_disguise = select_disguises(name);
    let mut escaped = String::with_capacity(name.len());
    for c in name.chars() {
        if is_disguise(c) {
            escaped.extend(c.escape_unicode())
        } else {
            escaped.push(c)
        }
    }
    escaped
}

/// Returns the test for characters that disguise a name. Among ASCII letters, a joiner only makes two names look alike.
fn select_disguises(name: &str) -> fn(char) -> bool {
    if name.chars().all(|c| c.is_ascii() || is_invisible(c)) {
        is_invisible
    } else {
        is_disruptive
    }
}

/// Returns the lines that a terminal would show, one after the other, for a line of a log: a progress bar separates its
/// states by carriage returns. Removes colors and other control sequences. Returns at least one line.
pub fn split_log_line(line: &str) -> Vec<String> {
    let states = line
        .split('\r')
        .map(remove_control_sequences)
        .filter(|state| !state.trim().is_empty());
    let states: Vec<String> = states.collect();
    if states.is_empty() {
        vec![String::new()]
    } else {
        states
    }
}

fn remove_control_sequences(line: &str) -> String {
    let mut text = String::new();
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        match character {
            // The sequence is `ESC [`, parameters, and a final character from `@` to `~`.
            '\u{1b}' if characters.as_str().starts_with('[') => {
                characters.next();
                characters.find(|part| ('@'..='~').contains(part));
            }
            _ if character.is_control() && character != '\t' => {}
            _ => text.push(character),
        }
    }
    text
}

/// Returns an error message, which begins in lower case, as a sentence.
pub fn format_sentence(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    let end = if text.ends_with(['.', '!', '?']) {
        ""
    } else {
        "."
    };
    first.chain(letters).chain(end.chars()).collect()
}
