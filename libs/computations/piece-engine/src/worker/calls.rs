//! Gives pieces to the function of `--call`: alone or in batches, one call after the other or many at once.
//!
//! The log of a batch goes to its first piece and to the failed ones. With `--concurrency`, the output of a child
//! process or of compiled code goes to the log of the call that ends next. The time in which other calls block the
//! event loop counts toward the time limit of a call.

mod endings;
mod queue;

use std::{
    fs::{self, File},
    path::PathBuf,
    time::{Duration, Instant},
};

use pieces::{
    BundleWriter, IoContext as _, ListedPiece, OutputJoiner, Parsed, RawText, Record, Result,
    RunDescription, Work, remove_folder,
};

use self::queue::{Call, CallQueue};
use super::{PieceWorker, WorkContext, WorkerFolders, describe_job, objects::ObjectFetcher};
use crate::{
    LiveLog, WatchSubject,
    execute::{
        CallFiles, Finished, PING, ReplyHead, ReplyKind, RequestWriter, Resident, ResidentJob,
        Waited,
    },
    live_log::Stream,
};

/// Longest wait for a reply before a worker looks for further calls to start.
const START_INTERVAL: Duration = Duration::from_millis(20);
/// Number of such looks between two turns of `--rate`.
const LOOKS_PER_TURN: u32 = 20;
/// Time within which a process must answer a ping. Otherwise a call blocks all others, and need not be the one that is late.
const PING_TIME: Duration = Duration::from_secs(1);

/// Pieces that have ended, with their records. These lack their start and edition; the outputs are in the bundle.
type EndedPieces = Vec<(ListedPiece, Record)>;

/// What a worker knows about its calls.
pub(super) struct CallState {
    queue: CallQueue,
    /// True if the function has a parameter `out`.
    takes_out: bool,
    /// Time of the ping that has no answer yet.
    pinged: Option<Duration>,
    /// Number of the call that the live log shows.
    shown: Option<u64>,
    /// Warnings for the next record.
    notes: Vec<String>,
    /// The files of the call whose end is the next reply.
    opened: CallFiles,
}

impl CallState {
    pub fn new(run: &RunDescription) -> Self {
        Self {
            queue: CallQueue::new(run),
            takes_out: false,
            pinged: None,
            shown: None,
            notes: vec![],
            opened: CallFiles::default(),
        }
    }
}

/// How an attempt has ended.
enum AttemptEnd {
    /// Its first result begins like this.
    Answered(ReplyHead),
    /// The call with this number has failed, and the process continues.
    Failed(u64, Finished),
    /// The process was ended, because the calls with these numbers were late.
    Late(Vec<u64>, Finished),
    /// The process has ended, and any running call may be the cause.
    Crashed(Finished),
}

/// The parts of a worker that its calls use, without the watch.
struct CallRound<'r> {
    context: WorkContext<'r>,
    job: ResidentJob<'r>,
    state: &'r mut CallState,
    resident: &'r mut Option<Resident>,
    requests: &'r RequestWriter,
    folders: &'r WorkerFolders,
    fetcher: &'r mut ObjectFetcher,
}

impl PieceWorker {
    /// Adds a call for a piece or a batch. It starts in [`PieceWorker::await_calls`].
    pub fn add_call(&mut self, pieces: Vec<ListedPiece>) {
        self.calls.queue.add(pieces);
    }

    /// Returns true if a call has not ended yet.
    pub fn has_calls(&self) -> bool {
        !self.calls.queue.is_empty()
    }

    /// Returns true if `--concurrency` allows a further call.
    pub fn has_room(&self) -> bool {
        self.calls.queue.has_room()
    }

    /// Runs the calls until pieces have ended; with `wants_more`, only for a moment if there is room for further calls.
    /// The watch has the trace afterwards. Returns `None` if the executor was stopped.
    ///
    /// # Errors
    /// If the outputs cannot be stored, or no piece can run. The worker forgets its calls then.
    pub fn await_calls(
        &mut self,
        context: WorkContext<'_>,
        subject: WatchSubject<'_>,
        wants_more: bool,
        bundle: &mut BundleWriter,
    ) -> Result<Option<EndedPieces>> {
        while !context.executor.is_stopped() {
            let ended = self
                .run_round(context, subject, wants_more, bundle)
                .or_else(|error| {
                    self.calls = CallState::new(context.run);
                    self.kill_resident(context)
                        .and(Err(context.executor.masker.mask_error(error)))
                })?;
            if !ended.is_empty() || !self.has_calls() || (wants_more && self.has_room()) {
                return Ok(Some(ended));
            }
        }

        self.kill_resident(context).map(|()| None)
    }

