//! Classifies the paths that a piece has written as outputs, logs, or temporary files and caches of its programs.

use std::{fs, path::Path};

use observer::{Access, FileKind, FileStat, FileUse};
use pieces::{RawText, local::VersionKind, observed::PathState};

use super::{Neighbors, TraceOwner, UseReader, describe_stamp};
use crate::{
    follow::fingerprint::{MAX_COMPARED_BYTES, stamp_file},
    observe::{
        ObservedFiles,
        origins::{OWN_RUN, WrittenFile},
        places::{PathClass, Scratch, is_in_hidden_folder, is_sqlite_log},
        races::SharedUse,
    },
};

/// Ends of the names of locks, and of the files that SQLite keeps next to a database.
const LOCK_ENDINGS: [&str; 8] = [
    ".lock", ".lck", ".LCK", ".pid", "LOCK", "-lock", "-shm", "-journal",
];
/// A cache is an index if its program has used more new paths than this between missing it and locking it.
const MIN_INDEXED_PATHS: u32 = 10;

impl UseReader<'_, '_> {
    pub(super) fn read_write(
        &mut self,
        used: &FileUse,
        name: RawText,
        after: Option<FileStat>,
        class: PathClass,
        neighbors: &Neighbors<'_>,
    ) {
        let ObservedFiles { places, writes, .. } = self.files;
        if class == PathClass::Plain
            && let Some(after) = after
            && let Some([replaced, left]) = self.find_refresh(used, &name, neighbors)
        {
            writes
                .lock()
                .refreshes()
                .add(&name, stamp_file(replaced), stamp_file(left));
            let state = if after.has_same_content(left) {
                self.read_state(used, after)
            } else {
                describe_stamp(left)
            };
            return self.add(name, PathState::Read(state));
        }

        let mut scratch = match class {
            PathClass::Cache => Some(Scratch::Setting),
            _ => places.find_scratch(&used.path, |folder| {
                neighbors.created_folders.contains(folder)
            }),
        };
        if class != PathClass::Cache && scratch.is_some() && self.is_in_named_path(used) {
            scratch = None;
        }
        // Nothing is stored about either.
        let is_lock = after.or(used.found).is_some_and(|stat| is_lock(used, stat))
            || ((scratch.is_some() || (after.is_none() && !used.reads_earlier))
                && (self.has_secret)(&name));
        self.found.keeps_caches |= scratch.is_some() && !is_lock;

        let is_file = after
            .or(used.found)
            .is_none_or(|stat| stat.kind == FileKind::File);
        if is_file && !is_lock {
            used.reads_earlier
                .then(|| self.add_carrier(used, &name, class, None));
            if !self.is_cache_use
                && (scratch != Some(Scratch::Setting) || places.is_in_working_folder(&name))
            {
                self.add_shared_use(used, &name, after);
            }
        }
        match (after, scratch) {
            (Some(stat), None) if !is_lock => return self.read_output(used, name, stat, neighbors),
            (Some(stat), Some(scratch)) if !is_lock => {
                self.read_scratch(used, &name, stat, scratch);
                if let Some(file) = self
                    .found
                    .written
                    .last_mut()
                    .filter(|file| file.path == name)
                {
                    file.is_index = is_index(used, neighbors);
                }
            }
            (None, Some(Scratch::Temporary | Scratch::Stored))
                if used.before.is_some() && !is_lock =>
            {
                self.add_version(used, &name, VersionKind::Removed, None);
            }
            (None, None) if used.before.is_some() && !is_lock && self.read_removal(used, &name) => {
                return;
            }
            _ => {}
        }
        writes
            .lock()
            .note_scratch(&name, after.is_some(), class == PathClass::Cache);
        // Later commits of another program may be only there.
        if scratch.is_none() && is_sqlite_log(&name) {
            self.add(name, PathState::Missing);
        }
    }

    /// Whether the command names the file or a folder above it that is neither temporary nor around the working folder.
    fn is_in_named_path(&self, used: &FileUse) -> bool {
        let places = &self.files.places;
        used.path.ancestors().any(|path| {
            self.named.contains(path)
                && !places.is_temporary_folder(path)
                && !places.contains_working_folder(path)
        })
    }

    /// Recognizes that a program has updated a file in its hidden folder by renaming the file's lock to it, as programs do
    /// with their indexes even when they only read. Returns the version that it has replaced, and the one that it has left.
    fn find_refresh(
        &self,
        used: &FileUse,
        name: &RawText,
        neighbors: &Neighbors<'_>,
    ) -> Option<[FileStat; 2]> {
        let replaced = **used.replaced.as_ref()?;
        let left = *neighbors
            .renamed_locks
            .get(used.path.as_os_str().as_encoded_bytes())?;
        let is_index =
            used.reads_earlier && is_in_hidden_folder(name) && !self.named.contains(&used.path);
        is_index.then_some([replaced, left])
    }

