//! Persistence: a journal of changes, and snapshots.

use std::sync::Arc;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use serde_json::{Value, value::RawValue};

use crate::{
    archive::{Error, index::IndexChange},
    store::Store,
};

/// Change of one object.
#[derive(Debug, Clone, PartialEq)]
pub struct ObjectChange {
    /// Unique key of the object, for example `apps/v1/deployments/default/worker`.
    pub key: String,
    /// Version after the change. It grows with every change of the cluster, removals included; keep the highest.
    pub version: u64,
    /// The object; `None` if it was removed.
    pub object: Option<Arc<Value>>,
    /// Effect on the index of an [`Archive`](crate::Archive).
    pub index: IndexChange,
}

/// Stores changes durably.
#[async_trait]
pub trait Journal: Send + Sync + 'static {
    /// Writes changes in order, and returns when they are durable. Calls never overlap, and each has all changes since
    /// the last one. A failed or cancelled call is repeated with the same changes, so a change must overwrite by key.
    async fn append(&self, changes: &[ObjectChange]) -> Result<(), Error>;
}

/// State read back from a journal.
#[derive(Debug, Clone, Default)]
pub struct SavedState {
    /// Highest [`ObjectChange::version`] stored.
    pub version: u64,
    /// Objects, in any order. Empty if there is an archive, which has them.
    pub objects: Vec<Box<RawValue>>,
}

#[derive(Serialize, Deserialize)]
struct Snapshot {
    seed: u64,
    version: u64,
    objects: Vec<Box<RawValue>>,
}

/// Writes a snapshot.
pub(crate) fn write_snapshot(store: &Store, seed: u64) -> Vec<u8> {
    let objects = store
        .iter_objects()
        .map(|(_, object)| RawValue::from_string(object.to_string()).expect("JSON was written"))
        .collect();
    serde_json::to_vec(&Snapshot {
        seed,
        version: store.version(),
        objects,
    })
    .expect("a snapshot is JSON")
}

/// Reads a snapshot: its state and its seed.
pub(crate) fn read_snapshot(bytes: &[u8]) -> Result<(SavedState, u64), Error> {
    let Snapshot {
        seed,
        version,
        objects,
    } = serde_json::from_slice(bytes).map_err(|e| Error(e.to_string()))?;
    Ok((SavedState { version, objects }, seed))
}
