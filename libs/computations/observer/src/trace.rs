//! Folds the events of a command into one entry per path.

#[cfg(test)]
mod tests;

use std::{
    collections::{HashMap, HashSet},
    ffi::OsStr,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use crate::event::{Access, Event, FileStat, FolderEntry, LOCK_ENDING, ProcessPipes};

/// Everything that processes have done with one path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileUse {
    /// Absolute path. It contains `..` only after a folder that does not exist.
    pub path: PathBuf,
    /// True if a process has named it by a path that begins with `..`.
    pub is_relative: bool,
    /// Its state before the first access.
    pub before: Option<FileStat>,
    /// Its state before the first access that found it.
    pub found: Option<FileStat>,
    /// The last process that has opened it for writing.
    pub writer: Option<i32>,
    /// The first process that has read its size and times.
    pub inspector: Option<i32>,
    /// The first process that has opened it for reading.
    pub reader: Option<i32>,
    /// For a name that ends with `.lock`, its state when it was last read or renamed.
    pub last_read: Option<Box<FileStat>>,
    /// Its state when another file was first renamed to it.
    pub replaced: Option<Box<FileStat>>,
    /// True if a process has read the file before any has emptied, replaced or removed it.
    pub reads_earlier: bool,
    /// True if the first access has looked for it in vain.
    pub is_sought: bool,
    /// Rises with the time of the first access.
    pub order: u32,
    /// If it was written and then closed: the `order` from which on paths were used only afterwards, and its state then.
    pub closed: Option<(u32, FileStat)>,
    accesses: u32,
}

impl FileUse {
    /// Describes one access.
    pub fn new(path: PathBuf, access: Access, state: Option<FileStat>) -> Self {
        let is_read_lock =
            access == Access::Read && path.as_os_str().as_bytes().ends_with(LOCK_ENDING);
        Self {
            last_read: if is_read_lock {
                state.map(Box::new)
            } else {
                None
            },
            replaced: if access == Access::Replace {
                state.map(Box::new)
            } else {
                None
            },
            path,
            is_relative: false,
            before: state,
            found: state,
            writer: None,
            inspector: None,
            reader: None,
            reads_earlier: state.is_some() && matches!(access, Access::Read | Access::Run),
            is_sought: state.is_none()
                && matches!(access, Access::Probe | Access::Stat | Access::Read),
            order: 0,
            closed: None,
            accesses: 1 << access as u32 | 1 << access.generalize() as u32,
        }
    }

    /// Returns true if any of these accesses has happened.
    pub fn has_any(&self, accesses: &[Access]) -> bool {
        accesses
            .iter()
            .any(|access| self.accesses & 1 << *access as u32 != 0)
    }

    /// Returns true if the file was emptied, replaced or removed, so that nothing of its earlier content is left.
    pub fn is_overwritten(&self) -> bool {
        self.has_any(&[Access::Truncate, Access::Replace, Access::Remove])
    }

    /// Returns true if no other access has happened.
    pub fn has_only(&self, access: Access) -> bool {
        self.accesses == 1 << access as u32
    }

    fn merge(&mut self, later: &Self) {
        let has_earlier = self.before.is_some() && !self.is_overwritten();
        self.reads_earlier |= later.reads_earlier && has_earlier;
        self.closed = if later.writer.is_some() {
            later.closed
        } else {
            self.closed
        };
        self.accesses |= later.accesses;
        self.is_relative |= later.is_relative;
        self.found = self.found.or(later.found);
        self.writer = later.writer.or(self.writer);
        self.inspector = self.inspector.or(later.inspector);
        self.reader = self.reader.or(later.reader);
        self.last_read = later.last_read.clone().or(self.last_read.take());
        self.replaced = self.replaced.take().or_else(|| later.replaced.clone());
    }
}

