//! Checks values against a contest's fields.

use super::{BallotFault, FieldValue};
use crate::{
    decimal,
    definition::{BallotField, CHOICE_SEPARATOR, Definition, FieldType},
    spelling::has_byte,
};

/// Maximum number of bytes of a character in UTF-8.
const MAX_CHARACTER_BYTES: usize = 4;

impl Definition {
    /// Returns the index in `lanes` for a ballot whose values passed the checks.
    pub fn lane_index(&self, values: &[FieldValue<'_>]) -> usize {
        self.route_by.iter().fold(0, |lane, field| {
            let options = self
                .fields
                .get(*field)
                .map_or(&[][..], |f| f.field_type.values());
            let Some(FieldValue::Text(text)) = values.get(*field) else {
                return lane;
            };
            lane * options.len()
                + options
                    .iter()
                    .position(|option| option == text)
                    .unwrap_or_default()
        })
    }
}

pub(crate) fn missing_fault(field: &str) -> BallotFault {
    BallotFault::new(field, "missing", "this field is required")
}

/// Checks a trimmed, non-empty text.
pub(super) fn check_text(field: &BallotField, text: &str) -> Result<(), BallotFault> {
    let FieldType::Text { max_length, values } = &field.field_type else {
        return Err(wrong_type(field, "a text"));
    };
    check_characters(&field.name, text, *max_length)?;
    if values.is_empty() || values.iter().any(|v| v == text) {
        return Ok(());
    }
    let mut fault = not_a_value(field, "one");
    if text
        .split([CHOICE_SEPARATOR, ','])
        .all(|part| field.choice_index().find_exact(part.trim()).is_some())
    {
        fault.message +=
            "; for several choices in one ballot, the field needs `max_choices` or `ranked`";
    }
    Err(fault)
}

pub(super) fn not_a_value(field: &BallotField, how_many: &str) -> BallotFault {
    let message = format!(
        "expected {how_many} of {}",
        join_values(field.field_type.values())
    );
    BallotFault::new(&field.name, "not_a_value", message)
}

/// Returns the fault of a value that is `found` instead of the field's type.
pub(super) fn wrong_type(field: &BallotField, found: &str) -> BallotFault {
    let expected = match (&field.field_type, field.decimals) {
        (FieldType::Text { .. }, _) => "a text",
        (FieldType::Integer { .. }, _) if field.is_duration => "a time",
        (FieldType::Integer { .. }, 0) => "a whole number",
        (FieldType::Integer { .. }, _) => "a number",
    };
    BallotFault::new(
        &field.name,
        "wrong_type",
        format!("expected {expected}, found {found}"),
    )
}

/// Lists the first ten values, so that the message stays short.
fn join_values(values: &[String]) -> String {
    let shown = values
        .iter()
        .take(10)
        .map(String::as_str)
        .collect::<Vec<_>>()
        .join(", ");
    if values.len() > 10 {
        format!("{shown}, … ({} values)", values.len())
    } else {
        shown
    }
}

/// Checks that a trimmed text is not too long and has no control character.
pub(super) fn check_characters(field: &str, text: &str, max: usize) -> Result<(), BallotFault> {
    // Most texts are short enough in bytes, which saves counting characters.
    if text.len() > max && (text.len() > MAX_CHARACTER_BYTES * max || text.chars().count() > max) {
        return Err(BallotFault::new(
            field,
            "too_long",
            format!("expected at most {max} characters"),
        ));
    }
    // The control characters beyond ASCII begin with 0xc2.
    let may_have_control = has_byte(text, |byte| byte.is_ascii_control() || byte == 0xc2);
    if may_have_control && text.chars().any(char::is_control) {
        return Err(BallotFault::new(
            field,
            "control_character",
            "expected no control characters",
        ));
    }
    Ok(())
}

pub(super) fn check_integer(field: &BallotField, number: i64) -> Result<(), BallotFault> {
    match field.field_type {
        FieldType::Integer { min, max } if (min..=max).contains(&number) => Ok(()),
        FieldType::Integer { min, max } if field.is_duration => {
            let [min, max] = [min, max].map(|limit| field.format_units(limit));
            let message = format!(
                "expected a time such as 24:43, 1:07:45 or 58.31, from {min} to {max}; `decimals` is {}",
                field.decimals
            );
            Err(BallotFault::new(&field.name, "out_of_range", message))
        }
        FieldType::Integer { min, max } if field.decimals > 0 => {
            let decimals = field.decimals;
            let [min, max] = [min, max].map(|limit| decimal::format(limit, field.decimals));
            let message = format!(
                "expected a number from {min} to {max}, without separators of thousands; `decimals` is {decimals}"
            );
            Err(BallotFault::new(&field.name, "out_of_range", message))
        }
        FieldType::Integer { min, max } => Err(BallotFault::new(
            &field.name,
            "out_of_range",
            format!("expected a whole number from {min} to {max}"),
        )),
        FieldType::Text { .. } => Err(wrong_type(field, "a number")),
    }
}
