//! Exchanges requests and replies with the process of `--call`. `caller/replies.py` describes them.

use std::time::{Duration, Instant};

use pieces::{Error, RawText, Record, Result, find_last_lines};

use super::{
    Failure, Resident, ResidentJob, START_FACTOR,
    pipes::{Goal, Waited},
};
use crate::execute::{Finished, process::OutputSink};

/// Lines of the traceback in the error for a function that cannot be called.
const TRACEBACK_LINES: usize = 12;

/// What a reply is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReplyKind {
    Ready,
    Refusal,
    Output,
    FailedPiece,
    FailedCall,
    Log,
    Note,
    Opened,
    Pong,
}

/// The line with which a reply begins.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReplyHead {
    pub kind: ReplyKind,
    /// Number of its call.
    pub call: u64,
    /// Length of the rest.
    bytes: usize,
}

/// A reply, or how the wait for it has ended.
pub(crate) type Received<T> = Result<T, Waited>;

impl ReplyHead {
    fn parse(line: &[u8]) -> Option<Self> {
        let mut words = std::str::from_utf8(line).ok()?.split(' ');
        let kind = match words.next()? {
            "R" => ReplyKind::Ready,
            "F" => ReplyKind::Refusal,
            "O" => ReplyKind::Output,
            "E" => ReplyKind::FailedPiece,
            "X" => ReplyKind::FailedCall,
            "L" => ReplyKind::Log,
            "N" => ReplyKind::Note,
            "U" => ReplyKind::Opened,
            "P" => ReplyKind::Pong,
            _ => return None,
        };
        Some(Self {
            kind,
            call: words.next()?.parse().ok()?,
            bytes: words.next()?.parse().ok()?,
        })
    }
}

impl Resident {
    /// Waits until a new process has loaded the function, and returns true if that takes `out`. The inner error is the
    /// end of the process; `None` after a stop.
    pub fn await_function(
        &mut self,
        job: ResidentJob<'_>,
    ) -> Result<Result<bool, Option<Finished>>> {
        let limit = job
            .time_limit
            .map(|limit| limit.saturating_mul(START_FACTOR));
        let reply = match self.await_reply(job, limit)? {
            Ok(head) => self
                .read_payload(job, head)?
                .map(|payload| (head.kind, payload)),
            Err(waited) => Err(waited),
        };
        match reply {
            Ok((ReplyKind::Ready, flag)) => Ok(Ok(flag == b"1")),
            Ok((_, text)) => Err(explain_refusal(&text, &self.take_stderr(job))),
            Err(waited) => self.end_calls(job, waited, limit).map(Err),
        }
    }

    /// Sends a request. What the pipe does not take follows during the next waits.
    pub fn send_request(&mut self, request: &[u8]) -> Result<()> {
        self.pipes
            .iter_mut()
            .try_for_each(|pipes| pipes.send_later(request))
    }

    /// Waits for the beginning of the next reply.
    pub fn await_reply(
        &mut self,
        job: ResidentJob<'_>,
        limit: Option<Duration>,
    ) -> Result<Received<ReplyHead>> {
        let Some(pipes) = &mut self.pipes else {
            return Ok(Err(Waited::Ended));
        };

        loop {
            if let Some(end) = memchr::memchr(b'\n', &pipes.stdout) {
                let head = ReplyHead::parse(&pipes.stdout[..end]);
                pipes.stdout.drain(..=end);
                let hint = "it must not write to file descriptors that it has not opened";
                return head.map(Ok).ok_or_else(|| {
                    Error::invalid("the function has disturbed Marea's pipe", hint)
                });
            }

            match pipes.exchange(job, Goal::Output, limit)? {
                Waited::Reached => {}
                waited => return Ok(Err(waited)),
            }
        }
    }

    /// Passes on the rest of a reply as it arrives.
    pub fn copy_payload(
        &mut self,
        job: ResidentJob<'_>,
        head: ReplyHead,
        sink: OutputSink<'_>,
    ) -> Result<Received<()>> {
        let Some(pipes) = &mut self.pipes else {
            return Ok(Err(Waited::Ended));
        };

        let mut missing = head.bytes;
        loop {
            let length = missing.min(pipes.stdout.len());
            sink(&pipes.stdout[..length])?;
            pipes.stdout.drain(..length);
            missing -= length;
            if missing == 0 {
                return Ok(Ok(()));
            }

            match pipes.exchange(job, Goal::Output, None)? {
                Waited::Reached => {}
                waited => return Ok(Err(waited)),
            }
        }
    }

    /// Returns the rest of a reply.
    pub fn read_payload(
        &mut self,
        job: ResidentJob<'_>,
        head: ReplyHead,
    ) -> Result<Received<Vec<u8>>> {
        let mut payload = vec![];
        let received = self.copy_payload(job, head, &mut |bytes: &[u8]| {
            payload.extend_from_slice(bytes);
            Ok(())
        })?;
        Ok(received.map(|()| payload))
    }

    /// Returns the memory of the process, and its CPU time and log since the last reply.
    pub fn end_attempt(&mut self, job: ResidentJob<'_>) -> Finished {
        let mut record = Record::default();
        self.measure(&mut record);
        Finished {
            record,
            stderr: self.take_stderr(job),
        }
    }

    /// Ends the process after a wait with this time limit, and returns why its calls have failed; `None` after a stop.
    pub fn end_calls(
        &mut self,
        job: ResidentJob<'_>,
        waited: Waited,
        limit: Option<Duration>,
    ) -> Result<Option<Finished>> {
        let ended = self.fail(job, Failure::Waiting(waited, limit), Instant::now())?;
        Ok(ended.map(|(finished, _)| finished))
    }
}

/// Returns the error for a function that cannot be called. The reply has a message, a tab and a hint.
fn explain_refusal(reply: &[u8], stderr: &[u8]) -> Error {
    let mut parts = reply
        .trim_ascii_end()
        .splitn(2, |byte| *byte == b'\t')
        .map(|part| RawText(part.to_vec()));
    let lines: String = find_last_lines(stderr, TRACEBACK_LINES)
        .iter()
        .map(|line| format!("\n    {line}"))
        .collect();
    Error::invalid(
        format!("{}{lines}", parts.next().unwrap_or_default()),
        parts.next().unwrap_or_default(),
    )
}
