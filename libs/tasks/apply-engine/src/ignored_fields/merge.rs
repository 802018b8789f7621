//! Copies the values at a path from a live object into a manifest. Pure.

use std::collections::BTreeSet;

use manifests::annotations::ignored::PathStep;
use serde_json::{Map, Value};

/// Beginning of Marea's own labels and annotations, which are never ignored.
const OWN_PREFIX: &str = "marea.dev/";

/// One field in the live object and in the earlier manifests.
struct FieldVersions<'a> {
    live: Option<&'a Value>,
    earlier: Vec<Option<&'a Value>>,
    /// True within a list or a selector, which an apply may replace as a whole. Elsewhere, a field that the manifest
    /// lacks stays by itself.
    is_atomic: bool,
}

/// Returns the manifest with the live values at a path, except for those that an earlier manifest had otherwise.
pub(super) fn keep_live_values(
    manifest: Value,
    path: &[PathStep],
    live: &Value,
    earlier: &[Value],
) -> Value {
    let versions = FieldVersions {
        live: Some(live),
        earlier: earlier.iter().map(Some).collect(),
        is_atomic: false,
    };
    merge_field(Some(manifest), path, &versions).unwrap_or_default()
}

impl<'a> FieldVersions<'a> {
    fn descend(&self, is_atomic: bool, find: impl Fn(&'a Value) -> Option<&'a Value>) -> Self {
        Self {
            live: self.live.and_then(&find),
            earlier: self.earlier.iter().map(|old| old.and_then(&find)).collect(),
            is_atomic: self.is_atomic || is_atomic,
        }
    }
}

/// `None` stands for a missing field.
fn merge_field(
    wanted: Option<Value>,
    path: &[PathStep],
    versions: &FieldVersions<'_>,
) -> Option<Value> {
    match (wanted, path.split_first()) {
        (Some(Value::Object(map)), Some((step, rest))) => {
            Some(merge_map(map, step, rest, versions))
        }
        (Some(Value::Array(list)), Some((step, rest))) => {
            Some(merge_list(&list, step, rest, versions))
        }
        (other, Some(_)) => other,
        (Some(Value::Object(map)), None)
            if versions.live.is_some_and(Value::is_object)
                || map.keys().any(|key| key.starts_with(OWN_PREFIX)) =>
        {
            Some(merge_map(map, &PathStep::Each, &[], versions))
        }
        (wanted, None) => {
            let is_changed = versions.earlier.iter().any(|old| *old != wanted.as_ref());
            if is_changed || (wanted.is_none() && !versions.is_atomic) {
                wanted
            } else {
                versions.live.cloned()
            }
        }
    }
}

fn merge_map(
    mut map: Map<String, Value>,
    step: &PathStep,
    rest: &[PathStep],
    versions: &FieldVersions<'_>,
) -> Value {
    let live = versions.live.and_then(Value::as_object);
    let keys: BTreeSet<String> = map
        .iter()
        .chain(live.into_iter().flatten())
        .filter(|(key, value)| selects(step, key, value) && !key.starts_with(OWN_PREFIX))
        .map(|(key, _)| key.clone())
        .collect();

    for key in keys {
        let is_selector = key.to_lowercase().ends_with("selector");
        let inner = versions.descend(is_selector, |other| other.get(&key));
        if let Some(value) = merge_field(map.remove(&key), rest, &inner) {
            map.insert(key, value);
        }
    }
    Value::Object(map)
}

fn merge_list(
    list: &[Value],
    step: &PathStep,
    rest: &[PathStep],
    versions: &FieldVersions<'_>,
) -> Value {
    let mut merged = vec![];
    let mut selected = 0;
    for (position, item) in list.iter().enumerate() {
        if !selects(step, &position.to_string(), item) {
            merged.push(item.clone());
            continue;
        }

        // Others may have inserted items, so a name is safer than a position.
        let name = item.get("name");
        let has_name = |other: &&Value| name.is_some() && other.get("name") == name;
        let is_unique = list.iter().filter(has_name).count() == 1;
        let inner = versions.descend(true, |other| {
            if is_unique {
                other.as_array()?.iter().find(has_name)
            } else {
                select_items(Some(other), step).get(selected).copied()
            }
        });
        selected += 1;

        if inner.live.is_none() && !rest.is_empty() {
            merged.push(item.clone());
        } else {
            merged.extend(merge_field(Some(item.clone()), rest, &inner));
        }
    }

    if rest.is_empty() {
        let added = list_added_items(&merged, step, versions);
        merged.extend(added);
    }
    Value::Array(merged)
}

/// Returns the selected items that no manifest has.
fn list_added_items(merged: &[Value], step: &PathStep, versions: &FieldVersions<'_>) -> Vec<Value> {
    let earlier = versions.earlier.iter().flatten();
    let known: Vec<_> = earlier
        .filter_map(|old| old.as_array())
        .flatten()
        .chain(merged)
        .collect();
    let live = select_items(versions.live, step).into_iter();
    live.filter(|item| !is_known_item(item, &known))
        .cloned()
        .collect()
}

fn is_known_item(item: &Value, known: &[&Value]) -> bool {
    known.iter().any(|other| match item.get("name") {
        Some(name) => other["name"] == *name,
        None => *other == item,
    })
}

fn select_items<'a>(list: Option<&'a Value>, step: &PathStep) -> Vec<&'a Value> {
    let items = list.and_then(Value::as_array).into_iter().flatten();
    items
        .enumerate()
        .filter(|(position, item)| selects(step, &position.to_string(), item))
        .map(|(_, item)| item)
        .collect()
}

/// `key` is the key in a map, or the position in a list.
fn selects(step: &PathStep, key: &str, value: &Value) -> bool {
    match step {
        PathStep::Key(wanted) => wanted == key,
        PathStep::Each => true,
        PathStep::Select(field, wanted) => value[field] == *wanted,
    }
}
