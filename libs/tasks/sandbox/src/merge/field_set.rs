//! Sets of field paths, in the form of `fieldsV1`.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::{MergeRule, merge_rule};

/// A set of paths: a tree of path elements (`f:name`, `k:{…}`, `v:…`).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FieldSet(BTreeMap<String, SetNode>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct SetNode {
    /// True if the path that ends here is in the set.
    member: bool,
    below: FieldSet,
}

impl FieldSet {
    /// Parses `fieldsV1`.
    pub(crate) fn parse(fields: &Value) -> Self {
        let entries = fields
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(key, _)| *key != ".");
        Self(
            entries
                .map(|(key, below)| (key.clone(), SetNode::parse(below)))
                .collect(),
        )
    }

    /// Returns the set as `fieldsV1`.
    pub(crate) fn to_json(&self) -> Value {
        Value::Object(
            self.0
                .iter()
                .map(|(key, entry)| (key.clone(), entry.to_json()))
                .collect(),
        )
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn insert<S: AsRef<str>>(&mut self, path: &[S]) {
        let Some((first, rest)) = path.split_first() else {
            return;
        };
        let entry = match self.0.get_mut(first.as_ref()) {
            Some(entry) => entry,
            None => self.0.entry(first.as_ref().to_owned()).or_default(),
        };
        if rest.is_empty() {
            entry.member = true
        } else {
            entry.below.insert(rest)
        }
    }

    /// Returns true if the element itself is in the set.
    pub(crate) fn contains(&self, element: &str) -> bool {
        self.0.get(element).is_some_and(|e| e.member)
    }

    /// Returns the paths below an element, if any.
    pub(crate) fn below_element(&self, element: &str) -> Option<&Self> {
        self.0
            .get(element)
            .map(|e| &e.below)
            .filter(|s| !s.is_empty())
    }

    pub(crate) fn union(&self, other: &Self) -> Self {
        let mut out = self.clone();
        for (key, entry) in &other.0 {
            let own_entry = out.0.entry(key.clone()).or_default();
            own_entry.member |= entry.member;
            own_entry.below = own_entry.below.union(&entry.below);
        }
        out
    }

    pub(crate) fn difference(&self, other: &Self) -> Self {
        self.filter(|key, entry| match other.0.get(key) {
            None => Some(entry.clone()),
            Some(o) => SetNode::new(entry.member && !o.member, entry.below.difference(&o.below)),
        })
    }

    pub(crate) fn intersection(&self, other: &Self) -> Self {
        self.filter(|key, entry| {
            let o = other.0.get(key)?;
            SetNode::new(entry.member && o.member, entry.below.intersection(&o.below))
        })
    }

    /// Returns the set without one top-level field.
    pub(crate) fn without(&self, field: &str) -> Self {
        self.filter(|key, entry| (key != field).then(|| entry.clone()))
    }

    fn filter(&self, keep: impl Fn(&str, &SetNode) -> Option<SetNode>) -> Self {
        Self(
            self.0
                .iter()
                .filter_map(|(key, entry)| Some((key.clone(), keep(key, entry)?)))
                .collect(),
        )
    }

    /// Adds every field of the schema that contains a member.
    pub(crate) fn with_named_fields(&self, rule: MergeRule) -> Self {
        let widened = self.0.iter().map(|(key, entry)| {
            let name = key.strip_prefix("f:");
            let child = name.map_or_else(|| rule.item(), |name| rule.field(name));
            let member = entry.member
                || (!entry.below.is_empty() && name.is_some_and(|name| rule.has_field(name)));
            (
                key.clone(),
                SetNode {
                    member,
                    below: entry.below.with_named_fields(child),
                },
            )
        });
        Self(widened.collect())
    }

    /// Returns every path, formatted as in the API server's messages.
    pub(crate) fn paths(&self) -> Vec<String> {
        let mut paths = Vec::new();
        self.collect_paths("", &mut paths);
        paths
    }

    fn collect_paths(&self, prefix: &str, paths: &mut Vec<String>) {
        for (key, entry) in &self.0 {
            let path = format!("{prefix}{}", merge_rule::format_element(key));
            entry.below.collect_paths(&path, paths);
            if entry.member {
                paths.push(path);
            }
        }
    }
}

impl SetNode {
    fn new(member: bool, below: FieldSet) -> Option<Self> {
        (member || !below.is_empty()).then_some(Self { member, below })
    }

    fn parse(value: &Value) -> Self {
        let below = FieldSet::parse(value);
        let member = below.is_empty() || value.get(".").is_some();
        Self { member, below }
    }

    fn to_json(&self) -> Value {
        let mut map = Map::new();
        if self.member && !self.below.is_empty() {
            map.insert(".".to_owned(), json!({}));
        }
        map.extend(
            self.below
                .0
                .iter()
                .map(|(key, entry)| (key.clone(), entry.to_json())),
        );
        Value::Object(map)
    }
}
