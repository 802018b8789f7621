//! Reads `managedFields`: the fields that a manager owns, and the part of an object that these cover. Pure.

#[cfg(test)]
mod tests;

use serde_json::{Map, Value, json};

use crate::view;

/// A path in `fieldsV1`: `f:name` of a field, `k:{…}` of a list item with keys.
pub(crate) type Path = Vec<String>;

/// Returns the fields that a manager applied.
pub(crate) fn applied_by(live: &Value, manager: &str) -> Value {
    let mut entries = view::list(live, "/metadata/managedFields").iter();
    let own = entries.find(|entry| entry["manager"] == manager && entry["operation"] == "Apply");
    own.map_or_else(|| json!({}), |entry| entry["fieldsV1"].clone())
}

/// Adds a field as a whole, and removes the entries of single fields inside it.
pub(crate) fn insert(fields: &mut Value, path: &[String]) {
    let Some((first, rest)) = path.split_first() else { return };
    if !fields[first].is_object() {
        fields[first] = json!({});
    }
    match rest {
        [] => fields[first] = json!({}),
        rest => insert(&mut fields[first], rest),
    }
}

/// Returns the part of an object that the fields cover.
pub(crate) fn extract(fields: &Value, live: &Value) -> Value {
    let Some(members) = fields.as_object().filter(|members| !members.is_empty()) else { return live.clone() };
    match live {
        Value::Object(live) => {
            let named = |(member, below): (&String, &Value)| {
                let name = member.strip_prefix("f:")?;
                Some((name.to_owned(), extract(below, live.get(name)?)))
            };
            Value::Object(members.iter().filter_map(named).collect())
        }
        Value::Array(items) => items.iter().filter_map(|item| extract_item(members, item)).collect(),
        other => other.clone(),
    }
}

/// Returns a manifest that applies these fields of a live object with their current values.
pub(crate) fn extract_manifest(fields: &Value, live: &Value) -> Value {
    let mut manifest = extract(fields, live);
    for field in ["apiVersion", "kind"] {
        manifest[field] = live[field].clone();
    }
    for field in ["name", "namespace", "uid"] {
        manifest["metadata"][field] = live["metadata"][field].clone();
    }
    manifest
}

fn extract_item(members: &Map<String, Value>, item: &Value) -> Option<Value> {
    members.iter().find_map(|(member, below)| {
        if let Some(value) = member.strip_prefix("v:") {
            return (serde_json::from_str::<Value>(value).ok()? == *item).then(|| item.clone());
        }
        let keys: Map<String, Value> = serde_json::from_str(member.strip_prefix("k:")?).ok()?;
        if !keys.iter().all(|(key, value)| item.get(key) == Some(value)) {
            return None;
        }
        let mut part = extract(below, item);
        part.as_object_mut()?.extend(keys);
        Some(part)
    })
}

/// Returns the JSON merge patch from the last applied manifest to the new one. Replaces lists as a whole.
pub(crate) fn patch(applied: &Value, manifest: &Value) -> Value {
    let (Value::Object(applied), Value::Object(manifest)) = (applied, manifest) else { return manifest.clone() };
    let gone = applied.keys().filter(|key| !manifest.contains_key(*key)).map(|key| (key.clone(), Value::Null));
    let kept = manifest.iter().map(|(key, value)| {
        let value = applied.get(key).map_or_else(|| value.clone(), |applied| patch(applied, value));
        (key.clone(), value)
    });
    Value::Object(kept.chain(gone).collect())
}
