//! The folders of a worker, the files that it has fetched, and its commands.

use std::{
    collections::{HashMap, HashSet},
    ffi::OsString,
    fs::{self, File},
    io::Write as _,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use anyhow::{Context as _, Result};
use computation::{FileRole, FileUpload, RUNNER_FOLDER, SERVER_VARIABLES, SPEC_VARIABLE, UploadFile, list_seen_paths};
use piece_store::UploadError;
use pieces::{
    BundleWriter, Bundles, Ending, Executor, Folders, IoContext as _, Job, ListedPiece, LiveLog, Outcome, Pacer,
    PieceCommands, PieceWorker, RawText, Record, RunDescription, Step, Template, WorkContext, remove_folder,
    results::run_join, share_threads,
};
use tokio::runtime::Handle;

use crate::{pace::QueuePacer, task::Task};

/// Files in which cgroups v2 and v1 count the processes that were killed for lack of memory.
const MEMORY_EVENTS: [&str; 2] = ["/sys/fs/cgroup/memory.events", "/sys/fs/cgroup/memory/memory.oom_control"];

pub struct Workspace {
    pub executor: Executor,
    /// Outputs of the last command, from the beginning.
    pub outputs: File,
    pub live: Arc<LiveLog>,
    task: Task,
    run: RunDescription,
    /// Files of all pieces, by their paths.
    each: HashMap<RawText, UploadFile>,
    /// All other files.
    shared: FileUpload,
    /// The file of `--chunks`, or the outputs of the run of `--from`.
    inputs: Option<Box<dyn Bundles + Send>>,
    pacer: Option<QueuePacer>,
    /// Why the last piece has failed, although it had answered.
    fault: Mutex<Option<String>>,
    runtime: Handle,
    state: Mutex<WorkState>,
}

struct WorkState {
    bundle: BundleWriter,
    /// Command of the pieces and its worker, after the first piece.
    prepared: Option<(PieceCommands, PieceWorker)>,
    /// Paths of the fetched files that stay.
    fetched: HashSet<RawText>,
    memory_kills: u64,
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
        let (each, files) = upload.files.into_iter().partition::<Vec<_>, _>(|file| file.role == FileRole::Each);
        // Deep enough that paths which begin with `..` stay in the volume.
        let depth = each.iter().chain(&files).map(UploadFile::count_parent_steps).max().unwrap_or_default();
        let working_folder = (0..depth).fold(locate("work"), |path, _| path.join("work"));
        ["work", "home", "scratch"].into_iter().for_each(|name| remove_folder(&locate(name)));
        for folder in [&working_folder, &locate("home"), &locate("scratch")] {
            fs::create_dir_all(folder).on_path("create", folder)?;
        }
        std::env::set_current_dir(&working_folder)?;
        let bundle = BundleWriter::create(&locate("outputs"), 0)?;
        let (executor, outputs) = (Executor::new(list_variables(task, working_folder)), bundle.file().try_clone()?);
        let state = Mutex::new(WorkState {
            bundle,
            prepared: None,
            fetched: HashSet::new(),
            memory_kills: count_memory_kills(),
        });
        let chunks = files.iter().find(|file| file.role == FileRole::Chunks);
        let inputs: Option<Box<dyn Bundles + Send>> = match (chunks, &task.earlier) {
            (Some(file), _) => Some(Box::new(task.uploads.open_file(file))),
            (None, Some(earlier)) => Some(Box::new(earlier.open_data(None))),
            (None, None) => None,
        };
        Ok(Self {
            executor,
            outputs,
            live: Arc::default(),
            inputs,
            pacer: run.rate.as_ref().map(|_| QueuePacer::new(task)),
            fault: Mutex::default(),
            task: task.clone(),
            run,
            each: each.into_iter().map(|file| (file.path.clone(), file)).collect(),
            shared: FileUpload { files },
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
        }
    }

    /// Looks for a second line after the last answer of a persistent command.
    pub fn check_last_answer(&self) -> Result<()> {
        if let Some((commands, worker)) = &mut lock(&self.state).prepared {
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
        if let Some((commands, worker)) = &mut lock(&self.state).prepared {
            worker.close(self.describe_work(commands))?;
            worker.take_remark().iter().for_each(|remark| eprintln!("{remark}"));
        }
        Ok(())
    }

    /// Runs a piece, a batch, `--split` or `--join`, and blocks until its end.
    pub fn run(&self, step: Step, pieces: &[ListedPiece]) -> Result<Outcome> {
        let state = &mut *lock(&self.state);
        state.bundle.truncate(0)?;
        let to_outcome =
            |record: Option<Record>| record.map_or(Outcome::Stopped, |record| Outcome::Ended(vec![record]));
        let ran = match step {
            Step::Split => self.run_split(state).map(to_outcome),
            Step::Piece(_) => self.run_pieces(pieces, state),
            Step::Join => self.run_join(state).map(to_outcome),
        };
        let error = match ran {
            Ok(Outcome::Ended(records)) => {
                return Ok(Outcome::Ended(
                    records.into_iter().map(|record| self.explain_kill(record, state)).collect(),
                ));
            }
            Ok(outcome) => return Ok(outcome),
            Err(error) => error,
        };
        let Some(pieces::Error::Io { cause, .. }) = error.downcast_ref() else { return Err(error) };
        match (cause.raw_os_error(), &self.task.spec.run.from) {
            // Such as a full disk, which other workers may not have. Errors of the storage have no code of the system.
            (Some(_), _) if pieces.len() > 1 => Ok(Outcome::Halved(pieces.len().div_ceil(2))),
            (Some(_), _) => {
                let ending = Ending::Other(format!("its worker {error}"));
                Ok(Outcome::Ended(vec![Record { ending, attempts: 1, ..Record::default() }]))
            }
            (None, Some(name)) if step != Step::Join => {
                let message = format!("the results of the run `{name}` cannot be read: {cause}");
                Err(pieces::Error::invalid(message, "if it was deleted or started again, repeat this step").into())
            }
            (None, _) => Err(error),
        }
    }

    fn run_pieces(&self, pieces: &[ListedPiece], state: &mut WorkState) -> Result<Outcome> {
        if state.prepared.is_none() {
            self.fetch_shared(&[FileRole::Input, FileRole::Source], state)?;
            let plan = self.runtime.block_on(self.task.store.read_state())?.context("the plan is missing")?;
            let commands = self.run.check_commands(&plan.kind)?;
            commands.shared().map_or(Ok(()), |template| self.executor.check_program(template))?;
            // Each pod has one worker.
            let worker = PieceWorker::new(0, &locate("scratch"), &self.run, &plan.kind, Arc::clone(&self.live));
            state.prepared = Some((commands, worker));
        }
        let WorkState { prepared, bundle, fetched, .. } = state;
        let (commands, worker) = prepared.as_mut().expect("it was set above");
        let files: Vec<_> = pieces.iter().map(|listed| self.each.get(listed.piece.value())).collect();
        let own_files = || files.iter().flatten().filter(|file| !fetched.contains(&file.path));
        let ran = own_files().try_for_each(|file| self.fetch_file(file)).and_then(|()| {
            let context = self.describe_work(commands);
            *lock(&self.fault) = worker.check_last_answer(context, pieces.first())?;
            Ok(worker.run(context, pieces, bundle)?)
        });
        // The piece may have removed it.
        own_files().for_each(|file| drop(fs::remove_file(file.path.as_path())));
        Ok(match ran? {
            Outcome::Ended(records) => {
                let add_seen = |(record, file): (Record, &Option<_>)| Record { seen: list_seen_paths(*file), ..record };
                Outcome::Ended(records.into_iter().zip(&files).map(add_seen).collect())
            }
            outcome => outcome,
        })
    }

    fn run_split(&self, state: &mut WorkState) -> Result<Option<Record>> {
        let template = self.prepare_tool(self.run.check_split()?, state)?;
        let scratch = locate("scratch");
        Ok(self.executor.run(Job::once(&template, Folders { out: &scratch, results: &scratch }), &mut state.bundle)?)
    }

    fn run_join(&self, state: &mut WorkState) -> Result<Option<Record>> {
        // The memory of a model is free for the joiner then.
        if let Some((commands, worker)) = &mut state.prepared {
            worker.close(self.describe_work(commands))?;
        }
        let template = self.prepare_tool(self.run.check_join()?, state)?;
        let mut plan = self.runtime.block_on(self.task.store.read_state())?.context("the plan is missing")?;
        plan.joined = None;
        let data = self.task.store.open_data(Some(plan));
        Ok(run_join(&self.executor, &template, &data, &locate("scratch"), &mut state.bundle)?)
    }

    /// Fetches the files for the command of `--split` or `--join`, and checks its program.
    fn prepare_tool(&self, template: Option<Template>, state: &mut WorkState) -> Result<Template> {
        self.fetch_shared(&[FileRole::Input, FileRole::Source, FileRole::Tool], state)?;
        let template = template.context("the computation has no such command")?;
        self.executor.check_program(&template)?;
        Ok(template)
    }

    fn fetch_shared(&self, roles: &[FileRole], state: &mut WorkState) -> Result<()> {
        for file in self.shared.files.iter().filter(|file| roles.contains(&file.role)) {
            if !state.fetched.contains(&file.path) {
                self.fetch_file(file)?;
                state.fetched.insert(file.path.clone());
            }
        }
        Ok(())
    }

    fn fetch_file(&self, file: &UploadFile) -> Result<()> {
        let path = file.path.as_path();
        let _ = fs::remove_file(path);
        let mut options = File::options();
        options.write(true).create_new(true).mode(if file.executable { 0o755 } else { 0o644 });
        let created = fs::create_dir_all(path.parent().unwrap_or(path)).and_then(|()| options.open(path));
        let mut copy = created.on_path("write", path)?;
        for part in file.parts.iter().take_while(|_| !self.executor.is_stopped()) {
            copy.write_all(&self.runtime.block_on(self.task.uploads.read_part(part))?).on_path("write", path)?;
        }
        Ok(())
    }

    /// Names the memory limit as the cause of a failure if the kernel has killed a process for it. With cgroups v2,
    /// Kubernetes lets the whole container die instead.
    fn explain_kill(&self, record: Record, state: &mut WorkState) -> Record {
        if record.is_success() {
            return record;
        }
        let before = std::mem::replace(&mut state.memory_kills, count_memory_kills());
        if state.memory_kills == before || !matches!(record.ending, Ending::Signal(9) | Ending::Exit(137)) {
            return record;
        }
        let limit = self
            .task
            .spec
            .run
            .memory
            .as_ref()
            .map_or("the node's memory".to_owned(), |memory| format!("its memory of {memory}"));
        Record { ending: Ending::Other(format!("{}: it exceeded {limit}; raise --memory", record.ending)), ..record }
    }
}

fn count_memory_kills() -> u64 {
    let text = MEMORY_EVENTS.iter().find_map(|path| fs::read_to_string(path).ok()).unwrap_or_default();
    text.lines().find_map(|line| line.strip_prefix("oom_kill ")?.parse().ok()).unwrap_or_default()
}

/// Returns the changes of the image's environment for the commands.
fn list_variables(task: &Task, working_folder: PathBuf) -> Vec<(OsString, Option<OsString>)> {
    let run = &task.spec.run;
    let private = SERVER_VARIABLES.into_iter().chain([SPEC_VARIABLE, "SSL_CERT_FILE"]);
    let mut variables: Vec<_> = private.map(|name| (name.into(), None)).collect();
    variables.extend(
        [("HOME", locate("home")), ("PWD", working_folder)].map(|(name, path)| (name.into(), Some(path.into()))),
    );
    variables.extend(share_threads(run.count_cores(), |name| run.set.contains_key(name)));
    variables.extend(run.set.iter().map(|(name, value)| (name.into(), Some(value.into()))));
    variables
}

/// Returns the message of an error that would happen on every worker; `None` if a new container may succeed.
pub fn explain_fatal(error: &anyhow::Error) -> Option<String> {
    match (error.downcast_ref(), error.downcast_ref()) {
        (Some(error @ pieces::Error::Invalid { .. }), _) => Some(format!("in the image, {}", error.describe())),
        (Some(error @ pieces::Error::ShiftedAnswers(_)), _) => Some(error.describe()),
        (_, Some(error @ UploadError::Missing)) => Some(error.to_string()),
        _ => None,
    }
}
