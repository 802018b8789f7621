//! Reads the fingerprints of observed files, each once per start and state.

use std::{collections::HashMap, fs, path::Path};

use observer::{FileKind, FileStat};
use parking_lot::Mutex;
use pieces::Fingerprint;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::follow::fingerprint::{MAX_COMPARED_BYTES, describe_attributes, read_file, stamp_file};

/// Files of which a piece has read only size and times are compared by content up to this size. `ls -l` must not cost
/// the reading of a whole folder.
pub(super) const MAX_INSPECTED_BYTES: u64 = 1 << 20;
/// The earlier fingerprint of a file is remembered from this size on, because new pieces may read it, too.
const MIN_SHARED_BYTES: u64 = 16 << 10;
/// Maximum number of remembered fingerprints. All are forgotten then.
const MAX_REMEMBERED: usize = 200_000;

/// Threads may share it.
#[derive(Default)]
pub(super) struct StateReader(Mutex<HashMap<u64, Fingerprint>>);

pub(super) fn read_stat(path: &Path) -> Option<FileStat> {
    fs::metadata(path).ok().as_ref().map(FileStat::from)
}

impl StateReader {
    /// Returns the fingerprint of a file that is compared by content up to `limit` bytes. `known` is an earlier one.
    pub fn read(
        &self,
        path: &Path,
        stat: FileStat,
        known: Option<Fingerprint>,
        limit: u64,
    ) -> Fingerprint {
        let stamp = stamp_file(stat);
        // Other pieces must not get a fingerprint that has only the attributes.
        if let Some(known) = known
            && known.stamp == stamp
            && !known.is_recent
            && (known.bytes < MIN_SHARED_BYTES || known == describe_attributes(stat))
        {
            return known;
        }

        let key = xxh3_64_with_seed(&stamp.to_le_bytes(), u64::from(stat.bytes > limit));
        let remembered = self.0.lock().get(&key).copied();
        let state = read_file(path, stat, remembered.or(known), limit);

        if remembered.is_none() && !state.is_recent {
            let mut states = self.0.lock();
            if states.len() == MAX_REMEMBERED {
                states.clear();
            }
            states.insert(key, state);
        }
        state
    }

    /// Returns the fingerprint of a regular file; `None` for anything else.
    pub fn read_path(&self, path: &Path) -> Option<Fingerprint> {
        let stat = read_stat(path).filter(|stat| stat.kind == FileKind::File)?;
        Some(self.read(path, stat, None, MAX_COMPARED_BYTES))
    }
}
