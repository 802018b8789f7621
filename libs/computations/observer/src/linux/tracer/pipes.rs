//! Follows which processes are within a pipe, and whether they fail.

use std::{
    fs,
    os::unix::fs::{FileTypeExt as _, MetadataExt as _},
};

use rustix::process::{Pid, getpgid};

use super::{events::EventWriter, ptrace::Tracee};
use crate::event::{Event, ProcessPipes};

/// Kept end of what a process writes to standard error.
const MESSAGE_BYTES: usize = 1_024;
/// Programs whose children write into their pipe as commands of their own.
const SHELLS: [&str; 7] = ["sh", "dash", "bash", "zsh", "ksh", "mksh", "busybox"];

/// Whether a process stops at its writes to standard error.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Printing {
    #[default]
    Unseen,
    Seen,
    /// It cannot install the filter for that, so any error of it may have a message.
    Hidden,
}

/// The part of a process in pipes.
#[derive(Default)]
pub(super) struct PipeState {
    pub printing: Printing,
    pipes: ProcessPipes,
    /// The pipes that are its standard input and output from its parent.
    inherited: [Option<u64>; 2],
    /// The end of its standard error, if it has written any; empty if the text is unknown.
    message: Option<Vec<u8>>,
    /// One bit for each signal that another process of the command has sent it.
    expected_signals: u64,
    /// True if it has written to a pipe without a reader. Programs that ignore SIGPIPE then end with an error.
    has_lost_reader: bool,
    /// The signal that has killed its latest child.
    child_signal: Option<i32>,
}

/// Returns the inode of an open file of a process, if that is a pipe.
pub(super) fn identify_pipe(tracee: Tracee, file: i32) -> Option<u64> {
    let about = fs::metadata(format!("/proc/{}/fd/{file}", tracee.0)).ok()?;
    about.file_type().is_fifo().then(|| about.ino())
}

impl PipeState {
    /// Returns the state of a new child of `parent`.
    pub fn inherit(&self, parent: Tracee) -> Self {
        let mut shell_output = self.pipes.output.or(self.pipes.shell_output);
        if shell_output.is_some() && !is_shell(parent) {
            shell_output = None;
        }
        let inherited = [
            self.pipes.input.or(self.inherited[0]),
            self.pipes.output.or(self.inherited[1]),
        ];
        Self {
            pipes: ProcessPipes {
                shell_output,
                ..ProcessPipes::default()
            },
            inherited,
            printing: self.printing,
            ..Self::default()
        }
    }

    /// Notes that standard input or output is about to be replaced.
    pub fn note_duplicate(
        &mut self,
        tracee: Tracee,
        [from, to, ..]: [u64; 4],
        events: &mut EventWriter,
    ) {
        let is_output = to as i32 == 1;
        if is_output && from as i32 == 2 {
            // A shell does this for `echo … >&2`.
            self.message.get_or_insert_default();
            return;
        }

        // A shell also restores its own streams after a redirection.
        let inherited = self.inherited[usize::from(is_output)];
        let Some(pipe) = identify_pipe(tracee, from as i32).filter(|pipe| Some(*pipe) != inherited)
        else {
            return;
        };

        if is_output {
            self.pipes.output.get_or_insert(pipe);
            events.write(&Event::PipeWriter(pipe));
        } else {
            self.pipes.input.get_or_insert(pipe);
            events.write(&Event::PipeReader(pipe));
        }
    }

    /// Returns true if its standard output is a pipe that the command has made.
    pub fn is_in_pipe(&self) -> bool {
        self.pipes.output.or(self.inherited[1]).is_some()
    }

