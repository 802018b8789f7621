//! What a piece did, and where its outputs are. The names of the fields and variants are a [format](crate::stored).

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};

use crate::{
    Permissions, PieceId, RawText, SeenPath,
    format::format_seconds,
    hash_value,
    observed::{Observation, SetId},
    plan::EditionId,
    stored::is_default,
};

/// Identifies one start of a run: its time in milliseconds since 1970.
pub type Start = u64;

/// How the command of a piece ended.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// Exit code 0.
    #[default]
    Success,
    /// Another exit code.
    Exit(i32),
    /// Killed by this signal.
    Signal(i32),
    /// Stopped at this time limit.
    TimedOut(Duration),
    /// Failed for a reason that Marea found.
    Other(String),
    /// Killed because it needed more memory than its worker has, with a message that says so.
    OutOfMemory(String),
}

impl fmt::Display for Ending {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Success => write!(formatter, "done"),
            Self::Exit(code) => write!(formatter, "exit code {code}"),
            Self::Signal(number) => match name_signal(*number) {
                Some(name) => write!(formatter, "signal {number} ({name})"),
                None => write!(formatter, "signal {number}"),
            },
            Self::TimedOut(limit) => {
                write!(
                    formatter,
                    "stopped at its time limit of {}",
                    format_seconds(limit.as_secs_f64())
                )
            }
            Self::Other(reason) | Self::OutOfMemory(reason) => formatter.write_str(reason),
        }
    }
}

/// Returns the name of a common signal that has the same number on Linux and macOS.
fn name_signal(number: i32) -> Option<&'static str> {
    let names = [
        (1, "SIGHUP"),
        (2, "SIGINT"),
        (4, "SIGILL"),
        (6, "SIGABRT"),
        (8, "SIGFPE"),
        (9, "SIGKILL"),
    ];
    let more = [(11, "SIGSEGV"), (13, "SIGPIPE"), (15, "SIGTERM")];
    names
        .into_iter()
        .chain(more)
        .find(|(known, _)| *known == number)
        .map(|(_, name)| name)
}

/// File that a piece wrote to `{out}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputFile {
    /// Path below `{out}`.
    pub path: RawText,
    /// Size.
    pub bytes: u64,
    /// True if its owner may execute it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub executable: bool,
    /// Permissions; `None` in a record of format 1.
    #[serde(default)]
    pub mode: Option<u32>,
}

impl OutputFile {
    pub(crate) fn permissions(&self) -> Permissions {
        self.mode.map_or(
            Permissions::Usual {
                is_executable: self.executable,
            },
            Permissions::Exact,
        )
    }
}

/// Place of a piece among those that one command has handled. The record of the first has the outputs of all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchPlace {
    /// Hash of the ids of all these pieces.
    pub key: u64,
    /// Their number.
    pub size: u32,
    /// Position among them, from 0.
    pub position: u32,
}

/// Folder that a piece made in `{out}`, and that is empty or has other permissions than `{out}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputFolder {
    /// Path below `{out}`.
    pub path: RawText,
    /// Permissions.
    pub mode: u32,
}

/// Bytes in a bundle.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Extent {
    /// Number of the bundle.
    pub bundle: u64,
    /// Position of the first byte.
    pub offset: u64,
    /// Length.
    pub bytes: u64,
}

