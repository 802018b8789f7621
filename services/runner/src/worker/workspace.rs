//! The folders of a worker, the files that it has fetched, and its commands.

mod packages;

use std::{
    collections::HashSet,
    fs::{self, File},
    io::Write as _,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, SystemTime},
};

use anyhow::{Context as _, Result};
use buckets::Bucket;
use computation::{
    FileRole, FileUpload, MAX_CLUSTER_PIECES, PieceFiles, PiecePathFinder, RUNNER_FOLDER,
    UploadFile, list_seen_paths,
};
use piece_engine::{
    CommandWatch, Executor, Job, ListLimit, LiveLog, MemoryLimit as _, ObjectSource, Outcome,
    Pacer, PieceTrace, PieceWorker, WatchPolicy, WatchSubject, WorkContext, run_join,
};
use piece_store::UploadError;
use pieces::{
    BundleWriter, Bundles, Ending, Folders, IoContext as _, ListedPiece, Parsed, PieceCommands,
    PieceId, RawText, Record, RunDescription, Source, Step, Template, remove_folder,
};
use tokio::runtime::Handle;

use super::{
    environment::list_variables,
    findings::{FetchedFiles, StraySearch, is_unchanged, list_sought_files},
    memory::{MemoryWatch, clear_shared_memory},
};
use crate::{pace::QueuePacer, task::Task};

/// Number of pieces that a worker observes to find the files that they miss. Commands for a shell, and those with a
/// pipe, stay observed.
const OBSERVED_PIECES: u32 = 10;

pub struct Workspace {
    pub executor: Executor,
    /// Outputs of the pieces that have ended last.
    pub outputs: File,
    pub live: Arc<LiveLog>,
    pub memory: MemoryWatch,
    task: Task,
    run: RunDescription,
    upload: FileUpload,
    working_folder: PathBuf,
    policy: Arc<WatchPolicy>,
    /// The file of `--chunks`, or the outputs of the run of `--from`.
    inputs: Option<Box<dyn Bundles + Send>>,
    bucket: Option<Bucket>,
    pacer: Option<QueuePacer>,
    /// Why the last piece has failed, although it had answered.
    fault: Mutex<Option<String>>,
    runtime: Handle,
    state: Mutex<WorkState>,
}

struct WorkState {
    bundle: BundleWriter,
    prepared: Option<PreparedWork>,
    /// The files in the working folder that are from the upload.
    fetched: FetchedFiles,
    /// Paths of the files that were fetched for one piece, and that others may name, too.
    fetched_once: HashSet<RawText>,
    has_packages: bool,
    strays: StraySearch,
}

/// What a worker has from its first piece on.
struct PreparedWork {
    commands: PieceCommands,
    worker: PieceWorker,
    files: PieceFiles,
    /// The files that were fetched for the pieces that run.
    own_files: Vec<UploadFile>,
    /// Number of commands that it has run.
    count: u32,
    /// True if any of them has had a pipe.
    has_pipes: bool,
}

fn lock<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}

fn locate(name: &str) -> PathBuf {
    Path::new(RUNNER_FOLDER).join(name)
}