    /// Notes a write to standard error.
    pub fn note_message(
        &mut self,
        tracee: Tracee,
        [_, address, count, _]: [u64; 4],
        is_vector: bool,
    ) {
        /// Size of an `iovec`, and the most of them that are read.
        const VECTOR_BYTES: u64 = 16;
        const MAX_VECTORS: u64 = 8;

        // Whoever redirects to `/dev/null` expects errors.
        if !self.is_in_pipe() || (self.message.is_none() && discards_errors(tracee)) {
            return;
        }

        let parts = if is_vector {
            (0..count.min(MAX_VECTORS))
                .filter_map(|number| {
                    let at = address.wrapping_add(number * VECTOR_BYTES);
                    tracee
                        .read_number(at)
                        .ok()
                        .zip(tracee.read_number(at.wrapping_add(8)).ok())
                })
                .collect()
        } else {
            vec![(address, count)]
        };

        let message = self.message.get_or_insert_default();
        for (address, length) in parts {
            let mut end = vec![0; length.min(MESSAGE_BYTES as u64) as usize];
            if tracee
                .read_memory(address.wrapping_add(length - end.len() as u64), &mut end)
                .is_ok()
            {
                message.extend(end);
            }
        }

        if let Some(excess @ 1..) = message.len().checked_sub(MESSAGE_BYTES - 1) {
            // Whole lines only, because a part of a secret would not be masked.
            let line_end = memchr::memchr(b'\n', &message[excess..])
                .map_or(message.len(), |at| excess + at + 1);
            message.drain(..line_end);
        }
    }

    pub fn note_signal(&mut self, signal: i32) {
        self.has_lost_reader |= signal == libc::SIGPIPE;
    }

    /// Notes that another process of the command sends it a signal.
    pub fn expect_signal(&mut self, signal: i32) {
        self.expected_signals |= 1 << (signal & 63);
    }

    /// Reports the end of the process if it has failed. A parent that fails next, such as `time`, shares the cause.
    pub fn end(
        self,
        program: &[u8],
        status: i32,
        parent: Option<&mut Self>,
        events: &mut EventWriter,
    ) {
        let code = if libc::WIFEXITED(status) {
            libc::WEXITSTATUS(status)
        } else {
            0
        };
        let own_signal = libc::WIFSIGNALED(status)
            .then(|| libc::WTERMSIG(status))
            .filter(|signal| {
                *signal != libc::SIGPIPE && self.expected_signals & 1 << (signal & 63) == 0
            });
        let signal = own_signal.or(self.child_signal.filter(|signal| code == 128 + signal));

        let has_failed = code != 0 && !self.has_lost_reader && code != 128 + libc::SIGPIPE;
        let message = if has_failed {
            self.message
                .or((self.printing == Printing::Hidden).then(Vec::new))
        } else {
            None
        };

        let ProcessPipes {
            input,
            output,
            shell_output,
        } = self.pipes;
        if (signal.is_some() || message.is_some()) && input.or(output).or(shell_output).is_some() {
            let message = message.as_deref().unwrap_or_default();
            events.write(&Event::Failure {
                program,
                pipes: self.pipes,
                signal,
                code,
                message,
            });
        }

        if let Some(parent) = parent {
            parent.child_signal = signal;
            parent.message = message.or(parent.message.take());
        }
    }
}

fn is_shell(tracee: Tracee) -> bool {
    let program = fs::read_link(format!("/proc/{}/exe", tracee.0)).unwrap_or_default();
    program
        .file_name()
        .is_some_and(|name| SHELLS.iter().any(|shell| name == *shell))
}

fn discards_errors(tracee: Tracee) -> bool {
    fs::read_link(format!("/proc/{}/fd/2", tracee.0)).is_ok_and(|file| file == *"/dev/null")
}

/// The processes that get a signal.
pub(super) enum Receivers {
    Process(i32),
    Group(Option<Pid>),
    All,
}

impl Receivers {
    pub fn contains(&self, process: Tracee) -> bool {
        match self {
            Self::Process(id) => process.0 == *id,
            Self::Group(group) => getpgid(Pid::from_raw(process.0)).ok() == *group,
            Self::All => true,
        }
    }
}

/// Interprets the first argument of `kill` or `pidfd_send_signal`.
pub(super) fn find_receivers(sender: Tracee, target: i32, is_pidfd: bool) -> Receivers {
    match target {
        _ if is_pidfd => {
            let about = fs::read_to_string(format!("/proc/{}/fdinfo/{target}", sender.0))
                .unwrap_or_default();
            Receivers::Process(
                about
                    .lines()
                    .find_map(|line| line.strip_prefix("Pid:")?.trim().parse().ok())
                    .unwrap_or(0),
            )
        }
        1.. => Receivers::Process(target),
        0 => Receivers::Group(getpgid(Pid::from_raw(sender.0)).ok()),
        -1 => Receivers::All,
        _ => Receivers::Group(Pid::from_raw(target.saturating_neg())),
    }
}
