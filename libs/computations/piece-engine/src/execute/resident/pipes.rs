//! Writes to a resident process and reads from it at the same time, so that neither side blocks the other.

use std::{
    io::{self, Read as _, Write as _},
    os::fd::AsFd as _,
    process::ChildStdin,
    time::{Duration, Instant},
};

use observer::Child;
use pieces::{IoContext as _, Result};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::{Errno, ioctl_fionbio, ioctl_fionread},
    process::{Pid, Signal, WaitId, WaitIdOptions, waitid},
};

use super::{MAX_ANSWER_BYTES, ResidentJob};
use crate::{
    execute::{
        CHECK_INTERVAL, Protocol,
        process::{ErrorLog, READ_BYTES, WATCH},
        relatives::{Activity, measure_cpu, measure_memory, read_activity},
    },
    live_log::Stream,
};

/// Time between two looks at a process that has not answered yet.
const INSPECT_INTERVAL: Duration = Duration::from_millis(500);
/// Number of consecutive looks after which a process that waits for input counts as idle.
const IDLE_INSPECTIONS: u32 = 3;
/// Size of the pipe for the replies of `--call`.
#[cfg(target_os = "linux")]
const REPLY_PIPE_BYTES: usize = 512 << 10;

/// What a wait is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    /// The process has read all its input, or has printed a line.
    Consumed,
    /// It has printed a line.
    Line,
    /// It has printed anything.
    Output,
}

/// How a wait has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Waited {
    Reached,
    /// The process has ended, closed its output, or tried to use the terminal.
    Ended,
    /// It has printed a line before it could read all its input.
    Early,
    /// It waits for further input.
    Idle,
    TimedOut,
    /// Its line exceeds [`MAX_ANSWER_BYTES`].
    TooLong,
    Stopped,
}

pub(super) struct Pipes {
    /// Has the pipes of the outputs, until their end.
    pub child: Child,
    pub pid: Pid,
    pub input: Option<ChildStdin>,
    /// Output since the last answer.
    pub stdout: Vec<u8>,
    pub stderr: ErrorLog,
    /// Requests that the pipe has not taken yet.
    unsent: Vec<u8>,
    /// Length of the first line in `stdout`, if that has ended.
    line_bytes: Option<usize>,
    /// True if the input pipe has room only while it is empty, which shows when the process has read.
    shows_reading: bool,
    /// True if the process may wait for input without having answered.
    may_be_idle: bool,
    peak_memory_kib: u64,
    buffer: Vec<u8>,
}

impl Pipes {
    pub fn new(mut child: Child, protocol: Protocol) -> Result<Self> {
        let input = child.stdin.take().expect("it is a pipe");
        ioctl_fionbio(&input, true).during(WATCH)?;
        let read_bytes = if protocol == Protocol::Call {
            enlarge_output(&child)
        } else {
            READ_BYTES
        };

        Ok(Self {
            pid: child.pid,
            child,
            shows_reading: protocol == Protocol::Lines && shrink_to_one_page(&input),
            input: Some(input),
            stdout: vec![],
            unsent: vec![],
            stderr: ErrorLog::default(),
            line_bytes: None,
            may_be_idle: protocol == Protocol::Lines,
            peak_memory_kib: 0,
            buffer: vec![0; read_bytes],
        })
    }

    pub fn has_line(&self) -> bool {
        self.line_bytes.is_some()
    }

    /// Returns the first line with its line break, and what follows it.
    pub fn take_line(&mut self) -> (Vec<u8>, Vec<u8>) {
        let rest = self
            .stdout
            .split_off(self.line_bytes.take().unwrap_or_default());
        (std::mem::take(&mut self.stdout), rest)
    }

    /// Returns the most memory that was seen during the waits since the last call.
    pub fn take_peak_memory(&mut self) -> u64 {
        std::mem::take(&mut self.peak_memory_kib)
    }

    pub fn close_input(&mut self) {
        self.input = None;
        self.may_be_idle = false;
    }

    /// Returns true if the process has ended, has closed its output, or waits for the terminal.
    pub fn has_ended(&self) -> bool {
        let options = WaitIdOptions::EXITED
            | WaitIdOptions::STOPPED
            | WaitIdOptions::NOHANG
            | WaitIdOptions::NOWAIT;
        let state = waitid(WaitId::Pid(self.pid), options).ok().flatten();
        let signal = state.map(|state| state.stopping_signal().map(Signal::from_named_raw));
        self.child.stdout.is_none()
            || matches!(signal, Some(None | Some(Some(Signal::TTIN | Signal::TTOU))))
    }

