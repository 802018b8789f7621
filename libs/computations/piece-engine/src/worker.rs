//! Runs pieces with their retries: on a thread of `marea run`, or in a pod.

mod calls;
mod objects;
mod outputs;
mod resident_pieces;

use std::{
    ffi::OsString,
    fs,
    io::Write,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use back_off::Backoff;
use pieces::{
    Attempts, BatchPlace, BundleWriter, Bundles, Ending, Extent, Folders, IoContext as _,
    ListedPiece, OutputJoiner, PieceCommands, PieceInput, PieceKind, Record, Result,
    RunDescription, Template, WORKER_VARIABLE, Work, hash_value, remove_folder,
};

use self::{calls::CallState, objects::ObjectFetcher, outputs::inspect_output};
use crate::{
    CommandWatch, Executor, Job, LiveLog, ObjectSource, Pacer, WatchSubject,
    execute::{Finished, InputWriter, RequestWriter, Resident, ResidentJob},
};

/// Pauses before the retries of a piece.
const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(60));

/// What all workers of a start share.
#[derive(Clone, Copy)]
pub struct WorkContext<'c> {
    /// Starts the processes.
    pub executor: &'c Executor,
    /// The run.
    pub run: &'c RunDescription,
    /// Its checked command.
    pub commands: &'c PieceCommands,
    /// The file of `--chunks`, or the outputs of the run of `--from`.
    pub inputs: Option<&'c dyn Bundles>,
    /// Keeps `--rate`.
    pub pacer: Option<&'c dyn Pacer>,
    /// The bucket of `--each`.
    pub objects: Option<&'c dyn ObjectSource>,
    /// The limit of a worker in a pod.
    pub memory_limit: Option<&'c dyn MemoryLimit>,
}

/// Knows whether processes were killed for lack of memory.
pub trait MemoryLimit: Sync {
    /// Returns the reason for the failure of a piece if that has happened since the last call.
    fn take_excess(&self) -> Option<String>;
}

/// Result of running a piece or a batch.
#[derive(Debug)]
pub enum Outcome {
    /// The record of each piece, without its start and edition. The outputs are in the bundle.
    Ended(Vec<Record>),
    /// The batch has failed. Run its halves, the first of which has this many pieces.
    Halved(usize),
    /// The executor was stopped.
    Stopped,
}

/// The folders of one worker.
struct WorkerFolders {
    out: PathBuf,
    /// Has the folders of earlier pieces, for `--from`.
    inputs: PathBuf,
}

impl WorkerFolders {
    fn describe(&self) -> Folders<'_> {
        Folders {
            out: &self.out,
            results: &self.inputs,
        }
    }

    /// Removes the content of `out`. The folder itself stays, because a resident process may have opened it.
    fn empty_out(&self) -> Result<()> {
        fs::read_dir(&self.out)
            .into_iter()
            .flatten()
            .flatten()
            .for_each(|entry| remove_folder(&entry.path()));
        fs::create_dir_all(&self.out).on_path("create", &self.out)
    }
}

/// One of the workers of a run. It runs commands one after the other, and the calls of a function as they are added.
pub struct PieceWorker {
    folders: WorkerFolders,
    variables: Vec<(String, OsString)>,
    live: Arc<LiveLog>,
    requests: RequestWriter,
    resident: Option<Resident>,
    remark: Option<String>,
    calls: CallState,
    fetcher: ObjectFetcher,
    /// Observes its commands.
    pub watch: CommandWatch,
}

impl PieceWorker {
    /// Creates the worker with this number. `scratch` is a folder that only workers use.
    pub fn new(
        number: u32,
        scratch: &Path,
        run: &RunDescription,
        kind: &PieceKind,
        live: Arc<LiveLog>,
        watch: CommandWatch,
    ) -> Self {
        Self {
            folders: WorkerFolders {
                out: scratch.join(format!("out-{number}")),
                inputs: scratch.join(format!("in-{number}")),
            },
            variables: vec![(WORKER_VARIABLE.to_owned(), number.to_string().into())],
            live,
            requests: RequestWriter::new(&run.work, kind),
            resident: None,
            remark: None,
            calls: CallState::new(run),
            fetcher: ObjectFetcher::default(),
            watch,
        }
    }

    /// Sets an environment variable of its commands.
    pub fn set_variable(&mut self, name: &str, value: &str) {
        self.variables.push((name.to_owned(), value.into()));
    }

