//! Checks that a persistent command prints nothing but its answers.
//!
//! A second line for one piece would become the answer to the next, and shift all later ones. So the command first gets
//! only the first byte of its next line. When it has read that, it is done with the last piece, and whatever it has
//! printed until then belongs to that one. That holds only if one thread both reads and answers. Of any other command,
//! a second line discredits the earlier answers, too.

use std::time::{Duration, Instant};

use back_off::Backoff;
use pieces::{Ending, Error, Result, find_last_lines};
use rustix::process::Pid;

use super::{
    END_TIME, Resident, ResidentJob,
    pipes::{Goal, Pipes, Waited},
    show_line,
};
use crate::execute::{
    Protocol,
    relatives::{Activity, read_activity},
};

/// Time for which a second line is awaited if no piece follows yet, and the system does not show when the command waits.
const SECOND_LINE_TIME: Duration = Duration::from_millis(20);
/// Longest wait for a command to be idle after an answer.
const MAX_SETTLE_TIME: Duration = Duration::from_secs(10);
/// The same after it has read its first byte.
const MAX_FIRST_SETTLE_TIME: Duration = Duration::from_secs(1);
/// Pauses between two looks at it.
const SETTLE_BACKOFF: Backoff = Backoff::new(Duration::from_micros(200), SECOND_LINE_TIME);

/// Returns what a process does that has read only the first byte of a line.
pub(super) fn await_idle_activity(job: ResidentJob<'_>, pid: Pid) -> Activity {
    let began = Instant::now();
    let mut backoff = SETTLE_BACKOFF;
    loop {
        match read_activity(pid) {
            Activity::Running
                if began.elapsed() < MAX_FIRST_SETTLE_TIME && !job.executor.is_stopped() =>
            {
                job.executor.sleep(backoff.next_pause());
            }
            activity => return activity,
        }
    }
}

impl Resident {
    /// Returns why a piece fails with a second line. Fails if the `earlier` answers before its own may have shifted.
    pub(super) fn blame_second_line(
        &self,
        job: ResidentJob<'_>,
        text: &[u8],
        earlier: u64,
    ) -> Result<String> {
        let line = show_line(text, &job.executor.masker);
        if earlier > 0 && self.idle_activity != (Activity::Reading { is_alone: true }) {
            return Err(Error::ShiftedAnswers(format!(
                "it printed a second line, {line}"
            )));
        }
        Ok(format!(
            "it printed a second line, {line}; with --persistent, print exactly one line per piece, and messages to \
             standard error"
        ))
    }

    /// Fails if a line has arrived since the last check, when the record of its piece is stored already.
    pub(super) fn refuse_waiting_line(&mut self, job: ResidentJob<'_>) -> Result<()> {
        if self.answers == 0 || self.sent.is_some() {
            return Ok(());
        }
        self.wait(job, &[], Goal::Line, Some(Duration::ZERO))?;
        match self.pipes.as_ref().filter(|pipes| pipes.has_line()) {
            Some(pipes) => Err(Error::ShiftedAnswers(format!(
                "it printed a second line, {}",
                show_line(&pipes.stdout, &job.executor.masker)
            ))),
            None => Ok(()),
        }
    }

    /// Checks that the process has printed nothing after its last answer. `first_byte` begins the next line, if that is
    /// known. Returns why the last piece has failed after all.
    pub fn check_silence(
        &mut self,
        job: ResidentJob<'_>,
        first_byte: Option<u8>,
    ) -> Result<Option<String>> {
        let is_unchecked = self.answers > 0 && self.sent.is_none();
        if !is_unchecked {
            return Ok(None);
        }
        let Some(pipes) = &self.pipes else {
            return Ok(None);
        };

        let waited = match first_byte {
            _ if pipes.input.is_none() => Waited::Ended,
            Some(byte) => {
                self.sent = Some(byte);
                self.wait(job, &[byte], Goal::Consumed, job.time_limit)?
            }
            None => self.await_idleness(job, pipes.pid)?,
        };

        // `cat` has echoed the first byte by now, so only a whole line counts.
        match (waited, self.pipes.as_ref().is_some_and(Pipes::has_line)) {
            (Waited::Reached, false) => Ok(None),
            (Waited::Ended, _) => self.close(job),
            (_, has_line) => match self.end(job, Duration::ZERO)? {
                Some((_, output)) if has_line => self
                    .blame_second_line(job, &output, self.answers - 1)
                    .map(Some),
                _ => Ok(None),
            },
        }
    }

    /// Waits until the process waits for its next line, or has printed one.
    fn await_idleness(&mut self, job: ResidentJob<'_>, pid: Pid) -> Result<Waited> {
        let began = Instant::now();
        let mut backoff = SETTLE_BACKOFF;
        loop {
            let shows_idleness = matches!(self.idle_activity, Activity::Reading { .. });
            let is_idle = shows_idleness && matches!(read_activity(pid), Activity::Reading { .. });
            let time = match (is_idle, shows_idleness) {
                (true, _) => Duration::ZERO,
                (false, true) => backoff.next_pause(),
                (false, false) => SECOND_LINE_TIME,
            };

            match self.wait(job, &[], Goal::Line, Some(time))? {
                Waited::TimedOut if is_idle || !shows_idleness => return Ok(Waited::Reached),
                Waited::TimedOut if began.elapsed() > MAX_SETTLE_TIME => {
                    self.idle_activity = Activity::Other
                }
                Waited::TimedOut => {}
                waited => return Ok(waited),
            }
        }
    }

    /// Ends the process after its last piece. Returns why that piece has failed after all.
    pub fn close(&mut self, job: ResidentJob<'_>) -> Result<Option<String>> {
        if self.pipes.is_none() {
            return Ok(None);
        }
        let Some((finished, output)) = self.end(job, END_TIME)? else {
            return Ok(None);
        };

        if finished.record.ending != Ending::Success
            && (self.sent.is_none() || !matches!(finished.record.ending, Ending::TimedOut(_)))
        {
            let line = find_last_lines(&finished.stderr, 1)
                .pop()
                .map(|line| format!(": {line}"))
                .unwrap_or_default();
            self.remark = Some(format!(
                "after its last answer, a worker's process ended badly ({}){line}",
                finished.record.ending
            ));
        }

        let is_extra = self.protocol == Protocol::Lines
            && !output.is_empty()
            && output != Vec::from_iter(self.sent);
        is_extra
            .then(|| self.blame_second_line(job, &output, self.answers.saturating_sub(1)))
            .transpose()
    }
}
