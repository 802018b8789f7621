//! Runs the command of a piece, and collects its outputs in a bundle.

mod collect;
mod list_limit;
mod open_files;
mod pipe_failures;
mod process;
mod program;
mod relatives;
mod request;
mod resident;
mod watch;

use std::{
    ffi::OsString,
    fs,
    io::{self, Write},
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use observer::{Child, Tracer};
use parking_lot::Mutex;
use pieces::{
    Attempts, BundleWriter, Ending, Extent, Folders, Invocation, IoContext as _, ListedPiece,
    Masker, PieceId, Record, Result, Template, find_last_lines, is_binary, remove_folder,
};

use self::{list_limit::ListCounter, process::Watched, relatives::Relatives};
use crate::LiveLog;

pub use self::{
    list_limit::ListLimit,
    watch::{CallFiles, CommandWatch, PieceTrace, WatchPolicy, WatchSubject},
};
pub(crate) use self::{
    process::{ErrorLog, Finished},
    request::{PING, Protocol, RequestWriter},
    resident::{Received, ReplyHead, ReplyKind, Resident, ResidentJob, Waited},
    watch::Obstacles,
};

/// Kept end of the standard output of a failed piece, where some programs print their errors.
const FAILED_STDOUT_BYTES: u64 = 64 << 10;
/// Number of lines of output in the report of a failure.
const LAST_LINES: usize = 5;
/// Longest time until a stop or a time limit is noticed.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Size of the pipe for standard input. With the usual 64 KiB, writer and reader would take turns too often.
#[cfg(target_os = "linux")]
const INPUT_PIPE_BYTES: usize = 512 << 10;
/// Variables by which numeric libraries choose their number of threads. Without them, each piece takes all cores.
const THREAD_VARIABLES: [&str; 6] = [
    "OMP_NUM_THREADS",
    "OPENBLAS_NUM_THREADS",
    "MKL_NUM_THREADS",
    "NUMEXPR_NUM_THREADS",
    "VECLIB_MAXIMUM_THREADS",
    "RAYON_NUM_THREADS",
];

/// Writes the standard input of a command.
pub type InputWriter<'w> = &'w (dyn Fn(&mut dyn Write) -> Result<()> + Sync);

/// One attempt of a command.
#[derive(Clone, Copy)]
pub struct Job<'j> {
    /// Command with placeholders.
    pub template: &'j Template,
    /// The piece, or the pieces of a batch.
    pub pieces: &'j [ListedPiece],
    /// Folders. `out` must not exist: it is created, and removed afterwards.
    pub folders: Folders<'j>,
    /// Its time limit and exit codes.
    pub attempts: Attempts,
    /// Standard input; `/dev/null` without one.
    pub input: Option<InputWriter<'j>>,
    /// Environment variables of the worker.
    pub variables: &'j [(String, OsString)],
    /// Gets a copy of the outputs.
    pub live: Option<&'j LiveLog>,
    /// Observes the command.
    pub watch: Option<&'j CommandWatch>,
    /// True if an output that lacks its last line break gets one.
    pub ends_line: bool,
    /// Ends a command that lists more pieces than this.
    pub list_limit: Option<ListLimit>,
}

impl<'j> Job<'j> {
    /// Creates the job of `--split` or `--join`: it has no values and no time limit.
    pub fn once(template: &'j Template, folders: Folders<'j>) -> Self {
        let pieces = std::slice::from_ref(&NO_PIECE);
        Self {
            template,
            pieces,
            folders,
            attempts: Attempts::default(),
            input: None,
            variables: &[],
            live: None,
            watch: None,
            ends_line: false,
            list_limit: None,
        }
    }
}

static NO_PIECE: ListedPiece = ListedPiece {
    index: 0,
    id: PieceId::JOIN,
    piece: pieces::Piece(Vec::new()),
    input: None,
};

/// Runs commands as children of this process, each in a process group of its own. Threads may share it.
pub struct Executor {
    /// Changes of the environment; `None` removes a variable.
    variables: Vec<(OsString, Option<OsString>)>,
    /// Programs that were found in `PATH`, so that no piece searches again.
    programs: Mutex<Vec<(OsString, PathBuf)>>,
    relatives: Relatives,
    is_stopped: AtomicBool,
    created: Instant,
    pauses: Mutex<Pauses>,
    /// Limit of open files that the commands get back, if that of this process was raised.
    open_files: Option<u64>,
    pub(crate) masker: Masker,
}