    /// Checks that a persistent command has printed nothing after its last answer. Call it before each piece, and
    /// without one before the last record is stored. Returns why that record must be [revoked](Record::revoke).
    pub fn check_last_answer(
        &mut self,
        context: WorkContext<'_>,
        next: Option<&ListedPiece>,
    ) -> Result<Option<String>> {
        if !matches!(context.run.work, Work::Persistent(_)) {
            return Ok(None);
        }
        let Some(resident) = &mut self.resident else {
            return Ok(None);
        };

        // With a rate or a download, the rest of the line could follow much later.
        let first_byte = if context.pacer.is_none() && context.objects.is_none() {
            next.and_then(|next| self.requests.find_first_byte(next))
        } else {
            None
        };

        let fault = resident.check_silence(describe_job(context, &self.live), first_byte);
        let remark = resident.remark.take();
        self.mask_findings(context, fault, remark)
    }

    /// Keeps the remark about a resident process, and returns its fault. Both may quote its output.
    fn mask_findings(
        &mut self,
        context: WorkContext<'_>,
        fault: Result<Option<String>>,
        remark: Option<String>,
    ) -> Result<Option<String>> {
        let masker = &context.executor.masker;
        self.remark = self
            .remark
            .take()
            .or(remark.map(|remark| masker.mask_text(remark)));
        fault
            .map(|fault| fault.map(|fault| masker.mask_text(fault)))
            .map_err(|error| masker.mask_error(error))
    }

    /// Ends the process of `--persistent` or `--call`. Returns the same as [`PieceWorker::check_last_answer`].
    pub fn close(&mut self, context: WorkContext<'_>) -> Result<Option<String>> {
        let Some(mut resident) = self.resident.take() else {
            return Ok(None);
        };
        let fault = resident.close(describe_job(context, &self.live));
        self.mask_findings(context, fault, resident.remark)
    }

    /// Returns a remark if such a process has failed after an answer, when no piece was running.
    pub fn take_remark(&mut self) -> Option<String> {
        self.remark.take()
    }

    /// Runs the command for a piece or a batch. The watch has its trace afterwards.
    ///
    /// # Errors
    /// If the outputs cannot be stored, or no piece can run.
    pub fn run(
        &mut self,
        context: WorkContext<'_>,
        pieces: &[ListedPiece],
        subject: WatchSubject<'_>,
        bundle: &mut BundleWriter,
    ) -> Result<Outcome> {
        let begin = bundle.end();
        // The halves of a batch are its retries.
        let retries = if pieces.len() == 1 {
            context.run.attempts.retries.into()
        } else {
            0
        };

        let mut cpu_micros = 0;
        let mut attempts = 0;
        let mut record = loop {
            context
                .pacer
                .into_iter()
                .for_each(|pacer| _ = pacer.take_turn(context.executor, true));
            attempts += 1;
            let ran = self.run_attempt(context, pieces, subject, attempts, bundle);
            let Some(mut record) =
                ran.map_err(|error| context.executor.masker.mask_error(error))?
            else {
                return Ok(Outcome::Stopped);
            };

            cpu_micros += record.cpu_micros;
            if self.watch.must_repeat(subject, !record.is_success()) {
                attempts -= 1;
                bundle.truncate(begin.offset)?;
                self.kill_resident(context)?;
                continue;
            }

            // A shell may report success although a program in its pipe was killed. A resident process has answered.
            let has_answered = record.is_success() && context.run.work.is_resident();
            if !has_answered
                && let Some(reason) = context.memory_limit.and_then(MemoryLimit::take_excess)
            {
                record.revoke(String::new());
                break Record {
                    ending: Ending::OutOfMemory(reason),
                    attempts,
                    cpu_micros,
                    ..record
                };
            }

            if record.is_success() || attempts > retries {
                break Record {
                    attempts,
                    cpu_micros,
                    ..record
                };
            }

            bundle.truncate(begin.offset)?;
            context
                .executor
                .sleep(RETRY_BACKOFF.pause_after(attempts - 1));
        };

        self.live.end();
        if !record.is_success() && pieces.len() > 1 {
            self.watch.discard_trace();
            return bundle
                .truncate(begin.offset)
                .map(|()| Outcome::Halved(pieces.len().div_ceil(2)));
        }

        if record.is_success() {
            inspect_output(context, pieces, &mut record, bundle)?;
        }
        Ok(Outcome::Ended(share_record(record, pieces)))
    }

