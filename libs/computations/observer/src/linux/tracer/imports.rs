//! Tells Python's search for modules from other listings of a folder, by the calls around it.
//!
//! When Python first uses a folder of `sys.path` or of a package, it asks for its attributes three times in a row, and
//! then lists it. Before each later import, it asks once, and lists it again if it has changed. Then it turns to the
//! module, or to the next folder. `importlib.metadata` does the same for each folder of `sys.path`.

use std::collections::HashSet;

use xxhash_rust::xxh3::xxh3_64;

use crate::Access;

/// Number of calls of `stat` before the first listing of an import.
const FIRST_STATS: u8 = 3;

/// What a listing is.
pub(super) enum ListingKind {
    Search,
    /// A search only if [`ImportWatch::note_access`] confirms it.
    Doubtful,
    Plain,
}

/// The latest calls of one process.
#[derive(Default, Clone)]
pub(super) struct ImportWatch {
    /// Hash of the latest path, and the number of calls of `stat` for it in a row.
    latest: (u64, u8),
    /// Hashes of the folders that it imports from. Python always begins with the one that has `encodings`.
    searched: HashSet<u64>,
    is_python: bool,
    doubtful: Option<Vec<u8>>,
}

impl ImportWatch {
    /// Notes a call with a path. Returns the folder of the last listing if this call shows that it was a search.
    pub fn note_access(&mut self, access: Access, path: &[u8]) -> Option<Vec<u8>> {
        let hash = xxh3_64(path);
        let stats = if self.latest.0 == hash {
            self.latest.1
        } else {
            0
        };
        // The folder is opened between the last `stat` and the listing.
        self.latest = (hash, stats.saturating_add(u8::from(access == Access::Stat)));
        self.is_python |= path.ends_with(b"/pyvenv.cfg") || path.ends_with(b"/os.py");
        let folder = self.doubtful.take()?;
        let is_module = path.starts_with(&folder)
            && [&b".py"[..], b".so"].iter().any(|end| path.ends_with(end));
        // `sys.path` has an archive that need not exist, such as `python312.zip`.
        let name = path.rsplit(|byte| *byte == b'/').next().unwrap_or_default();
        let is_archive = name.starts_with(b"python3") && name.ends_with(b".zip");
        let is_next_folder = is_archive || (path != folder && self.searched.contains(&hash));
        (access == Access::Stat && (is_module || is_next_folder)).then_some(folder)
    }

    /// Notes that the last call was `lstat`, which no import makes.
    pub fn forget_stats(&mut self) {
        self.latest.1 = 0;
    }

    /// Returns the kind of a listing of the folder that was just opened as `path`.
    pub fn note_listing(&mut self, path: &[u8]) -> ListingKind {
        let hash = xxh3_64(path);
        let (latest, stats) = std::mem::take(&mut self.latest);
        // Python also lists these for the files `.pth` and the metadata of packages.
        let has_packages = path.ends_with(b"/site-packages") || path.ends_with(b"/dist-packages");
        let stats = if self.is_python && latest == hash {
            stats
        } else {
            0
        };
        let is_first = stats >= FIRST_STATS && self.searched.insert(hash);
        if is_first || (has_packages && self.is_python) {
            ListingKind::Search
        } else if stats > 0 && self.searched.contains(&hash) {
            self.doubtful = Some(path.to_vec());
            ListingKind::Doubtful
        } else {
            ListingKind::Plain
        }
    }
}
