//! A process that handles many pieces. That of `--persistent` reads a line, and answers with a line.

mod pipes;
mod replies;
mod silence;

use std::{
    ffi::OsString,
    time::{Duration, Instant},
};

use observer::Tracer;
use pieces::{
    Attempts, Ending, Error, Invocation, Record, Result, Template, find_last_lines,
    format::format_bytes,
};

use self::pipes::{Goal, Pipes};
use super::{
    Executor, Finished, Protocol,
    process::Watched,
    relatives::{Activity, measure_cpu, measure_memory},
};
use crate::LiveLog;

pub(crate) use self::{
    pipes::Waited,
    replies::{Received, ReplyHead, ReplyKind},
};

/// A process may take this many times the time limit of a piece until it reads its first, for example to load a model.
const START_FACTOR: u32 = 10;
/// Time that a process has to end after its last piece.
const END_TIME: Duration = Duration::from_secs(10);
/// An answer within this time after the end of the input was waiting in a buffer.
const FLUSH_TIME: Duration = Duration::from_secs(1);
/// Time between two measurements of memory and CPU time, which take longer than a short piece.
const MEASURE_INTERVAL: Duration = Duration::from_millis(100);
/// Longest answer.
const MAX_ANSWER_BYTES: usize = 64 << 20;

const FLUSH_HINT: &str = "it must print one line per piece and flush it at once: use `sed -u`, `grep --line-buffered`, \
    `jq --unbuffered`, `awk -W interactive` for mawk, fflush() in gawk, or `$| = 1` in Perl; for programs in C, put \
    `stdbuf -oL` in front";

/// What a resident process needs from its worker.
#[derive(Clone, Copy)]
pub(crate) struct ResidentJob<'j> {
    pub executor: &'j Executor,
    pub live: &'j LiveLog,
    /// Time limit of a piece.
    pub time_limit: Option<Duration>,
}

/// End of one attempt. The vector has its standard output.
pub(crate) type Answer = (Finished, Vec<u8>);

pub(crate) struct Resident {
    protocol: Protocol,
    /// `None` after its end.
    pipes: Option<Pipes>,
    /// First byte of the next line, if the process has got it.
    sent: Option<u8>,
    /// Number of pieces that it has answered.
    answers: u64,
    /// Its activity right after it had read its first byte.
    idle_activity: Activity,
    /// Remark about its end after an answer.
    pub remark: Option<String>,
    measured: Option<Instant>,
    memory_kib: u64,
    /// CPU time that records have got so far.
    cpu_micros: u64,
}

impl Resident {
    /// Starts the process. The inner error is the failure of the piece that needed it.
    pub fn start(
        executor: &Executor,
        template: &Template,
        mut invocation: Invocation,
        protocol: Protocol,
        tracer: Option<&Tracer>,
    ) -> Result<Result<Self, String>> {
        invocation
            .variables
            .push(("PYTHONUNBUFFERED".to_owned(), OsString::from("1")));
        let child = match executor.spawn(&invocation, true, tracer) {
            Ok(child) => child,
            Err(error) => {
                return executor
                    .explain_start(template, &invocation, error)
                    .map(Err);
            }
        };

        Ok(Ok(Self {
            protocol,
            pipes: Some(Pipes::new(child, protocol)?),
            sent: None,
            answers: 0,
            idle_activity: Activity::Other,
            remark: None,
            measured: None,
            memory_kib: 0,
            cpu_micros: 0,
        }))
    }

    /// Returns true if the process can get the line that begins with this byte.
    pub fn accepts(&self, first_byte: Option<&u8>) -> bool {
        self.pipes.is_some() && self.sent.is_none_or(|sent| Some(&sent) == first_byte)
    }

    fn wait(
        &mut self,
        job: ResidentJob<'_>,
        mut input: &[u8],
        goal: Goal,
        limit: Option<Duration>,
    ) -> Result<Waited> {
        self.pipes.as_mut().map_or(Ok(Waited::Ended), |pipes| {
            pipes.wait(job, &mut input, goal, limit)
        })
    }

