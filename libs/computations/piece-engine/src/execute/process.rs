//! Follows one process: copies its output, and ends it with everything that it started.

use std::{
    io::{self, Read as _},
    os::{fd::OwnedFd, unix::process::ExitStatusExt as _},
    time::{Duration, Instant},
};

use back_off::Backoff;
use observer::{Child, ChildUsage};
use pieces::{
    Attempts, Ending, IoContext as _, Masker, RawText, Record, Result, format::format_bytes,
};
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::Errno,
    process::{
        Pid, Signal, WaitId, WaitIdOptions, WaitOptions, kill_process_group,
        test_kill_process_group, waitid, waitpgid,
    },
};

use super::{
    CHECK_INTERVAL, Executor,
    relatives::{Descendants, find_member, measure_memory},
};
use crate::{LiveLog, live_log::Stream};

/// Pauses while a process that has closed its pipes ends, on systems that cannot signal its end.
const END_BACKOFF: Backoff = Backoff::new(Duration::from_micros(100), CHECK_INTERVAL);
/// Time between SIGTERM and SIGKILL.
const GRACE_TIME: Duration = Duration::from_secs(2);
/// Time for which the children of an ended process may still work, as in `> >(gzip)`.
const LINGER_TIME: Duration = Duration::from_secs(2);
/// Pauses between two measurements of the memory of all processes. Short commands are not measured.
const MEMORY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(1));
/// A process that prints this many short texts in a row is read only at this interval. Each reading would wake a thread.
const CHATTY_READS: u32 = 100;
const CHATTY_BYTES: usize = 4 << 10;
const CHATTY_PAUSE: Duration = Duration::from_micros(500);
/// Kept end of standard error.
const MAX_STDERR_BYTES: usize = 1 << 20;
/// Size of a pipe on Linux.
pub(super) const READ_BYTES: usize = 1 << 16;

pub(super) const WATCH: &str = "follow the process of a piece";

/// A process that has ended by itself or at its time limit.
pub(crate) struct Finished {
    /// Record without outputs.
    pub record: Record,
    pub stderr: Vec<u8>,
}

impl Finished {
    pub fn without_process(reason: String) -> Self {
        Self {
            record: Record {
                ending: Ending::Other(reason),
                ..Record::default()
            },
            stderr: vec![],
        }
    }
}

/// Takes the standard output of a process.
pub(crate) type OutputSink<'s> = &'s mut dyn FnMut(&[u8]) -> Result<()>;

/// The end of the standard error of a piece.
#[derive(Default)]
pub(crate) struct ErrorLog {
    bytes: Vec<u8>,
    dropped: u64,
}

impl ErrorLog {
    pub fn append(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        // More than is kept, because a secret may begin before that.
        if self.bytes.len() > 3 * MAX_STDERR_BYTES {
            self.shorten(2 * MAX_STDERR_BYTES);
        }
    }

    /// Returns the kept bytes, whose secrets are not masked yet.
    pub fn peek(&self) -> &[u8] {
        &self.bytes
    }

    fn shorten(&mut self, bytes: usize) {
        let excess = self.bytes.len().saturating_sub(bytes);
        self.bytes.drain(..excess);
        self.dropped += excess as u64;
    }

    pub fn take(&mut self, masker: &Masker) -> Vec<u8> {
        masker.mask(&mut self.bytes);
        self.shorten(MAX_STDERR_BYTES);
        match std::mem::take(self) {
            Self { bytes, dropped: 0 } => bytes,
            Self { bytes, dropped } => [
                format!("[the first {} are not kept]\n", format_bytes(dropped)).as_bytes(),
                &bytes,
            ]
            .concat(),
        }
    }
}

/// Reason for ending a process.
enum Interruption {
    Stopped,
    Failed(Ending),
}

