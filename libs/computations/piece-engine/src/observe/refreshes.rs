//! Remembers how the programs of pieces have refreshed their indexes, so that these changes repeat nothing.

use std::collections::BTreeMap;

use pieces::{RawText, WRITE_BITS};
use serde::{Deserialize, Serialize};

use super::states::read_stat;
use crate::follow::fingerprint::stamp_file;

/// Maximum number of changes that are remembered of one file. The readers of the versions before further ones run again.
const MAX_REFRESHES: usize = 10_000;

/// For each file, the version that a piece has put in place of each other one. Versions are write stamps.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Refreshes(BTreeMap<RawText, BTreeMap<u64, u64>>);

impl Refreshes {
    pub fn add(&mut self, path: &RawText, replaced: u64, left: u64) {
        let successors = self.0.entry(path.clone()).or_default();
        if successors.len() < MAX_REFRESHES {
            successors.insert(replaced & WRITE_BITS, left & WRITE_BITS);
        }
    }

    pub fn contains(&self, path: &RawText) -> bool {
        self.0.contains_key(path)
    }

    /// Returns true if only pieces have changed a file between two of its stamps.
    pub fn leads_to(&self, path: &RawText, earlier: u64, now: u64) -> bool {
        let Some(successors) = self.0.get(path) else {
            return false;
        };
        let later = std::iter::successors(successors.get(&(earlier & WRITE_BITS)), |stamp| {
            successors.get(stamp)
        });
        later
            .take(successors.len())
            .any(|stamp| *stamp == now & WRITE_BITS)
    }

    /// Lets each version lead straight to the present one, and forgets those that somebody else has changed since.
    pub fn settle(&mut self) {
        self.0.retain(|path, successors| {
            let Some(now) = read_stat(path.as_path()).map(|stat| stamp_file(stat) & WRITE_BITS)
            else {
                return false;
            };

            let mut predecessors: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
            for (replaced, left) in std::mem::take(successors) {
                predecessors.entry(left).or_default().push(replaced);
            }

            let mut pending = vec![now];
            while let Some(stamp) = pending.pop() {
                let earlier = predecessors.remove(&stamp).unwrap_or_default();
                successors.extend(earlier.iter().map(|stamp| (*stamp, now)));
                pending.extend(earlier);
            }
            !successors.is_empty()
        });
    }
}