/// Time for which the commands were paused.
#[derive(Default)]
struct Pauses {
    ended: Duration,
    current: Option<Instant>,
}

impl Executor {
    /// Creates an executor that sets or removes these environment variables. From now on, processes that lose their
    /// parent become children of this one: call [`Executor::reap_orphans`] regularly.
    pub fn new(variables: Vec<(OsString, Option<OsString>)>) -> Self {
        Self {
            variables,
            programs: Mutex::default(),
            relatives: Relatives::adopt(),
            is_stopped: AtomicBool::new(false),
            created: Instant::now(),
            pauses: Mutex::default(),
            open_files: None,
            masker: Masker::default(),
        }
    }

    /// Masks the values of these variables in logs and messages.
    #[must_use]
    pub fn hiding<'n>(self, secrets: impl IntoIterator<Item = &'n String>) -> Self {
        let values = secrets
            .into_iter()
            .filter_map(|name| self.read_variable(name))
            .map(OsString::into_encoded_bytes);
        Self {
            masker: Masker::new(values),
            ..self
        }
    }

    /// Returns the value that the commands get for a variable.
    pub fn read_variable(&self, name: &str) -> Option<OsString> {
        let own = self
            .variables
            .iter()
            .rfind(|(own, _)| own == name)
            .map(|(_, value)| value.clone());
        own.unwrap_or_else(|| std::env::var_os(name))
    }

    /// Returns true if a text contains the value of a secret.
    pub fn finds_secret(&self, text: &[u8]) -> bool {
        self.masker.finds_secret(text)
    }

    /// Kills the running commands with all their processes, as the kernel does for lack of memory.
    pub fn kill_commands(&self) {
        self.relatives.kill_running();
    }

    /// Raises this process's limit of open files if it is too low for that many commands at a time.
    #[must_use]
    pub fn for_workers(self, workers: u32) -> Self {
        Self {
            open_files: open_files::raise_limit(workers),
            ..self
        }
    }

    /// Pauses all commands until a function returns. That time does not count toward their time limits.
    pub fn pause_during(&self, wait: impl FnOnce()) {
        self.pauses.lock().current = Some(Instant::now());
        self.relatives.pause_during(wait);
        let mut pauses = self.pauses.lock();
        let length = pauses.current.take().map(|began| began.elapsed());
        pauses.ended += length.unwrap_or_default();
    }

    fn measure_pauses(&self) -> Duration {
        let pauses = self.pauses.lock();
        pauses.ended
            + pauses
                .current
                .map(|began| began.elapsed())
                .unwrap_or_default()
    }

    /// Returns the age of the executor, without its pauses.
    pub(crate) fn read_clock(&self) -> Duration {
        self.created.elapsed().saturating_sub(self.measure_pauses())
    }

    /// Returns the name of a process that has left its command, and still runs.
    pub fn find_orphan(&self) -> Option<String> {
        self.relatives.find_orphan()
    }

    /// Waits for some time, or until the executor is stopped.
    #[expect(clippy::disallowed_methods, reason = "this crate blocks")]
    pub fn sleep(&self, time: Duration) {
        let began = Instant::now();
        while let Some(rest) = time
            .checked_sub(began.elapsed())
            .filter(|rest| !rest.is_zero() && !self.is_stopped())
        {
            std::thread::sleep(rest.min(CHECK_INTERVAL));
        }
    }

    /// Ends the running commands, and lets no further one start.
    pub fn stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }

    /// Returns true after [`Executor::stop`].
    pub fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Relaxed)
    }

    /// Collects the exit codes of ended processes that had lost their parent.
    pub fn reap_orphans(&self) {
        self.relatives.reap_orphans();
    }

    /// Kills the processes that have left the group of their command. Call it when no command runs any more.
    pub fn kill_orphans(&self) {
        self.relatives.kill_orphans();
    }

    /// Runs a job, and appends its outputs to the bundle. Returns `None` if the executor was stopped. The caller sets
    /// the id, stamp and start of the record.
    ///
    /// # Errors
    /// If the outputs cannot be stored, or the program cannot start for any piece.
    pub fn run(&self, job: Job<'_>, bundle: &mut BundleWriter) -> Result<Option<Record>> {
        if self.is_stopped() {
            return Ok(None);
        }
        let begin = bundle.end();
        let out = (job.template.uses_out() || job.watch.is_some_and(CommandWatch::collects))
            .then_some(job.folders.out);
        let ran = self.run_attempt(job, out, bundle);
        out.into_iter().for_each(remove_folder);
        if !matches!(ran, Ok(Some(_))) {
            // Frees the disk. The first error is the one to report.
            let _ = bundle.truncate(begin.offset);
        }
        ran
    }

    /// Runs a job that is no piece, observed if possible. The watch has its trace afterwards.
    pub fn run_watched(
        &self,
        job: Job<'_>,
        watch: &mut CommandWatch,
        owner: PieceId,
        bundle: &mut BundleWriter,
    ) -> Result<Option<Record>> {
        let programs = Vec::from_iter(self.locate_program(job.template));
        let subject = WatchSubject {
            owner: Some(owner),
            programs: &programs,
        };
        let begin = bundle.end();
        watch.choose(self, subject);

        loop {
            let record = self.run(
                Job {
                    watch: Some(watch),
                    ..job
                },
                bundle,
            )?;
            if !record
                .as_ref()
                .is_some_and(|record| watch.must_repeat(subject, !record.is_success()))
            {
                return Ok(record);
            }
            bundle.truncate(begin.offset)?;
        }
    }

    fn run_attempt(
        &self,
        job: Job<'_>,
        out: Option<&Path>,
        bundle: &mut BundleWriter,
    ) -> Result<Option<Record>> {
        let begin = bundle.end();
        out.map_or(Ok(()), |out| fs::create_dir(out).on_path("create", out))?;

        let finished = match job
            .template
            .fill(job.pieces, job.folders)
            .and_then(create_folders)
        {
            Ok(mut invocation) => {
                invocation.variables.extend_from_slice(job.variables);
                let attempt = job.watch.map(CommandWatch::begin_attempt);
                let mut finished = self.run_process(job, &invocation, bundle)?;
                remove_unused_folders(&invocation, job.folders.out);
                if job.ends_line {
                    bundle.end_line(begin.offset)?;
                }
                if let Some((attempt, finished)) = attempt.zip(finished.as_mut()) {
                    attempt.end(finished, job.folders.out, &self.masker);
                }
                finished
            }
            Err(reason) => Some(Finished::without_process(reason)),
        };

        finished
            .map(|finished| self.store_outputs(finished, begin, out, bundle))
            .transpose()
    }

    fn run_process(
        &self,
        job: Job<'_>,
        invocation: &Invocation,
        bundle: &mut BundleWriter,
    ) -> Result<Option<Finished>> {
        let mut child = match self.spawn(
            invocation,
            job.input.is_some(),
            job.watch.and_then(CommandWatch::tracer),
        ) {
            Ok(child) => child,
            Err(error) => {
                return self
                    .explain_start(job.template, invocation, error)
                    .map(|why| Some(Finished::without_process(why)));
            }
        };

        let input = child.stdin.take().zip(job.input);
        let mut counter = job.list_limit.map(ListCounter::new);
        let watch = || {
            Watched::new(child, self, job.live).finish(job.attempts, &mut |bytes: &[u8]| {
                counter
                    .iter_mut()
                    .try_for_each(|counter| counter.add(bytes))
                    .and_then(|()| bundle.append(bytes))
            })
        };
        let Some((mut pipe, write_input)) = input else {
            return watch();
        };

        // A user's pipes have a total limit, beyond which the usual size stays.
        #[cfg(target_os = "linux")]
        let _ = rustix::pipe::fcntl_setpipe_size(&pipe, INPUT_PIPE_BYTES);
        std::thread::scope(|scope| {
            let writer = scope.spawn(move || write_input(&mut pipe));
            let finished = watch();
            match writer.join().expect("writing does not panic") {
                // A command need not read all of its input.
                Err(error) if !error.is_broken_pipe() => Err(error),
                _ => finished,
            }
        })
    }

    /// Starts a command with pipes for its outputs.
    fn spawn(
        &self,
        invocation: &Invocation,
        has_input: bool,
        tracer: Option<&Tracer>,
    ) -> io::Result<Child> {
        let mut command = self.create_command(invocation);
        self.relatives.spawn(|| match tracer {
            Some(tracer) => {
                let name = if self.open_files.is_none() {
                    &invocation.words[0]
                } else {
                    command.get_program()
                };
                tracer.spawn(&command, name, has_input)
            }
            None => {
                command.stdin(if has_input {
                    Stdio::piped()
                } else {
                    Stdio::null()
                });
                command
                    .stdout(Stdio::piped())
                    .stderr(Stdio::piped())
                    .spawn()
                    .map(Child::from)
            }
        })
    }

    fn create_command(&self, invocation: &Invocation) -> Command {
        let (program, arguments) = invocation
            .words
            .split_first()
            .expect("a template has a program");
        let known = self
            .programs
            .lock()
            .iter()
            .find(|(name, _)| name == program)
            .map(|(_, path)| path.clone());
        let path = known.map_or_else(|| program.clone(), PathBuf::into_os_string);

        let mut command = match self.open_files {
            Some(limit) => open_files::create_limited_command(&path, limit),
            None => Command::new(path),
        };
        if self.open_files.is_none() {
            command.arg0(program);
        }
        command.args(arguments).process_group(0);

        for (name, value) in &self.variables {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        command.envs(
            invocation
                .variables
                .iter()
                .map(|(name, value)| (name, value)),
        );
        command
    }

    /// Completes the outputs of an attempt, whose standard output is in the bundle from `begin` on.
    pub(crate) fn store_outputs(
        &self,
        Finished { mut record, stderr }: Finished,
        begin: Extent,
        out: Option<&Path>,
        bundle: &mut BundleWriter,
    ) -> Result<Record> {
        let stdout_bytes = bundle.end().offset - begin.offset;
        record.stdout = Extent {
            bytes: stdout_bytes,
            ..begin
        };
        if let Some(out) = out
            && record.is_success()
            && let Err(reason) = bundle.append_folder(out, &mut record)?
        {
            record.ending = Ending::Other(reason);
        }

        if record.is_success() {
            record.content = bundle.hash_outputs(&record)?;
            record.last_lines = find_last_lines(&stderr, 1);
        } else {
            bundle.truncate(begin.offset + stdout_bytes)?;
            let stdout = bundle.keep_end(begin.offset, FAILED_STDOUT_BYTES, &self.masker)?;
            record.stdout.bytes = stdout.len() as u64;
            // Linters and test runners explain a failure on standard output.
            let uses_stdout = stderr.trim_ascii().is_empty() && !is_binary(&stdout);
            record.last_lines =
                find_last_lines(if uses_stdout { &stdout } else { &stderr }, LAST_LINES);
        }

        if let Ending::Other(reason) = &mut record.ending {
            *reason = self.masker.mask_text(std::mem::take(reason));
        }
        bundle.append(&stderr)?;
        Ok(Record {
            stderr_bytes: stderr.len() as u64,
            attempts: 1,
            ..record
        })
    }
}

/// Creates the folders that the values name below `{out}`.
fn create_folders(invocation: Invocation) -> Result<Invocation, String> {
    let created = invocation.folders.iter().try_for_each(fs::create_dir_all);
    created
        .map(|()| invocation)
        .map_err(|error| format!("the folders of its value cannot be created in {{out}}: {error}"))
}

/// Removes those of these folders that the command has left empty.
fn remove_unused_folders(invocation: &Invocation, out: &Path) {
    for folder in &invocation.folders {
        let mut below_out = folder
            .ancestors()
            .take_while(|path| path.starts_with(out) && *path != out);
        below_out.all(|path| fs::remove_dir(path).is_ok());
    }
}

/// Returns the variables that give numeric libraries this number of threads; none if the user has set one of them.
pub fn share_threads(
    threads: usize,
    is_set: impl Fn(&str) -> bool,
) -> Vec<(OsString, Option<OsString>)> {
    let is_chosen = THREAD_VARIABLES
        .iter()
        .any(|name| is_set(name) || std::env::var_os(name).is_some());
    if is_chosen {
        return vec![];
    }
    THREAD_VARIABLES
        .iter()
        .map(|name| (name.into(), Some(threads.max(1).to_string().into())))
        .collect()
}
