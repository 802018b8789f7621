//! Finds the logged ballots that count for a row of a ranking.

use std::borrow::Cow;

use super::{BallotField, ExpectedValue, FieldType};
use crate::{FieldValue, spelling::stored_spellings};

#[cfg(test)]
mod tests;

/// Selects ballots by the value of one field, under any of its names and spellings, and among several choices.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldFilter {
    field: BallotField,
    wanted: Wanted,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Wanted {
    /// The ballot lacks the field.
    Nothing,
    Units(i64),
    /// The ballot has each of these choices, which are in the form of [`identify_text`].
    Choices(Vec<String>),
}

/// Returns the text that all names and spellings of a choice share.
fn identify_text<'t>(field: &'t BallotField, text: &'t str) -> Cow<'t, str> {
    field.to_comparable(field.find_current_name(text).unwrap_or(text))
}

impl FieldFilter {
    /// Reads a value as a ballot would have it. An empty text selects the ballots without the field. `None` if the field
    /// is numeric and the text is none of its numbers.
    pub fn parse(field: &BallotField, text: &str) -> Option<Self> {
        let wanted = match (text.trim(), &field.field_type) {
            ("", _) => Wanted::Nothing,
            (text, FieldType::Integer { .. }) => Wanted::Units(field.parse_units(text)?),
            (text, FieldType::Text { .. }) => {
                let choices = field.split_choices(text).map(str::trim).map(|choice| {
                    identify_text(field, field.guess_choice(choice).unwrap_or(choice)).into_owned()
                });
                Wanted::Choices(choices.collect())
            }
        };
        Some(Self {
            field: field.clone(),
            wanted,
        })
    }

    /// Returns the name of the field.
    pub fn name(&self) -> &str {
        &self.field.name
    }

    /// Returns true if a ballot with this value of the field passes.
    pub fn matches(&self, value: &FieldValue<'_>) -> bool {
        match (&self.wanted, value) {
            (Wanted::Nothing, FieldValue::Missing) => true,
            (Wanted::Units(wanted), FieldValue::Integer(units)) => wanted == units,
            (Wanted::Choices(wanted), FieldValue::Text(text)) => wanted.iter().all(|wanted| {
                let mut choices = self.field.split_choices(text);
                choices.any(|choice| identify_text(&self.field, choice) == *wanted)
            }),
            _ => false,
        }
    }

    /// Returns every logged value that passes, so that a store can use an index. `None` if they cannot be listed.
    pub fn list_values(&self) -> Option<Vec<ExpectedValue>> {
        let field = &self.field;
        match &self.wanted {
            Wanted::Units(units) => Some(vec![ExpectedValue::Integer(*units)]),
            Wanted::Choices(wanted) if field.max_choices.is_none() && !field.merges_spellings() => {
                let earlier = field.renamed.iter().map(|(old, _)| old);
                let earlier =
                    earlier.filter(|old| self.matches(&FieldValue::Text(old.as_str().into())));
                let spellings = wanted
                    .iter()
                    .chain(earlier)
                    .flat_map(|name| stored_spellings(name));
                Some(spellings.map(ExpectedValue::Text).collect())
            }
            Wanted::Choices(_) | Wanted::Nothing => None,
        }
    }
}
