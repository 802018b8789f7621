//! Tracks which files the pieces write and read, to recognize logs and changes between two pieces.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::Range,
    path::Path,
};

use pieces::{
    Fingerprint, PieceId, RawText, Start,
    observed::{ObservedPath, PathState},
};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::refreshes::Refreshes;

/// Maximum number of changed files among which one is chosen for the note.
const MAX_NOTED_PATHS: usize = 100;

/// What a run remembers about the files that its pieces write. Numbers are hashes of paths.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct WriteMemory {
    /// The files that several pieces write, with the state in which the pieces have left them; `None` during a start.
    logs: BTreeMap<RawText, Option<Fingerprint>>,
    /// Those of them that the pieces have read first.
    read_logs: BTreeSet<RawText>,
    /// Those of them that somebody else has changed since reused pieces ran.
    edited_logs: BTreeSet<RawText>,
    /// The inputs that the programs of the pieces refresh.
    refreshes: Refreshes,
    /// Files that pieces have written into caches, and temporary files that other pieces have seen.
    scratch: BTreeSet<u64>,
    /// True if any piece has listed a folder.
    has_listings: bool,
    /// If so, the latest start in which each file was written.
    written: BTreeMap<u64, Start>,
    /// When the starts ran that were killed since the last complete one, in microseconds since 1970. The origins of the
    /// files of their last pieces are lost.
    killed: Vec<Range<u64>>,
}

/// What the pieces of this start, reused ones included, do with a path.
#[derive(Default)]
struct PathUsers {
    /// Number of the id of the first piece that writes it.
    writer: Option<u64>,
    has_many_writers: bool,
    /// True if that piece has read it first.
    was_input: bool,
    has_reader: bool,
    is_used_by_reused: bool,
    /// True if a reused piece has read it without writing it.
    has_reused_reader: bool,
    /// True if it is written now, and still exists afterwards.
    is_written: bool,
    is_temporary: bool,
    /// True if a piece has found it without the lines of earlier starts.
    is_fresh: bool,
    /// The content that its first reader has seen.
    content: Option<(u64, u64)>,
}

pub(super) struct Writes {
    memory: WriteMemory,
    users: HashMap<u64, PathUsers>,
    /// Files that have changed during this start, after a piece had opened them.
    changed: BTreeSet<RawText>,
}

fn identify(path: &RawText) -> u64 {
    xxh3_64(&path.0)
}

impl Writes {
    pub fn new(memory: WriteMemory) -> Self {
        Self {
            memory,
            users: HashMap::new(),
            changed: BTreeSet::new(),
        }
    }

    pub fn has_listings(&self) -> bool {
        self.memory.has_listings
    }

    /// Returns the state in which the pieces have left a log. The outer `None` stands for any other file.
    pub fn find_log(&self, path: &RawText) -> Option<Option<Fingerprint>> {
        self.memory.logs.get(path).copied()
    }

    /// Notes the logs that their writers also read, and that somebody else has changed.
    pub fn note_edited_logs(&mut self, read: impl Fn(&Path) -> Option<Fingerprint>) {
        let memory = &mut self.memory;
        for path in &memory.read_logs {
            let left = memory
                .logs
                .get(path)
                .copied()
                .flatten()
                .filter(|left| *left != Fingerprint::default());
            if left.is_some_and(|left| {
                read(path.as_path()).is_some_and(|now| left.identify() != now.identify())
            }) {
                memory.edited_logs.insert(path.clone());
            }
        }
    }

    /// Lets the reused results count despite these edits, also at later starts.
    pub fn accept_edited_logs(&mut self) {
        for path in std::mem::take(&mut self.memory.edited_logs) {
            self.memory.logs.insert(path, None);
        }
    }

    pub fn refreshes(&mut self) -> &mut Refreshes {
        &mut self.memory.refreshes
    }

    pub fn is_read_by_writers(&self, log: &RawText) -> bool {
        self.memory.read_logs.contains(log)
    }

    pub fn note_listings(&mut self) {
        self.memory.has_listings = true;
    }

    pub fn note_killed(&mut self, period: Range<u64>) {
        self.memory.killed.push(period);
    }

    pub fn list_killed(&self) -> Vec<Range<u64>> {
        self.memory.killed.clone()
    }

    /// Notes that a piece has appended to a file. Returns true if that has the lines of earlier starts.
    pub fn note_append(&mut self, path: &RawText, is_fresh: bool) -> bool {
        let users = self.users.entry(identify(path)).or_default();
        users.is_fresh |= is_fresh;
        !users.is_fresh
    }

    pub fn is_written_by_join(&self, path: &RawText) -> bool {
        let users = self.users.get(&identify(path));
        users.is_some_and(|users| users.writer == Some(PieceId::JOIN.to_number()))
    }

    pub fn is_scratch(&self, path: &RawText) -> bool {
        self.memory.scratch.contains(&identify(path))
    }

    /// Returns true if a piece has written an entry of a folder, in this start or a later one.
    pub fn is_written_since(&self, path: &RawText, start: Start) -> bool {
        self.is_scratch(path)
            || self
                .memory
                .written
                .get(&identify(path))
                .is_some_and(|written| *written >= start)
    }

    fn add_writer(&mut self, path: &RawText, piece: PieceId) -> &mut PathUsers {
        let users = self.users.entry(identify(path)).or_default();
        users.has_many_writers |=
            *users.writer.get_or_insert(piece.to_number()) != piece.to_number();
        users
    }

