//! Conditions in the status of objects.

use jiff::Timestamp;
use serde_json::{Value, json};

use super::SIMULATED;
use crate::{
    api::format_time,
    json::{items, text},
};

/// Returns a condition of an object's status.
pub(super) fn find_condition<'a>(object: &'a Value, kind: &str) -> Option<&'a Value> {
    items(object, "status.conditions")
        .iter()
        .find(|c| text(c, "type") == kind)
}

/// Returns true if a condition is `True`.
pub(super) fn is_condition_true(object: &Value, kind: &str) -> bool {
    find_condition(object, kind).is_some_and(|c| text(c, "status") == "True")
}

/// Builds a condition. Its transition time is `now`, unless the object has the condition with this status already.
pub(super) fn new_condition(
    object: &Value,
    kind: &str,
    status: &str,
    (reason, message): (&str, &str),
    now: Timestamp,
) -> Value {
    let current = find_condition(object, kind).filter(|c| text(c, "status") == status);
    let since = current.map_or_else(
        || format_time(now),
        |c| text(c, "lastTransitionTime").to_owned(),
    );
    let mut condition = json!({"type": kind, "status": status, "lastTransitionTime": since});
    if !reason.is_empty() {
        condition["reason"] = reason.into();
    }
    condition["message"] = format!("{message} {SIMULATED}").trim().into();
    condition
}