    fn kill_resident(&mut self, context: WorkContext<'_>) -> Result<()> {
        self.resident.take().map_or(Ok(()), |mut resident| {
            resident.kill(describe_job(context, &self.live))
        })
    }

    fn run_attempt(
        &mut self,
        context: WorkContext<'_>,
        pieces: &[ListedPiece],
        subject: WatchSubject<'_>,
        attempt: u32,
        bundle: &mut BundleWriter,
    ) -> Result<Option<Record>> {
        if context.executor.is_stopped() {
            return Ok(None);
        }

        let executor = context.executor;
        self.live.begin(pieces, attempt, &executor.masker);
        let (_copies, pieces) =
            match self
                .fetcher
                .fetch(context, pieces, pieces.len() == 1 && attempt == 1)?
            {
                Ok(fetched) => fetched,
                Err(_) if executor.is_stopped() => return Ok(None),
                Err(reason) => {
                    return executor
                        .store_outputs(
                            Finished::without_process(reason),
                            bundle.end(),
                            None,
                            bundle,
                        )
                        .map(Some);
                }
            };

        let pieces = &*pieces;
        let template = context
            .commands
            .select(&pieces[0].piece)
            .and_then(|template| match context.commands {
                PieceCommands::Listed => context.executor.check_shell(&template).map(|()| template),
                PieceCommands::Same(_) => Ok(template),
            });

        let ran = match template {
            Ok(template) if context.run.work.is_resident() => {
                self.ask_resident(context, &template, &pieces[0], subject, bundle)
            }
            Ok(template) => {
                self.watch.choose(executor, subject);
                self.run_command(context, &template, pieces, bundle)
            }
            Err(error) => executor
                .store_outputs(
                    Finished::without_process(error.describe()),
                    bundle.end(),
                    None,
                    bundle,
                )
                .map(Some),
        };

        if pieces[0]
            .input
            .as_ref()
            .is_some_and(|input| !input.list_records().is_empty())
        {
            remove_folder(&self.folders.inputs);
        }
        ran
    }

    fn run_command(
        &self,
        context: WorkContext<'_>,
        template: &Template,
        pieces: &[ListedPiece],
        bundle: &mut BundleWriter,
    ) -> Result<Option<Record>> {
        let inputs = || {
            pieces
                .iter()
                .filter_map(|listed| Some((listed, listed.input.as_ref()?, context.inputs?)))
        };

        if template.uses_inputs() {
            for (listed, input, data) in inputs() {
                input.save_files(data, &self.folders.describe().locate_inputs(listed))?;
            }
        }

        let write_input = |pipe: &mut dyn Write| {
            let mut joiner = OutputJoiner::default();
            inputs().try_for_each(|(_, input, data)| input.write(data, &mut joiner, pipe))
        };
        let time_limit = context
            .run
            .attempts
            .time_limit
            .map(|limit| limit.saturating_mul(pieces.len() as u32));

        let job = Job {
            template,
            pieces,
            folders: self.folders.describe(),
            attempts: Attempts {
                time_limit,
                ..context.run.attempts
            },
            input: context.inputs.map(|_| &write_input as InputWriter<'_>),
            variables: &self.variables,
            live: Some(&self.live),
            watch: Some(&self.watch),
            ends_line: context.run.options.output_heading,
            list_limit: None,
        };
        context.executor.run(job, bundle)
    }
}

fn describe_job<'j>(context: WorkContext<'j>, live: &'j LiveLog) -> ResidentJob<'j> {
    ResidentJob {
        executor: context.executor,
        live,
        time_limit: context.run.attempts.time_limit,
    }
}

/// Returns the record of each piece of a command. The first has the outputs.
fn share_record(record: Record, pieces: &[ListedPiece]) -> Vec<Record> {
    let size = pieces.len() as u32;
    let key =
        (size > 1).then(|| hash_value(&pieces.iter().map(|listed| listed.id).collect::<Vec<_>>()));

    let stdout = Extent {
        bytes: 0,
        ..record.stdout
    };
    let follower = Record {
        attempts: record.attempts,
        exit_code: record.exit_code,
        stdout,
        ..Record::default()
    };

    let records = [record].into_iter().chain(std::iter::repeat(follower));
    (0..)
        .zip(pieces.iter().zip(records))
        .map(|(position, (listed, record))| Record {
            id: listed.id,
            input_version: listed.input.as_ref().map_or(0, PieceInput::version),
            batch: key.map(|key| BatchPlace {
                key,
                size,
                position,
            }),
            ..record
        })
        .collect()
}
