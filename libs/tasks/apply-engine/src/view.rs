//! Reads fields of JSON objects. A missing field reads as empty or 0. So does a field of the wrong type, but the API
//! server has checked the types.

use jiff::Timestamp;
use schema::kinds::Kind;
use serde_json::Value;
use task_model::ObjectRef;

pub(crate) fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    value
        .pointer(pointer)
        .and_then(Value::as_str)
        .unwrap_or_default()
}

pub(crate) fn int(value: &Value, pointer: &str) -> i64 {
    value
        .pointer(pointer)
        .and_then(Value::as_i64)
        .unwrap_or_default()
}

pub(crate) fn time(value: &Value, pointer: &str) -> Option<Timestamp> {
    text(value, pointer).parse().ok()
}

pub(crate) fn list<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    value
        .pointer(pointer)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

pub(crate) fn kind(object: &Value) -> Kind {
    Kind::of(text(object, "/apiVersion"), text(object, "/kind"))
}

/// Returns a label. A JSON pointer does not work, because the key may contain `/`.
pub(crate) fn label<'a>(object: &'a Value, key: &str) -> &'a str {
    map_entry(object, "/metadata/labels", key)
}

pub(crate) fn annotation<'a>(object: &'a Value, key: &str) -> &'a str {
    map_entry(object, "/metadata/annotations", key)
}

fn map_entry<'a>(object: &'a Value, pointer: &str, key: &str) -> &'a str {
    object
        .pointer(pointer)
        .and_then(|map| map.get(key))
        .and_then(Value::as_str)
        .unwrap_or_default()
}

pub(crate) fn is_terminating(object: &Value) -> bool {
    !text(object, "/metadata/deletionTimestamp").is_empty()
}

pub(crate) fn controller(object: &Value) -> Option<&Value> {
    list(object, "/metadata/ownerReferences")
        .iter()
        .find(|owner| owner["controller"] == true)
}

/// Returns the resourceVersion as a number. Since Kubernetes 1.35, resourceVersions of one resource can be compared.
pub(crate) fn resource_version(object: &Value) -> u64 {
    text(object, "/metadata/resourceVersion")
        .parse()
        .unwrap_or_default()
}

pub(crate) fn condition<'a>(object: &'a Value, kind: &str) -> Option<&'a Value> {
    list(object, "/status/conditions")
        .iter()
        .find(|condition| condition["type"] == kind)
}

pub(crate) fn is_true(condition: Option<&Value>) -> bool {
    condition.is_some_and(|c| c["status"] == "True")
}

/// Returns true for a `kind: Job`, and for a Pod that is a hook and can end. Marea runs both in the same way.
pub(crate) fn is_job(object: &Value) -> bool {
    match kind(object) {
        Kind::Job => true,
        Kind::Pod => {
            manifests::is_hook(object)
                && matches!(text(object, "/spec/restartPolicy"), "Never" | "OnFailure")
        }
        _ => false,
    }
}

/// Returns true if a Job or Pod completed, false if it failed, and `None` while it is running.
pub(crate) fn job_result(live: &Value) -> Option<bool> {
    match text(live, "/status/phase") {
        "Succeeded" => return Some(true),
        "Failed" => return Some(false),
        _ => {}
    }

    let has = |kind| is_true(condition(live, kind));
    has("Complete")
        .then_some(true)
        .or(has("Failed").then_some(false))
}

/// Returns true if any field has this text. Pods can refer to a ConfigMap or Secret in many fields.
pub(crate) fn contains_text(value: &Value, text: &str) -> bool {
    match value {
        Value::String(own) => own == text,
        Value::Array(items) => items.iter().any(|item| contains_text(item, text)),
        Value::Object(fields) => fields.values().any(|field| contains_text(field, text)),
        _ => false,
    }
}

/// Returns the reference that identifies an object in reports.
pub(crate) fn object_ref(object: &Value) -> ObjectRef {
    ObjectRef {
        namespace: text(object, "/metadata/namespace").to_owned(),
        api_version: text(object, "/apiVersion").to_owned(),
        kind: text(object, "/kind").to_owned(),
        name: text(object, "/metadata/name").to_owned(),
    }
}
