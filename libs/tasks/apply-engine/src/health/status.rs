//! Reads times and ends from objects.

use jiff::Timestamp;
use serde_json::Value;

use crate::view::{list, text, time};

/// Returns the time when a condition of the object last changed, or its creation time if it has no conditions.
pub(super) fn last_change(live: &Value) -> Option<Timestamp> {
    let conditions = list(live, "/status/conditions").iter();
    let changed = conditions
        .filter_map(|c| time(c, "/lastTransitionTime"))
        .max();
    changed.or_else(|| time(live, "/metadata/creationTimestamp"))
}

/// Returns the time when the spec last changed.
pub(crate) fn last_spec_change(live: &Value) -> Option<Timestamp> {
    let entries = list(live, "/metadata/managedFields").iter();
    let specs = entries
        .filter(|e| text(e, "/subresource") != "status" && !e["fieldsV1"]["f:spec"].is_null());
    specs.filter_map(|entry| time(entry, "/time")).max()
}

pub(super) fn has_ended(pod: &Value) -> bool {
    matches!(text(pod, "/status/phase"), "Succeeded" | "Failed")
}

/// Returns why a pod failed: `OOMKilled`, `Evicted`, `Error`.
pub(super) fn failure_reason(pod: &Value) -> &str {
    let statuses = list(pod, "/status/containerStatuses").iter();
    let own = text(pod, "/status/reason");
    let mut ends = statuses
        .map(|s| text(s, "/state/terminated/reason"))
        .filter(|r| !r.is_empty() && *r != "Completed");
    if own.is_empty() {
        ends.next().unwrap_or("Failed")
    } else {
        own
    }
}
