//! Field managers: `metadata.managedFields`, and its changes by applies and updates.

use serde_json::{Map, Value, json};

use super::{Comparison, FieldSet, MergeRule, compare, walk};
use crate::{
    failure::{Cause, Failure},
    json::{items, text},
};

/// Fields of one manager: an entry of `metadata.managedFields`.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ManagerEntry {
    pub(crate) manager: String,
    pub(crate) apply: bool,
    pub(crate) api_version: String,
    pub(crate) subresource: String,
    pub(crate) time: Option<String>,
    pub(crate) fields: FieldSet,
}

/// Managers of an object.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Managers(pub(crate) Vec<ManagerEntry>);

/// Fields that no manager owns.
const UNOWNED_FIELDS: [&[&str]; 12] = [
    &["f:apiVersion"],
    &["f:kind"],
    &["f:metadata"],
    &["f:metadata", "f:name"],
    &["f:metadata", "f:namespace"],
    &["f:metadata", "f:creationTimestamp"],
    &["f:metadata", "f:selfLink"],
    &["f:metadata", "f:uid"],
    &["f:metadata", "f:clusterName"],
    &["f:metadata", "f:generation"],
    &["f:metadata", "f:managedFields"],
    &["f:metadata", "f:resourceVersion"],
];

impl ManagerEntry {
    /// Creates an entry without fields.
    pub(crate) fn new(manager: &str, apply: bool, api_version: &str, subresource: &str) -> Self {
        let manager = manager.to_owned();
        let api_version = api_version.to_owned();
        Self {
            manager,
            apply,
            api_version,
            subresource: subresource.to_owned(),
            time: None,
            fields: FieldSet::default(),
        }
    }

    fn parse(value: &Value) -> Self {
        Self {
            time: value["time"].as_str().map(str::to_owned),
            fields: FieldSet::parse(&value["fieldsV1"]),
            ..Self::new(
                text(value, "manager"),
                text(value, "operation") == "Apply",
                text(value, "apiVersion"),
                text(value, "subresource"),
            )
        }
    }

    fn to_json(&self) -> Value {
        let mut map = Map::new();
        let mut put = |key: &str, value: Value| map.insert(key.to_owned(), value);
        put("manager", self.manager.clone().into());
        put(
            "operation",
            if self.apply { "Apply" } else { "Update" }.into(),
        );
        put("apiVersion", self.api_version.clone().into());
        if let Some(time) = &self.time {
            put("time", time.clone().into());
        }
        put("fieldsType", "FieldsV1".into());
        put("fieldsV1", self.fields.to_json());
        if !self.subresource.is_empty() {
            put("subresource", self.subresource.clone().into());
        }
        Value::Object(map)
    }

    fn is_same_manager(&self, other: &Self) -> bool {
        let same_version = self.apply || self.api_version == other.api_version;
        self.manager == other.manager
            && self.apply == other.apply
            && same_version
            && self.subresource == other.subresource
    }

    fn describe(&self) -> String {
        let mut described = format!("{:?}", self.manager);
        if !self.subresource.is_empty() {
            described = format!("{described} with subresource {:?}", self.subresource);
        }
        if self.apply {
            described
        } else {
            format!("{described} using {}", self.api_version)
        }
    }
}

/// Returns the part of `set` that writes to an object or subresource can own.
fn ownable_fields(subresource: &str, set: &FieldSet) -> FieldSet {
    match subresource {
        "" => set.without("f:status"),
        "status" => set.without("f:spec"),
        _ => set.clone(),
    }
}

fn without_unowned(set: &FieldSet) -> FieldSet {
    let mut all = FieldSet::default();
    UNOWNED_FIELDS.iter().for_each(|path| all.insert(path));
    set.difference(&all)
}

impl Managers {
    /// Reads `metadata.managedFields` of an object.
    pub(crate) fn of_object(object: &Value) -> Self {
        Self(
            items(object, "metadata.managedFields")
                .iter()
                .map(ManagerEntry::parse)
                .collect(),
        )
    }

    /// Returns the value of `metadata.managedFields`.
    pub(crate) fn to_json(&self) -> Value {
        let mut sorted: Vec<&ManagerEntry> = self.0.iter().collect();
        sorted.sort_by_key(|e| {
            (
                !e.apply,
                e.time.clone().unwrap_or_default(),
                e.manager.clone(),
                e.subresource.clone(),
            )
        });
        Value::Array(sorted.into_iter().map(ManagerEntry::to_json).collect())
    }

