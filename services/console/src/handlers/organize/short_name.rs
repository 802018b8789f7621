//! Derives the name of a contest from its question.

use std::iter;

use unicode_normalization::{UnicodeNormalization as _, char::is_combining_mark};
use uuid::Uuid;

#[cfg(test)]
mod tests;

/// Longest derived name, without its number. People type it from a screen.
const MAX_LENGTH: usize = 24;
/// Name for a question without Latin letters and digits.
const FALLBACK: &str = "vote";
/// Highest number that is appended to a taken name. Each attempt is a request, so a random ending follows.
const MAX_NUMBER: u32 = 9;

/// Returns the first words of a question, in lower case and without accents.
pub fn derive_name(question: &str) -> String {
    let letters: String = question
        .nfd()
        .filter(|letter| !is_combining_mark(*letter))
        .collect();

    let mut name = String::new();
    for word in letters
        .split(|letter: char| !letter.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
    {
        if !name.is_empty() {
            if name.len() + 1 + word.len() > MAX_LENGTH {
                break;
            }
            name.push('-');
        }
        name.push_str(&word[..word.len().min(MAX_LENGTH)]);
    }

    if name.is_empty() {
        FALLBACK.to_owned()
    } else {
        name.to_ascii_lowercase()
    }
}

/// Returns a name, and the names to try if it is taken.
pub fn list_variants(name: &str) -> Vec<String> {
    let [.., high, low] = Uuid::now_v7().into_bytes();
    let numbered = (2..=MAX_NUMBER).map(|number| format!("{name}-{number}"));
    iter::once(name.to_owned())
        .chain(numbered)
        .chain([format!("{name}-{}", u16::from_be_bytes([high, low]))])
        .collect()
}

/// Returns the names to try for a copy of a contest.
pub fn list_copy_names(name: &str) -> Vec<String> {
    list_variants(&derive_name(name))
        .into_iter()
        .filter(|variant| variant != name)
        .collect()
}