    fn take_stderr(&mut self, job: ResidentJob<'_>) -> Vec<u8> {
        self.pipes
            .as_mut()
            .map(|pipes| pipes.stderr.take(&job.executor.masker))
            .unwrap_or_default()
    }

    /// Sends the line of a piece, and waits for the answer. Returns `None` if the executor was stopped. `note_start` is
    /// called when a new process is ready.
    pub fn ask(
        &mut self,
        job: ResidentJob<'_>,
        line: &[u8],
        note_start: impl FnOnce(),
    ) -> Result<Option<Answer>> {
        if self.answers == 0 {
            let failure = self.await_start(job, line)?;
            note_start();
            if let Some(failure) = failure {
                return self.fail(job, failure, Instant::now());
            }
        }

        self.refuse_waiting_line(job)?;
        let began = Instant::now();
        let rest = &line[usize::from(self.sent.take().is_some())..];
        let mut waited = self.wait(job, rest, Goal::Line, job.time_limit)?;
        if waited == Waited::Idle {
            waited = self.end_input(job, began)?;
        }

        let (answer, rest) = match &mut self.pipes {
            Some(pipes) if waited == Waited::Reached => pipes.take_line(),
            _ => return self.fail(job, Failure::Waiting(waited, job.time_limit), began),
        };
        if !rest.is_empty() {
            return self.fail(
                job,
                Failure::Other(self.blame_second_line(job, &rest, self.answers)?),
                began,
            );
        }

        self.answers += 1;
        let mut finished = self.end_attempt(job);
        finished.record.micros = began.elapsed().as_micros() as u64;
        Ok(Some((finished, answer)))
    }

    /// Waits until a new process is ready for its first piece.
    fn await_start(&mut self, job: ResidentJob<'_>, line: &[u8]) -> Result<Option<Failure>> {
        let limit = job
            .time_limit
            .map(|limit| limit.saturating_mul(START_FACTOR));
        let waited = match line {
            [first, _, ..] => {
                self.sent = Some(*first);
                self.wait(job, &[*first], Goal::Consumed, limit)?
            }
            _ => Waited::Reached,
        };

        let pipes = match &mut self.pipes {
            Some(pipes) if waited == Waited::Reached => pipes,
            _ => return Ok(Some(Failure::Waiting(waited, limit))),
        };
        if !pipes.has_line() {
            self.idle_activity = silence::await_idle_activity(job, pipes.pid);
            return Ok(None);
        }

        let (line, _) = pipes.take_line();
        let reason = format!(
            "it printed a line before it read a piece, {}; with --persistent, print only answers to standard output, \
             and messages to standard error",
            show_line(&line, &job.executor.masker)
        );
        Ok(Some(Failure::Other(reason)))
    }

    /// Closes the input of a process that waits for more although it has not answered. If it is only slow, it still
    /// finishes this piece.
    fn end_input(&mut self, job: ResidentJob<'_>, began: Instant) -> Result<Waited> {
        self.pipes.iter_mut().for_each(Pipes::close_input);
        let closed = Instant::now();
        let waited = self.wait(
            job,
            &[],
            Goal::Line,
            job.time_limit
                .map(|limit| limit.saturating_sub(began.elapsed())),
        )?;

        match waited {
            Waited::Reached if closed.elapsed() < FLUSH_TIME && self.answers == 0 => {
                Err(Error::invalid(
                    "the command of --persistent answers only when its input ends",
                    FLUSH_HINT,
                ))
            }
            Waited::Ended => Ok(Waited::Idle),
            waited => Ok(waited),
        }
    }