    /// Starts the calls that are due, and waits for the end of one attempt.
    fn run_round(
        &mut self,
        context: WorkContext<'_>,
        subject: WatchSubject<'_>,
        wants_more: bool,
        bundle: &mut BundleWriter,
    ) -> Result<EndedPieces> {
        let executor = context.executor;
        if self.calls.queue.running.is_empty() {
            let pause = self.calls.queue.measure_pause(executor.read_clock());
            executor.sleep(if wants_more && self.has_room() {
                pause.min(START_INTERVAL)
            } else {
                pause
            });
            if executor.is_stopped() || self.calls.queue.find_due(executor.read_clock()).is_none() {
                return Ok(vec![]);
            }
        }

        let failed_start = if self.resident.is_none() {
            self.load_function(context, subject)?
        } else {
            None
        };

        let Self {
            calls,
            resident,
            requests,
            folders,
            fetcher,
            live,
            watch,
            ..
        } = self;
        let job = describe_job(context, live);
        let mut round = CallRound {
            context,
            job,
            state: calls,
            resident,
            requests,
            folders,
            fetcher,
        };

        let attempt = watch.begin_attempt();
        let end = match failed_start {
            Some(finished) => round.blame_next_call(finished),
            None => round
                .start_calls()?
                .map_or_else(|| round.await_end(), |end| Ok(Some(end)))?,
        };
        let Some(mut end) = end else {
            return Ok(vec![]);
        };

        let mut answered = Finished {
            record: Record::default(),
            stderr: vec![],
        };
        let finished = match &mut end {
            AttemptEnd::Failed(_, finished)
            | AttemptEnd::Late(_, finished)
            | AttemptEnd::Crashed(finished) => finished,
            AttemptEnd::Answered(_) => {
                round
                    .resident
                    .iter_mut()
                    .for_each(|resident| answered = resident.end_attempt(job));
                &mut answered
            }
        };

        attempt.end(finished, &folders.out, &executor.masker);
        if watch.must_repeat(subject, !finished.record.is_success()) {
            round.state.queue.restart_running();
            return self.kill_resident(context).map(|()| vec![]);
        }

        watch.set_call_files(std::mem::take(&mut round.state.opened));
        let ended = round.settle(end, answered, watch.collects(), bundle)?;
        round.show_oldest();
        Ok(ended)
    }

    /// Starts the process, and waits until it is ready. Returns its failure.
    fn load_function(
        &mut self,
        context: WorkContext<'_>,
        subject: WatchSubject<'_>,
    ) -> Result<Option<Finished>> {
        let (Work::Call(function), Some(template)) = (&context.run.work, context.commands.shared())
        else {
            return Err(pieces::Error::invalid("the run calls no function", ""));
        };

        let invocation = self
            .prepare_resident(template, &ListedPiece::default())?
            .map(|mut invocation| {
                self.requests.insert_caller(
                    &mut invocation,
                    function,
                    context.run,
                    &self.folders.out,
                );
                invocation
            });

        if let Err(reason) = self.start_resident(context, template, invocation, subject)? {
            return Ok(Some(Finished::without_process(reason)));
        }
        let Some(resident) = &mut self.resident else {
            return Ok(None);
        };

        remove_folder(&self.folders.inputs);
        let queue = &self.calls.queue;
        queue
            .find_next()
            .into_iter()
            .for_each(|call| show_call(&self.live, call, Duration::ZERO, context));
        self.calls.pinged = None;

        let loaded = resident.await_function(describe_job(context, &self.live))?;
        self.watch.end_opening();
        match loaded {
            Ok(takes_out) => self.calls.takes_out = takes_out,
            Err(_) => self.resident = None,
        }
        Ok(loaded.err().flatten())
    }
}

fn show_call(live: &LiveLog, call: &Call, age: Duration, context: WorkContext<'_>) {
    live.begin(&call.pieces, call.failures + 1, &context.executor.masker);
    live.backdate(age);
    live.append(Stream::Stderr, call.log.peek());
}

