//! Objects by key: in memory, and in the archive if there is one. Objects of archived kinds leave memory once their last
//! change is durable and has left the log.

use std::{
    cell::RefCell,
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
    sync::Arc,
};

use serde_json::Value;
use typed_arena::Arena;

use super::Key;
use crate::{
    archive::{self, Archive, expect_read, parse_object},
    resource::Resource,
};

/// Maximum number of nested lists and maps in an archived object, because `serde_json` parses at most 127.
const MAX_ARCHIVED_DEPTH: usize = 100;

/// An object with its key.
pub(super) type Entry<'a> = (&'a Key, &'a Arc<Value>);

/// Objects by key.
#[derive(Default)]
pub(super) struct ObjectMap {
    /// Objects in memory. They hide what the archive has under the same key.
    resident: BTreeMap<Key, Resident>,
    archive: Option<Arc<dyn Archive>>,
    /// Changes that have left the log, oldest first, until they are durable.
    leaving: VecDeque<(u64, Key)>,
    /// Objects that were read from the archive since the last call of [`ObjectMap::drop_copies`].
    copies: Arena<(Key, Arc<Value>)>,
    /// Results of reading single objects since then, so that each is read once. `None` if the archive has no object.
    reads: RefCell<BTreeMap<Key, Option<Arc<Value>>>>,
}

struct Resident {
    /// Version of the last change; 0 for a restored object.
    version: u64,
    /// `None` if the object was removed, while the archive may still have it.
    object: Option<Arc<Value>>,
}

impl ObjectMap {
    pub(super) fn new(archive: Option<Arc<dyn Archive>>) -> Self {
        Self {
            archive,
            ..Self::default()
        }
    }

    /// Returns the archive if it has objects of this resource.
    fn archive_of(&self, resource: &Resource) -> Option<&dyn Archive> {
        if !archive::is_archived(resource) {
            return None;
        }
        self.archive.as_deref()
    }

    pub(super) fn get(&self, key: &Key) -> Option<&Arc<Value>> {
        self.get_entry(key).map(|(_, object)| object)
    }

    pub(super) fn get_entry(&self, key: &Key) -> Option<Entry<'_>> {
        if let Some((key, resident)) = self.resident.get_key_value(key) {
            return Some((key, resident.object.as_ref()?));
        }
        let archive = self.archive_of(key.resource())?;
        let object = self
            .reads
            .borrow_mut()
            .entry(key.clone())
            .or_insert_with(|| {
                parse_object(&expect_read(archive.read_object(&key.to_text()))?).map(Arc::new)
            })
            .clone()?;
        Some(self.keep_copy(key.clone(), object))
    }

    /// Returns an object if it is in memory.
    pub(super) fn get_resident(&self, key: &Key) -> Option<Entry<'_>> {
        let (key, resident) = self.resident.get_key_value(key)?;
        Some((key, resident.object.as_ref()?))
    }

    /// Returns the objects of a resource in one namespace, or in all if it is empty, in the order of their keys.
    pub(super) fn list(&self, resource: &Resource, namespace: &str) -> Vec<Entry<'_>> {
        let index = resource.index();
        let first = Key {
            resource: index,
            namespace: namespace.into(),
            name: "".into(),
        };
        let residents = self.resident.range(first..).take_while(|(key, _)| {
            key.resource == index && (namespace.is_empty() || &*key.namespace == namespace)
        });
        let mut found: Vec<_> = residents
            .filter_map(|(key, stored)| Some((key, stored.object.as_ref()?)))
            .collect();

        if let Some(archive) = self.archive_of(resource) {
            let all = resource.key_prefix();
            let prefix = if namespace.is_empty() {
                all
            } else {
                format!("{all}{namespace}/")
            };
            let archived = expect_read(archive.list_objects(&prefix)).into_iter();
            found.extend(archived.filter_map(|(key, json)| {
                let key = self.parse_archived_key(&key)?;
                Some(self.keep_copy(key, Arc::new(parse_object(&json)?)))
            }));
            found.sort_unstable_by_key(|(key, _)| *key);
        }

        found
    }

    /// Returns the keys of the archived objects whose index rows have an entry in this range. Leaves out objects in
    /// memory, whose state may be newer.
    pub(super) fn find_archived_keys(&self, entries: RangeInclusive<&str>) -> Vec<Key> {
        let Some(archive) = &self.archive else {
            return vec![];
        };
        expect_read(archive.find_keys(entries))
            .iter()
            .filter_map(|key| self.parse_archived_key(key))
            .collect()
    }

    /// Parses the key of an archived object. Returns `None` if the object is in memory, or was removed.
    fn parse_archived_key(&self, key: &str) -> Option<Key> {
        Key::from_text(key).filter(|key| !self.resident.contains_key(key))
    }

    /// Keeps an archived object until the next call of [`ObjectMap::drop_copies`].
    fn keep_copy(&self, key: Key, object: Arc<Value>) -> Entry<'_> {
        let (key, object) = &*self.copies.alloc((key, object));
        (key, object)
    }

    /// Inserts an object. `version` is that of its last change, or 0 if it is restored.
    pub(super) fn insert(&mut self, key: Key, object: Arc<Value>, version: u64) {
        self.resident.insert(
            key,
            Resident {
                version,
                object: Some(object),
            },
        );
    }

    pub(super) fn remove(&mut self, key: &Key, version: u64) {
        if self.archive_of(key.resource()).is_some() {
            self.resident.insert(
                key.clone(),
                Resident {
                    version,
                    object: None,
                },
            );
        } else {
            self.resident.remove(key);
        }
    }

    /// Notes that a change has left the log.
    pub(super) fn leave_log(&mut self, version: u64, key: Key) {
        if self.archive_of(key.resource()).is_some() {
            self.leaving.push_back((version, key));
        }
    }

    /// Removes an object from memory that has not changed since it left the log, and whose last change is durable.
    /// Returns `None` if there is no further one. The object is `None` if the archive does not have it either.
    pub(super) fn evict_next(&mut self, durable: u64) -> Option<(Key, Option<Arc<Value>>)> {
        while self
            .leaving
            .front()
            .is_some_and(|(version, _)| *version <= durable)
        {
            let (version, key) = self.leaving.pop_front()?;
            let is_evicted = self.resident.get(&key).is_some_and(|stored| {
                stored.version == version
                    && !stored
                        .object
                        .as_ref()
                        .is_some_and(|object| is_deeper(object, MAX_ARCHIVED_DEPTH))
            });
            if is_evicted {
                let evicted = self.resident.remove(&key)?;
                return Some((key, evicted.object));
            }
        }

        None
    }

    /// Frees the objects that were read from the archive.
    pub(super) fn drop_copies(&mut self) {
        self.reads.get_mut().clear();
        if self.copies.len() > 0 {
            self.copies = Arena::new();
        }
    }
}

/// Returns true if a value has more than `levels` nested lists and maps.
fn is_deeper(value: &Value, levels: usize) -> bool {
    match value {
        Value::Array(items) => levels == 0 || items.iter().any(|item| is_deeper(item, levels - 1)),
        Value::Object(fields) => {
            levels == 0 || fields.values().any(|field| is_deeper(field, levels - 1))
        }
        _ => false,
    }
}
