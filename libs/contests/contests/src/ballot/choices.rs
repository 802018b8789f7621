//! Reads the value of a field with `max_choices`.

use super::{
    BallotFault,
    check::{check_characters, not_a_value},
};
use crate::definition::{BallotField, CHOICE_SEPARATOR, MAX_TEXT_LENGTH, MAX_VALUES};

/// Stands for the position of the choice at a place that the voter has skipped.
const SKIPPED: usize = usize::MAX;

/// Returns the choices in a text, each once: in the order of the field, or in that of the voter if it is ranked. Forms
/// separate them by semicolons or commas.
pub(super) fn join_choices(field: &BallotField, text: &str) -> Result<String, BallotFault> {
    check_characters(&field.name, text, 2 * MAX_TEXT_LENGTH)?;

    let mut chosen = ChosenValues {
        field,
        positions: Vec::new(),
        items: 0,
    };
    let text = text.trim_end_matches(|last: char| last == CHOICE_SEPARATOR || last.is_whitespace());
    for part in text.split(CHOICE_SEPARATOR).map(str::trim) {
        if !part.is_empty() {
            chosen.add_part(part)?;
        } else if field.is_ranked && !text.is_empty() {
            chosen.add_position(SKIPPED)?;
        }
    }
    if chosen.positions.is_empty() {
        return Err(not_a_value(field, "some"));
    }

    let values = field.field_type.values();
    let positions = chosen.positions.iter();
    let listed =
        Vec::from_iter(positions.map(|position| values.get(*position).map_or("", String::as_str)));
    Ok(listed.join(&CHOICE_SEPARATOR.to_string()))
}

/// Choices of a ballot so far.
struct ChosenValues<'f> {
    field: &'f BallotField,
    /// Positions in the field's values, each once. Sorted unless the field is ranked.
    positions: Vec<usize>,
    /// Number of choices including repeats.
    items: usize,
}

impl ChosenValues<'_> {
    /// Adds the choice that a text means, or those of its list with commas.
    fn add_part(&mut self, text: &str) -> Result<(), BallotFault> {
        let field = self.field;
        let index = field.choice_index();
        if let Some(position) = index.guess(text, field.ignores_case) {
            // An exact list wins over a single choice in another spelling.
            let is_exact_list = text.contains(',')
                && index.find_spelling(text).is_none()
                && split_at_commas(text).all(|item| index.find_spelling(item).is_some());
            if !is_exact_list {
                return self.add_position(position);
            }
        }

        for item in split_at_commas(text) {
            let position = index.guess(item, field.ignores_case);
            self.add_position(position.ok_or_else(|| not_a_value(field, "some"))?)?;
        }
        Ok(())
    }

    fn add_position(&mut self, position: usize) -> Result<(), BallotFault> {
        self.items += 1;
        if self.field.is_ranked {
            if position != SKIPPED && self.positions.contains(&position) {
                let message = "expected each choice at one place only";
                return Err(BallotFault::new(
                    &self.field.name,
                    "repeated_choice",
                    message,
                ));
            }
            self.positions.push(position);
        } else if let Err(at) = self.positions.binary_search(&position) {
            self.positions.insert(at, position);
        }

        let limit = self.field.max_choices.unwrap_or(1);
        if self.positions.len() > limit || self.items > MAX_VALUES {
            let message = format!("expected at most {limit} choices");
            return Err(BallotFault::new(
                &self.field.name,
                "too_many_choices",
                message,
            ));
        }
        Ok(())
    }
}

/// Splits a list at the commas outside of brackets, which belong to a choice such as `Fish (cod, haddock)`.
pub fn split_at_commas(list: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0_usize;
    list.split(move |character| {
        match character {
            '(' => depth += 1,
            ')' => depth = depth.saturating_sub(1),
            _ => {}
        }
        character == ',' && depth == 0
    })
    .map(str::trim)
}
