//! Checks a value from a batch. Unlike the input of a client, it must already have its stored form.

use super::{
    BallotFault, FieldValue,
    check::{check_integer, check_text, missing_fault, not_a_value},
    choices::join_choices,
};
use crate::definition::BallotField;

pub(crate) fn find_value_fault(field: &BallotField, value: &FieldValue<'_>) -> Option<BallotFault> {
    match value {
        FieldValue::Missing if field.optional => None,
        FieldValue::Missing => Some(missing_fault(&field.name)),
        FieldValue::Text(text) if text.trim() != text => Some(BallotFault::new(
            &field.name,
            "not_trimmed",
            "expected a text without surrounding spaces",
        )),
        FieldValue::Text(text) if field.max_choices.is_some() => match join_choices(field, text) {
            Ok(joined) => {
                (joined != *text).then(|| not_a_value(field, "each choice once, in the order"))
            }
            Err(fault) => Some(fault),
        },
        FieldValue::Text(text) => check_text(field, text).err(),
        FieldValue::Integer(number) => check_integer(field, *number).err(),
    }
}
