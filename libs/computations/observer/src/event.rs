//! What the tracer reports, call by call. Both sides are the same program, so this is no stored format.

use std::{
    fs::{self, Metadata},
    os::unix::fs::MetadataExt as _,
    path::Path,
};

use serde::{Deserialize, Serialize};

/// End of the name of a lock. Some programs write the new content of a file into its lock, and then rename that.
pub const LOCK_ENDING: &[u8] = b".lock";

/// What a process does with a path. The call may fail afterwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Access {
    /// Asks whether it exists.
    Probe,
    /// Asks whether it may be executed.
    ProbeRun,
    /// Reads its size and times.
    Stat,
    /// Reads where it points to, because it is a symbolic link.
    ReadLink,
    /// Opens it for reading.
    Read,
    /// Executes it.
    Run,
    /// Lists the folder.
    List,
    /// Lists the folder in the first program of the command, or in a copy of it, as a shell does for a pattern.
    Expand,
    /// Lists the folder to import modules of Python from it.
    Search,
    /// Opens, creates or replaces it for writing.
    Write,
    /// Opens it for writing, and empties it. That is a [`Access::Write`], too.
    Truncate,
    /// Renames another file to it. That is a [`Access::Write`], too.
    Replace,
    /// Opens it for appending.
    Append,
    /// Opens it for appending and reading. That is an [`Access::Append`], too.
    AppendOrRead,
    /// Creates it as a folder.
    MakeFolder,
    /// Removes it, or moves it away.
    Remove,
    /// Locks it with `flock`.
    Lock,
}

impl Access {
    /// Returns the general access of which this one is a case, or this one itself.
    pub(crate) fn generalize(self) -> Self {
        match self {
            Self::Truncate | Self::Replace => Self::Write,
            Self::AppendOrRead => Self::Append,
            other => other,
        }
    }

    /// Returns true if the process may change the content afterwards.
    pub(crate) fn opens_for_writing(self) -> bool {
        matches!(self.generalize(), Self::Write | Self::Append)
    }
}

/// Type of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileKind {
    /// A regular file.
    File,
    /// A folder.
    Folder,
    /// A pipe, a socket or a device.
    Other,
}

/// The attributes of a file that a write changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileStat {
    /// Its type.
    pub kind: FileKind,
    /// Number of its inode.
    pub inode: u64,
    /// Size.
    pub bytes: u64,
    /// Time of the last write, in seconds and nanoseconds.
    pub modified: (i64, i64),
    /// The same for the last change of content or attributes.
    pub changed: (i64, i64),
}

impl From<&Metadata> for FileStat {
    fn from(about: &Metadata) -> Self {
        let kind = match about {
            _ if about.is_file() => FileKind::File,
            _ if about.is_dir() => FileKind::Folder,
            _ => FileKind::Other,
        };
        Self {
            kind,
            inode: about.ino(),
            bytes: about.len(),
            modified: (about.mtime(), about.mtime_nsec()),
            changed: (about.ctime(), about.ctime_nsec()),
        }
    }
}

impl FileStat {
    /// Returns true if nothing has written or replaced the file between the two states.
    pub fn has_same_content(self, other: Self) -> bool {
        Self {
            changed: other.changed,
            ..self
        } == other
    }
}

/// An entry of a listed folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderEntry {
    /// Its name.
    pub name: Vec<u8>,
    /// True for a regular file, and false for a folder, a link or anything else.
    pub is_file: bool,
}

impl FolderEntry {
    /// Returns the entries of a folder, as far as it can be read.
    pub fn list(folder: &Path) -> Vec<Self> {
        fs::read_dir(folder)
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| Self {
                name: entry.file_name().into_encoded_bytes(),
                is_file: entry.file_type().is_ok_and(|kind| kind.is_file()),
            })
            .collect()
    }
}

/// The pipes of a process, by their inodes.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct ProcessPipes {
    /// The one that it has made its standard input.
    pub input: Option<u64>,
    /// The one that it has made its standard output.
    pub output: Option<u64>,
    /// The standard output that it has from a shell.
    pub shell_output: Option<u64>,
}

/// One report. Paths are absolute, and have no `.` or double slash.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Event<'e> {
    /// A process is about to use a path, which is in this state.
    Access {
        access: Access,
        path: &'e [u8],
        is_relative: bool,
        process: i32,
        state: Option<FileStat>,
    },
    /// No process has this written file open any more.
    Closed { path: &'e [u8], state: FileStat },
    /// Such a file is about to be written again.
    Reopened(&'e [u8]),
    /// A folder is about to be renamed.
    Move { from: &'e [u8], to: &'e [u8] },
    /// A folder is listed, unless a [`Event::Withdrawal`] follows.
    DoubtfulListing(&'e [u8]),
    /// That listing was a search for a module.
    Withdrawal(&'e [u8]),
    /// The entries of a folder before its first listing.
    Entries {
        folder: &'e [u8],
        entries: Vec<FolderEntry>,
    },
    /// The tracer has forgotten which folders it has reported.
    ForgottenEntries,
    /// A process reads from this pipe.
    PipeReader(u64),
    /// A process writes to this pipe.
    PipeWriter(u64),
    /// A process that may be within a pipe has failed, by a signal or with an exit code.
    Failure {
        program: &'e [u8],
        pipes: ProcessPipes,
        signal: Option<i32>,
        code: i32,
        message: &'e [u8],
    },
    /// A process connects to a server. Has the port if that is one of this computer.
    Connection { local_port: Option<u16> },
    /// A process binds a socket to this port.
    OwnPort(u16),
    /// Some of the work is not seen, for this reason.
    BlindSpot(&'e str),
    /// The processes were killed, because they would not work while they are observed.
    Obstacle(&'e str),
}