impl Workspace {
    /// Creates empty folders, and makes one of them the working folder. Fetches no file yet.
    pub async fn create(task: &Task) -> Result<Self> {
        let upload = task.read_upload().await?;
        let run = task.describe(&upload);

        // Deep enough that paths which begin with `..` stay in the volume.
        let depth = upload
            .files
            .iter()
            .map(UploadFile::count_parent_steps)
            .max()
            .unwrap_or_default();
        let working_folder = (0..depth).fold(locate("work"), |path, _| path.join("work"));

        ["work", "home", "scratch"]
            .into_iter()
            .for_each(|name| remove_folder(&locate(name)));
        for folder in [&working_folder, &locate("home"), &locate("scratch")] {
            fs::create_dir_all(folder).on_path("create", folder)?;
        }
        std::env::set_current_dir(&working_folder)?;

        // On the user's computer, the folder of `--collect 'results/*'` may exist.
        for text in run
            .options
            .collect
            .iter()
            .filter(|pattern| pattern.value().is_some())
            .map(Parsed::text)
        {
            let fixed = text
                .split(['*', '?', '[', '{', '\\'])
                .next()
                .unwrap_or_default();
            fixed.rsplit_once('/').map_or(Ok(()), |(folder, _)| {
                fs::create_dir_all(folder).on_path("create", folder.as_ref())
            })?;
        }

        let bundle = BundleWriter::create(&locate("outputs"), 0)?;
        clear_shared_memory();
        let executor = Executor::new(list_variables(task, locate("home"), working_folder.clone()))
            .hiding(&run.options.secret);
        let outputs = bundle.file().try_clone()?;
        let state = Mutex::new(WorkState {
            bundle,
            prepared: None,
            fetched: FetchedFiles::new(),
            fetched_once: HashSet::new(),
            has_packages: false,
            strays: StraySearch::default(),
        });

        let chunks = upload.select(FileRole::Chunks).next();
        let inputs: Option<Box<dyn Bundles + Send>> = match (chunks, &task.earlier) {
            (Some(file), _) => Some(Box::new(task.uploads.open_file(file))),
            (None, Some(earlier)) => Some(Box::new(earlier.open_data(None))),
            (None, None) => None,
        };
        // The coordinator reports a bucket that cannot be opened.
        let bucket = if let Source::Objects(address) = &run.source {
            task.open_bucket(address).ok()
        } else {
            None
        };

        let limit = task
            .spec
            .run
            .options
            .memory
            .as_ref()
            .and(task.spec.find_memory(task.size));

        Ok(Self {
            executor,
            memory: MemoryWatch::open(Path::new("/sys/fs/cgroup"), limit),
            bucket,
            outputs,
            live: Arc::default(),
            inputs,
            pacer: run.options.rate.as_ref().map(|_| QueuePacer::new(task)),
            fault: Mutex::default(),
            task: task.clone(),
            policy: WatchPolicy::new(&run.options, true),
            run,
            upload,
            working_folder,
            runtime: Handle::current(),
            state,
        })
    }

    fn describe_work<'c>(&'c self, commands: &'c PieceCommands) -> WorkContext<'c> {
        WorkContext {
            executor: &self.executor,
            run: &self.run,
            commands,
            inputs: self.inputs.as_deref().map(|inputs| inputs as &dyn Bundles),
            pacer: self.pacer.as_ref().map(|pacer| pacer as &dyn Pacer),
            objects: self
                .bucket
                .as_ref()
                .map(|bucket| bucket as &dyn ObjectSource),
            memory_limit: Some(&self.memory),
        }
    }

    /// Looks for a second line after the last answer of a persistent command.
    pub fn check_last_answer(&self) -> Result<()> {
        if let Some(PreparedWork {
            commands, worker, ..
        }) = &mut lock(&self.state).prepared
        {
            *lock(&self.fault) = worker.check_last_answer(self.describe_work(commands), None)?;
        }
        Ok(())
    }

    /// Returns why the last piece has failed, if that was found after its end.
    pub fn take_fault(&self) -> Option<String> {
        lock(&self.fault).take()
    }

    /// Ends the process of `--persistent` or `--call`.
    pub fn close(&self) -> Result<()> {
        if let Some(PreparedWork {
            commands, worker, ..
        }) = &mut lock(&self.state).prepared
        {
            *lock(&self.fault) = worker.close(self.describe_work(commands))?;
            worker
                .take_remark()
                .iter()
                .for_each(|remark| eprintln!("{remark}"));
        }
        Ok(())
    }