/// A running process, the leader of its group.
pub(super) struct Watched<'e> {
    executor: &'e Executor,
    /// `None` when it is reaped.
    child: Option<Child>,
    pid: Pid,
    began: Instant,
    /// Standard output and standard error, until their end.
    pipes: [Option<io::PipeReader>; 2],
    /// Becomes readable when the process ends.
    end_signal: Option<OwnedFd>,
    ended: Option<Instant>,
    interrupted: Option<(Interruption, Instant, Descendants)>,
    pub stderr: ErrorLog,
    live: Option<&'e LiveLog>,
    /// Time for which the executor had been paused at the beginning.
    earlier_pauses: Duration,
    /// Largest sum of the memory of all processes.
    memory_kib: u64,
    /// Number of the latest readings of its outputs that were short.
    short_reads: u32,
}

impl<'e> Watched<'e> {
    pub fn new(mut child: Child, executor: &'e Executor, live: Option<&'e LiveLog>) -> Self {
        let pid = child.pid;
        let pipes = [
            child.stdout.take().map(OwnedFd::from),
            child.stderr.take().map(OwnedFd::from),
        ];
        let pipes = pipes.map(|pipe| pipe.map(io::PipeReader::from));

        let began = Instant::now();
        let end_signal = open_end_signal(pid);
        Self {
            executor,
            child: Some(child),
            pid,
            began,
            pipes,
            end_signal,
            ended: None,
            interrupted: None,
            stderr: ErrorLog::default(),
            live,
            earlier_pauses: executor.measure_pauses(),
            memory_kib: 0,
            short_reads: 0,
        }
    }

    /// Passes on standard output until the process ends. Returns `None` if the executor was stopped.
    pub fn finish(
        mut self,
        attempts: Attempts,
        output: OutputSink<'_>,
    ) -> Result<Option<Finished>> {
        let followed = self.follow(attempts.time_limit, output);
        let has_ended_by_itself = followed.is_ok() && self.interrupted.is_none();
        if !has_ended_by_itself {
            // The process is not reaped yet, so its id still names its group. An error means that the group is empty.
            let _ = kill_process_group(self.pid, Signal::KILL);
        }
        if let Some((_, _, descendants)) = &self.interrupted {
            descendants.signal(Signal::KILL);
        }

        let stderr = self.stderr.take(&self.executor.masker);
        let used = self.child.take().expect("it is taken only here").wait();
        let exit_code = used
            .as_ref()
            .ok()
            .and_then(|used| u8::try_from(used.status.code()?).ok());
        let exit_code = exit_code.filter(|code| attempts.ok_exits.contains(*code));
        let has_succeeded = exit_code.is_some();

        let leftover = has_ended_by_itself
            .then(|| self.end_leftovers(has_succeeded))
            .flatten();
        self.executor.relatives.forget(self.pid);
        let ChildUsage {
            status,
            cpu_micros,
            memory_kib,
        } = followed.and(used.during(WATCH))?;

        let ending = match (self.interrupted, status.code()) {
            (Some((Interruption::Stopped, ..)), _) => return Ok(None),
            (Some((Interruption::Failed(ending), ..)), _) => ending,
            (None, _) if has_succeeded => leftover.map_or(Ending::Success, Ending::Other),
            (None, Some(code)) => Ending::Exit(code),
            (None, None) => Ending::Signal(status.signal().unwrap_or_default()),
        };

        let micros = self
            .ended
            .unwrap_or_else(Instant::now)
            .duration_since(self.began)
            .as_micros() as u64;
        let memory_kib = self.memory_kib.max(memory_kib);
        let exit_code = exit_code.unwrap_or_default();
        let record = Record {
            ending,
            exit_code,
            micros,
            cpu_micros,
            memory_kib,
            ..Record::default()
        };
        Ok(Some(Finished { record, stderr }))
    }

