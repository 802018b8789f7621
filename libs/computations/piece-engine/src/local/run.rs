//! One start of a run on this computer, from its checks to its last status.

use std::{
    collections::VecDeque,
    io::Write,
    num::NonZero,
    path::{Path, PathBuf},
    sync::{Arc, mpsc},
    time::Duration,
};

use parking_lot::Mutex;
use pieces::{
    Bundles, JournalIndex, Parsed, Phase, Piece, PieceCommands, PieceCounter, PieceKind, PieceList,
    RawText, Record, Result, RunDescription, RunStatus, Template,
    local::{LocalData, Plan, PlanWriter, RunFolder, STOP_FILE},
    observed::{ObservedPath, PathState},
    remove_folder,
    results::RunData as _,
};

use super::{
    LocalPackages,
    feed::{GrowingFeed, PlanFeed},
    join::join_pieces,
    pool::Pool,
    stream::{OutputStream, print_outputs},
    work::run_pieces,
};
use crate::{
    Batcher, Executor, ObjectSource, Pacer, WatchPolicy, WorkContext, follow::InputFiles,
    pacer::LocalPacer, planner::Planner, share_threads, sources::OwnOutputs,
};

/// Maximum number of pieces that run at the same time.
pub const MAX_WORKERS: u32 = 1_000;

/// Reason for ending a run early.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// The signal with this number, such as that of Ctrl-C.
    Signal(i32),
    /// The time limit of the run.
    TimeLimit(Duration),
    /// A piece has failed, with `--fail-fast`.
    FailedPiece,
    /// Many pieces have failed, and none has succeeded.
    OnlyFailures,
    /// Nobody reads the output of `--stream` any more.
    ClosedOutput,
    /// `marea stop`.
    Requested,
}

/// The pieces of a start.
pub struct LocalPieces {
    /// Those that are known before it begins.
    pub list: PieceList,
    /// Gets lines while the run is in progress, if the list is empty. The grid is still to be added to them.
    pub more: Option<mpsc::Receiver<Result<Piece>>>,
    /// The file of `--chunks`, or the outputs of the run of `--from`.
    pub inputs: Option<Box<dyn Bundles + Send>>,
    /// The bucket of `--each`.
    pub objects: Option<Box<dyn ObjectSource + Send>>,
}

/// The options of a run that name paths on this computer.
#[derive(Debug, Clone, Default)]
pub struct LocalPaths {
    /// The arguments of `--ignore`.
    pub ignored: Vec<RawText>,
    /// The arguments of `--each`.
    pub each: Vec<PathBuf>,
    /// The file of `--lines`, `--rows` or `--chunks`.
    pub list: Option<PathBuf>,
    /// The folder of `--save`.
    pub save: Option<PathBuf>,
}

/// Gets the status several times per second.
type StatusReporter<'r> = &'r (dyn Fn(&RunStatus) + Sync);

/// A run on this computer. Its pieces are children of this process, and run in its working folder.
pub struct LocalRun {
    pub(super) description: RunDescription,
    /// Each argument of `--input`, with its files.
    pub(super) inputs: Vec<InputFiles>,
    pub(super) own_outputs: OwnOutputs,
    /// Number of pieces that run at the same time.
    pub(super) workers: u32,
    /// The GPUs of each worker; empty without `--gpu`.
    pub(super) gpus: Vec<String>,
    pub(super) packages: Option<LocalPackages>,
    pub(super) paths: LocalPaths,
    pub(super) executor: Executor,
    pub(super) policy: Arc<WatchPolicy>,
    stopped: Mutex<Option<Stop>>,
}

/// Checked commands of a run.
struct Commands {
    pieces: PieceCommands,
    join: Option<Template>,
}

impl LocalRun {
    /// Prepares a run with 1 to [`MAX_WORKERS`] workers. Nothing starts yet.
    pub fn new(
        description: RunDescription,
        inputs: Vec<InputFiles>,
        own_outputs: OwnOutputs,
        workers: u32,
        packages: Option<LocalPackages>,
    ) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        let threads = cores / workers.max(1) as usize;
        let given = description.options.collect_variables();
        let mut variables = share_threads(threads, |name| given.contains_key(name));
        variables.extend(
            given
                .iter()
                .map(|(name, value)| (name.into(), Some(value.into()))),
        );

        let path = given
            .get("PATH")
            .map(Into::into)
            .or_else(|| std::env::var_os("PATH"));
        variables.extend(
            packages
                .as_ref()
                .map(|packages| packages.environment.list_variables(path))
                .into_iter()
                .flatten(),
        );