    /// Notes that a piece has written a file, which was an input before if `was_read`. Returns true if it is a log.
    pub fn note_write(&mut self, path: &RawText, piece: PieceId, was_read: bool) -> bool {
        let users = self.add_writer(path, piece);
        let is_first = !std::mem::replace(&mut users.is_written, true);
        let is_log = users.has_many_writers;
        users.was_input |= is_first && was_read;
        let was_input = users.was_input;
        if is_log {
            self.note_log(path, was_input);
        }
        is_log
    }

    /// Notes that a file is a log, although no second piece may have been seen to write it.
    pub fn note_log(&mut self, path: &RawText, was_read: bool) {
        let users = self.users.entry(identify(path)).or_default();
        users.has_many_writers = true;
        users.is_written = true;
        self.memory.logs.insert(path.clone(), None);
        if was_read {
            self.memory.read_logs.insert(path.clone());
        }
    }

    /// Notes a folder that a piece has created, or a file that Marea will save.
    pub fn note_entry(&mut self, path: &RawText) {
        self.users.entry(identify(path)).or_default().is_written = true;
    }

    /// Notes a file in a cache or a temporary one.
    pub fn note_scratch(&mut self, path: &RawText, exists: bool, is_cache: bool) {
        let users = self.users.entry(identify(path)).or_default();
        users.is_temporary = true;
        users.is_written |= exists;
        self.memory
            .scratch
            .extend((exists && is_cache).then(|| identify(path)));
    }

    /// Notes an entry of a folder that a piece has listed.
    pub fn note_listed(&mut self, path: &RawText) {
        self.users.entry(identify(path)).or_default().has_reader = true;
    }

    /// Notes a path of a piece that has run.
    pub fn note_path(&mut self, ObservedPath(path, state): &ObservedPath) {
        self.memory.has_listings |= state.find_names().is_some();
        let users = self.users.entry(identify(path)).or_default();
        users.has_reader |= !state.is_write();
        let content = match state {
            PathState::Read(state) | PathState::Output(state) => Some(state.identify()),
            _ => None,
        };
        let differs = content.is_some() && users.content.is_some() && users.content != content;
        if !state.is_write() {
            users.content = users.content.or(content);
        }
        if (differs || *state == PathState::Disturbed) && self.changed.len() < MAX_NOTED_PATHS {
            self.changed.insert(path.clone());
        }
    }

    /// Notes a path of a reused piece.
    pub fn note_reused(&mut self, ObservedPath(path, state): &ObservedPath, piece: PieceId) {
        if state.is_write() {
            self.add_writer(path, piece);
        }
        let users = self.users.entry(identify(path)).or_default();
        users.is_used_by_reused = true;
        if let PathState::Read(state) = state {
            users.content.get_or_insert(state.identify());
            users.has_reused_reader |= !self.memory.read_logs.contains(path);
        }
    }

    /// Returns what later starts must know. With `is_complete`, every piece of the list has been noted.
    pub fn settle(
        &mut self,
        start: Start,
        is_complete: bool,
        read: impl Fn(&Path) -> Option<Fingerprint>,
    ) -> WriteMemory {
        let Self { memory, users, .. } = self;
        memory.logs.retain(|path, state| {
            let Some(users) = users.get(&identify(path)) else {
                return true;
            };
            if users.is_written && users.has_reused_reader {
                // The content that they read is gone, so the state of the pieces must not excuse them.
                *state = Some(Fingerprint::default());
            } else if users.is_written || state.is_none() {
                *state = Some(read(path.as_path()).unwrap_or_default());
            } else if users.has_reader
                && is_complete
                && read(path.as_path()).map(Fingerprint::identify)
                    != state.map(Fingerprint::identify)
            {
                // Its readers have run again for somebody else's change, so the state of the pieces excuses nothing.
                *state = Some(Fingerprint::default());
            }
            users.has_many_writers || users.is_used_by_reused || !is_complete
        });
        memory.refreshes.settle();
        memory.killed.retain(|_| !is_complete);
        memory
            .read_logs
            .retain(|path| memory.logs.contains_key(path));
        memory.edited_logs.retain(|path| {
            let is_reused = users
                .get(&identify(path))
                .is_some_and(|users| users.is_used_by_reused);
            memory.read_logs.contains(path) && (is_reused || !is_complete)
        });

        for (path, users) in users.iter() {
            if users.is_temporary && (users.has_reader || users.is_used_by_reused) {
                memory.scratch.insert(*path);
            } else if users.is_written && memory.has_listings {
                memory.written.insert(*path, start);
            }
        }
        memory.clone()
    }

    /// Returns the files that have changed during this start, after a piece had read them.
    pub fn list_changed(&self) -> Vec<RawText> {
        let changed = self.changed.iter().filter(|path| {
            let is_temporary = self
                .users
                .get(&identify(path))
                .is_some_and(|users| users.is_temporary);
            self.find_log(path).is_none() && !is_temporary && !self.memory.refreshes.contains(path)
        });
        let outdated = self.memory.logs.keys().filter(|path| {
            self.users
                .get(&identify(path))
                .is_some_and(|users| users.is_written && users.has_reused_reader)
        });
        changed.chain(outdated).cloned().collect()
    }

    /// Returns the logs that somebody else has changed since reused pieces have read them.
    pub fn list_edited_logs(&self) -> Vec<RawText> {
        self.memory
            .edited_logs
            .iter()
            .filter(|path| {
                self.users
                    .get(&identify(path))
                    .is_some_and(|users| users.is_used_by_reused)
            })
            .cloned()
            .collect()
    }
}
