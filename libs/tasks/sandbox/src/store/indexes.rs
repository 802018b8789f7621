//! Indexes of the objects in memory: their keys by owner and label, and the addresses of Services.

use std::collections::HashMap;

use schema::kinds::Kind;
use serde_json::Value;

use super::{Key, key_set::KeySet};
use crate::json::{entries, items, text};

/// The indexes.
#[derive(Debug, Default)]
pub(super) struct Indexes {
    dependents: HashMap<String, KeySet>,
    by_label: HashMap<String, KeySet>,
    /// Number of Services by cluster address and by node port. Keeps zeros, because there are few addresses.
    services: HashMap<String, usize>,
}

impl Indexes {
    pub(super) fn add_object(&mut self, key: &Key, object: &Value) {
        for address in service_addresses(key, object) {
            *self.services.entry(address).or_default() += 1;
        }
        for owner in owner_uids(object) {
            self.dependents
                .entry(owner.to_owned())
                .or_default()
                .insert(key.clone());
        }
        for label in label_texts(object) {
            self.by_label.entry(label).or_default().insert(key.clone());
        }
    }

    pub(super) fn remove_object(&mut self, key: &Key, object: &Value) {
        for address in service_addresses(key, object) {
            *self.services.entry(address).or_default() -= 1;
        }
        for owner in owner_uids(object) {
            remove_key(&mut self.dependents, owner, key);
        }
        for label in label_texts(object) {
            remove_key(&mut self.by_label, &label, key);
        }
    }

    /// Returns the objects with an owner reference to `uid`.
    pub(super) fn list_dependents(&self, uid: &str) -> impl Iterator<Item = &Key> {
        self.dependents.get(uid).into_iter().flatten()
    }

    /// Returns the objects with a label, given as `key=value` or `key`.
    pub(super) fn list_by_label(&self, label: &str) -> impl Iterator<Item = &Key> {
        self.by_label.get(label).into_iter().flatten()
    }

    /// Returns true if a Service has this cluster address or node port.
    pub(super) fn has_service_at(&self, address: &str) -> bool {
        self.services.get(address).is_some_and(|count| *count > 0)
    }
}

fn owner_uids(object: &Value) -> impl Iterator<Item = &str> {
    items(object, "metadata.ownerReferences")
        .iter()
        .map(|owner| text(owner, "uid"))
}

/// Returns each label as `key` and as `key=value`, because selectors may leave out the value.
fn label_texts(object: &Value) -> impl Iterator<Item = String> {
    let labels = entries(object, "metadata.labels");
    labels.flat_map(|(key, value)| {
        [
            key.clone(),
            format!("{key}={}", value.as_str().unwrap_or_default()),
        ]
    })
}

fn remove_key(index: &mut HashMap<String, KeySet>, entry: &str, key: &Key) {
    if let Some(keys) = index.get_mut(entry) {
        keys.remove(key);
        if keys.is_empty() {
            index.remove(entry);
        }
    }
}

/// Returns the cluster address and the node ports of a Service; nothing for other kinds.
fn service_addresses(key: &Key, object: &Value) -> Vec<String> {
    if key.resource().id != Kind::Service {
        return Vec::new();
    }
    let ports = items(object, "spec.ports")
        .iter()
        .filter_map(|port| port["nodePort"].as_u64());
    ports
        .map(|port| port.to_string())
        .chain([text(object, "spec.clusterIP").to_owned()])
        .collect()
}