    /// Sends as much as the pipe takes, and keeps the rest for [`Pipes::exchange`].
    pub fn send_later(&mut self, request: &[u8]) -> Result<()> {
        let mut rest = request;
        if self.unsent.is_empty() {
            self.send(&mut rest).during(WATCH)?;
        }
        self.unsent.extend_from_slice(rest);
        Ok(())
    }

    /// Waits for a goal, and meanwhile sends that rest.
    pub fn exchange(
        &mut self,
        job: ResidentJob<'_>,
        goal: Goal,
        limit: Option<Duration>,
    ) -> Result<Waited> {
        let mut unsent = std::mem::take(&mut self.unsent);
        let mut rest = &unsent[..];
        let waited = self.wait(job, &mut rest, goal, limit);
        let sent = unsent.len() - rest.len();
        unsent.drain(..sent);
        self.unsent = unsent;
        waited
    }

    /// Sends bytes, and collects the outputs until a goal is reached.
    pub fn wait(
        &mut self,
        job: ResidentJob<'_>,
        input: &mut &[u8],
        goal: Goal,
        limit: Option<Duration>,
    ) -> Result<Waited> {
        let began = Instant::now();
        let earlier_pauses = job.executor.measure_pauses();
        let mut watch = IdleWatch {
            inspected: began,
            cpu_micros: 0,
            idle: 0,
        };
        let known_bytes = self.stdout.len();

        loop {
            self.send(input).during(WATCH)?;
            let awaits_reading = goal == Goal::Consumed && input.is_empty() && self.input.is_some();

            let time = began
                .elapsed()
                .saturating_sub(job.executor.measure_pauses().saturating_sub(earlier_pauses));
            let timeout = match limit {
                _ if awaits_reading && !self.shows_reading => Duration::ZERO,
                Some(limit) => limit.saturating_sub(time).min(CHECK_INTERVAL),
                None => CHECK_INTERVAL,
            };

            let [has_stdout, has_stderr, has_room] = self
                .poll(!input.is_empty() || awaits_reading, timeout)
                .during(WATCH)?;
            let is_consumed = awaits_reading && (has_room || !self.shows_reading);
            // What the process printed before it read may have arrived while `poll` looked at the pipes.
            if has_stdout || (is_consumed && count_waiting(self.child.stdout.as_ref()) > 0) {
                self.read_stdout().during(WATCH)?;
            }

            let is_reached = match goal {
                Goal::Output => self.stdout.len() > known_bytes,
                Goal::Consumed | Goal::Line => {
                    self.has_line() || (is_consumed && self.child.stdout.is_some())
                }
            };
            if has_stderr || (is_reached && count_waiting(self.child.stderr.as_ref()) > 0) {
                self.read_stderr(job).during(WATCH)?;
            }

            let is_silent = !(has_stdout || has_stderr || has_room);
            match () {
                () if is_reached && !input.is_empty() && goal == Goal::Line => {
                    return Ok(Waited::Early);
                }
                () if is_reached => return Ok(Waited::Reached),
                () if job.executor.is_stopped() => return Ok(Waited::Stopped),
                () if self.stdout.len() > MAX_ANSWER_BYTES => return Ok(Waited::TooLong),
                () if self.child.stdout.is_none() || (is_silent && self.has_ended()) => {
                    return Ok(Waited::Ended);
                }
                () if limit.is_some_and(|limit| time >= limit) => return Ok(Waited::TimedOut),
                () if self.inspect(&mut watch) && goal == Goal::Line && input.is_empty() => {
                    return Ok(Waited::Idle);
                }
                () => {}
            }
        }
    }

