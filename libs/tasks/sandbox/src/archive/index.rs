//! Index of the archive. It finds objects by label and by owner, and those that a controller must handle after a start.

use std::collections::HashSet;

use serde_json::Value;

use super::{OWNER, TO_RECONCILE, is_archived, is_passive, label_entry, owner_entry, parse_object};
use crate::{
    json::{entries, items, text},
    store::{ChangeRecord, Key},
};

/// Row of the index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IndexRow {
    /// Property of an object, for example one of its labels. Not unique.
    pub entry: String,
    /// Key of the object.
    pub key: String,
}

/// Index rows that a change removes, and then those that it adds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IndexChange {
    /// Outdated rows. Some may be missing already.
    pub removed: Vec<IndexRow>,
    /// New rows. Some may exist already.
    pub added: Vec<IndexRow>,
}

/// Builds the index for objects that an earlier version stored without one.
#[derive(Debug, Default)]
pub struct IndexBuilder {
    uids: HashSet<String>,
    /// Owner references: the uid of the owner, and the object that has the reference.
    references: Vec<(String, Key)>,
}

impl IndexBuilder {
    /// Returns the rows of an object, or none if it cannot be read.
    pub fn index_object(&mut self, key: &str, json: &str) -> Vec<IndexRow> {
        let (Some(key), Some(object)) = (Key::from_text(key), parse_object(json)) else {
            return vec![];
        };
        self.uids.insert(text(&object, "metadata.uid").to_owned());
        let rows = object_rows(&key, &object);
        let owners = rows.iter().filter_map(|row| row.entry.strip_prefix(OWNER));
        self.references
            .extend(owners.map(|uid| (uid.to_owned(), key.clone())));
        rows
    }

    /// Returns the rows of objects whose owner does not exist. Call this after all objects were indexed.
    pub fn finish(self) -> Vec<IndexRow> {
        let Self { uids, references } = self;
        references
            .iter()
            .filter(|(owner, _)| !uids.contains(owner))
            .map(|(_, key)| reconcile_row(key))
            .collect()
    }
}

fn reconcile_row(key: &Key) -> IndexRow {
    IndexRow {
        entry: TO_RECONCILE.to_owned(),
        key: key.to_text(),
    }
}

/// Returns the index rows of an object; none if its kind is not archived.
fn object_rows(key: &Key, object: &Value) -> Vec<IndexRow> {
    let resource = key.resource();
    if !is_archived(resource) {
        return vec![];
    }

    let labels = entries(object, "metadata.labels").map(|(label, value)| {
        label_entry(
            resource,
            &format!("{label}={}", value.as_str().unwrap_or_default()),
        )
    });
    let owners = items(object, "metadata.ownerReferences")
        .iter()
        .map(|owner| owner_entry(text(owner, "uid")));
    let needs_controller =
        !is_passive(resource) || !text(object, "metadata.deletionTimestamp").is_empty();

    let key = key.to_text();
    labels
        .chain(owners)
        .chain(needs_controller.then(|| TO_RECONCILE.to_owned()))
        .map(|entry| IndexRow {
            entry,
            key: key.clone(),
        })
        .collect()
}

/// Returns the effect of a committed change on the index. `orphans` are the objects that lack an owner because of it.
pub(crate) fn index_change(change: &ChangeRecord, orphans: &[Key]) -> IndexChange {
    let rows = |object: &Value| object_rows(&change.key, object);
    let before = change.before.as_deref().map(rows).unwrap_or_default();
    let after = if change.removed {
        vec![]
    } else {
        rows(&change.after)
    };

    let mut removed: Vec<_> = before
        .iter()
        .filter(|row| !after.contains(row))
        .cloned()
        .collect();
    // The garbage collector has handled an orphan when it has removed the owner reference, or the object itself.
    let handled = reconcile_row(&change.key);
    if removed.iter().any(|row| row.entry.starts_with(OWNER)) && !after.contains(&handled) {
        removed.push(handled);
    }

    let orphans = orphans
        .iter()
        .filter(|key| is_archived(key.resource()))
        .map(reconcile_row);
    let added = after
        .into_iter()
        .filter(|row| !before.contains(row))
        .chain(orphans)
        .collect();
    IndexChange { added, removed }
}