/// A program within a pipe that has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PipeFailure {
    /// File name of the program.
    pub program: Vec<u8>,
    /// The signal that has killed it or a child that it waited for. Never SIGPIPE, or one from another of the processes.
    pub signal: Option<i32>,
    /// Its exit code. Without a signal, it has also written to standard error.
    pub code: i32,
    /// The end of that output; empty if a shell wrote it.
    pub message: Vec<u8>,
}

/// What the processes of a command have done.
#[derive(Debug, Default)]
pub struct Trace {
    /// The paths in the order of their first use, without those in `/dev`, `/proc` and `/sys`.
    pub files: Vec<FileUse>,
    /// The entries of each listed folder. A tracer reports them only before its first listing of that folder.
    pub folders: Vec<(PathBuf, Vec<FolderEntry>)>,
    /// True if the tracer will report the entries of earlier folders again.
    pub has_forgotten_folders: bool,
    /// True if one process has written into a pipe, and another has read from it.
    pub has_pipes: bool,
    /// The programs within pipes that have failed.
    pub pipe_failures: Vec<PipeFailure>,
    /// True if a process has tried to connect to a server that the command has not started.
    pub has_connected: bool,
    /// Why some of the work was not seen, such as ``it asks `docker` ``.
    pub blind_spot: Option<String>,
    /// Why the processes were killed: they would not work while they are observed.
    pub obstacle: Option<String>,
}

/// A trace whose events are still being read.
#[derive(Default)]
struct TraceBuilder {
    trace: Trace,
    /// Position of each path in the trace, by the bytes of the path.
    positions: HashMap<Vec<u8>, usize>,
    /// Number of listings of each folder that may have been real ones.
    doubts: HashMap<PathBuf, i32>,
    pipe_readers: HashSet<u64>,
    pipe_writers: HashSet<u64>,
    failures: Vec<(ProcessPipes, PipeFailure)>,
    /// The ports of this computer to which processes have connected, and those that they have bound.
    local_ports: HashSet<u16>,
    own_ports: HashSet<u16>,
}

impl Trace {
    /// Adds a later attempt of the same command. Only the pipes of that one count.
    pub fn extend(&mut self, later: Self) {
        if self.files.is_empty() {
            self.files = later.files;
        } else {
            let mut builder = TraceBuilder::default();
            let offset = self
                .files
                .iter()
                .map(|used| used.order + 1)
                .max()
                .unwrap_or_default();
            self.files
                .drain(..)
                .chain(later.files.into_iter().map(|used| FileUse {
                    order: used.order + offset,
                    closed: used.closed.map(|(order, state)| (order + offset, state)),
                    ..used
                }))
                .for_each(|used| builder.add_use(used));
            self.files = builder.trace.files;
        }

        self.folders.extend(later.folders);
        self.has_forgotten_folders |= later.has_forgotten_folders;
        self.has_pipes |= later.has_pipes;
        self.has_connected |= later.has_connected;
        self.pipe_failures = later.pipe_failures;
        self.blind_spot = self.blind_spot.take().or(later.blind_spot);
        self.obstacle = self.obstacle.take().or(later.obstacle);
    }

    /// Reads encoded events. Also returns the length of those that are complete.
    pub(crate) fn decode(bytes: &[u8]) -> (Self, usize) {
        let mut builder = TraceBuilder::default();
        let mut rest = bytes;
        while let Ok((event, after)) = postcard::take_from_bytes(rest) {
            builder.add_event(event);
            rest = after;
        }
        (builder.finish(), bytes.len() - rest.len())
    }
}

