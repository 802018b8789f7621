//! Recognizes the folders that a program keeps for itself, whatever their names: those with a `CACHEDIR.TAG`, and
//! private ones in a temporary folder.
//!
//! Simultaneous pieces may share such a cache, and a new file there does not repeat a piece that writes into it. A
//! binary that a piece runs from there is still an input.

use std::{
    collections::{HashMap, HashSet},
    ffi::OsString,
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    sync::LazyLock,
};

use observer::{Access, FileKind, FileUse};

use super::WRITES;
use crate::observe::places::{CACHE_TAG, Places, has_cache_tag};

/// Folders that contain most paths of a piece, and no caches.
const SYSTEM_FOLDERS: [&[u8]; 5] = [b"/usr/", b"/etc/", b"/lib/", b"/lib64/", b"/bin/"];
/// Permissions of a folder that `mkdtemp` creates.
const PRIVATE_MODE: u32 = 0o700;

/// True if the user's mask makes every new folder private, so that the permissions say nothing.
static ARE_ALL_PRIVATE: LazyLock<bool> = LazyLock::new(|| {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    status
        .lines()
        .any(|line| line.starts_with("Umask:") && line.ends_with("77"))
});

/// The caches of one trace. A piece may create a tag at any time, so nothing is remembered for later traces.
#[derive(Default)]
pub(in crate::observe) struct TraceCaches {
    /// The cache that each folder is in.
    tops: HashMap<OsString, Option<PathBuf>>,
    maintained: HashSet<PathBuf>,
}

fn has_private_mode(about: &fs::Metadata) -> bool {
    about.permissions().mode() & 0o777 == PRIVATE_MODE && !*ARE_ALL_PRIVATE
}

fn is_private(folder: &Path) -> bool {
    fs::metadata(folder).is_ok_and(|about| has_private_mode(&about))
}

/// Returns true if a folder has nothing but private folders and links. Otherwise the user may keep files in it.
fn has_only_private_folders(folder: &Path) -> bool {
    let Ok(entries) = fs::read_dir(folder) else {
        return false;
    };
    let mut attributes = entries.flatten().filter_map(|entry| entry.metadata().ok());
    attributes.all(|about| about.is_symlink() || (about.is_dir() && has_private_mode(&about)))
}

impl TraceCaches {
    pub fn new(uses: &[FileUse], places: &Places) -> Self {
        let mut caches = Self::default();

        // A program keeps the private folders of its last few runs in one of its own, and removes the older ones.
        for used in uses
            .iter()
            .filter(|used| used.before.is_none() && used.has_any(&[Access::MakeFolder]))
        {
            if let Some(top) = used.path.parent()
                && top
                    .parent()
                    .is_some_and(|folder| places.is_temporary_folder(folder))
                && !places.contains_working_folder(top)
                && !caches.maintained.contains(top)
                && is_private(top)
                && is_private(&used.path)
                && has_only_private_folders(top)
            {
                caches.tops.insert(top.into(), Some(top.to_owned()));
                caches.maintained.insert(top.to_owned());
            }
        }

        for used in uses.iter().filter(|used| used.has_any(&[Access::Write])) {
            if !used.path.ends_with(CACHE_TAG) {
                let top = used
                    .path
                    .parent()
                    .and_then(|folder| caches.find_top(folder, places));
                caches.maintained.extend(top);
            }
        }
        caches
    }

    fn find_top(&mut self, folder: &Path, places: &Places) -> Option<PathBuf> {
        if let Some(known) = self.tops.get(folder.as_os_str()) {
            return known.clone();
        }

        let top = if places.contains_working_folder(folder) {
            None
        } else {
            let outer = folder
                .parent()
                .and_then(|parent| self.find_top(parent, places));
            outer.or_else(|| has_cache_tag(folder).then(|| folder.to_owned()))
        };
        self.tops.insert(folder.into(), top.clone());
        top
    }

    /// Returns true for a path in a cache into which the piece has written.
    pub fn is_maintained(&self, path: &Path) -> bool {
        self.maintained.iter().any(|top| path.starts_with(top))
    }

    /// Returns true if a use concerns a cache and counts as such.
    pub fn is_cache_use(&mut self, used: &FileUse, places: &Places) -> bool {
        let bytes = used.path.as_os_str().as_encoded_bytes();
        if SYSTEM_FOLDERS
            .iter()
            .any(|folder| bytes.starts_with(folder))
            && places.is_foreign(&used.path)
        {
            return false;
        }

        let is_file = used.found.is_some_and(|stat| stat.kind == FileKind::File);
        let is_folder = used.found.is_some_and(|stat| stat.kind == FileKind::Folder);
        let folder = if is_folder || used.has_any(&[Access::MakeFolder]) {
            Some(&*used.path)
        } else {
            used.path.parent()
        };
        let Some(top) = folder.and_then(|folder| self.find_top(folder, places)) else {
            return false;
        };

        // A built program counts like any other. A folder that is only read may hold data that is excluded from backups.
        let is_written = used.has_any(&WRITES);
        let is_program = used.has_any(&[Access::Run, Access::ProbeRun]) && !is_written;
        !is_program && (is_file || is_written || self.maintained.contains(&top))
    }
}