    /// Kills what the reaped process has left running; after a success, only after a while. Returns why its work may be
    /// incomplete.
    #[expect(clippy::disallowed_methods, reason = "this crate blocks")]
    fn end_leftovers(&self, has_succeeded: bool) -> Option<String> {
        let advice = "end the command with `wait`, or stop that process";
        let mut backoff = END_BACKOFF;
        // The system gives the id to no other group as long as this one has a member.
        while test_kill_process_group(self.pid).is_ok() {
            if matches!(waitpgid(self.pid, WaitOptions::NOHANG), Ok(Some(_))) {
                continue;
            }
            if !has_succeeded || self.ended.is_none_or(|ended| ended.elapsed() > LINGER_TIME) {
                let name = find_member(self.pid).map_or("a process".to_owned(), |name| {
                    format!("`{}`", RawText::from(&*name))
                });
                let _ = kill_process_group(self.pid, Signal::KILL);
                return Some(format!(
                    "it left {name} running in the background, which Marea has killed; {advice}"
                ));
            }
            std::thread::sleep(backoff.next_pause());
        }

        let is_writing = self.pipes.iter().flatten().any(|pipe| {
            let mut polled = [PollFd::new(pipe, PollFlags::IN)];
            poll(&mut polled, Some(&Timespec::default())).is_ok()
                && !polled[0].revents().contains(PollFlags::HUP)
        });
        is_writing.then(|| {
            format!("it left a process running in the background that may still print; {advice}")
        })
    }

    #[expect(clippy::disallowed_methods, reason = "this crate blocks")]
    fn follow(&mut self, time_limit: Option<Duration>, output: OutputSink<'_>) -> Result<()> {
        let mut buffer = vec![0; READ_BYTES];
        let mut backoff = END_BACKOFF;
        let mut memory_backoff = MEMORY_BACKOFF;
        let mut next_measurement = self.began + memory_backoff.next_pause();

        loop {
            if Instant::now() > next_measurement {
                self.memory_kib = self.memory_kib.max(measure_memory(self.pid));
                next_measurement = Instant::now() + memory_backoff.next_pause();
            }

            let is_silent = self.pipes.iter().all(Option::is_none);
            let timeout = match self.ended {
                Some(ended) if is_silent || ended.elapsed() > LINGER_TIME => {
                    return self.copy_rest(&mut buffer, output);
                }
                None if is_silent && self.end_signal.is_none() => backoff.next_pause(),
                _ => CHECK_INTERVAL,
            };

            if self.short_reads >= CHATTY_READS {
                std::thread::sleep(CHATTY_PAUSE);
            }
            let ready = self.await_events(timeout).during(WATCH)?;
            for pipe in (0..2).filter(|pipe| ready[*pipe]) {
                self.copy_output(pipe, &mut buffer, output)?;
            }

            if self.ended.is_none()
                && (ready[2] || self.end_signal.is_none() || ready == [false; 3])
            {
                self.read_state(ready[2]).during(WATCH)?;
            }
            if self.ended.is_none() && self.check_limits(time_limit) {
                return Ok(());
            }
        }
    }

    /// Returns whether each pipe has data, and whether the process has ended.
    fn await_events(&self, timeout: Duration) -> io::Result<[bool; 3]> {
        use std::os::fd::AsFd as _;

        let [stdout, stderr] = self
            .pipes
            .each_ref()
            .map(|pipe| pipe.as_ref().map(|pipe| pipe.as_fd()));
        let end_signal = if self.ended.is_none() {
            self.end_signal.as_ref().map(|fd| fd.as_fd())
        } else {
            None
        };
        let sources = [stdout, stderr, end_signal];

        let mut polled: Vec<_> = sources
            .iter()
            .flatten()
            .map(|fd| PollFd::new(fd, PollFlags::IN))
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

        let mut events = polled.iter().map(|fd| !fd.revents().is_empty());
        Ok(sources.map(|source| source.is_some() && events.next() == Some(true)))
    }

