//! Compares two objects, as sets of paths.

use std::{collections::BTreeSet, sync::LazyLock};

use serde_json::{Map, Value};

use super::{FieldSet, MergeRule};

/// Paths that differ between two objects.
#[derive(Debug, Default)]
pub(crate) struct Comparison {
    pub(crate) added: FieldSet,
    pub(crate) modified: FieldSet,
    pub(crate) removed: FieldSet,
}

/// Compares two objects.
pub(crate) fn compare(rule: MergeRule, old: &Value, new: &Value) -> Comparison {
    let mut comparer = Comparer {
        path: Vec::new(),
        out: Comparison::default(),
    };
    comparer.compare_values(rule, Some(old), Some(new));
    comparer.out
}

impl Comparison {
    pub(crate) fn is_same(&self) -> bool {
        self.added.is_empty() && self.modified.is_empty() && self.removed.is_empty()
    }

    /// Applies a function to each of the sets.
    pub(crate) fn map(self, change: impl Fn(&FieldSet) -> FieldSet) -> Self {
        Self {
            added: change(&self.added),
            modified: change(&self.modified),
            removed: change(&self.removed),
        }
    }
}

struct Comparer {
    path: Vec<String>,
    out: Comparison,
}

fn is_empty(value: Option<&Value>) -> bool {
    match value {
        None | Some(Value::Null) => true,
        Some(Value::Array(list)) => list.is_empty(),
        Some(Value::Object(map)) => map.is_empty(),
        Some(_) => false,
    }
}

impl Comparer {
    fn compare_values(&mut self, rule: MergeRule, old: Option<&Value>, new: Option<&Value>) {
        if matches!(rule.given(old).given(new), MergeRule::Leaf) || (is_empty(old) && is_empty(new))
        {
            return self.compare_leaves(old, new);
        }
        if rule.is_list() {
            self.compare_lists(rule, old, new)
        } else {
            self.compare_maps(rule, old, new)
        }
        match (old, new) {
            (None, Some(_)) => self.out.added.insert(&self.path),
            (Some(_), None) => self.out.removed.insert(&self.path),
            _ => {}
        }
    }

    fn compare_leaves(&mut self, old: Option<&Value>, new: Option<&Value>) {
        match (old, new) {
            (None, Some(_)) => self.out.added.insert(&self.path),
            (Some(_), None) => self.out.removed.insert(&self.path),
            (Some(old), Some(new)) if old != new => self.out.modified.insert(&self.path),
            _ => {}
        }
    }

    fn compare_child(
        &mut self,
        element: String,
        rule: MergeRule,
        old: Option<&Value>,
        new: Option<&Value>,
    ) {
        self.path.push(element);
        self.compare_values(rule, old, new);
        self.path.pop();
    }

    fn compare_maps(&mut self, rule: MergeRule, old: Option<&Value>, new: Option<&Value>) {
        static NONE: LazyLock<Map<String, Value>> = LazyLock::new(Map::new);
        let old = old.and_then(Value::as_object).unwrap_or(&NONE);
        let new = new.and_then(Value::as_object).unwrap_or(&NONE);
        let only_new = new.keys().filter(|k| !old.contains_key(*k));
        for key in old.keys().chain(only_new) {
            let before = old.get(key);
            let after = new.get(key);
            // Most fields are equal, and comparing them is much cheaper than descending.
            if before != after {
                self.compare_child(format!("f:{key}"), rule.field(key), before, after);
            }
        }
    }

    fn compare_lists(&mut self, rule: MergeRule, old: Option<&Value>, new: Option<&Value>) {
        let old = index_items(rule, old);
        let new = index_items(rule, new);
        let elements: BTreeSet<&String> =
            old.iter().chain(&new).map(|(element, _)| element).collect();
        for element in elements {
            let of = |list: &[(String, Value)]| -> Vec<Value> {
                list.iter()
                    .filter(|(e, _)| e == element)
                    .map(|(_, v)| v.clone())
                    .collect()
            };
            self.compare_items(rule, element, &of(&old), &of(&new));
        }
    }

    /// Compares duplicates as one value under their common element.
    fn compare_items(&mut self, rule: MergeRule, element: &str, old: &[Value], new: &[Value]) {
        self.path.push(element.to_owned());

        match (old.len(), new.len()) {
            (0..=1, 0..=1) => self.compare_values(rule.item(), old.first(), new.first()),
            (2.., 2..) if old != new => self.out.modified.insert(&self.path),
            (2.., 0..=1) => {
                if !new.is_empty() {
                    self.compare_values(rule.item(), None, new.first());
                }
                self.out.removed.insert(&self.path);
            }
            (0..=1, 2..) => {
                if !old.is_empty() {
                    self.compare_values(rule.item(), old.first(), None);
                }
                self.out.added.insert(&self.path);
            }
            _ => {}
        }

        self.path.pop();
    }
}

fn index_items(rule: MergeRule, list: Option<&Value>) -> Vec<(String, Value)> {
    let items = list.and_then(Value::as_array).into_iter().flatten();
    items
        .filter_map(|item| Some((rule.path_element(item).ok()?, item.clone())))
        .collect()
}
