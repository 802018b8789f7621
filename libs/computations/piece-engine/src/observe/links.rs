//! Finds the links on the way to a file. Each counts, because a program may find further files from where it leads.

use std::{
    collections::HashMap,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use pieces::{RawText, hash_value};

/// Linux follows this many links in a path.
const MAX_LINKS: usize = 40;
/// Maximum number of remembered folders. All are forgotten then.
const MAX_FOLDERS: usize = 100_000;

/// Links, each with its path without other links and with the hash of its target.
pub(super) type Links = Arc<[(PathBuf, u64)]>;

/// Looks at each folder once per start. A link that changes afterwards repeats the pieces at the next one.
#[derive(Default)]
pub(super) struct LinkReader(Mutex<HashMap<PathBuf, Links>>);

/// Returns a hash of where a link points to; `None` for anything else.
pub(super) fn hash_link(path: &Path) -> Option<u64> {
    fs::read_link(path).ok().map(|target| hash_target(&target))
}

fn hash_target(target: &Path) -> u64 {
    hash_value(&RawText::from(target))
}

impl LinkReader {
    /// Returns the links in an absolute path, and those that they lead through.
    pub fn list_links(&self, path: &Path) -> Links {
        self.follow(path, MAX_LINKS)
    }

    /// Returns the same for a folder, which is looked at only once.
    pub fn recall_links(&self, path: &Path) -> Links {
        self.recall(path, MAX_LINKS)
    }

    fn recall(&self, path: &Path, remaining: usize) -> Links {
        if let Some(known) = self.0.lock().get(path) {
            return Arc::clone(known);
        }
        let links = self.follow(path, remaining);
        let mut folders = self.0.lock();
        if folders.len() == MAX_FOLDERS {
            folders.clear();
        }
        folders.insert(path.to_owned(), Arc::clone(&links));
        links
    }

    fn follow(&self, path: &Path, remaining: usize) -> Links {
        if remaining == 0 {
            return Links::default();
        }
        let Some(folder) = path.parent() else {
            return Links::default();
        };

        let above = self.recall(folder, remaining);
        let Ok(target) = fs::read_link(path) else {
            return above;
        };
        let (Ok(real_folder), Some(name)) = (fs::canonicalize(folder), path.file_name()) else {
            return above;
        };

        let own = (real_folder.join(name), hash_target(&target));
        let further = self.follow(&real_folder.join(target), remaining - 1);
        above
            .iter()
            .cloned()
            .chain([own])
            .chain(further.iter().cloned())
            .collect()
    }
}