impl TraceBuilder {
    fn add_event(&mut self, event: Event<'_>) {
        match event {
            Event::Access {
                access,
                path,
                is_relative,
                process,
                state,
            } => {
                self.add_use(FileUse {
                    is_relative,
                    writer: access.opens_for_writing().then_some(process),
                    inspector: (access == Access::Stat).then_some(process),
                    reader: (access == Access::Read).then_some(process),
                    order: self.trace.files.len() as u32,
                    ..FileUse::new(to_path(path), access, state)
                });
            }
            Event::Closed { path, state } => {
                self.set_closed(path, Some((self.trace.files.len() as u32, state)))
            }
            Event::Reopened(path) => self.set_closed(path, None),
            Event::Move { from, to } => self.move_folder(&to_path(from), &to_path(to)),
            Event::DoubtfulListing(folder) => *self.doubts.entry(to_path(folder)).or_default() += 1,
            Event::Withdrawal(folder) => *self.doubts.entry(to_path(folder)).or_default() -= 1,
            Event::Entries { folder, entries } => {
                self.trace.folders.push((to_path(folder), entries))
            }
            Event::ForgottenEntries => self.trace.has_forgotten_folders = true,
            Event::PipeReader(pipe) => _ = self.pipe_readers.insert(pipe),
            Event::PipeWriter(pipe) => _ = self.pipe_writers.insert(pipe),
            Event::Failure {
                program,
                pipes,
                signal,
                code,
                message,
            } => {
                self.failures.push((
                    pipes,
                    PipeFailure {
                        program: program.into(),
                        signal,
                        code,
                        message: message.into(),
                    },
                ));
            }
            Event::Connection {
                local_port: Some(port),
            } => _ = self.local_ports.insert(port),
            Event::Connection { local_port: None } => self.trace.has_connected = true,
            Event::OwnPort(port) => _ = self.own_ports.insert(port),
            Event::BlindSpot(reason) => {
                _ = self
                    .trace
                    .blind_spot
                    .get_or_insert_with(|| reason.to_owned())
            }
            Event::Obstacle(reason) => {
                _ = self.trace.obstacle.get_or_insert_with(|| reason.to_owned())
            }
        }
    }

    fn add_use(&mut self, used: FileUse) {
        match self.positions.get(used.path.as_os_str().as_bytes()) {
            Some(position) => self.trace.files[*position].merge(&used),
            None => {
                self.positions.insert(
                    used.path.as_os_str().as_bytes().to_vec(),
                    self.trace.files.len(),
                );
                self.trace.files.push(used);
            }
        }
    }

    fn set_closed(&mut self, path: &[u8], closed: Option<(u32, FileStat)>) {
        if let Some(position) = self.positions.get(path) {
            self.trace.files[*position].closed = closed;
        }
    }

    /// Gives the files that were written into a folder their new paths, too.
    fn move_folder(&mut self, from: &Path, to: &Path) {
        let written = self.trace.files.iter().filter(|used| used.writer.is_some());
        let moved: Vec<FileUse> = written
            .filter_map(|used| {
                let below = used
                    .path
                    .strip_prefix(from)
                    .ok()
                    .filter(|below| !below.is_empty())?;
                Some(FileUse {
                    path: to.join(below),
                    before: None,
                    reads_earlier: false,
                    ..used.clone()
                })
            })
            .collect();
        moved.into_iter().for_each(|used| self.add_use(used));
    }

    fn finish(mut self) -> Trace {
        for (folder, _) in std::mem::take(&mut self.doubts)
            .into_iter()
            .filter(|(_, count)| *count > 0)
        {
            self.add_use(FileUse::new(folder, Access::List, None));
        }

        self.trace.has_connected |= !self.local_ports.is_subset(&self.own_ports);
        self.trace.has_pipes = !self.pipe_readers.is_disjoint(&self.pipe_writers);

        let is_read =
            |pipe: Option<u64>| pipe.is_some_and(|pipe| self.pipe_readers.contains(&pipe));
        self.trace.pipe_failures = self
            .failures
            .into_iter()
            // The shell sees the exit code of the last program, and a script may expect errors of its own commands.
            .filter(|(pipes, failure)| {
                let has_written_input = pipes
                    .input
                    .is_some_and(|pipe| self.pipe_writers.contains(&pipe));
                is_read(pipes.output)
                    || (failure.signal.is_some()
                        && (is_read(pipes.shell_output) || has_written_input))
            })
            .map(|(_, failure)| failure)
            .collect();
        self.trace
    }
}

fn to_path(bytes: &[u8]) -> PathBuf {
    OsStr::from_bytes(bytes).into()
}
