//! Objects on disk. With an [`Archive`], the store reads objects that have not changed for a while from what the
//! [`Journal`](crate::Journal) has stored, so that memory does not grow with their number.

use std::ops::RangeInclusive;

use serde_json::Value;

use crate::resource::{ArchiveMode, Resource};

pub(crate) mod index;
#[cfg(test)]
pub(crate) mod tests;

/// Index entry of objects that a controller must handle after a start.
pub(crate) const TO_RECONCILE: &str = "reconcile";
/// Start of the index entries that name the uid of an owner.
const OWNER: &str = "owner/";

/// Failure to write or read persistent data.
#[derive(Debug, Clone, thiserror::Error)]
#[error("cannot write or read the simulated cluster's data: {0}")]
pub struct Error(pub String);

/// Reads what a [`Journal`](crate::Journal) has stored. The store calls it while it is locked, so it must be quick.
pub trait Archive: Send + Sync + 'static {
    /// Returns an object as JSON.
    fn read_object(&self, key: &str) -> Result<Option<String>, Error>;
    /// Returns the keys that start with a prefix, each with its object as JSON.
    fn list_objects(&self, prefix: &str) -> Result<Vec<(String, String)>, Error>;
    /// Returns the keys of all index rows whose entry is in a range.
    fn find_keys(&self, entries: RangeInclusive<&str>) -> Result<Vec<String>, Error>;
}

/// Returns true if objects of a resource may be in the archive only.
pub(crate) fn is_archived(resource: &Resource) -> bool {
    resource.archive != ArchiveMode::Never
}

fn is_passive(resource: &Resource) -> bool {
    resource.archive == ArchiveMode::Passive
}

/// Returns the index entry of the objects of a resource with a label, given as `key=value`.
fn label_entry(resource: &Resource, label: &str) -> String {
    format!("label/{}/{label}", resource.plural)
}

/// Like [`label_entry`], but returns the first and the last entry, because the label may also be given as `key`.
pub(crate) fn label_entries(resource: &Resource, label: &str) -> (String, String) {
    let entry = label_entry(resource, label);
    if label.contains('=') {
        (entry.clone(), entry)
    } else {
        (format!("{entry}="), format!("{entry}={}", char::MAX))
    }
}

/// Returns the index entry of the objects with an owner reference to `uid`.
pub(crate) fn owner_entry(uid: &str) -> String {
    format!("{OWNER}{uid}")
}

/// Returns what an archive has answered. Panics if it has failed, because the cluster must not answer as if its objects
/// did not exist.
pub(crate) fn expect_read<T>(answer: Result<T, Error>) -> T {
    answer.expect("the objects of the simulated cluster can be read")
}

/// Parses a stored object. Returns `None` if that fails, for example because it is nested too deeply.
pub(crate) fn parse_object(json: &str) -> Option<Value> {
    let parsed = serde_json::from_str(json);
    parsed.inspect_err(|error| tracing::error!(%error, "simulated cluster: skipped a saved object that cannot be read; apply its task again")).ok()
}
