//! Cache of statuses, as values or as JSON, with a limit in bytes.
//!
//! `moka` does not fit: if a task changes during a read of its status, `moka` caches the outdated status.

use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
    sync::Arc,
};

use parking_lot::Mutex;
use task_model::{
    ObjectRef, ObjectStatus, Problem, TaskKey, TaskStatus,
    status::{RevisionStatus, Transition},
};

use crate::StatusJson;

#[cfg(test)]
mod tests;

/// Number of shards; enough that concurrent readers rarely wait for each other.
const SHARD_COUNT: usize = 64;

/// A cache with two generations per shard. A read moves the value to the young generation. When the young generation is
/// full, the old one is dropped.
pub(super) struct StatusCache<V> {
    hasher: RandomState,
    shards: Vec<Mutex<Shard<V>>>,
    /// Limit of a shard's generation, in bytes.
    max_bytes: usize,
}

struct Shard<V> {
    young: HashMap<TaskKey, CacheEntry<V>>,
    old: HashMap<TaskKey, CacheEntry<V>>,
    bytes: usize,
    /// Number of removals. A value that was read before the last removal may be outdated and is not cached.
    changes: u64,
}

struct CacheEntry<V> {
    value: V,
    bytes: usize,
}

/// A value with a known size that is cheap to clone.
pub(super) trait CacheValue: Clone {
    /// Returns the approximate size in bytes, without the map's entry.
    fn size_in_bytes(&self) -> usize;
}

/// Number of removals before the database was read.
#[derive(Clone, Copy)]
pub(super) struct ReadTicket(u64);

impl<V: CacheValue> StatusCache<V> {
    pub(super) fn new(bytes: usize) -> Self {
        let shards = (0..SHARD_COUNT)
            .map(|_| {
                Mutex::new(Shard {
                    young: HashMap::new(),
                    old: HashMap::new(),
                    bytes: 0,
                    changes: 0,
                })
            })
            .collect();
        Self {
            hasher: RandomState::new(),
            shards,
            max_bytes: bytes / SHARD_COUNT / 2,
        }
    }

    fn shard(&self, key: &TaskKey) -> &Mutex<Shard<V>> {
        // The remainder is below `SHARD_COUNT`, so it fits.
        &self.shards[(self.hasher.hash_one(key) % SHARD_COUNT as u64) as usize]
    }

    pub(super) fn get(&self, key: &TaskKey) -> Option<V> {
        let mut shard = self.shard(key).lock();
        if let Some(entry) = shard.young.get(key) {
            return Some(entry.value.clone());
        }
        let (key, entry) = shard.old.remove_entry(key)?;
        let value = entry.value.clone();
        shard.insert(key, entry, self.max_bytes);
        Some(value)
    }

    pub(super) fn start_read(&self, key: &TaskKey) -> ReadTicket {
        ReadTicket(self.shard(key).lock().changes)
    }

    /// Caches a value, unless a value was removed since the ticket was taken.
    pub(super) fn insert_if_unchanged(&self, key: &TaskKey, value: &V, ticket: ReadTicket) {
        let mut shard = self.shard(key).lock();
        if shard.changes == ticket.0 {
            let entry = CacheEntry {
                value: value.clone(),
                bytes: value.size_in_bytes() + entry_overhead::<V>(),
            };
            shard.insert(key.clone(), entry, self.max_bytes);
        }
    }

    pub(super) fn remove(&self, key: &TaskKey) {
        let mut shard = self.shard(key).lock();
        shard.changes += 1;
        shard.old.remove(key);
        if let Some(entry) = shard.young.remove(key) {
            shard.bytes -= entry.bytes;
        }
    }
}

/// Returns the size in bytes of a map entry without its value: a bucket with its share of the empty buckets, which are
/// one eighth to half of all, and the tenant's name in the key.
fn entry_overhead<V>() -> usize {
    (size_of::<TaskKey>() + size_of::<CacheEntry<V>>()) * 3 / 2 + 32
}

impl<V> Shard<V> {
    fn insert(&mut self, key: TaskKey, entry: CacheEntry<V>, max_bytes: usize) {
        if self.bytes + entry.bytes > max_bytes {
            self.old = std::mem::take(&mut self.young);
            self.bytes = 0;
        }
        self.bytes += entry.bytes;
        if let Some(replaced) = self.young.insert(key, entry) {
            self.bytes -= replaced.bytes;
        }
    }
}

/// Returns the heap size of a text, including the allocator's overhead.
fn text_size(text: &str) -> usize {
    text.len() + 16
}

impl CacheValue for StatusJson {
    fn size_in_bytes(&self) -> usize {
        self.json.len() + 48
    }
}

impl CacheValue for Arc<TaskStatus> {
    fn size_in_bytes(&self) -> usize {
        let objects: usize = self.objects.iter().map(object_size).sum();
        let revisions: usize = self.revisions.iter().map(revision_size).sum();
        let kept = self.kept.len() * (size_of::<ObjectRef>() + 64);
        size_of::<TaskStatus>() + 96 + objects + revisions + kept
    }
}

fn object_size(seen: &ObjectStatus) -> usize {
    let ObjectStatus {
        object,
        reason,
        message,
        ..
    } = seen;
    let texts = [
        &object.namespace,
        &object.api_version,
        &object.kind,
        &object.name,
        reason,
        message,
    ];
    size_of::<ObjectStatus>() + texts.iter().map(|t| text_size(t)).sum::<usize>()
}

fn revision_size(revision: &RevisionStatus) -> usize {
    let transitions = revision.transitions.len() * (size_of::<Transition>() + 32);
    let added: usize = revision
        .added
        .iter()
        .map(|line| size_of::<String>() + text_size(line))
        .sum();
    let problems: usize = revision
        .problems
        .iter()
        .map(|p| size_of::<Problem>() + 64 + text_size(&p.message))
        .sum();
    size_of::<RevisionStatus>() + transitions + added + problems
}