/// Result of a piece. Its outputs follow each other in one bundle: standard output, files, standard error.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    /// Id of the piece.
    pub id: PieceId,
    /// Edition of the run that it belongs to.
    pub edition: EditionId,
    /// True until the piece has adopted the paths that format 1 did not follow.
    #[serde(skip_serializing_if = "is_default")]
    pub is_format1: bool,
    /// For `--join`, a hash of its command and of the results that it has joined. In format 1, a hash of the input.
    #[serde(skip_serializing_if = "is_default")]
    pub stamp: u64,
    /// Paths that the command names and that exist or have changed, sorted; none if it was fully observed.
    #[serde(skip_serializing_if = "is_default")]
    pub seen: Vec<SeenPath>,
    /// Time at which the first attempt began, in microseconds since 1970; 0 on a cluster.
    #[serde(skip_serializing_if = "is_default")]
    pub began: u64,
    /// The same for the end of the last attempt.
    #[serde(skip_serializing_if = "is_default")]
    pub ended: u64,
    /// Start during which the piece ran.
    pub start: Start,
    /// End of the last attempt.
    #[serde(skip_serializing_if = "is_default")]
    pub ending: Ending,
    /// Number of attempts. The index of a journal reads a record only up to here.
    pub attempts: u32,
    /// Duration of the last attempt, in microseconds.
    pub micros: u64,
    /// CPU time of all attempts, in microseconds.
    pub cpu_micros: u64,
    /// Peak memory of its processes together, in KiB. Never less than that of the program that started it.
    pub memory_kib: u64,
    /// Standard output; only its end after a failure.
    pub stdout: Extent,
    /// Files; none after a failure.
    #[serde(skip_serializing_if = "is_default")]
    pub files: Vec<OutputFile>,
    /// Folders that the paths of the files do not describe.
    #[serde(skip_serializing_if = "is_default")]
    pub folders: Vec<OutputFolder>,
    /// Length of the kept end of standard error.
    #[serde(skip_serializing_if = "is_default")]
    pub stderr_bytes: u64,
    /// After a failure, the last lines of standard error, or else of standard output. Otherwise one of standard error.
    #[serde(skip_serializing_if = "is_default")]
    pub last_lines: Vec<String>,
    /// Exit code of a success, which `--ok-exit` has allowed if it is not 0.
    #[serde(skip_serializing_if = "is_default")]
    pub exit_code: u8,
    /// Length of the heading with which standard output begins, and which the result has only once.
    #[serde(skip_serializing_if = "is_default")]
    pub heading_bytes: u64,
    /// Hash of the names in that heading; 0 if an earlier version has stored the record.
    #[serde(skip_serializing_if = "is_default")]
    pub heading_hash: u64,
    /// True if standard output is a text whose last line has no line break.
    #[serde(skip_serializing_if = "is_default")]
    pub lacks_line_break: bool,
    /// True if standard output is no text. Only an output without a last line break is examined.
    #[serde(skip_serializing_if = "is_default")]
    pub is_binary: bool,
    /// Hash of the standard output, files and folders of a success; 0 if an earlier version has stored the record.
    #[serde(skip_serializing_if = "is_default")]
    pub content: u64,
    /// If it was seen to connect to a server, the time of its end, in milliseconds since 1970.
    #[serde(skip_serializing_if = "is_default")]
    pub connected: Option<u64>,
    /// The set with the variables that it has run with; `None` on a cluster, and before stored format 8.
    #[serde(skip_serializing_if = "is_default")]
    pub environment: Option<SetId>,
    /// Latest start at which `--keep-results` has kept it despite other variables or an edit in the working folder.
    #[serde(skip_serializing_if = "is_default")]
    pub kept_at: Start,
    /// Warnings about it, which the status repeats when it is reused.
    #[serde(skip_serializing_if = "is_default")]
    pub notes: Vec<String>,
    /// [Version](crate::PieceInput::version) of the input that the piece has read, or 0.
    #[serde(skip_serializing_if = "is_default")]
    pub input_version: u64,
    /// Its place in a batch of several pieces, which has succeeded.
    #[serde(skip_serializing_if = "is_default")]
    pub batch: Option<BatchPlace>,
    /// Memory of its worker, if the first size was too small for it.
    #[serde(skip_serializing_if = "is_default")]
    pub worker_memory: Option<String>,
    /// What its processes have done with files, if it ran on this computer and was observed.
    #[serde(skip_serializing_if = "is_default")]
    pub observed: Option<Box<Observation>>,
    /// Describes a program within a pipe that has ended with an error and a message, although the piece has succeeded.
    #[serde(skip_serializing_if = "is_default")]
    pub pipe_error: Option<String>,
    /// On a cluster, why its pod could not observe it.
    #[serde(skip_serializing_if = "is_default")]
    pub refusal: Option<String>,
    /// Number of starts at which `--keep-results` has kept it despite a change.
    #[serde(skip_serializing_if = "is_default")]
    pub kept_changes: u32,
    /// On a cluster, some files that it has left outside `{out}`, and that end with its pod.
    #[serde(skip_serializing_if = "is_default")]
    pub stray_files: Vec<RawText>,
    /// On a cluster, some paths below the working folder that it has looked for in vain.
    #[serde(skip_serializing_if = "is_default")]
    pub sought_files: Vec<RawText>,
}

impl Record {
    /// Returns true if the outputs count.
    pub fn is_success(&self) -> bool {
        self.ending == Ending::Success
    }

    /// Returns true if all its work was observed, so that the paths that its command names do not matter.
    pub fn is_fully_observed(&self) -> bool {
        self.observed
            .as_ref()
            .is_some_and(|observed| observed.blind_spot.is_none())
    }

    /// Returns the time at which it was computed, in milliseconds since 1970; on a cluster, that of its start.
    pub fn find_computed(&self) -> u64 {
        self.start.max(self.ended / 1_000)
    }

    /// Returns values that change whenever its result does.
    pub fn identify_result(&self) -> (PieceId, u64) {
        match self.content {
            // A piece counts once per start.
            0 => (self.id, self.start),
            content => (
                self.id,
                hash_value(&(content, self.heading_bytes, self.heading_hash)),
            ),
        }
    }

    /// Returns true if the first piece of its batch has the outputs.
    pub fn follows_in_batch(&self) -> bool {
        self.batch.is_some_and(|place| place.position > 0)
    }

    /// Turns a success into a failure, for a reason that was found afterwards. The log stays, unless files precede it.
    pub fn revoke(&mut self, reason: String) {
        if self.is_success() {
            self.ending = Ending::Other(reason);
            self.stderr_bytes = if self.files.is_empty() {
                self.stderr_bytes
            } else {
                0
            };
            self.files.clear();
            self.folders.clear();
        }
    }

    /// Returns the files with their places.
    pub fn list_files(&self) -> impl Iterator<Item = (&OutputFile, Extent)> {
        self.files.iter().scan(self.stdout, |last, file| {
            *last = Extent {
                offset: last.offset.saturating_add(last.bytes),
                bytes: file.bytes,
                ..*last
            };
            Some((file, *last))
        })
    }

    /// Returns the place of standard error.
    pub fn stderr(&self) -> Extent {
        let last = self
            .list_files()
            .last()
            .map_or(self.stdout, |(_, extent)| extent);
        Extent {
            offset: last.offset.saturating_add(last.bytes),
            bytes: self.stderr_bytes,
            ..last
        }
    }

    /// Returns a remark if this successful command of `--split` has written to standard error. Its list may be short.
    pub fn describe_split_errors(&self) -> Option<String> {
        let line = self
            .last_lines
            .last()
            .map(|line| format!("--split wrote to standard error: {line}"));
        let error = self
            .pipe_error
            .as_ref()
            .map(|error| format!("warning: in the command of --split, {error}"));
        line.map(|line| {
            error
                .into_iter()
                .chain([line])
                .collect::<Vec<_>>()
                .join("; ")
        })
    }

    /// Returns the size of all outputs.
    pub fn count_bytes(&self) -> u64 {
        self.stderr().offset.saturating_add(self.stderr_bytes) - self.stdout.offset
    }
}