    /// Runs a step, or the pieces of a batch, and blocks until its end. A function may have ended for only some of the
    /// pieces then: call this again with the others.
    pub fn run(&self, step: Step, pieces: &[ListedPiece]) -> Result<Outcome> {
        let state = &mut *lock(&self.state);
        state.bundle.truncate(0)?;

        let to_outcome = |record: Option<Record>| {
            record.map_or(Outcome::Stopped, |record| {
                Outcome::Ended(vec![self.blame_memory(record)])
            })
        };
        let ran = match step {
            Step::Image => Ok(to_outcome(Some(Record::default()))),
            Step::Packages => self.choose_packages(state).map(to_outcome),
            _ if !self.provide_packages(state)? => Ok(Outcome::Stopped),
            Step::Split => self.run_split(state).map(to_outcome),
            Step::Piece(_) => self.run_pieces(pieces, state),
            Step::Join => self.run_join(state).map(to_outcome),
        };

        let error = match ran {
            Ok(outcome) => return Ok(outcome),
            Err(error) => error,
        };
        let Some(pieces::Error::Io { cause, .. }) = error.downcast_ref() else {
            return Err(error);
        };

        match (cause.raw_os_error(), &self.task.spec.run.options.from) {
            // Such as a full disk, which other workers may not have. Errors of the storage have no code of the system.
            (Some(_), _) if pieces.len() > 1 => Ok(Outcome::Halved(pieces.len().div_ceil(2))),
            (Some(_), _) => {
                let ending = Ending::Other(format!("its worker {error}"));
                let id = pieces.first().map(|listed| listed.id).unwrap_or_default();
                Ok(Outcome::Ended(vec![Record {
                    id,
                    ending,
                    attempts: 1,
                    ..Record::default()
                }]))
            }
            (None, Some(name)) if step != Step::Join => {
                let message = format!(
                    "the results of the run `{}` cannot be read: {cause}",
                    name.text()
                );
                Err(pieces::Error::invalid(
                    message,
                    "if it was deleted or started again, repeat this step",
                )
                .into())
            }
            (None, _) => Err(error),
        }
    }

    fn prepare_work(&self, state: &mut WorkState) -> Result<PreparedWork> {
        self.fetch_shared(
            &[FileRole::Input, FileRole::Source, FileRole::Attached],
            state,
        )?;

        let plan = self
            .runtime
            .block_on(self.task.store.read_state())?
            .context("the plan is missing")?;
        let commands = self.run.check_commands(&plan.kind)?;
        commands
            .shared()
            .map_or(Ok(()), |template| self.check_program(template))?;

        let watch = CommandWatch::new(&self.policy);
        // Each pod has one worker.
        let worker = PieceWorker::new(
            0,
            &locate("scratch"),
            &self.run,
            &plan.kind,
            Arc::clone(&self.live),
            watch,
        );
        let files = PieceFiles::new(
            &self.upload,
            PiecePathFinder::new(&self.run, &commands, &plan.kind),
        );

        let is_shell = commands.shared().is_none_or(Template::is_shell);
        Ok(PreparedWork {
            commands,
            worker,
            files,
            own_files: vec![],
            count: 0,
            has_pipes: self.run.options.pipefail || is_shell,
        })
    }

    fn run_pieces(&self, pieces: &[ListedPiece], state: &mut WorkState) -> Result<Outcome> {
        if state.prepared.is_none() {
            state.prepared = Some(self.prepare_work(state)?);
        }

        let WorkState {
            prepared,
            bundle,
            fetched,
            fetched_once,
            strays,
            ..
        } = state;
        let work = prepared.as_mut().expect("it was set above");

        let begun = if work.worker.has_calls() {
            Ok(())
        } else {
            self.begin_pieces(pieces, work, fetched)
        };
        let mut ran = begun.and_then(|()| self.await_pieces(pieces, work, bundle));

        let PreparedWork {
            worker,
            own_files,
            count,
            has_pipes,
            ..
        } = work;
        if let Ok(Outcome::Ended(records)) = &mut ran {
            if own_files.iter().any(|file| {
                file.path.as_path().exists() && !is_unchanged(file.path.as_path(), fetched)
            }) {
                strays.end_rest();
            }

            let trace = worker.watch.take_trace();
            *has_pipes |= trace.as_ref().is_some_and(|trace| trace.own.has_pipes);
            let trace = if *count <= OBSERVED_PIECES {
                trace
            } else {
                None
            };
            self.add_findings(&mut records[0], trace, strays, fetched);
        }

        for file in own_files.drain(
            ..if worker.has_calls() {
                0
            } else {
                own_files.len()
            },
        ) {
            // A file that a second piece names stays for further ones, as the index of a genome may.
            let is_reusable =
                file.role == FileRole::Named && is_unchanged(file.path.as_path(), fetched);
            if !is_reusable || fetched_once.insert(file.path.clone()) {
                fetched.remove(&file.path);
                // The piece may have removed it.
                let _ = fs::remove_file(file.path.as_path());
            }
        }
        ran
    }

