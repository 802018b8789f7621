//! Objects and the log of their changes, by resource version. No clock, and no I/O except reading the archive.

mod indexes;
mod key_set;
mod object_map;

use std::{collections::VecDeque, ops::RangeInclusive, sync::Arc};

use schema::other_kinds::DEFINITION;
use serde_json::Value;

use crate::{
    archive::{self, Archive},
    json::text,
    resource::{self, Resource, ResourceIndex},
};
use indexes::Indexes;
use object_map::ObjectMap;

#[cfg(test)]
mod tests;

/// Identity of an object. The namespace of cluster-scoped objects is empty.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Key {
    pub(crate) resource: ResourceIndex,
    pub(crate) namespace: Arc<str>,
    pub(crate) name: Arc<str>,
}

/// One write: the new object, or `None` to remove it.
#[derive(Debug, Clone)]
pub(crate) struct Write {
    pub(crate) key: Key,
    pub(crate) object: Option<Arc<Value>>,
}

/// One change in the log.
#[derive(Debug, Clone)]
pub(crate) struct ChangeRecord {
    pub(crate) version: u64,
    pub(crate) key: Key,
    pub(crate) before: Option<Arc<Value>>,
    /// The new object. For a removal: the last object, with the version of the removal.
    pub(crate) after: Arc<Value>,
    pub(crate) removed: bool,
    /// Estimated size of `after` in memory.
    bytes: usize,
}

/// Limits of the log that is kept for watchers.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct HistoryLimits {
    /// Maximum number of changes.
    pub(crate) changes: usize,
    /// Maximum memory of their objects, in bytes; the newest change is always kept.
    pub(crate) bytes: usize,
}

/// Objects and the log of their changes.
#[derive(Default)]
pub(crate) struct Store {
    objects: ObjectMap,
    indexes: Indexes,
    log: VecDeque<ChangeRecord>,
    log_bytes: usize,
    history: HistoryLimits,
    version: u64,
    compacted: u64,
    /// Version up to which the archive has all changes.
    archived: u64,
}

impl Key {
    pub(crate) fn new(resource: &Resource, namespace: &str, name: &str) -> Self {
        Self {
            resource: resource.index(),
            namespace: namespace.into(),
            name: name.into(),
        }
    }

    /// Returns the key of an object from its metadata.
    pub(crate) fn of_object(resource: &Resource, object: &Value) -> Self {
        Self::new(
            resource,
            text(object, "metadata.namespace"),
            text(object, "metadata.name"),
        )
    }

    pub(crate) fn resource(&self) -> &'static Resource {
        resource::resource_at(self.resource)
    }

    /// Returns a unique text, for example `apps/v1/deployments/default/worker`.
    pub(crate) fn to_text(&self) -> String {
        format!(
            "{}{}/{}",
            self.resource().key_prefix(),
            self.namespace,
            self.name
        )
    }

    /// Parses the result of [`Key::to_text`]. Returns `None` if the resource is not served any more.
    pub(crate) fn from_text(text: &str) -> Option<Self> {
        let (rest, name) = text.rsplit_once('/')?;
        let (rest, namespace) = rest.rsplit_once('/')?;
        let (api_version, plural) = rest.rsplit_once('/')?;
        let prefix = format!("{api_version}/{plural}/");
        let resource = resource::find_any(|r| {
            r.plural == plural && r.namespaced != namespace.is_empty() && r.key_prefix() == prefix
        })?;
        Some(Self::new(resource, namespace, name))
    }
}

impl Store {
    /// Creates a store at a version, with the objects of the archive.
    pub(crate) fn new(
        history: HistoryLimits,
        version: u64,
        archive: Option<Arc<dyn Archive>>,
    ) -> Self {
        let objects = ObjectMap::new(archive);
        Self {
            objects,
            history,
            version,
            compacted: version,
            archived: version,
            ..Self::default()
        }
    }

    pub(crate) fn version(&self) -> u64 {
        self.version
    }

    /// Returns the version up to which the log was dropped.
    pub(crate) fn compacted_version(&self) -> u64 {
        self.compacted
    }

