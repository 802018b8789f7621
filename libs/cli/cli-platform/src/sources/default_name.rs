//! Default name of a task: that of its folder or file.

use std::{
    ops::RangeInclusive,
    path::{Path, PathBuf},
};

use contests::spelling::{normalized, other_spellings};
use sha2::{Digest as _, Sha256};
use task_model::TaskName;

#[cfg(test)]
mod tests;

/// Accents that follow their letter as separate characters.
const COMBINING_ACCENTS: RangeInclusive<char> = '\u{300}'..='\u{36f}';

/// Name of a task, derived from a folder or file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DefaultName {
    /// Name of the task.
    pub name: TaskName,
    /// Name of the folder or file, if the task's name lacks some of its letters or digits. Other folders may then give
    /// the same name.
    pub incomplete_form_of: Option<String>,
}

impl DefaultName {
    /// Returns the name of the folder, or of the file without its extension, if there is only one argument.
    pub fn from_arguments(arguments: &[PathBuf]) -> Option<Self> {
        let [only] = arguments else { return None };
        if only == Path::new("-") {
            return None;
        }
        // Resolves `.` and `..`, which have no names.
        let whole = only.canonicalize().ok()?;
        let name = if whole.is_dir() {
            whole.file_name()
        } else {
            whole.file_stem()
        };
        Self::from_text(&name?.to_string_lossy())
    }

    fn from_text(text: &str) -> Option<Self> {
        let plain = remove_accents(text);
        let Some(name) = TaskName::from_text(&plain) else {
            return name_without_letters(&plain).map(|name| Self {
                name,
                incomplete_form_of: None,
            });
        };
        let count = |text: &str| {
            text.chars()
                .filter(|character| character.is_alphanumeric())
                .count()
        };
        let is_complete = count(name.as_str()) == count(&plain);
        Some(Self {
            name,
            incomplete_form_of: (!is_complete).then(|| text.to_owned()),
        })
    }
}

/// Returns the name for a text without Latin letters. It depends only on the text, so that a folder can be applied
/// again.
fn name_without_letters(text: &str) -> Option<TaskName> {
    if text.is_ascii() {
        if !text.contains(|c: char| c.is_ascii_digit()) {
            return None;
        }
        return TaskName::from_text(&format!("task-{text}"));
    }
    let hash = hex::encode(Sha256::digest(text));
    format!("task-{}", &hash[..8]).parse().ok()
}

/// Replaces letters with accents by plain ones, so that `Café` gives the name `cafe`.
fn remove_accents(text: &str) -> String {
    // The decomposed spelling is the longest, because each accent is a character of its own.
    let spellings = other_spellings(text).into_iter().chain([text.to_owned()]);
    let decomposed = spellings
        .max_by_key(|spelling| spelling.chars().count())
        .unwrap_or_default();
    let plain: String = decomposed
        .chars()
        .filter(|character| !COMBINING_ACCENTS.contains(character))
        .collect();
    // Composes letters of other scripts again, so that both spellings of a folder give the same name.
    normalized(&plain).into_owned()
}
