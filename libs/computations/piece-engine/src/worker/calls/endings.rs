//! Turns the end of an attempt into the records of its pieces, or into further attempts.

use pieces::{BundleWriter, Ending, ListedPiece, PieceInput, RawText, Record, Result};

use super::{AttemptEnd, CallRound, EndedPieces, queue::Call};
use crate::{
    MemoryLimit,
    execute::{Finished, Received, ReplyHead, ReplyKind},
    worker::outputs::inspect_output,
};

impl CallRound<'_> {
    /// Returns the pieces that have ended for good. `answered` describes an attempt that has results.
    pub(super) fn settle(
        &mut self,
        end: AttemptEnd,
        answered: Finished,
        collects: bool,
        bundle: &mut BundleWriter,
    ) -> Result<EndedPieces> {
        let has_out = self.state.takes_out || collects;
        match end {
            AttemptEnd::Answered(head) => self.store_results(head, answered, has_out, bundle),
            // A fetch fails at a stop, too.
            _ if self.context.executor.is_stopped() => Ok(vec![]),
            AttemptEnd::Failed(number, finished) => {
                self.fail_calls(vec![number], finished, has_out, bundle)
            }
            AttemptEnd::Late(numbers, finished) => {
                self.fail_calls(numbers, finished, has_out, bundle)
            }
            AttemptEnd::Crashed(finished) => self.settle_crash(finished, has_out, bundle),
        }
    }

    fn settle_crash(
        &mut self,
        finished: Finished,
        has_out: bool,
        bundle: &mut BundleWriter,
    ) -> Result<EndedPieces> {
        let numbers: Vec<u64> = self.state.queue.running.keys().copied().collect();
        if numbers.len() == 1 {
            return self.fail_calls(numbers, finished, has_out, bundle);
        }
        // Only a call that runs alone is blamed for that.
        self.context.memory_limit.and_then(MemoryLimit::take_excess);
        self.state.queue.separate_running();
        Ok(vec![])
    }

    fn fail_calls(
        &mut self,
        numbers: Vec<u64>,
        mut finished: Finished,
        has_out: bool,
        bundle: &mut BundleWriter,
    ) -> Result<EndedPieces> {
        let is_late = matches!(finished.record.ending, Ending::TimedOut(_));
        if let Some(reason) = self.context.memory_limit.and_then(MemoryLimit::take_excess) {
            finished.record.ending = Ending::OutOfMemory(reason);
        }

        let mut ended = vec![];
        for number in numbers {
            let Some(mut call) = self.state.queue.running.remove(&number) else {
                continue;
            };

            self.remove_folders(number, call.pieces.len(), has_out)?;
            let mut own = self.complete_attempt(&mut call, &mut finished);
            if is_late
                && self.is_concurrent()
                && let Some(limit) = self.state.queue.find_time_limit(&call)
            {
                own.record.ending = Ending::TimedOut(limit);
            }
            ended.extend(self.fail_call(call, own, bundle)?);
        }

        if self.resident.is_none() {
            self.state.queue.restart_running();
        }
        Ok(ended)
    }

    /// Returns the end of an attempt with its own time and log. It takes the CPU time and the log of the process.
    fn complete_attempt(&self, call: &mut Call, finished: &mut Finished) -> Finished {
        let micros = self.read_clock().saturating_sub(call.begin).as_micros() as u64
            / call.pieces.len() as u64;
        let cpu_micros = std::mem::take(&mut finished.record.cpu_micros) + call.cpu_micros;
        let mut stderr = std::mem::take(&mut finished.stderr);
        stderr.append(&mut call.log.take(&self.context.executor.masker));
        call.copies.clear();
        Finished {
            record: Record {
                micros,
                cpu_micros,
                ..finished.record.clone()
            },
            stderr,
        }
    }

    /// Returns the piece with its record, unless it runs again.
    fn fail_call(
        &mut self,
        mut call: Call,
        finished: Finished,
        bundle: &mut BundleWriter,
    ) -> Result<Option<(ListedPiece, Record)>> {
        call.cpu_micros = finished.record.cpu_micros;
        let may_retry = !matches!(finished.record.ending, Ending::OutOfMemory(_));
        let Some(mut call) = self.state.queue.fail(call, may_retry, self.read_clock()) else {
            return Ok(None);
        };

        let record = self
            .context
            .executor
            .store_outputs(finished, bundle.end(), None, bundle)?;
        Ok(Some(self.complete_record(
            call.pieces.remove(0),
            Record {
                attempts: call.failures,
                ..record
            },
        )))
    }

    fn complete_record(
        &mut self,
        listed: ListedPiece,
        mut record: Record,
    ) -> (ListedPiece, Record) {
        record.notes.append(&mut self.state.notes);
        let input_version = listed.input.as_ref().map_or(0, PieceInput::version);
        let id = listed.id;
        (
            listed,
            Record {
                id,
                input_version,
                ..record
            },
        )
    }

    /// Stores the result of each piece of a call, beginning with this reply.
    fn store_results(
        &mut self,
        first: ReplyHead,
        mut finished: Finished,
        has_out: bool,
        bundle: &mut BundleWriter,
    ) -> Result<EndedPieces> {
        let number = first.call;
        let Some(mut call) = self.state.queue.running.remove(&number) else {
            return Err(pieces::Error::invalid(
                "a copy of the function's process has answered",
                "do not call os.fork",
            ));
        };

        let Finished {
            record: mut shared,
            stderr: log,
        } = self.complete_attempt(&mut call, &mut finished);

        let begin = bundle.end();
        let mut records = vec![];
        for position in 0..call.pieces.len() {
            let place = bundle.end();
            let failure = match self.read_result((position == 0).then_some(first), bundle)? {
                Ok(failure) => failure,
                Err(waited) => {
                    bundle.truncate(begin.offset)?;
                    self.state.queue.running.insert(number, call);
                    let Some(end) = self.end_process(waited)? else {
                        return Ok(vec![]);
                    };
                    return self.settle_crash(end, has_out, bundle);
                }
            };

            // The log of a batch is that of its first piece, and of those that have failed.
            let stderr = if position == 0 || failure.is_some() {
                log.clone()
            } else {
                vec![]
            };
            let ending = failure.map_or_else(|| shared.ending.clone(), Ending::Other);
            let record = Record {
                ending,
                cpu_micros: std::mem::take(&mut shared.cpu_micros),
                ..shared.clone()
            };

            let out = has_out.then(|| self.locate_out(number, position));
            records.push(self.context.executor.store_outputs(
                Finished { record, stderr },
                place,
                out.as_deref(),
                bundle,
            )?);
        }

        self.remove_folders(number, call.pieces.len(), has_out)?;
        let mut ended = vec![];
        for (listed, mut record) in call.pieces.into_iter().zip(records) {
            record.attempts = call.failures + 1;
            if record.is_success() {
                inspect_output(
                    self.context,
                    std::slice::from_ref(&listed),
                    &mut record,
                    bundle,
                )?;
            } else {
                let mut alone = self.state.queue.create_call(vec![listed.clone()]);
                alone.failures = call.failures;
                if self
                    .state
                    .queue
                    .fail(alone, true, self.read_clock())
                    .is_none()
                {
                    continue;
                }
            }
            ended.push(self.complete_record(listed, record));
        }
        Ok(ended)
    }

    /// Appends the next result to the bundle. Returns the reason if its piece has failed instead.
    fn read_result(
        &mut self,
        head: Option<ReplyHead>,
        bundle: &mut BundleWriter,
    ) -> Result<Received<Option<String>>> {
        let resident = self.resident.as_mut().expect("it has answered");
        let head =
            match head.map_or_else(|| resident.await_reply(self.job, None), |head| Ok(Ok(head)))? {
                Ok(head) => head,
                Err(waited) => return Ok(Err(waited)),
            };
        Ok(match head.kind {
            ReplyKind::Output => resident
                .copy_payload(self.job, head, &mut |bytes| bundle.append(bytes))?
                .map(|()| None),
            _ => resident
                .read_payload(self.job, head)?
                .map(|reason| Some(RawText(reason).to_string())),
        })
    }
}
