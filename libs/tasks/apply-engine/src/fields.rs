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
    let Some((first, rest)) = path.split_first() else {
        return;
    };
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
    let Some(members) = fields.as_object().filter(|members| !members.is_empty()) else {
        return live.clone();
    };

    match live {
        Value::Object(live) => Value::Object(
            members
                .iter()
                .filter_map(|(member, below)| {
                    let name = member.strip_prefix("f:")?;
                    Some((name.to_owned(), extract(below, live.get(name)?)))
                })
                .collect(),
        ),
        Value::Array(items) => items
            .iter()
            .filter_map(|item| extract_item(members, item))
            .collect(),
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
    let (Value::Object(applied), Value::Object(manifest)) = (applied, manifest) else {
        return manifest.clone();
    };
    let gone = applied
        .keys()
        .filter(|key| !manifest.contains_key(*key))
        .map(|key| (key.clone(), Value::Null));
    let kept = manifest.iter().map(|(key, value)| {
        let value = applied
            .get(key)
            .map_or_else(|| value.clone(), |applied| patch(applied, value));
        (key.clone(), value)
    });
    Value::Object(kept.chain(gone).collect())
}

/// Returns the part of a manifest or an object that a member of `fieldsV1` names.
pub(crate) fn find_member<'a>(value: &'a Value, member: &str) -> Option<&'a Value> {
    match member.strip_prefix("f:") {
        Some(name) => value.get(name).filter(|field| !field.is_null()),
        None => value.as_array()?.iter().find(|item| is_item(item, member)),
    }
}

/// Returns true for the list item that a member of `fieldsV1` names. A manifest may omit keys with defaults.
pub(crate) fn is_item(item: &Value, member: &str) -> bool {
    if let Some(value) = member.strip_prefix("v:") {
        return serde_json::from_str::<Value>(value).is_ok_and(|value| value == *item);
    }
    parse_keys(member).is_some_and(|keys| {
        keys.iter()
            .all(|(key, value)| item.get(key).is_none_or(|own| own == value))
    })
}

/// Returns the keys of a list item.
pub(crate) fn parse_keys(member: &str) -> Option<Map<String, Value>> {
    serde_json::from_str(member.strip_prefix("k:")?).ok()
}

/// Removes a field from `fieldsV1`, and the parents that it leaves empty. Returns true if anything remains.
pub(crate) fn remove(fields: &mut Value, path: &[String]) -> bool {
    let (Some(members), Some((first, rest))) = (fields.as_object_mut(), path.split_first()) else {
        return false;
    };
    if members
        .get_mut(first)
        .is_some_and(|below| !remove(below, rest))
    {
        members.remove(first);
    }
    members.keys().any(|member| member != ".")
}

/// Removes a field from an object.
pub(crate) fn remove_value(object: &mut Value, path: &[String]) {
    let Some((first, rest)) = path.split_first() else {
        return;
    };

    match (object, first.strip_prefix("f:")) {
        (Value::Object(fields), Some(name)) if rest.is_empty() => drop(fields.remove(name)),
        (Value::Object(fields), Some(name)) => fields
            .get_mut(name)
            .into_iter()
            .for_each(|below| remove_value(below, rest)),
        (Value::Array(items), None) if rest.is_empty() => {
            items.retain(|item| !is_item(item, first))
        }
        (Value::Array(items), None) => {
            items
                .iter_mut()
                .filter(|item| is_item(item, first))
                .for_each(|item| remove_value(item, rest));
        }
        _ => {}
    }
}

/// Formats a path as the API server does in conflicts, for example `.spec.containers[name="web"].image`.
pub(crate) fn format_path(path: &[String]) -> String {
    path.iter().map(|member| format_member(member)).collect()
}

fn format_member(member: &str) -> String {
    match (member.strip_prefix("f:"), parse_keys(member)) {
        (Some(name), _) => format!(".{name}"),
        (_, Some(keys)) => {
            format!(
                "[{}]",
                keys.iter()
                    .map(|(key, value)| format!("{key}={value}"))
                    .collect::<Vec<_>>()
                    .join(",")
            )
        }
        _ => format!("[={}]", member.trim_start_matches("v:")),
    }
}

/// Returns true if only other managers own a key.
pub(crate) fn is_foreign_key(live: &Value, map: &str, key: &str, manager: &str) -> bool {
    let mut owners = view::list(live, "/metadata/managedFields")
        .iter()
        .filter(|entry| {
            [map, "stringData"].iter().any(|map| {
                entry["fieldsV1"][format!("f:{map}")]
                    .get(format!("f:{key}"))
                    .is_some()
            })
        })
        .peekable();
    owners.peek().is_some() && owners.all(|entry| entry["manager"] != manager)
}