    pub(crate) fn get(&self, key: &Key) -> Option<&Arc<Value>> {
        self.objects.get(key)
    }

    /// Returns the keys of the objects with an owner reference to `uid`, sorted by kind, namespace and name.
    pub(crate) fn dependent_keys(&self, uid: &str) -> Vec<Key> {
        let entry = archive::owner_entry(uid);
        let mut keys: Vec<_> = self.indexes.list_dependents(uid).cloned().collect();
        keys.extend(self.objects.find_archived_keys(&entry..=&entry));
        keys.sort_unstable();
        keys
    }

    /// Like [`Store::dependent_keys`], but returns the objects too.
    pub(crate) fn dependents(&self, uid: &str) -> Vec<(&Key, &Arc<Value>)> {
        self.dependent_keys(uid)
            .iter()
            .filter_map(|key| self.objects.get_entry(key))
            .collect()
    }

    /// Like [`Store::dependents`], but returns only objects of one resource.
    pub(crate) fn list_dependents(
        &self,
        resource: &Resource,
        uid: &str,
    ) -> Vec<(&Key, &Arc<Value>)> {
        let entry = archive::owner_entry(uid);
        self.find_objects(
            (resource, ""),
            self.indexes.list_dependents(uid),
            &entry..=&entry,
        )
    }

    /// Returns the objects of a resource in one namespace, or in all if it is empty, sorted by namespace and name.
    pub(crate) fn list(
        &self,
        resource: &Resource,
        namespace: &str,
    ) -> impl Iterator<Item = (&Key, &Arc<Value>)> {
        self.objects.list(resource, namespace).into_iter()
    }

    /// Like [`Store::list`], but returns only objects with a label, given as `key=value` or `key`.
    pub(crate) fn list_by_label(
        &self,
        resource: &Resource,
        namespace: &str,
        label: &str,
    ) -> Vec<(&Key, &Arc<Value>)> {
        let (first, last) = archive::label_entries(resource, label);
        self.find_objects(
            (resource, namespace),
            self.indexes.list_by_label(label),
            &first..=&last,
        )
    }