        let executor = Executor::new(variables)
            .for_workers(workers)
            .hiding(&description.options.secret);
        let policy = WatchPolicy::new(&description.options, false);
        Self {
            description,
            inputs,
            own_outputs,
            workers,
            gpus: vec![],
            packages,
            paths: LocalPaths::default(),
            executor,
            policy,
            stopped: Mutex::default(),
        }
    }

    /// Sets the options that name paths.
    #[must_use]
    pub fn with_paths(self, paths: LocalPaths) -> Self {
        Self { paths, ..self }
    }

    /// Gives each worker its value of `CUDA_VISIBLE_DEVICES`.
    #[must_use]
    pub fn with_gpus(self, gpus: Vec<String>) -> Self {
        Self { gpus, ..self }
    }

    /// Ends the run soon. Any thread may call this.
    pub fn stop(&self, reason: Stop) {
        self.stopped.lock().get_or_insert(reason);
        self.executor.stop();
    }

    /// Returns why the run was stopped.
    pub fn stopped(&self) -> Option<Stop> {
        *self.stopped.lock()
    }

    /// Pauses the pieces until a function returns.
    pub fn pause_during(&self, wait: impl FnOnce()) {
        self.executor.pause_during(wait);
    }

    /// Installs the packages of the run, if it has any. Returns false if it was stopped. `announce` is called unless
    /// they are installed already.
    pub fn install_packages(&self, announce: impl FnOnce()) -> Result<bool> {
        self.packages.as_ref().map_or(Ok(true), |packages| {
            packages.install(&self.description, &self.executor, announce)
        })
    }

    fn check_commands(&self, list: &PieceList) -> Result<Commands> {
        let commands = Commands {
            pieces: self.description.check_commands(&list.kind)?,
            join: self.description.check_join()?,
        };
        commands
            .pieces
            .shared()
            .into_iter()
            .chain(&commands.join)
            .try_for_each(|template| self.executor.check_program(template))?;
        Ok(commands)
    }

    /// Runs the pieces that have no result yet, then `--join`. `stream` gets the outputs as they end.
    ///
    /// # Errors
    /// If the run cannot start or continue. A new run in which no piece has ended then leaves no folder.
    pub fn run(
        &self,
        folder: &RunFolder,
        pieces: LocalPieces,
        report: StatusReporter<'_>,
        stream: Option<&mut (dyn Write + Send)>,
    ) -> Result<RunStatus> {
        let commands = self.check_commands(&pieces.list)?;
        let lock = folder.lock(&self.description.name)?;
        folder.remove_file(STOP_FILE)?;
        let is_new = !folder.exists();

        let result = std::thread::scope(|scope| {
            let (sender, ended) = mpsc::channel();
            let printer = stream.map(|output| {
                scope.spawn(move || {
                    print_outputs(folder, &ended, output)
                        .inspect_err(|_| self.stop(Stop::ClosedOutput))
                })
            });
            let stream = OutputStream(printer.as_ref().map(|_| sender));
            let result = self.run_locked(folder, pieces, &commands, stream, report);
            match printer.map(|printer| printer.join().expect("printing does not panic")) {
                Some(Err(error)) if !error.is_broken_pipe() => Err(error),
                _ => result,
            }
        });

        if self.executor.is_stopped() {
            self.executor.kill_orphans();
        }
        remove_folder(&folder.join("tmp"));

        if result.is_err()
            && is_new
            && folder
                .join("journal")
                .metadata()
                .map_or(true, |journal| journal.len() == 0)
        {
            // The first error is the one to report.
            let _ = folder.remove_locked(lock);
        }
        result
    }

    fn run_locked(
        &self,
        folder: &RunFolder,
        mut pieces: LocalPieces,
        commands: &Commands,
        stream: OutputStream,
        report: StatusReporter<'_>,
    ) -> Result<RunStatus> {
        let kind = pieces.list.kind.clone();
        let index = folder.open_journal()?;
        let (opening, files) =
            self.open_plan(folder, Some(&index), &commands.pieces, &kind, true)?;
        let (mut planned, growing) =
            self.plan(folder, &mut pieces, &index, opening, &files, stream)?;

        let LocalPieces {
            list,
            more,
            inputs,
            objects,
        } = pieces;
        drop(list);

        planned.tracker.status.phase = Phase::Running;
        folder.write_status(planned.tracker.update(0))?;
        report(&planned.tracker.status);

        let pacer = self
            .description
            .options
            .rate
            .as_ref()
            .and_then(Parsed::value)
            .map(LocalPacer::new);
        let context = WorkContext {
            executor: &self.executor,
            run: &self.description,
            commands: &commands.pieces,
            inputs: inputs.as_deref().map(|inputs| inputs as &dyn Bundles),
            pacer: pacer.as_ref().map(|pacer| pacer as &dyn Pacer),
            objects: objects
                .as_deref()
                .map(|objects| objects as &dyn ObjectSource),
            memory_limit: None,
        };

        let pool = Pool::new(self, context, folder, &files, planned);
        let ran = pool.supervise(report, || match more.zip(growing) {
            Some((lines, growing)) => self.run_growing(&pool, lines, growing, &kind, &index),
            None => {
                let workers = self
                    .workers
                    .min(pool.tracker.lock().status.count_unfinished());
                let plan = Plan::open(folder)?;
                let batcher = Batcher::new(&self.description, &commands.pieces);
                run_pieces(
                    &pool,
                    &mut PlanFeed::new(&plan, batcher),
                    workers,
                    &kind,
                    &index,
                )
            }
        });

        drop(index);
        pool.stream.lock().0 = None;
        let ran = ran.and_then(|()| self.finish(&pool, commands.join.as_ref(), report));
        if let Err(error) = &ran {
            let status = &mut pool.tracker.lock().status;
            status.phase = Phase::Failed;
            status.error = Some(error.to_string());
        }

        let status = pool.read_status();
        // For the last notes.
        report(&status);
        ran.and(folder.write_status(&status)).map(|()| status)
    }

    /// Runs the pieces of a list that is still being read.
    fn run_growing(
        &self,
        pool: &Pool<'_>,
        lines: mpsc::Receiver<Result<Piece>>,
        (planner, plan): (Planner, PlanWriter),
        kind: &PieceKind,
        earlier: &JournalIndex,
    ) -> Result<()> {
        let batcher = Batcher::new(&self.description, pool.context.commands);
        let counter = PieceCounter::default();
        let mut feed = GrowingFeed {
            lines: Some(lines),
            planner,
            plan,
            earlier,
            batcher,
            counter,
            ready: VecDeque::new(),
            last_line: None,
        };

        run_pieces(pool, &mut feed, self.workers, kind, earlier)?;
        if feed.lines.is_some() && self.stopped().is_some() {
            self.end_early(pool);
        }
        pool.add_notes(feed.planner.finish(pool.context.commands.uses_index()).1);
        Ok(())
    }

    /// Decides the outcome of the pieces, joins their outputs, and drops the results that are replaced.
    fn finish(
        &self,
        pool: &Pool<'_>,
        join: Option<&Template>,
        report: StatusReporter<'_>,
    ) -> Result<()> {
        if pool.tracker.lock().status.count_unfinished() > 0 {
            self.end_early(pool);
        }

        taint_race_losers(pool)?;
        let mut data = pool.folder.open_data()?;
        let changes = self.note_changes(pool, &data)?;
        pool.tracker.lock().end_pieces(&data, join.is_some())?;
        refuse_stale(pool, &changes);

        let is_joining = pool.tracker.lock().status.phase == Phase::Joining;
        if is_joining && let Some(template) = join {
            pool.supervise(report, || {
                let has_ended = join_pieces(pool, &data, template)?;
                if !has_ended {
                    self.end_early(pool);
                }
                Ok(())
            })?;
            refuse_stale(pool, &changes);
            data = pool.folder.open_data()?;
        }

        pool.add_notes(
            self.policy
                .list_notes()
                .into_iter()
                .chain(pool.files.list_notes()),
        );

        let is_stale = pool.tracker.lock().status.stale;
        if !is_stale && let Some(save) = &self.paths.save {
            let records = data
                .read_pieces()
                .map(|state| Ok(state?.record))
                .chain([Ok(data.joined().cloned())]);
            pool.files.observed.note_saved(
                save,
                records.map(|record| {
                    record.map(|record| {
                        record
                            .into_iter()
                            .flat_map(|record| record.files)
                            .map(|file| file.path)
                            .collect()
                    })
                }),
            )?;
            add_saved_origins(pool, &data, save)?;
        }

        let mut memory = pool.memory.lock();
        memory.writes = pool
            .files
            .observed
            .settle(pool.start, self.stopped().is_none());
        let newest_start = pool.tracker.lock().newest_start;
        if newest_start > 0
            && let Some(origin) = pool.tracker.lock().status.origin.as_mut()
        {
            origin.commit = memory.commits.get(&newest_start).cloned();
        }

        if pool.files.has_unobserved() || memory.folder_files.is_some() {
            pool.files.read_folder(&mut memory.folder_files);
        }
        memory.unsettled = None;
        if pool.tracker.lock().status.phase == Phase::Done {
            memory.history.complete(pool.edition, pool.start);
        }

        memory.write(pool.folder)?;
        if data.journal().needs_compaction(&memory.history) {
            pool.folder
                .compact_journal(data.journal(), &memory.history)?;
        }
        pool.tracker.lock().status.stored_bytes = pool.folder.measure_bundles();
        Ok(())
    }

    /// Records how the files changed while the pieces ran. Returns the changes that have made unobserved results stale.
    fn note_changes(&self, pool: &Pool<'_>, data: &LocalData) -> Result<Vec<String>> {
        let notes =
            pool.files
                .named
                .settle_folders(&mut pool.memory.lock().shared, data, pool.start)?;
        if pool.files.has_unobserved() {
            pool.add_notes(notes);
        }
        let notes = pool.writers.lock().describe_unexplained();
        pool.add_notes(notes);

        let mut faults = vec![];
        if let Some(path) = find_replaced_input(pool, data)? {
            faults.push(format!("a piece has changed {path}, which a reused piece names; start again, which repeats that one"));
        }
        if let Some(code) = &*pool.changed_code.lock()
            && pool.files.has_unobserved()
        {
            faults.push(format!(
                "{code} changed while the pieces ran; start again, which repeats them"
            ));
        }

        let orphan = if self.executor.is_stopped() {
            None
        } else {
            self.executor.find_orphan()
        };
        let limits = if self.policy.observes() {
            ", and without --no-observe they cannot use setuid programs or debuggers"
        } else {
            ""
        };
        pool.add_notes(orphan.map(|name| {
            format!("pieces have left processes such as `{name}` running in the background; their work is not part of the result{limits}")
        }));
        Ok(faults)
    }

    fn end_early(&self, pool: &Pool<'_>) {
        let mut tracker = pool.tracker.lock();
        match self.stopped() {
            Some(Stop::FailedPiece) => tracker.fail_fast(),
            Some(Stop::OnlyFailures) => tracker.give_up(&self.description.options),
            Some(Stop::ClosedOutput) => tracker
                .status
                .end(Phase::Interrupted, "the output of --stream was closed"),
            Some(Stop::Requested) => tracker.stop(),
            Some(Stop::TimeLimit(limit)) => tracker.time_out(limit),
            Some(Stop::Signal(_)) | None => tracker
                .status
                .end(Phase::Interrupted, "the run was interrupted"),
        }
    }
}