    /// Fetches the files of pieces. A function gets their calls.
    fn begin_pieces(
        &self,
        pieces: &[ListedPiece],
        work: &mut PreparedWork,
        fetched: &mut FetchedFiles,
    ) -> Result<()> {
        let named = pieces.iter().flat_map(|listed| work.files.select(listed));
        work.own_files = named
            .filter(|file| !fetched.contains_key(&file.path))
            .cloned()
            .collect();
        work.own_files.sort_by(|a, b| a.path.cmp(&b.path));
        work.own_files.dedup_by(|a, b| a.path == b.path);

        work.count = work.count.saturating_add(1);
        if work.count > OBSERVED_PIECES && !work.has_pipes {
            work.worker.watch.end_observing();
        }

        work.own_files
            .iter()
            .try_for_each(|file| self.fetch_file(file, fetched))?;
        if self.run.work.is_call() {
            for batch in pieces.chunks(self.run.batch_size() as usize) {
                work.worker.add_call(batch.to_vec());
            }
        }
        Ok(())
    }

    fn await_pieces(
        &self,
        pieces: &[ListedPiece],
        work: &mut PreparedWork,
        bundle: &mut BundleWriter,
    ) -> Result<Outcome> {
        let PreparedWork {
            commands,
            worker,
            files,
            ..
        } = work;

        let context = self.describe_work(commands);
        let owner = if commands.shared().is_none() {
            pieces.first().map(|listed| listed.id)
        } else {
            None
        };
        let subject = WatchSubject {
            owner,
            programs: &[],
        };

        let add_files = |listed: &ListedPiece, record| Record {
            seen: list_seen_paths(files.select(listed)),
            ..record
        };

        if self.run.work.is_call() {
            let Some(ended) = worker.await_calls(context, subject, false, bundle)? else {
                return Ok(Outcome::Stopped);
            };
            return Ok(Outcome::Ended(
                ended
                    .into_iter()
                    .map(|(listed, record)| add_files(&listed, record))
                    .collect(),
            ));
        }

        *lock(&self.fault) = worker.check_last_answer(context, pieces.first())?;
        Ok(match worker.run(context, pieces, subject, bundle)? {
            Outcome::Ended(records) => Outcome::Ended(
                pieces
                    .iter()
                    .zip(records)
                    .map(|(listed, record)| add_files(listed, record))
                    .collect(),
            ),
            other => other,
        })
    }

    /// Notes in a record which files its command has missed, and which it has left outside `{out}`.
    fn add_findings(
        &self,
        record: &mut Record,
        trace: Option<PieceTrace>,
        strays: &mut StraySearch,
        fetched: &FetchedFiles,
    ) {
        record.sought_files = trace
            .map(|trace| list_sought_files(&trace, &self.working_folder))
            .unwrap_or_default();
        record.refusal = self.policy.find_refusal();
        if record.is_success() {
            record.stray_files =
                strays.find_files(|path| is_unchanged(path, fetched) || self.policy.collects(path));
            record
                .stray_files
                .retain(|path| !self.executor.finds_secret(&path.0));
        }
    }

    fn run_split(&self, state: &mut WorkState) -> Result<Option<Record>> {
        let template = self.prepare_tool(self.run.check_split()?, state)?;
        let scratch = locate("scratch");
        let job = Job {
            list_limit: Some(ListLimit {
                pieces: MAX_CLUSTER_PIECES,
                separator: self.run.options.separator(),
            }),
            ..Job::once(
                &template,
                Folders {
                    out: &scratch,
                    results: &scratch,
                },
            )
        };

        let mut watch = CommandWatch::without_collecting(&self.policy);
        Ok(self
            .executor
            .run_watched(job, &mut watch, PieceId::JOIN, &mut state.bundle)?)
    }