    /// Applies a configuration. Returns the merged object, or `None` if nothing changes, and the new managers.
    pub(crate) fn apply_configuration(
        mut self,
        rule: MergeRule,
        (live, applied): (&Value, &Value),
        (mut entry, now): (ManagerEntry, &str),
        force: bool,
    ) -> Result<(Option<Value>, Self), Failure> {
        let merged =
            walk::merge_values(rule, Some(live), Some(applied)).unwrap_or_else(|| json!({}));
        entry.fields = ownable_fields(&entry.subresource, &walk::collect_paths(rule, applied));

        let before = self
            .0
            .iter()
            .position(|e| e.is_same_manager(&entry))
            .map(|index| self.0.remove(index));
        entry.time = before.as_ref().and_then(|e| e.time.clone());
        self.0.push(entry.clone());

        let last_applied = before.map(|e| e.fields).unwrap_or_default();
        let pruned = if last_applied.is_empty() {
            merged
        } else {
            self.prune_fields(rule, merged, &last_applied)
        };
        let comparison = self.take_over(rule, (live, &pruned), &entry, force)?;
        let same = comparison.is_same();

        if let Some(own_entry) = self.0.iter_mut().find(|e| e.is_same_manager(&entry)) {
            own_entry.fields = without_unowned(&own_entry.fields);
            if !same {
                own_entry.time = Some(now.to_owned());
            }
        }

        self.0.retain(|e| !e.fields.is_empty());
        Ok(((!same).then_some(pruned), self))
    }

    /// Records the fields that an update changes.
    pub(crate) fn record_update(
        mut self,
        rule: MergeRule,
        (old, new): (&Value, &Value),
        (mut entry, now): (ManagerEntry, &str),
    ) -> Self {
        // An update never conflicts: it takes over every field that it changes.
        let updater = ManagerEntry::new(
            "current-operation",
            false,
            &entry.api_version,
            &entry.subresource,
        );
        let Ok(comparison) = self.take_over(rule, (old, new), &updater, true) else {
            return self;
        };

        let changed = comparison.modified.union(&comparison.added);
        let mut set = without_unowned(&ownable_fields(&entry.subresource, &changed));
        if !set.is_empty() {
            if let Some(index) = self.0.iter().position(|e| e.is_same_manager(&entry)) {
                set = set.union(&self.0.remove(index).fields);
            }
            entry.fields = set;
            entry.time = Some(now.to_owned());
            self.0.push(entry);
        }

        self
    }

    /// Takes changed fields from the other managers. Without `force`, fields of others are a conflict.
    fn take_over(
        &mut self,
        rule: MergeRule,
        (old, new): (&Value, &Value),
        entry: &ManagerEntry,
        force: bool,
    ) -> Result<Comparison, Failure> {
        let comparison = compare(rule, old, new).map(|set| ownable_fields(&entry.subresource, set));
        let changed = comparison.modified.union(&comparison.added);

        let conflicts: Vec<(&ManagerEntry, FieldSet)> = self
            .0
            .iter()
            .filter(|e| !e.is_same_manager(entry))
            .map(|e| (e, e.fields.intersection(&changed)))
            .filter(|(_, set)| !set.is_empty())
            .collect();
        if !force && !conflicts.is_empty() {
            return Err(conflict_failure(&conflicts));
        }

        for other in self.0.iter_mut().filter(|e| !e.is_same_manager(entry)) {
            other.fields = other
                .fields
                .difference(&changed.intersection(&other.fields))
                .difference(&comparison.removed);
        }
        self.0
            .retain(|e| e.is_same_manager(entry) || !e.fields.is_empty());
        Ok(comparison)
    }

    /// Removes fields that the manager applied last time but not now, and that no other manager owns. Follows
    /// `Updater.prune` of structured-merge-diff: removes everything that was applied last time, then adds back what any
    /// manager owns, and what was not applied last time.
    fn prune_fields(&self, rule: MergeRule, merged: Value, last_applied: &FieldSet) -> Value {
        let named = |set: &FieldSet| set.with_named_fields(rule);
        let without_last = walk::remove_paths(rule, &merged, &named(last_applied));
        let owned = self
            .0
            .iter()
            .fold(FieldSet::default(), |all, e| all.union(&e.fields));
        let all = named(&walk::collect_paths(rule, &merged));
        let keep = named(&walk::collect_paths(rule, &without_last)).union(&named(&owned));
        let with_owned = walk::remove_paths(rule, &merged, &all.difference(&keep));
        let to_remove = all
            .difference(&named(&walk::collect_paths(rule, &with_owned)))
            .intersection(&named(last_applied));
        walk::remove_paths(rule, &merged, &to_remove)
    }
}

fn conflict_failure(conflicts: &[(&ManagerEntry, FieldSet)]) -> Failure {
    let each: Vec<(String, String)> = conflicts
        .iter()
        .flat_map(|(entry, set)| set.paths().into_iter().map(|path| (entry.describe(), path)))
        .collect();
    let causes: Vec<Cause> = each
        .iter()
        .map(|(manager, path)| conflict_cause(manager, path))
        .collect();

    if let [(manager, path)] = &each[..] {
        let message = format!("Apply failed with 1 conflict: conflict with {manager}: {path}");
        return Failure::manager_conflict(message, &causes);
    }

    let mut lines = Vec::new();
    for (entry, set) in conflicts {
        lines.push(format!("conflicts with {}:", entry.describe()));
        lines.extend(set.paths().iter().map(|path| format!("- {path}")));
    }
    Failure::manager_conflict(
        format!(
            "Apply failed with {} conflicts: {}",
            each.len(),
            lines.join("\n")
        ),
        &causes,
    )
}

fn conflict_cause(manager: &str, path: &str) -> Cause {
    Cause {
        reason: "FieldManagerConflict",
        message: format!("conflict with {manager}"),
        field: path.to_owned(),
    }
}