/// Fails a run whose result is known to be stale. Further reasons become warnings.
fn refuse_stale(pool: &Pool<'_>, changes: &[String]) {
    let mut faults = pool.files.observed.list_faults();
    faults.extend_from_slice(changes);
    let mut faults = faults.into_iter();

    let mut tracker = pool.tracker.lock();
    let status = &mut tracker.status;
    if status.phase != Phase::Interrupted
        && let Some(fault) = faults.next()
    {
        let fault = format!("the result is stale: {fault}");
        status.phase = Phase::Failed;
        status.stale = true;
        status.error = Some(
            status
                .error
                .as_ref()
                .map_or(fault.clone(), |error| format!("{error}, and {fault}")),
        );
    }
    drop(tracker);
    pool.add_notes(faults.map(|fault| format!("warning: {fault}")));
}

/// Stores the origins of the files that `--save` will write. Those of `--join` come from all pieces.
fn add_saved_origins(pool: &Pool<'_>, data: &LocalData, folder: &Path) -> Result<()> {
    let observed = &pool.files.observed;
    let records = || data.read_pieces().filter_map(|state| state.ok()?.record);
    let list_reads = |record: Record| record.observed.map(|observed| *observed);
    match data.joined() {
        Some(join) => observed.add_saved_origin(folder, join, data, || {
            records()
                .chain([join.clone()])
                .filter_map(list_reads)
                .collect()
        }),
        None => records().for_each(|record| {
            observed.add_saved_origin(folder, &record, data, || {
                Vec::from_iter(list_reads(record.clone()))
            })
        }),
    }
    observed.write_sets()
}

/// Keeps the results from being reused that may come from the files of simultaneous pieces.
fn taint_race_losers(pool: &Pool<'_>) -> Result<()> {
    let losers = pool.files.observed.take_race_losers();
    if losers.is_empty() {
        return Ok(());
    }
    for state in pool.folder.open_data()?.read_pieces() {
        let Some(mut record) = state?.record.filter(|record| record.start == pool.start) else {
            continue;
        };
        if let Some((path, observed)) = losers.get(&record.id).zip(record.observed.as_mut()) {
            observed
                .paths
                .insert(0, ObservedPath(path.clone(), PathState::Tainted));
            pool.add_records([record]);
        }
    }
    pool.commit()
}

fn find_replaced_input(pool: &Pool<'_>, data: &LocalData) -> Result<Option<RawText>> {
    let writers = pool.writers.lock();
    for state in data
        .read_pieces()
        .take(if writers.has_writes() { usize::MAX } else { 0 })
    {
        let reused = state?.record.filter(|record| record.start != pool.start);
        if let Some(path) = reused
            .as_ref()
            .and_then(|record| writers.find_replaced_input(record))
        {
            return Ok(Some(path.clone()));
        }
    }
    Ok(None)
}
