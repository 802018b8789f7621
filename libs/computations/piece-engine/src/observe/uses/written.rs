//! Decides what a path is that a piece has written: an output, a log, or a program's own business.

use std::fs;

use observer::{Access, FileKind, FileStat, FileUse};
use pieces::{
    RawText,
    observed::{ObservedPath, PathState},
};

use super::{Neighbors, TraceOwner, UseReader};
use crate::{
    follow::fingerprint::MAX_COMPARED_BYTES,
    observe::{
        ObservedFiles,
        places::{PathClass, is_sqlite_log},
    },
};

/// Ends of the names of locks, and of the files that SQLite keeps next to a database.
const LOCK_ENDINGS: [&str; 7] = [".lock", ".lck", ".pid", "LOCK", "-lock", "-shm", "-journal"];

impl UseReader<'_, '_> {
    pub(super) fn read_write(
        &mut self,
        used: &FileUse,
        name: RawText,
        after: Option<FileStat>,
        class: PathClass,
        neighbors: &Neighbors<'_>,
    ) {
        let ObservedFiles { places, writes, states, .. } = self.files;
        let was_read = used.before.is_some() && used.has_any(&[Access::Read]);
        let is_named = || {
            used.path.ancestors().any(|path| {
                self.named.contains(path) && !places.is_temporary_folder(path) && !places.contains_working_folder(path)
            })
        };
        let is_scratch = class == PathClass::Cache
            || (places.is_scratch(&used.path, |folder| neighbors.created_folders.contains(folder)) && !is_named());
        let stat = match after {
            Some(stat) if !is_scratch && !is_lock(used, stat) => stat,
            None if was_read && !is_scratch && !used.has_any(&[Access::Write]) => {
                writes.lock().note_write(&name, self.piece, false);
                return self.add(name, PathState::Removed);
            }
            _ => {
                writes.lock().note_scratch(&name, after.is_some(), class == PathClass::Cache);
                // Later commits of another program may be only there.
                return self
                    .found
                    .paths
                    .extend((!is_scratch && is_sqlite_log(&name)).then_some(ObservedPath(name, PathState::Missing)));
            }
        };
        match stat.kind {
            FileKind::Other => {}
            FileKind::Folder => {
                writes.lock().note_entry(&name);
                if used.has_any(&[Access::List, Access::Expand]) {
                    self.read_folder(used, name.clone(), neighbors);
                }
                if !neighbors.has_children(&used.path) && self.owner != TraceOwner::Opening {
                    self.add(name, PathState::OutputFolder);
                }
            }
            FileKind::File if self.owner == TraceOwner::Opening || self.is_still_written(used) => {
                writes.lock().note_log(&name, used.has_any(&[Access::Read]));
                if used.has_any(&[Access::Read]) {
                    self.add(name, PathState::Read(states.read(&used.path, stat, None, MAX_COMPARED_BYTES)));
                }
            }
            FileKind::File => {
                let is_appended =
                    used.has_any(&[Access::Append]) && !used.has_any(&[Access::Write, Access::Read, Access::Remove]);
                let is_log = writes.lock().note_write(&name, self.piece, was_read) || is_appended;
                let state = || PathState::Output(states.read(&used.path, stat, None, MAX_COMPARED_BYTES));
                self.add(name, if is_log { PathState::Log } else { state() });
            }
        }
    }

    /// Returns true if the writer of a file may write more: it is a daemon, or a resident process that keeps it open.
    fn is_still_written(&self, used: &FileUse) -> bool {
        let Some(mut open) = used.writer.and_then(|process| fs::read_dir(format!("/proc/{process}/fd")).ok()) else {
            return false;
        };
        if self.owner == TraceOwner::Command {
            // A process that has ended has no open files.
            return open.next().is_some();
        }
        let real = fs::canonicalize(&used.path).ok();
        open.flatten().any(|file| fs::read_link(file.path()).ok() == real)
    }
}

/// Returns true if a path that was opened for writing has changed. SQLite opens a database so even to read it.
pub(super) fn has_written(used: &FileUse, after: Option<FileStat>) -> bool {
    match (used.before, after) {
        (None, None) => used.has_any(&[Access::Write, Access::Append, Access::MakeFolder]),
        (Some(before), Some(after)) if before.kind == FileKind::Folder => {
            after.kind != FileKind::Folder || before.inode != after.inode
        }
        (Some(before), Some(after)) => {
            !before.has_same_content(after) || (used.writer.is_some() && !used.has_any(&[Access::Read]))
        }
        _ => true,
    }
}

pub(super) fn is_lock(used: &FileUse, stat: FileStat) -> bool {
    let has_ending = |ending: &str| used.path.as_os_str().as_encoded_bytes().ends_with(ending.as_bytes());
    let is_empty_lock = stat.bytes == 0 && (used.has_any(&[Access::Lock]) || has_ending("-wal"));
    is_empty_lock || LOCK_ENDINGS.into_iter().any(has_ending)
}