    /// Returns the objects in memory with these keys, and those in the archive whose index rows have one of the
    /// entries. Leaves out other resources and namespaces, without reading their objects.
    fn find_objects<'a>(
        &'a self,
        (resource, namespace): (&Resource, &str),
        resident: impl Iterator<Item = &'a Key>,
        archived: RangeInclusive<&str>,
    ) -> Vec<(&'a Key, &'a Arc<Value>)> {
        let index = resource.index();
        let is_listed = |key: &Key| {
            key.resource == index && (namespace.is_empty() || &*key.namespace == namespace)
        };

        let listed = resident.filter(|key| is_listed(key));
        let mut found: Vec<_> = listed
            .filter_map(|key| self.objects.get_entry(key))
            .collect();

        if archive::is_archived(resource) {
            let keys = self.objects.find_archived_keys(archived);
            found.extend(
                keys.iter()
                    .filter(|key| is_listed(key))
                    .filter_map(|key| self.objects.get_entry(key)),
            );
            found.sort_unstable_by_key(|(key, _)| *key);
        }
        found
    }

    /// Returns the resources that the stored definitions add.
    pub(crate) fn list_custom_resources(&self) -> Vec<&'static Resource> {
        self.list(resource::resource_of_kind(DEFINITION), "")
            .flat_map(|(_, definition)| resource::define_resources(definition))
            .collect()
    }

    /// Returns each resource that the store may have objects of, in one version.
    pub(crate) fn list_stored_resources(&self) -> Vec<&'static Resource> {
        let mut all = [resource::list_builtin(), self.list_custom_resources()].concat();
        all.dedup_by_key(|resource| resource.index());
        all
    }

    /// Returns all objects.
    pub(crate) fn iter_objects(&self) -> impl Iterator<Item = (&Key, &Arc<Value>)> {
        self.list_stored_resources()
            .into_iter()
            .flat_map(|resource| self.list(resource, ""))
    }

    /// Returns true if a Service has this cluster address or node port.
    pub(crate) fn has_service_at(&self, address: &str) -> bool {
        self.indexes.has_service_at(address)
    }

    /// Returns the log after `version`, oldest first.
    pub(crate) fn changes_after(
        &self,
        version: u64,
    ) -> impl DoubleEndedIterator<Item = &ChangeRecord> {
        let from = self.log.partition_point(|change| change.version <= version);
        self.log.range(from..)
    }

    /// Returns the version of an object's last change after `version`; 0 if there is none.
    pub(crate) fn find_last_change(&self, key: &Key, version: u64) -> u64 {
        if version < self.compacted {
            return self.version;
        }
        self.changes_after(version)
            .rev()
            .find(|change| change.key == *key)
            .map_or(0, |change| change.version)
    }

    /// Returns the newest change in the log.
    pub(crate) fn last_change(&self) -> Option<&ChangeRecord> {
        self.log.back()
    }

    /// Commits a write. Its object must carry the version that follows the current one.
    pub(crate) fn commit(&mut self, write: Write) {
        let Write { key, object } = write;
        let before = self.objects.get(&key).cloned();
        self.version += 1;
        if let Some((_, old)) = self.objects.get_resident(&key) {
            self.indexes.remove_object(&key, old);
        }

        let after = object
            .clone()
            .or_else(|| before.clone().map(|old| with_version(&old, self.version)));
        let Some(after) = after else { return };
        match &object {
            Some(new) => self.insert_object(&key, new, self.version),
            None => self.objects.remove(&key, self.version),
        }

        let bytes = estimated_size(&after);
        self.log_bytes += bytes;
        self.log.push_back(ChangeRecord {
            version: self.version,
            key,
            before,
            after,
            removed: object.is_none(),
            bytes,
        });
        self.compact();
    }

    fn compact(&mut self) {
        while self.is_log_full()
            && let Some(oldest) = self.log.pop_front()
        {
            self.compacted = oldest.version;
            self.log_bytes -= oldest.bytes;
            self.objects.leave_log(oldest.version, oldest.key);
        }
        self.evict_archived();
    }

    fn is_log_full(&self) -> bool {
        self.log.len() > self.history.changes
            || (self.log_bytes > self.history.bytes && self.log.len() > 1)
    }

    /// Notes that the archive has all changes up to `version`.
    pub(crate) fn note_archived(&mut self, version: u64) {
        self.archived = version.max(self.archived);
        self.evict_archived();
    }

    /// Removes objects from memory that the archive has.
    fn evict_archived(&mut self) {
        while let Some((key, object)) = self.objects.evict_next(self.archived) {
            if let Some(object) = object {
                self.indexes.remove_object(&key, &object);
            }
        }
    }

    /// Restores an object without adding a change to the log.
    pub(crate) fn restore(&mut self, key: &Key, object: &Arc<Value>) {
        self.insert_object(key, object, 0);
    }

    /// Frees the objects that were read from the archive. Must follow every use of the store, because otherwise all
    /// objects that were ever read would stay in memory.
    pub(crate) fn drop_copies(&mut self) {
        self.objects.drop_copies();
    }

    /// Inserts an object, also into all indexes.
    fn insert_object(&mut self, key: &Key, object: &Arc<Value>, version: u64) {
        self.indexes.add_object(key, object);
        self.objects.insert(key.clone(), object.clone(), version);
    }
}

/// Estimates the memory of a value: its texts, and the overhead of each value and key.
fn estimated_size(value: &Value) -> usize {
    const NODE: usize = size_of::<Value>();
    NODE + match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(estimated_size).sum(),
        Value::Object(fields) => fields
            .iter()
            .map(|(key, value)| 2 * NODE + key.len() + estimated_size(value))
            .sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    }
}

fn with_version(object: &Value, version: u64) -> Arc<Value> {
    let mut object = object.clone();
    crate::json::put(&mut object, "metadata.resourceVersion", version.to_string());
    Arc::new(object)
}
