//! Reads a value as a client sends it. HTTP, gRPC and the form share this rule.

use std::borrow::Cow;

use super::{
    BallotFault, FieldValue,
    check::{check_integer, check_text, not_a_value, wrong_type},
    choices::join_choices,
};
use crate::{
    decimal,
    definition::{BallotField, CHOICE_SEPARATOR, FieldType, MAX_TEXT_LENGTH},
    spelling::{join_lines, normalized},
};

/// Maximum number of bytes of a character in any spelling.
const MAX_SPELLING_BYTES: usize = 16;
/// Length above which a text is too long for every field in every spelling.
const MAX_TEXT_BYTES: usize = MAX_SPELLING_BYTES * MAX_TEXT_LENGTH;
/// Maximum length of a number that is sent as a text, in bytes. Every floating-point number fits with all its zeros.
const MAX_NUMBER_BYTES: usize = 400;
/// 2^53: up to here a floating-point number holds every whole number exactly.
const MAX_EXACT: f64 = 9_007_199_254_740_992.0;

type ValueResult<'a> = Result<FieldValue<'a>, BallotFault>;

/// Reads a text for any field. An empty one is missing, because spreadsheets export an empty cell that way.
pub(super) fn read_text<'a>(field: &BallotField, text: Cow<'a, str>) -> ValueResult<'a> {
    let text = trim_text(text);
    match field.field_type {
        _ if text.is_empty() => Ok(FieldValue::Missing),
        // A form sends its places even if all are empty.
        _ if field.is_ranked && text.chars().all(|one| one == CHOICE_SEPARATOR) => {
            Ok(FieldValue::Missing)
        }
        FieldType::Text { max_length, .. } => {
            fit_text(field, text, max_length).map(FieldValue::Text)
        }
        FieldType::Integer { .. } if text.len() > MAX_NUMBER_BYTES => {
            Err(wrong_type(field, "a long text"))
        }
        FieldType::Integer { .. } => match field.parse_units(&text) {
            None if field.optional && decimal::is_missing_mark(&text) => Ok(FieldValue::Missing),
            None if field.is_duration => {
                let decimals = field.decimals;
                let message = format!(
                    "expected a time such as 24:43, 1:07:45 or 58.31; `decimals` is {decimals}"
                );
                Err(BallotFault::new(&field.name, "wrong_type", message))
            }
            None if field.decimals == 0 && decimal::has_thousands_separators(&text) => Err(
                wrong_type(field, "a number that may have thousands separators"),
            ),
            None if field.decimals == 0
                && decimal::parse(&text, decimal::MAX_DECIMALS).is_some() =>
            {
                Err(wrong_type(field, "a number with a fraction"))
            }
            None if field.decimals == 0 => Err(wrong_type(field, "another text")),
            units => read_units(field, units),
        },
    }
}

/// Reads a whole number for any field.
pub(super) fn read_integer(field: &BallotField, number: i64) -> ValueResult<'static> {
    match field.field_type {
        FieldType::Integer { .. } => {
            read_units(field, number.checked_mul(decimal::scale(field.decimals)))
        }
        FieldType::Text { .. } => read_text(field, number.to_string().into()).or_else(|fault| {
            i32::try_from(number)
                .ok()
                .and_then(|number| find_listed_number(field, number.into()))
                .ok_or(fault)
        }),
    }
}

/// Reads a number with a point or an exponent. A free text does not take it, because its digits as sent are lost.
pub(super) fn read_float(field: &BallotField, number: f64) -> ValueResult<'static> {
    match &field.field_type {
        FieldType::Integer { .. } if field.is_duration || field.rounds => {
            read_units(field, field.parse_units(&number.to_string()))
        }
        FieldType::Integer { .. } if field.decimals > 0 => {
            read_units(field, decimal::from_float(number, field.decimals))
        }
        #[expect(clippy::cast_possible_truncation, reason = "a whole number below 2^53")]
        FieldType::Integer { .. } if number.fract() == 0.0 && number.abs() <= MAX_EXACT => {
            read_integer(field, number as i64)
        }
        FieldType::Text { values, .. } if !values.is_empty() => {
            find_listed_number(field, number).ok_or_else(|| not_a_value(field, "one"))
        }
        _ => Err(wrong_type(
            field,
            "a number with a fraction, or beyond 2^53",
        )),
    }
}

/// Reads `true` or `false` for a field that lists it.
pub(super) fn read_flag(field: &BallotField, flag: bool) -> ValueResult<'static> {
    let listed = field.guess_choice(if flag { "true" } else { "false" });
    listed
        .map(|value| FieldValue::Text(value.to_owned().into()))
        .ok_or_else(|| wrong_type(field, "true or false"))
}

fn find_listed_number(field: &BallotField, number: f64) -> Option<FieldValue<'static>> {
    field
        .find_numeric_choice(number)
        .map(|value| FieldValue::Text(value.to_owned().into()))
}

/// Checks a number in the units of the field. `None` is a number that has no such form.
fn read_units(field: &BallotField, units: Option<i64>) -> ValueResult<'static> {
    // Outside of the limits of every field.
    let units = units.unwrap_or(i64::MAX);
    check_integer(field, units).map(|()| FieldValue::Integer(units))
}

/// Takes a trimmed, non-empty text, and returns it in a spelling that fits the field: as sent, as the field lists it,
/// on one line, or normalized if only that is short enough.
fn fit_text<'a>(
    field: &BallotField,
    text: Cow<'a, str>,
    max_length: usize,
) -> Result<Cow<'a, str>, BallotFault> {
    if field.max_choices.is_some() {
        return join_choices(field, &join_short_lines(text)).map(Cow::Owned);
    }

    let Err(fault) = check_text(field, &text) else {
        return Ok(text);
    };
    if text.len() > MAX_TEXT_BYTES {
        return Err(fault);
    }

    let line = join_lines(text);
    if let Some(listed) = field.guess_choice(&line) {
        return Ok(listed.to_owned().into());
    }

    let may_shrink = line.len() <= MAX_SPELLING_BYTES * max_length;
    let fitting = if may_shrink && line.chars().count() > max_length {
        normalized(&line).into_owned()
    } else {
        line.into_owned()
    };
    check_text(field, &fitting).map(|()| Cow::Owned(fitting))
}

/// Joins the lines of a text, unless it is too long for every field anyway.
pub(super) fn join_short_lines(text: Cow<'_, str>) -> Cow<'_, str> {
    if text.len() > MAX_TEXT_BYTES {
        text
    } else {
        join_lines(text)
    }
}

pub(super) fn trim_text(text: Cow<'_, str>) -> Cow<'_, str> {
    match text {
        Cow::Borrowed(text) => Cow::Borrowed(text.trim()),
        Cow::Owned(text) if text.trim().len() == text.len() => Cow::Owned(text),
        Cow::Owned(text) => Cow::Owned(text.trim().to_owned()),
    }
}