    /// Writes as much as the pipe takes.
    fn send(&mut self, input: &mut &[u8]) -> io::Result<()> {
        if input.is_empty() {
            return Ok(());
        }
        let Some(pipe) = &mut self.input else {
            return Ok(());
        };
        match pipe.write(input) {
            Ok(written) => *input = &input[written..],
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => self.close_input(),
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted
                ) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Returns whether each output has data, and whether the input has room.
    fn poll(&mut self, needs_room: bool, timeout: Duration) -> io::Result<[bool; 3]> {
        let sources = [
            self.child
                .stdout
                .as_ref()
                .map(|pipe| (pipe.as_fd(), PollFlags::IN)),
            self.child
                .stderr
                .as_ref()
                .map(|pipe| (pipe.as_fd(), PollFlags::IN)),
            if needs_room {
                self.input
                    .as_ref()
                    .map(|pipe| (pipe.as_fd(), PollFlags::OUT))
            } else {
                None
            },
        ];

        let mut polled: Vec<_> = sources
            .iter()
            .flatten()
            .map(|(fd, flags)| PollFd::new(fd, *flags))
            .collect();
        match poll(
            &mut polled,
            Some(&Timespec {
                tv_sec: 0,
                tv_nsec: timeout.subsec_nanos().into(),
            }),
        ) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }

        let mut events = polled.iter().map(PollFd::revents);
        let [stdout, stderr, input] = sources.map(|source| {
            source
                .and_then(|_| events.next())
                .unwrap_or(PollFlags::empty())
        });
        let is_broken = input.intersects(PollFlags::ERR | PollFlags::HUP);
        if is_broken {
            self.close_input();
        }

        Ok([
            !stdout.is_empty(),
            !stderr.is_empty(),
            !input.is_empty() && !is_broken,
        ])
    }

    fn read_stdout(&mut self) -> io::Result<()> {
        let Some(pipe) = &mut self.child.stdout else {
            return Ok(());
        };
        let length = pipe.read(&mut self.buffer)?;
        let bytes = &self.buffer[..length];
        self.line_bytes = self
            .line_bytes
            .or_else(|| memchr::memchr(b'\n', bytes).map(|at| self.stdout.len() + at + 1));
        self.stdout.extend_from_slice(bytes);
        self.child.stdout.take_if(|_| length == 0);
        Ok(())
    }

    fn read_stderr(&mut self, job: ResidentJob<'_>) -> io::Result<()> {
        let Some(pipe) = &mut self.child.stderr else {
            return Ok(());
        };
        let length = pipe.read(&mut self.buffer)?;
        self.stderr.append(&self.buffer[..length]);
        job.live.append(Stream::Stderr, &self.buffer[..length]);
        self.child.stderr.take_if(|_| length == 0);
        Ok(())
    }

    /// Measures the memory now and then. Returns true if the process has only waited for input for a while.
    fn inspect(&mut self, watch: &mut IdleWatch) -> bool {
        if watch.inspected.elapsed() < INSPECT_INTERVAL {
            return false;
        }
        watch.inspected = Instant::now();
        self.peak_memory_kib = self.peak_memory_kib.max(measure_memory(self.pid));
        if self.may_be_idle {
            let has_worked =
                std::mem::replace(&mut watch.cpu_micros, measure_cpu(self.pid)) != watch.cpu_micros;
            watch.idle = if !matches!(read_activity(self.pid), Activity::Reading { .. }) {
                0
            } else if has_worked {
                1
            } else {
                watch.idle + 1
            };
        }
        watch.idle >= IDLE_INSPECTIONS
    }
}

/// What the looks at a process during one wait have seen.
struct IdleWatch {
    inspected: Instant,
    cpu_micros: u64,
    /// Number of consecutive looks at which it has waited for input.
    idle: u32,
}

fn count_waiting(pipe: Option<&impl std::os::fd::AsFd>) -> u64 {
    pipe.and_then(|pipe| ioctl_fionread(pipe).ok())
        .unwrap_or_default()
}

/// Lets large results pass with few turns between the two processes. Returns the size of the pipe.
fn enlarge_output(child: &Child) -> usize {
    // A user's pipes have a total limit, beyond which the usual size stays.
    #[cfg(target_os = "linux")]
    if let Some(pipe) = &child.stdout {
        return rustix::pipe::fcntl_setpipe_size(pipe, REPLY_PIPE_BYTES).unwrap_or(READ_BYTES);
    }
    let _ = child;
    READ_BYTES
}

#[cfg(target_os = "linux")]
fn shrink_to_one_page(pipe: &ChildStdin) -> bool {
    rustix::pipe::fcntl_setpipe_size(pipe, rustix::param::page_size()).is_ok()
}

#[cfg(not(target_os = "linux"))]
fn shrink_to_one_page(_: &ChildStdin) -> bool {
    false
}
