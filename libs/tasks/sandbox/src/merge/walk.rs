//! Recursive functions over objects by schema: collect paths, merge, remove paths.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::{FieldSet, MergeRule};

/// Returns the paths that an object sets.
pub(crate) fn collect_paths(rule: MergeRule, value: &Value) -> FieldSet {
    let mut set = FieldSet::default();
    collect_value(rule, value, &mut Vec::new(), &mut set);
    set
}

fn collect_value(rule: MergeRule, value: &Value, path: &mut Vec<String>, set: &mut FieldSet) {
    match rule.given(Some(value)) {
        MergeRule::Leaf => set.insert(path),
        MergeRule::Struct(_) | MergeRule::Map(_) | MergeRule::Free => {
            for (key, child) in value.as_object().into_iter().flatten() {
                path.push(format!("f:{key}"));
                collect_value(rule.field(key), child, path, set);
                let empty = child.is_null() || child.as_object().is_some_and(Map::is_empty);
                if empty || !rule.has_field(key) {
                    set.insert(path);
                }
                path.pop();
            }
        }
        MergeRule::Set | MergeRule::Keyed(..) => collect_items(rule, value, path, set),
    }
}

fn collect_items(rule: MergeRule, value: &Value, path: &mut Vec<String>, set: &mut FieldSet) {
    let items: Vec<(String, &Value)> = as_list(value)
        .iter()
        .filter_map(|item| Some((rule.path_element(item).ok()?, item)))
        .collect();
    for (element, item) in &items {
        path.push(element.clone());
        if items.iter().filter(|(e, _)| e == element).count() == 1 {
            collect_value(rule.item(), item, path, set);
        }
        set.insert(path);
        path.pop();
    }
}

fn as_list(value: &Value) -> &[Value] {
    value.as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Checks that all items of merged lists have their keys, and no duplicates.
pub(crate) fn check_items(rule: MergeRule, value: &Value, path: &str) -> Result<(), String> {
    match rule {
        MergeRule::Leaf => Ok(()),
        MergeRule::Struct(_) | MergeRule::Map(_) | MergeRule::Free => value
            .as_object()
            .into_iter()
            .flatten()
            .try_for_each(|(key, child)| {
                check_items(rule.field(key), child, &format!("{path}.{key}"))
            }),
        MergeRule::Set | MergeRule::Keyed(..) => {
            let mut seen = BTreeSet::new();
            as_list(value)
                .iter()
                .enumerate()
                .try_for_each(|(index, item)| {
                    let element = rule
                        .path_element(item)
                        .map_err(|why| format!("{path}: element {index}: {why}"))?;
                    let formatted = super::merge_rule::format_element(&element);
                    if !seen.insert(element) {
                        return Err(format!("{path}: duplicate entries for key {formatted}"));
                    }
                    check_items(rule.item(), item, &format!("{path}{formatted}"))
                })
        }
    }
}

/// Merges `applied` into `live`.
pub(crate) fn merge_values(
    rule: MergeRule,
    live: Option<&Value>,
    applied: Option<&Value>,
) -> Option<Value> {
    match (rule.given(applied), live, applied) {
        (_, None, None) => None,
        (MergeRule::Leaf, _, Some(applied)) => Some(applied.clone()),
        (_, Some(live), None) => Some(live.clone()),
        (MergeRule::Set | MergeRule::Keyed(..), live, applied) => {
            Some(Value::Array(merge_associative_lists(rule, live, applied)))
        }
        (MergeRule::Struct(_) | MergeRule::Map(_) | MergeRule::Free, live, applied) => {
            Some(merge_maps(rule, live, applied))
        }
    }
}

fn merge_maps(rule: MergeRule, live: Option<&Value>, applied: Option<&Value>) -> Value {
    let mut out = live.and_then(Value::as_object).cloned().unwrap_or_default();
    for (key, value) in applied.and_then(Value::as_object).into_iter().flatten() {
        let merged = merge_values(rule.field(key), out.get(key), Some(value)).unwrap_or_default();
        out.insert(key.clone(), merged);
    }
    Value::Object(out)
}

/// Merges two associative lists, which are sets or have keys: items in both follow the applied order, the other live
/// items keep their places.
fn merge_associative_lists(
    rule: MergeRule,
    live: Option<&Value>,
    applied: Option<&Value>,
) -> Vec<Value> {
    let identify_items = |value: Option<&Value>| -> Vec<(String, Value)> {
        let items = value.map(as_list).unwrap_or_default().iter();
        items
            .filter_map(|item| Some((rule.path_element(item).ok()?, item.clone())))
            .collect()
    };

    let live = identify_items(live);
    let applied = identify_items(applied);
    let live_items: BTreeMap<&String, &Value> = live.iter().rev().map(|(e, v)| (e, v)).collect();
    let applied_elements: BTreeSet<&String> = applied.iter().map(|(e, _)| e).collect();

    let mut shared = applied
        .iter()
        .map(|(e, _)| e)
        .filter(|e| live_items.contains_key(e));
    let mut next_shared = shared.next();

    let mut out = Vec::with_capacity(live.len().max(applied.len()));
    let mut merged = BTreeSet::new();
    let mut live_index = 0;
    let mut applied_index = 0;

    while live_index < live.len() || applied_index < applied.len() {
        if let Some((element, item)) = live.get(live_index) {
            let is_shared = applied_elements.contains(element);
            let is_next = applied
                .get(applied_index)
                .is_some_and(|(e, _)| e == element);
            let comes_later = is_shared
                && applied_index < applied.len()
                && !is_next
                && next_shared.is_some_and(|n| n != element);

            if !is_shared {
                out.push(item.clone());
            }
            if !is_shared || comes_later {
                live_index += 1;
                continue;
            }
            // An item in both lists is added below, at its place in the applied order.
            if is_next || merged.contains(element) {
                live_index += 1;
            }
        }

        let Some((element, item)) = applied.get(applied_index) else {
            continue;
        };
        out.extend(merge_values(
            rule.item(),
            live_items.get(element).copied(),
            Some(item),
        ));
        merged.insert(element);
        applied_index += 1;
        if next_shared == Some(element) {
            next_shared = shared.next();
        }
    }

    out
}

/// Removes paths from an object; containers that become empty stay.
pub(crate) fn remove_paths(rule: MergeRule, value: &Value, paths: &FieldSet) -> Value {
    match (rule, value) {
        (MergeRule::Struct(_) | MergeRule::Map(_) | MergeRule::Free, Value::Object(map)) => {
            let kept = map.iter().filter_map(|(key, child)| {
                let element = format!("f:{key}");
                Some((
                    key.clone(),
                    remove_from_child(rule.field(key), child, paths, &element)?,
                ))
            });
            Value::Object(kept.collect())
        }
        (MergeRule::Set | MergeRule::Keyed(..), Value::Array(items)) => {
            let kept = items.iter().filter_map(|item| {
                let element = rule.path_element(item).ok()?;
                remove_from_child(rule.item(), item, paths, &element)
            });
            Value::Array(kept.collect())
        }
        _ => value.clone(),
    }
}

fn remove_from_child(
    rule: MergeRule,
    child: &Value,
    paths: &FieldSet,
    element: &str,
) -> Option<Value> {
    if paths.contains(element) {
        return None;
    }
    Some(
        paths
            .below_element(element)
            .map_or_else(|| child.clone(), |below| remove_paths(rule, child, below)),
    )
}