    fn add_shared_use(&mut self, used: &FileUse, name: &RawText, after: Option<FileStat>) {
        // Pieces that each put a missing file into its place make the same one.
        let replaces =
            used.has_any(&[Access::Replace]) && (used.before.is_some() || after.is_none());
        let overwrites = replaces || used.has_any(&[Access::Truncate]);
        let reads = used.has_any(&[Access::Read, Access::Run]);
        if overwrites || reads {
            self.found.shared.push((
                name.clone(),
                SharedUse {
                    overwrites,
                    reads,
                    updates: used.reads_earlier,
                },
            ));
        }
    }

    fn add_version(
        &mut self,
        used: &FileUse,
        name: &RawText,
        kind: VersionKind,
        after: Option<FileStat>,
    ) {
        // Programs may set the times of a file afterwards.
        let closed = used.closed.filter(|(_, state)| {
            after.is_some_and(|after| (after.inode, after.bytes) == (state.inode, state.bytes))
        });
        let continues = used.reads_earlier || after.is_none() || !used.is_overwritten();

        // The state of a link is that of its target, which the piece has not written.
        if after.is_none() || !used.path.is_symlink() {
            self.found.written.push(WrittenFile {
                path: name.clone(),
                kind,
                closed: closed.map_or(u32::MAX, |(order, _)| order),
                earlier: if continues {
                    used.before.map(stamp_file)
                } else {
                    None
                },
                is_sought: used.is_sought,
                replaced: used.before.map(stamp_file),
                is_moved: false,
                is_index: false,
            });
        }
    }

    /// Returns true if the piece must run again when the file is back.
    fn read_removal(&mut self, used: &FileUse, name: &RawText) -> bool {
        let is_packed = used.reads_earlier && !used.has_any(&[Access::List, Access::Expand]);
        self.add_version(
            used,
            name,
            if is_packed {
                VersionKind::Packed
            } else {
                VersionKind::Removed
            },
            None,
        );
        let counts = (used.reads_earlier || self.is_output_of_other_run(name))
            && !used.has_any(&[Access::Write]);
        if counts {
            self.files.writes.lock().note_write(name, self.piece, false);
            self.add(name.clone(), PathState::Removed);
        }
        counts
    }

    fn is_output_of_other_run(&self, name: &RawText) -> bool {
        self.files
            .origins()
            .list_versions(name)
            .iter()
            .any(|made| made.run != OWN_RUN && made.is_output())
    }

    fn read_scratch(&mut self, used: &FileUse, name: &RawText, stat: FileStat, scratch: Scratch) {
        if stat.kind != FileKind::File {
            return self.add_version(
                used,
                name,
                VersionKind::Shared(describe_stamp(stat)),
                Some(stat),
            );
        }

        // A file that grows with each piece would be read again and again.
        let state = if used.before.is_none() || used.is_overwritten() {
            self.read_state(used, stat)
        } else {
            describe_stamp(stat)
        };
        self.add_version(used, name, VersionKind::Scratch(state), Some(stat));

        let file_name = used.path.file_name().unwrap_or_default();
        // It may be a result, so its loss is reported.
        if scratch == Scratch::Stored
            || (scratch == Scratch::Temporary && (self.has_value)(&file_name.to_owned().into()))
        {
            self.add(name.clone(), PathState::Log);
        }
    }

    /// Returns true for an earlier output of the run that has only got a new time, as from a program that has checked it.
    pub(super) fn is_confirmed(&self, name: &RawText, before: FileStat, now: FileStat) -> bool {
        let Some(version) = self.files.origins().find_earlier(name, stamp_file(before)) else {
            return false;
        };
        match version.file().kind {
            VersionKind::Output(left) if version.run == OWN_RUN => {
                let state = self
                    .files
                    .states
                    .read(name.as_path(), now, None, MAX_COMPARED_BYTES);
                left.identify() == state.identify()
            }
            _ => false,
        }
    }