    fn copy_output(
        &mut self,
        pipe: usize,
        buffer: &mut [u8],
        output: OutputSink<'_>,
    ) -> Result<()> {
        let Some(reader) = &mut self.pipes[pipe] else {
            return Ok(());
        };

        let length = reader.read(buffer).during(WATCH)?;
        self.short_reads = if (1..CHATTY_BYTES).contains(&length) {
            self.short_reads.saturating_add(1)
        } else {
            0
        };

        let stream = if pipe == 0 {
            Stream::Stdout
        } else {
            Stream::Stderr
        };
        match (&buffer[..length], stream) {
            ([], _) => self.pipes[pipe] = None,
            (bytes, Stream::Stdout) => output(bytes)?,
            (bytes, Stream::Stderr) => self.stderr.append(bytes),
        }

        if length > 0
            && let Some(live) = &self.live
        {
            live.append(stream, &buffer[..length]);
        }
        Ok(())
    }

    /// Copies the remaining output from pipes that children of the ended process keep open.
    fn copy_rest(&mut self, buffer: &mut [u8], output: OutputSink<'_>) -> Result<()> {
        for pipe in 0..2 {
            let waiting = self.pipes[pipe]
                .as_ref()
                .map_or(Ok(0), rustix::io::ioctl_fionread)
                .during(WATCH)?;
            for _ in 0..waiting.div_ceil(READ_BYTES as u64) {
                self.copy_output(pipe, buffer, output)?;
            }
        }
        Ok(())
    }

    /// Notices that the process has ended, or that it waits for the terminal, which only the foreground may use.
    fn read_state(&mut self, has_ended: bool) -> io::Result<()> {
        // The parent of an observed process learns of its end a moment later, after the tracer.
        let options = if has_ended {
            WaitIdOptions::empty()
        } else {
            WaitIdOptions::STOPPED | WaitIdOptions::NOHANG
        };

        let Some(state) = rustix::io::retry_on_intr(|| {
            waitid(
                WaitId::Pid(self.pid),
                options | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT,
            )
        })?
        else {
            return Ok(());
        };

        match state.stopping_signal().map(Signal::from_named_raw) {
            None => self.ended = Some(Instant::now()),
            Some(Some(Signal::TTIN | Signal::TTOU)) => {
                let reason =
                    "it tried to use the terminal, for example to ask for a password".to_owned();
                self.interrupt(Interruption::Failed(Ending::Other(reason)));
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// Asks the process to end if it has to. Returns true when its time for that is over.
    fn check_limits(&mut self, time_limit: Option<Duration>) -> bool {
        if self.executor.is_stopped() {
            self.interrupt(Interruption::Stopped);
        } else if let Some(limit) = time_limit.filter(|limit| self.measure_time() > *limit) {
            self.interrupt(Interruption::Failed(Ending::TimedOut(limit)));
        }
        self.interrupted
            .as_ref()
            .is_some_and(|(_, since, _)| since.elapsed() > GRACE_TIME)
    }

    /// Returns the time for which the process has run, without pauses.
    fn measure_time(&self) -> Duration {
        self.began.elapsed().saturating_sub(
            self.executor
                .measure_pauses()
                .saturating_sub(self.earlier_pauses),
        )
    }

    fn interrupt(&mut self, reason: Interruption) {
        if self.interrupted.is_none() {
            // Found first, because they lose their parent when it ends.
            let descendants = Descendants::outside_groups(&[self.pid]);
            let _ = kill_process_group(self.pid, Signal::TERM);
            descendants.signal(Signal::TERM);
            self.interrupted = Some((reason, Instant::now(), descendants));
        }
    }
}

#[cfg(target_os = "linux")]
fn open_end_signal(pid: Pid) -> Option<OwnedFd> {
    rustix::process::pidfd_open(pid, rustix::process::PidfdFlags::empty()).ok()
}

#[cfg(not(target_os = "linux"))]
fn open_end_signal(_: Pid) -> Option<OwnedFd> {
    None
}