    /// Ends the process, and returns the failure of its piece.
    fn fail(
        &mut self,
        job: ResidentJob<'_>,
        failure: Failure,
        began: Instant,
    ) -> Result<Option<Answer>> {
        let is_ending = matches!(failure, Failure::Waiting(Waited::Ended | Waited::Idle, _));
        let Some((mut finished, output)) =
            self.end(job, if is_ending { END_TIME } else { Duration::ZERO })?
        else {
            return Ok(None);
        };

        let record = &mut finished.record;
        record.micros = began.elapsed().as_micros() as u64;
        record.ending = match (failure, record.ending.clone()) {
            (Failure::Other(reason), _) => Ending::Other(reason),
            (Failure::Waiting(Waited::TimedOut, limit), _) => {
                Ending::TimedOut(limit.unwrap_or_default())
            }
            (Failure::Waiting(Waited::Early, _), _) => {
                Ending::Other("it answered before it had read its whole line".to_owned())
            }
            (Failure::Waiting(Waited::TooLong, _), _) => Ending::Other(format!(
                "its answer exceeds {}; write large results to {{out}}",
                format_bytes(MAX_ANSWER_BYTES as u64)
            )),
            (Failure::Waiting(Waited::Idle, _), _) if output.is_empty() => Ending::Other(format!(
                "it read the piece and gave no answer; {FLUSH_HINT}"
            )),
            (_, Ending::Success | Ending::TimedOut(_)) if !output.is_empty() => {
                Ending::Other("its answer does not end with a line break".to_owned())
            }
            (_, Ending::Success) => {
                Ending::Other("it ended with exit code 0 before it had answered".to_owned())
            }
            (_, Ending::TimedOut(_)) => {
                Ending::Other("it closed its standard output before it had answered".to_owned())
            }
            (_, ending) => ending,
        };

        Ok(Some((finished, output)))
    }

    /// Waits for the end of the process, and kills it after `patience`. Returns its output since the last answer.
    fn end(&mut self, job: ResidentJob<'_>, patience: Duration) -> Result<Option<Answer>> {
        let Some(mut pipes) = self.pipes.take() else {
            return Ok(Some((
                Finished::without_process("its process has ended".to_owned()),
                vec![],
            )));
        };

        // At the end of its input, the process would take a first byte for a whole value.
        let patience = if self.sent.is_some() && !pipes.has_ended() {
            Duration::ZERO
        } else {
            patience
        };
        if !patience.is_zero() && !job.executor.is_stopped() {
            pipes.close_input();
        }

        let Pipes {
            child,
            stderr,
            mut stdout,
            input,
            ..
        } = pipes;
        let mut watched = Watched::new(child, job.executor, Some(job.live));
        watched.stderr = stderr;

        let finished = watched.finish(
            Attempts {
                time_limit: Some(patience),
                ..Attempts::default()
            },
            &mut |bytes: &[u8]| {
                stdout.extend(
                    &bytes[..bytes
                        .len()
                        .min(MAX_ANSWER_BYTES.saturating_sub(stdout.len()))],
                );
                Ok(())
            },
        )?;

        drop(input);
        Ok(finished.map(|mut finished| {
            finished.record.cpu_micros = finished.record.cpu_micros.saturating_sub(self.cpu_micros);
            (finished, stdout)
        }))
    }

    /// Kills the process.
    pub fn kill(&mut self, job: ResidentJob<'_>) -> Result<()> {
        self.end(job, Duration::ZERO).map(drop)
    }

    /// Gives a record the memory of the process, and the CPU time since the last measurement.
    fn measure(&mut self, record: &mut Record) {
        if let Some(pipes) = &self.pipes
            && self
                .measured
                .is_none_or(|at| at.elapsed() > MEASURE_INTERVAL)
        {
            self.measured = Some(Instant::now());
            self.memory_kib = measure_memory(pipes.pid);
            record.cpu_micros = measure_cpu(pipes.pid).saturating_sub(self.cpu_micros);
            self.cpu_micros += record.cpu_micros;
        }
        record.memory_kib = self
            .memory_kib
            .max(self.pipes.as_mut().map_or(0, Pipes::take_peak_memory));
    }
}

/// Why a piece has no answer.
enum Failure {
    /// The wait with this time limit has ended like this.
    Waiting(Waited, Option<Duration>),
    Other(String),
}

fn show_line(text: &[u8], masker: &pieces::Masker) -> String {
    // Before the line is cut, because a part of a secret would not be found.
    let mut text = text.to_vec();
    masker.mask(&mut text);
    let first = text
        .split(|byte| *byte == b'\n')
        .find(|line| !line.trim_ascii().is_empty());
    find_last_lines(first.unwrap_or_default(), 1)
        .pop()
        .map_or("an empty one".to_owned(), |line| format!("`{line}`"))
}