    pub(super) fn read_output(
        &mut self,
        used: &FileUse,
        name: RawText,
        stat: FileStat,
        neighbors: &Neighbors<'_>,
    ) {
        let ObservedFiles { writes, states, .. } = self.files;
        let read_state = || states.read(&used.path, stat, None, MAX_COMPARED_BYTES);
        let mut version = VersionKind::Shared(describe_stamp(stat));
        match stat.kind {
            FileKind::Other => return,
            FileKind::Folder => {
                writes.lock().note_entry(&name);
                if used.has_any(&[Access::List, Access::Expand]) {
                    self.read_folder(used, name.clone(), neighbors);
                }
                if !neighbors.has_children(&used.path) && self.owner != TraceOwner::Opening {
                    self.add(name.clone(), PathState::OutputFolder);
                }
            }
            // A process may prepare a cache for its pieces.
            FileKind::File
                if self.owner == TraceOwner::Opening
                    && !used.has_any(&[Access::Append])
                    && !self.is_still_written(used) =>
            {
                writes.lock().note_log(&name, used.reads_earlier);
                used.has_any(&[Access::Read])
                    .then(|| self.add(name.clone(), PathState::Read(read_state())));
                version = VersionKind::Scratch(read_state());
            }
            FileKind::File if self.owner == TraceOwner::Opening || self.is_still_written(used) => {
                writes.lock().note_log(&name, used.has_any(&[Access::Read]));
                let is_read = used.has_any(&[Access::Read]);
                self.add(
                    name.clone(),
                    if is_read {
                        PathState::Read(read_state())
                    } else {
                        PathState::Log
                    },
                );
            }
            FileKind::File => {
                let is_appended = used.has_any(&[Access::Append])
                    && !used.has_any(&[Access::Write, Access::Remove]);
                if is_appended && writes.lock().note_append(&name, self.is_fresh(used, &name)) {
                    self.found.appended.insert(name.clone());
                }
                let is_only_appended = is_appended && !used.has_any(&[Access::Read]);
                let is_log = writes
                    .lock()
                    .note_write(&name, self.piece, used.reads_earlier)
                    || is_only_appended;
                if !is_log || used.before.is_none() || used.is_overwritten() {
                    version = VersionKind::Output(read_state());
                }
                let state = match version.state() {
                    Some(state) if !is_log => PathState::Output(state),
                    _ => PathState::Log,
                };
                self.add(name.clone(), state);
            }
        }
        self.add_version(used, &name, version, Some(stat));

        if let Some(file) = self
            .found
            .written
            .last_mut()
            .filter(|file| file.path == name)
        {
            file.is_moved = neighbors
                .moved
                .get(&stat.inode)
                .is_some_and(|moved| moved.has_same_content(stat));
        }
    }

    /// Returns true if a file had nothing that the pieces of this run have appended.
    fn is_fresh(&self, used: &FileUse, name: &RawText) -> bool {
        let Some(before) = used.before.filter(|before| before.bytes > 0) else {
            return true;
        };
        let version = self.files.origins().find_earlier(name, stamp_file(before));
        version.is_some_and(|version| version.run != OWN_RUN && version.file().edited.is_empty())
    }

    /// Returns true if the writer of a file may write more: it is a daemon, or a resident process that keeps it open.
    fn is_still_written(&self, used: &FileUse) -> bool {
        let Some(mut open) = used
            .writer
            .and_then(|process| fs::read_dir(format!("/proc/{process}/fd")).ok())
        else {
            return false;
        };
        if self.owner == TraceOwner::Command {
            // A process that has ended has no open files.
            return open.next().is_some();
        }
        let real = fs::canonicalize(&used.path).ok();
        open.flatten()
            .any(|file| fs::read_link(file.path()).ok() == real)
    }
}

/// Returns true if a path that was opened for writing has changed. SQLite opens a database so even to read it.
pub(super) fn has_written(used: &FileUse, after: Option<FileStat>) -> bool {
    let may_only_read = used.has_any(&[Access::AppendOrRead]) && !used.has_any(&[Access::Write]);
    match (used.before, after) {
        // Programs create a missing list by opening it to append.
        (None, Some(after)) if may_only_read => after.bytes > 0,
        (None, None) => used.has_any(&[Access::Write, Access::Append, Access::MakeFolder]),
        (Some(before), Some(after)) if before.kind == FileKind::Folder => {
            after.kind != FileKind::Folder || before.inode != after.inode
        }
        (Some(before), Some(after)) => {
            !before.has_same_content(after)
                || (used.writer.is_some() && !used.has_any(&[Access::Read]) && !may_only_read)
        }
        _ => true,
    }
}

/// Recognizes a cache that a program has missed, has collected from many files, and has then written under a lock next to
/// it, as those of fonts are. A script that builds a table takes its lock first, if it has one.
fn is_index(used: &FileUse, neighbors: &Neighbors<'_>) -> bool {
    let path = used.path.as_os_str().as_encoded_bytes();
    used.is_sought
        && neighbors.locks.iter().any(|lock| {
            lock.order > used.order + MIN_INDEXED_PATHS
                && lock.path.as_os_str().as_encoded_bytes().starts_with(path)
        })
}

fn has_ending(path: &Path, ending: &str) -> bool {
    path.as_os_str()
        .as_encoded_bytes()
        .ends_with(ending.as_bytes())
}

pub(super) fn has_lock_name(path: &Path) -> bool {
    LOCK_ENDINGS.iter().any(|ending| has_ending(path, ending))
}

pub(super) fn is_lock(used: &FileUse, stat: FileStat) -> bool {
    let is_empty_lock =
        stat.bytes == 0 && (used.has_any(&[Access::Lock]) || has_ending(&used.path, "-wal"));
    is_empty_lock || has_lock_name(&used.path)
}