    fn run_join(&self, state: &mut WorkState) -> Result<Option<Record>> {
        // The memory of a model is free for the joiner then.
        if let Some(PreparedWork {
            commands, worker, ..
        }) = &mut state.prepared
        {
            worker.close(self.describe_work(commands))?;
        }

        let template = self.prepare_tool(self.run.check_join()?, state)?;
        let mut plan = self
            .runtime
            .block_on(self.task.store.read_state())?
            .context("the plan is missing")?;
        plan.joined = None;
        let data = self.task.store.open_data(Some(plan));

        let mut watch = CommandWatch::new(&self.policy);
        let mut record = run_join(
            &self.executor,
            &template,
            &data,
            &locate("scratch"),
            &mut watch,
            &mut state.bundle,
        )?;

        record.iter_mut().for_each(|record| {
            self.add_findings(
                record,
                watch.take_trace(),
                &mut state.strays,
                &state.fetched,
            )
        });
        Ok(record)
    }

    /// Fetches the files for the command of `--split` or `--join`, and checks its program.
    fn prepare_tool(&self, template: Option<Template>, state: &mut WorkState) -> Result<Template> {
        self.fetch_shared(&[FileRole::Input, FileRole::Source, FileRole::Tool], state)?;
        let template = template.context("the computation has no such command")?;
        self.check_program(&template)?;
        Ok(template)
    }

    fn check_program(&self, template: &Template) -> pieces::Result<()> {
        let not_in_path = format!(
            "check its spelling. Marea does not run the image's entry point: if that extends PATH, as for conda, write \
             the program's whole path, or add its folder with --set PATH=FOLDER:{}",
            RawText::from(self.executor.read_variable("PATH").unwrap_or_default())
        );
        self.executor
            .check_program_with_hint(template, &not_in_path)
            .map_err(|error| match error {
                pieces::Error::Invalid { message, hint } => {
                    pieces::Error::invalid(format!("in the image, {message}"), hint)
                }
                error => error,
            })
    }

    fn fetch_shared(&self, roles: &[FileRole], state: &mut WorkState) -> Result<()> {
        for file in self
            .upload
            .files
            .iter()
            .filter(|file| roles.contains(&file.role))
        {
            if !state.fetched.contains_key(&file.path) {
                self.fetch_file(file, &mut state.fetched)?;
            }
        }
        Ok(())
    }

    fn fetch_file(&self, file: &UploadFile, fetched: &mut FetchedFiles) -> Result<()> {
        let path = file.path.as_path();
        let _ = fs::remove_file(path);

        let mut options = File::options();
        options
            .write(true)
            .create_new(true)
            .mode(if file.executable { 0o755 } else { 0o644 });
        let created =
            fs::create_dir_all(path.parent().unwrap_or(path)).and_then(|()| options.open(path));
        let mut copy = created.on_path("write", path)?;

        for part in file
            .parts
            .iter()
            .take_while(|_| !self.executor.is_stopped())
        {
            copy.write_all(&self.runtime.block_on(self.task.uploads.read_part(part))?)
                .on_path("write", path)?;
        }

        // An old time, so that even a write within the same tick of the clock is noticed.
        let about = copy
            .set_modified(SystemTime::now() - Duration::from_secs(1))
            .and_then(|()| copy.metadata());
        fetched.insert(file.path.clone(), (&about.on_path("write", path)?).into());
        Ok(())
    }

    /// Fails a command of which a process was killed for lack of memory.
    fn blame_memory(&self, mut record: Record) -> Record {
        let Some(reason) = self.memory.take_excess() else {
            return record;
        };
        record.revoke(String::new());
        Record {
            ending: Ending::OutOfMemory(reason),
            ..record
        }
    }
}

/// Returns the message of an error that would happen on every worker; `None` if a new container may succeed.
pub fn explain_fatal(error: &anyhow::Error) -> Option<String> {
    match (error.downcast_ref(), error.downcast_ref()) {
        (Some(error @ (pieces::Error::Invalid { .. } | pieces::Error::ShiftedAnswers(_))), _) => {
            Some(error.describe())
        }
        (_, Some(error @ UploadError::Missing)) => Some(error.to_string()),
        _ => None,
    }
}