impl CallRound<'_> {
    fn read_clock(&self) -> Duration {
        self.context.executor.read_clock()
    }

    fn is_concurrent(&self) -> bool {
        self.context.run.options.count_calls() > 1
    }

    /// Returns the folder for the files of the piece at a position in a call.
    fn locate_out(&self, number: u64, position: usize) -> PathBuf {
        match self.context.run.options.count_simultaneous_pieces() {
            1 => self.folders.out.clone(),
            _ => self.folders.out.join(format!("{number}-{position}")),
        }
    }

    /// Fails the first waiting call, because its process could not start.
    fn blame_next_call(&mut self, finished: Finished) -> Option<AttemptEnd> {
        let now = self.read_clock();
        let position = self.state.queue.find_due(now)?;
        Some(AttemptEnd::Failed(
            self.state.queue.start(position, now),
            finished,
        ))
    }

    /// Sends the calls that are due. Returns the end of one that cannot be sent.
    fn start_calls(&mut self) -> Result<Option<AttemptEnd>> {
        let executor = self.context.executor;
        let mut now = self.read_clock();
        while !executor.is_stopped()
            && let Some(position) = self.state.queue.find_due(now)
        {
            let may_wait = self.state.queue.running.is_empty();
            if let Some(pacer) = self.context.pacer {
                if !pacer.take_turn(executor, may_wait) {
                    break;
                }
                now = self.read_clock();
            }

            let number = self.state.queue.start(position, now);
            self.show_oldest();
            if let Err(reason) = self.send_call(number)? {
                return Ok(Some(AttemptEnd::Failed(
                    number,
                    Finished::without_process(reason),
                )));
            }
        }
        Ok(None)
    }

    /// Provides the files of a call, and sends its request. The inner error is its failure.
    fn send_call(&mut self, number: u64) -> Result<Result<(), String>> {
        let call = &self.state.queue.running[&number];
        if self.state.takes_out {
            for position in 0..call.pieces.len() {
                let out = self.locate_out(number, position);
                fs::create_dir_all(&out).on_path("create", &out)?;
            }
        }

        let is_new_piece = call.pieces.len() == 1 && call.failures == 0;
        let (copies, pieces) = match self
            .fetcher
            .fetch(self.context, &call.pieces, is_new_piece)?
        {
            Ok(fetched) => fetched,
            Err(reason) => return Ok(Err(reason)),
        };

        let earlier = self.save_inputs(number, &pieces)?;
        let request = self.requests.write_call(number, &pieces, earlier);

        let now = self.read_clock();
        let call = self
            .state
            .queue
            .running
            .get_mut(&number)
            .expect("it has just started");
        call.copies = copies;
        if !call.copies.is_empty() {
            call.begin = now;
        }

        self.resident
            .iter_mut()
            .try_for_each(|resident| resident.send_request(&request))
            .map(Ok)
    }

    /// With `--from`, returns the folder of each earlier piece, and a file with their outputs.
    fn save_inputs(
        &self,
        number: u64,
        pieces: &[ListedPiece],
    ) -> Result<Option<(Vec<RawText>, RawText)>> {
        let Some(data) = self.context.inputs else {
            return Ok(None);
        };

        let folder = self.folders.inputs.join(number.to_string());
        let path = folder.join("input");
        let mut file = fs::create_dir_all(&folder)
            .and_then(|()| File::create(&path))
            .on_path("write", &path)?;

        let mut joiner = OutputJoiner::default();
        let mut folders = vec![];
        for (listed, input) in pieces
            .iter()
            .filter_map(|listed| Some((listed, listed.input.as_ref()?)))
        {
            let own = folder.join(listed.index.to_string());
            input.save_files(data, &own)?;
            input.write(data, &mut joiner, &mut file)?;
            folders.push(own.as_path().into());
        }
        Ok(Some((folders, path.as_path().into())))
    }

    /// Removes the folders of an attempt that has ended.
    fn remove_folders(&self, number: u64, pieces: usize, has_out: bool) -> Result<()> {
        if self.context.inputs.is_some() {
            remove_folder(&self.folders.inputs.join(number.to_string()));
        }
        match self.context.run.options.count_simultaneous_pieces() {
            _ if !has_out => {}
            1 => self.folders.empty_out()?,
            _ => (0..pieces).for_each(|position| remove_folder(&self.locate_out(number, position))),
        }
        Ok(())
    }

    /// Lets the live log show the oldest running call.
    fn show_oldest(&mut self) {
        let oldest = self.state.queue.running.first_key_value();
        let number = oldest.map(|(number, _)| *number);
        if std::mem::replace(&mut self.state.shown, number) == number {
            return;
        }
        match oldest {
            Some((_, call)) => show_call(
                self.job.live,
                call,
                self.read_clock().saturating_sub(call.begin),
                self.context,
            ),
            None => self.job.live.end(),
        }
    }

    /// Returns the time after which the worker must look for further calls to start.
    fn choose_patience(&self) -> Option<Duration> {
        let rate = self
            .context
            .run
            .options
            .rate
            .as_ref()
            .and_then(Parsed::value);
        let patience = match rate {
            Some(rate) if self.state.queue.find_due(self.read_clock()).is_some() => {
                (rate.interval / LOOKS_PER_TURN).min(START_INTERVAL)
            }
            _ => START_INTERVAL,
        };
        self.is_concurrent().then_some(patience)
    }

    /// Waits for the end of an attempt. Returns `None` after a stop, and after a moment if calls run side by side.
    fn await_end(&mut self) -> Result<Option<AttemptEnd>> {
        let patience = self
            .choose_patience()
            .map(|patience| Instant::now() + patience);

        while !self.state.queue.running.is_empty() {
            let now = self.read_clock();
            let queue = &self.state.queue;
            let left = queue.list_time_left(now).map(|(_, left)| left).min();
            let Some(resident) = self.resident.as_mut() else {
                break;
            };

            if left == Some(Duration::ZERO)
                && queue.running.len() > 1
                && self.state.pinged.is_none()
            {
                self.state.pinged = Some(now);
                resident.send_request(PING)?;
            }

            let left = self
                .state
                .pinged
                .map(|pinged| PING_TIME.saturating_sub(now.saturating_sub(pinged)))
                .or(left);
            let limit = left
                .into_iter()
                .chain(patience.map(|end| end.saturating_duration_since(Instant::now())))
                .min();

            let end = match resident.await_reply(self.job, limit)? {
                Ok(head) => self.read_reply(head)?,
                Err(Waited::TimedOut) if left != Some(Duration::ZERO) => None,
                Err(Waited::TimedOut) if self.state.pinged.is_none() => self.end_late_calls()?,
                Err(waited) => {
                    return self
                        .end_process(waited)
                        .map(|finished| finished.map(AttemptEnd::Crashed));
                }
            };

            if end.is_some() || patience.is_some_and(|end| Instant::now() >= end) {
                return Ok(end);
            }
        }
        Ok(None)
    }

    /// Handles a reply, and returns the end of an attempt if it is one.
    fn read_reply(&mut self, head: ReplyHead) -> Result<Option<AttemptEnd>> {
        let Some(resident) = self.resident.as_mut() else {
            return Ok(None);
        };
        if matches!(head.kind, ReplyKind::Output | ReplyKind::FailedPiece) {
            return Ok(Some(AttemptEnd::Answered(head)));
        }

        let text = match resident.read_payload(self.job, head)? {
            Ok(text) => text,
            Err(waited) => {
                return self
                    .end_process(waited)
                    .map(|finished| finished.map(AttemptEnd::Crashed));
            }
        };

        match head.kind {
            ReplyKind::FailedCall => {
                let mut finished = resident.end_attempt(self.job);
                finished.record.ending = pieces::Ending::Other(RawText(text).to_string());
                return Ok(Some(AttemptEnd::Failed(head.call, finished)));
            }
            ReplyKind::Pong => {
                self.state.pinged = None;
                return self.end_late_calls();
            }
            ReplyKind::Opened => {
                let pieces = self
                    .state
                    .queue
                    .running
                    .get(&head.call)
                    .into_iter()
                    .flat_map(|call| &call.pieces);
                self.state.opened = CallFiles {
                    pieces: pieces.map(|listed| listed.piece.clone()).collect(),
                    listing: text,
                };
            }
            ReplyKind::Note => self.state.notes.push(
                self.context
                    .executor
                    .masker
                    .mask_text(RawText(text).to_string()),
            ),
            _ => {
                // A task that a finished call has left behind prints into the log of the oldest one.
                let running = &mut self.state.queue.running;
                let number = Some(head.call)
                    .filter(|number| running.contains_key(number))
                    .or(self.state.shown);
                number
                    .and_then(|number| running.get_mut(&number))
                    .into_iter()
                    .for_each(|call| call.log.append(&text));
                if number == self.state.shown {
                    self.job.live.append(Stream::Stderr, &text);
                }
            }
        }
        Ok(None)
    }

    /// Ends the process if calls have reached their time limits.
    fn end_late_calls(&mut self) -> Result<Option<AttemptEnd>> {
        let late = self
            .state
            .queue
            .list_time_left(self.read_clock())
            .filter(|(_, left)| left.is_zero());
        let late: Vec<u64> = late.map(|(number, _)| number).collect();
        if late.is_empty() {
            return Ok(None);
        }
        Ok(self
            .end_process(Waited::TimedOut)?
            .map(|finished| AttemptEnd::Late(late, finished)))
    }

    /// Ends the process after a wait in vain. Returns `None` after a stop.
    fn end_process(&mut self, waited: Waited) -> Result<Option<Finished>> {
        let Some(mut resident) = self.resident.take() else {
            return Ok(None);
        };
        let limit = self
            .state
            .queue
            .running
            .values()
            .next()
            .and_then(|call| self.state.queue.find_time_limit(call));
        resident.end_calls(self.job, waited, limit)
    }
}
