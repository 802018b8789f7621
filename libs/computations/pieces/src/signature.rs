//! Everything that the results of all pieces depend on.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::PieceId;

/// Hashes of the command, the settings and the files of a run, each under the name by which a message calls it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signature(BTreeMap<String, u64>);

impl Signature {
    /// Name of the part that is the command.
    pub const COMMAND: &str = "the command";

    /// Adds a part, such as `the command`. Several values under one name are combined.
    pub fn add(&mut self, name: &str, value: &impl Serialize) {
        let part = self.0.entry(name.to_owned()).or_default();
        *part = hash_value(&(*part, value));
    }

    /// Returns the names of the parts.
    fn list_names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Returns true if a part is the same in both, or missing in both.
    pub fn has_same_part(&self, other: &Self, name: &str) -> bool {
        self.0.get(name) == other.0.get(name)
    }

    /// Says what differs from an earlier signature, as in `fit.py has changed`; `None` if all parts are equal.
    pub fn explain_change(&self, earlier: &Self) -> Option<String> {
        let differs = |name: &&str| !self.has_same_part(earlier, name);
        let common = self
            .list_names()
            .filter(|name| earlier.0.contains_key(*name));

        // Another command may also name other files, so it comes first.
        let changed = [Self::COMMAND]
            .into_iter()
            .chain(common)
            .find(differs)
            .map(|name| format!("{name} has changed"));

        changed
            .or_else(|| {
                self.list_names()
                    .find(differs)
                    .map(|name| format!("{name} is new"))
            })
            .or_else(|| {
                earlier
                    .list_names()
                    .find(differs)
                    .map(|name| format!("{name} is gone or no longer used"))
            })
    }
}

/// Returns a hash of a value, the same in every process.
pub fn hash_value(value: &impl Serialize) -> u64 {
    let bytes = postcard::to_vec(value).expect("the hashed types have a known length");
    PieceId::from_hash(Sha256::new_with_prefix(bytes)).to_number()
}
