//! Look-up of ids by their last digits, in an index of reversed ids.

use task_model::TaskId;

/// Returns the id's 32 hexadecimal digits in reverse order.
pub(crate) fn reverse_id(id: TaskId) -> String {
    reverse(&id.uuid().as_simple().to_string())
}

/// Returns the id for [`reverse_id`] digits.
pub(crate) fn restore_id(digits: &str) -> Option<TaskId> {
    u128::from_str_radix(&reverse(digits), 16)
        .ok()
        .map(|number| id_from_bytes(number.to_be_bytes()))
}

/// Returns the id for 16 bytes, most significant first.
pub(crate) fn id_from_bytes(bytes: [u8; 16]) -> TaskId {
    uuid::Uuid::from_bytes(bytes).into()
}

pub(crate) fn reverse(digits: &str) -> String {
    digits.chars().rev().collect()
}

/// Checks that the text can be the end of an id. Other texts could widen the range that is read from an index.
pub(crate) fn is_suffix(text: &str) -> bool {
    (4..=32).contains(&text.len()) && text.chars().all(|c| matches!(c, '0'..='9' | 'a'..='f'))
}
