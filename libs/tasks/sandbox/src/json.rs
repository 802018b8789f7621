//! Access to JSON objects by dotted paths, for example `spec.template.spec`.

use serde_json::{Map, Value};

static NULL: Value = Value::Null;

/// Returns the value at `path`; null if any part of the path is absent.
pub(crate) fn at<'a>(value: &'a Value, path: &str) -> &'a Value {
    path.split('.')
        .try_fold(value, |v, field| v.get(field))
        .unwrap_or(&NULL)
}

/// Returns the text at `path`; empty if absent.
pub(crate) fn text<'a>(value: &'a Value, path: &str) -> &'a str {
    at(value, path).as_str().unwrap_or_default()
}

/// Returns the integer at `path`; `otherwise` if absent.
pub(crate) fn int(value: &Value, path: &str, otherwise: i64) -> i64 {
    at(value, path).as_i64().unwrap_or(otherwise)
}

/// Returns true if the value at `path` is `true`.
pub(crate) fn flag(value: &Value, path: &str) -> bool {
    at(value, path).as_bool().unwrap_or(false)
}

/// Returns the items of the list at `path`.
pub(crate) fn items<'a>(value: &'a Value, path: &str) -> &'a [Value] {
    at(value, path)
        .as_array()
        .map(Vec::as_slice)
        .unwrap_or_default()
}

/// Returns the entries of the map at `path`.
pub(crate) fn entries<'a>(
    value: &'a Value,
    path: &str,
) -> impl Iterator<Item = (&'a String, &'a Value)> {
    at(value, path).as_object().into_iter().flatten()
}

/// Returns `value` as a map, and replaces it with an empty one if it is not one.
pub(crate) fn as_map(value: &mut Value) -> &mut Map<String, Value> {
    if !value.is_object() {
        *value = Value::Object(Map::new());
    }
    value
        .as_object_mut()
        .expect("any other value was replaced above")
}

/// Returns the value at `path` for writing. Creates missing maps on the way; a missing value is null.
pub(crate) fn get_or_insert<'a>(value: &'a mut Value, path: &str) -> &'a mut Value {
    path.split('.').fold(value, |v, field| {
        as_map(v).entry(field).or_insert(Value::Null)
    })
}

/// Sets the value at `path`, and creates missing maps on the way.
pub(crate) fn put(value: &mut Value, path: &str, new: impl Into<Value>) {
    *get_or_insert(value, path) = new.into();
}

/// Sets the value at `path` if it is null or absent.
pub(crate) fn put_default(value: &mut Value, path: &str, new: impl Into<Value>) {
    let target = get_or_insert(value, path);
    if target.is_null() {
        *target = new.into();
    }
}

/// Removes and returns the value at `path`; null if absent.
pub(crate) fn remove(value: &mut Value, path: &str) -> Value {
    let (parent, field) = path
        .rsplit_once('.')
        .map_or((None, path), |(p, f)| (Some(p), f));
    let parent = match parent {
        Some(parent) => parent.split('.').try_fold(value, |v, f| v.get_mut(f)),
        None => Some(value),
    };
    parent
        .and_then(Value::as_object_mut)
        .and_then(|m| m.remove(field))
        .unwrap_or_default()
}

/// Returns the list at `path` for changes; empty if absent.
pub(crate) fn items_mut<'a>(value: &'a mut Value, path: &str) -> &'a mut [Value] {
    let list = path
        .split('.')
        .try_fold(value, |v, f| v.get_mut(f))
        .and_then(Value::as_array_mut);
    list.map(Vec::as_mut_slice).unwrap_or_default()
}
