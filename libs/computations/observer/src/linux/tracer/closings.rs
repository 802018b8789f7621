//! Finds out when a written file is closed, without a stop at `close`. Later reads cannot affect that file.

use std::{
    collections::HashSet,
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use xxhash_rust::xxh3::xxh3_64;

use super::{events::EventWriter, paths::NamedPath, ptrace::Tracee};
use crate::event::Event;

/// Maximum number of open files that are watched. Each costs every call a `stat`; the others count as open until the end.
const MAX_OPEN_FILES: usize = 4;
/// Maximum number of open files of its processes that are looked at for one command.
const MAX_LOOKS: u32 = 50_000;

struct OpenFile {
    path: NamedPath,
    /// An entry of `/proc` that refers to it, with its inode.
    holder: Option<(PathBuf, u64)>,
}

/// The files that the current command has opened for writing.
#[derive(Default)]
pub(super) struct ClosingWatch {
    open: Vec<OpenFile>,
    /// Hashes of the paths that were reported as closed.
    closed: HashSet<u64>,
    looks: u32,
}

impl ClosingWatch {
    /// Notes that a file is about to be written.
    pub fn add(&mut self, path: &NamedPath, events: &mut EventWriter) {
        if self.closed.remove(&xxh3_64(&path.absolute)) {
            events.write(&Event::Reopened(&path.absolute));
        }
        let has_room = self.open.len() < MAX_OPEN_FILES && self.looks < MAX_LOOKS;
        if has_room
            && !path.is_virtual()
            && self
                .open
                .iter()
                .all(|file| file.path.absolute != path.absolute)
        {
            self.open.push(OpenFile {
                path: path.clone(),
                holder: None,
            });
        }
    }

    /// Reports the files that none of these processes has open any more.
    pub fn report_closed(
        &mut self,
        processes: impl Iterator<Item = Tracee> + Clone,
        events: &mut EventWriter,
    ) {
        self.open.retain_mut(|file| {
            if file
                .holder
                .as_ref()
                .is_some_and(|(entry, inode)| refers_to(entry, *inode))
            {
                return true;
            }
            let Some(about) = fs::metadata(file.path.as_path())
                .ok()
                .filter(fs::Metadata::is_file)
            else {
                return false;
            };

            file.holder = list_open_files(processes.clone())
                .inspect(|_| self.looks += 1)
                .find(|entry| refers_to(entry, about.ino()))
                .map(|entry| (entry, about.ino()));
            if file.holder.is_none() {
                self.closed.insert(xxh3_64(&file.path.absolute));
                events.write(&Event::Closed {
                    path: &file.path.absolute,
                    state: (&about).into(),
                });
            }
            file.holder.is_some()
        });
    }
}

fn refers_to(entry: &Path, inode: u64) -> bool {
    fs::metadata(entry).is_ok_and(|about| about.ino() == inode)
}

fn list_open_files(processes: impl Iterator<Item = Tracee>) -> impl Iterator<Item = PathBuf> {
    let entries = processes
        .filter_map(|process| fs::read_dir(format!("/proc/{}/fd", process.0)).ok())
        .flatten();
    entries.flatten().map(|entry| entry.path())
}
