//! Appends events to the file in memory that the caller reads. That never blocks, and wakes nobody.

use std::{
    collections::HashSet,
    fs::File,
    io::{self, Seek as _},
    os::{fd::AsFd as _, unix::fs::FileExt as _},
};

use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::event::{Access, Event, LOCK_ENDING};

/// Most bytes that the caller has not read yet. That is about a million paths.
const MAX_UNREAD_BYTES: u64 = 128 << 20;
/// From this many bytes after the last known position on, each event looks at the position.
const MAX_UNCHECKED_BYTES: u64 = 8 << 20;

pub(super) struct EventWriter {
    /// Its position is shared with the caller, who moves it by reading.
    file: File,
    length: u64,
    /// The position when `reported` was last emptied.
    position: u64,
    /// Hashes of the accesses among the unread events.
    reported: HashSet<u64>,
    is_full: bool,
    buffer: Vec<u8>,
}

impl EventWriter {
    /// Opens the file, which is standard output.
    pub fn open() -> io::Result<Self> {
        let file = io::stdout().as_fd().try_clone_to_owned()?.into();
        Ok(Self {
            file,
            length: 0,
            position: 0,
            reported: HashSet::new(),
            is_full: false,
            buffer: vec![],
        })
    }

    /// Writes an event, unless it repeats an access that the caller has not read yet.
    pub fn write(&mut self, event: &Event<'_>) {
        let key = match event {
            Event::Access {
                access: Access::Read,
                path,
                state: Some(state),
                ..
            } if path.ends_with(LOCK_ENDING) => Some(xxh3_64_with_seed(
                path,
                state.inode ^ (state.modified.1 as u64) << 32,
            )),
            Event::Access {
                access,
                path,
                state,
                ..
            } => Some(xxh3_64_with_seed(
                path,
                (*access as u64) << 1 | u64::from(state.is_some()),
            )),
            Event::BlindSpot(_) => Some(0),
            _ => None,
        };

        // A new event needs no look at the position, unless memory may have to be freed.
        let is_repeated = key.is_some_and(|key| self.reported.contains(&key));
        if is_repeated || self.length - self.position > MAX_UNCHECKED_BYTES {
            let position = self.file.stream_position().unwrap_or_default();
            if std::mem::replace(&mut self.position, position) != position {
                self.reported.clear();
                self.is_full = false;
            }
        }

        if self.length.saturating_sub(self.position) > MAX_UNREAD_BYTES
            && !matches!(event, Event::Obstacle(_))
        {
            if !std::mem::replace(&mut self.is_full, true) {
                self.append(&Event::BlindSpot("it uses more than a million paths"));
            }
            return;
        }

        if key.is_none_or(|key| self.reported.insert(key)) {
            self.append(event);
        }
    }

    fn append(&mut self, event: &Event<'_>) {
        self.buffer.clear();
        postcard::to_extend(event, &mut self.buffer).expect("a Vec takes all that is written");
        // A missing event could cause a wrong result. Without the tracer, the caller runs the command again unobserved.
        self.file
            .write_all_at(&self.buffer, self.length)
            .expect("the events fit into memory");
        self.length += self.buffer.len() as u64;
    }
}
