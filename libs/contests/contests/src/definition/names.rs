//! Finds the field that a client means by a name.

use std::borrow::Cow;

use document::csv::normalize_name;

use super::{Definition, MAX_TITLE_LENGTH};
use crate::spelling::{fold_accents, join_lines};

/// Names that every ballot may have in addition to the fields of its contest.
pub const COMMON_FIELDS: [&str; 2] = ["id", "voter"];
/// Characters that a shortened title keeps of the end, where forms name the row of a grid of questions.
const TITLE_END_LENGTH: usize = 60;

/// Name of a field, and its title.
pub type FieldLabel<'a> = (&'a str, Option<&'a str>);

/// Returns the title for a column's name: on one line, and without its middle if it is too long.
pub fn shorten_title(text: &str) -> Cow<'_, str> {
    let line = join_lines(text.trim().into());
    let length = line.chars().count();
    if length <= MAX_TITLE_LENGTH {
        return line;
    }

    let start = line.chars().take(MAX_TITLE_LENGTH - TITLE_END_LENGTH - 1);
    let end = line.chars().skip(length - TITLE_END_LENGTH);
    start.chain(['…']).chain(end).collect()
}

/// Returns the position of the field that `text` means: by its name, else by its title, else by either without accents
/// and separators. Letter case is ignored. A text that fits two fields equally well means neither.
pub fn find_label<'a>(
    labels: impl Iterator<Item = FieldLabel<'a>> + Clone,
    text: &str,
) -> Option<usize> {
    // Names are in lower case, so at most one is equal.
    if let Some(position) = labels
        .clone()
        .position(|(name, _)| name.eq_ignore_ascii_case(text))
    {
        return Some(position);
    }

    let normalized = normalize_name(&shorten_title(text));
    let folded: Vec<char> = fold_accents(&normalized).filter(|c| *c != '_').collect();
    let rules: [&dyn Fn(FieldLabel<'a>) -> bool; 3] = [
        &|(name, _)| normalize_name(name) == normalized,
        &|(_, title)| title.is_some_and(|title| normalize_name(title) == normalized),
        &|(name, title)| {
            [Some(name), title]
                .into_iter()
                .flatten()
                .any(|own| fold_label(own).eq(folded.iter().copied()))
        },
    ];
    for fits in rules {
        let mut found = labels.clone().enumerate().filter(|(_, label)| fits(*label));
        if let Some((position, _)) = found.next() {
            return found.next().is_none().then_some(position);
        }
    }
    None
}

/// Returns the letters of `text` without accents, spaces, hyphens and underscores.
fn fold_label(text: &str) -> impl Iterator<Item = char> {
    fold_accents(text).filter(|c| !c.is_whitespace() && !matches!(c, '-' | '_'))
}

impl Definition {
    /// Returns the exact name of the field, or `id` or `voter`, that a client means: see [`find_label`].
    pub fn guess_name(&self, text: &str) -> Option<&str> {
        let fields = self
            .fields
            .iter()
            .map(|field| (field.name.as_str(), field.title.as_deref()));
        let mut labels = fields.chain(COMMON_FIELDS.map(|name| (name, None)));
        let position = find_label(labels.clone(), text)?;
        labels.nth(position).map(|(name, _)| name)
    }

    /// Returns the position of the field that a client means.
    pub fn guess_position(&self, text: &str) -> Option<usize> {
        self.field_position(text)
            .or_else(|| self.field_position(self.guess_name(text)?))
    }
}
