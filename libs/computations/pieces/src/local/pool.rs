//! Runs the pieces of a plan on several threads, and commits their records in groups.

use std::{
    collections::HashSet,
    fs::File,
    sync::{
        atomic::{AtomicU32, Ordering},
        mpsc::{self, RecvTimeoutError},
    },
    thread,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use super::{
    LocalRun, RunFolder, Stop,
    data::{Plan, PlannedPiece},
    folder::sync_folder,
    memory::Memory,
};
use crate::{
    BundleWriter, Change, Error, IoContext as _, Journal, JournalIndex, ListedPiece, PieceCommands, RawText, Record,
    Result, RunStatus, SeenPath, Start, Tracker, Usage,
    follow::Follower,
    plan::{EditionId, Writers},
};

/// Time between two commits. Pieces that ended since the last one run again after a crash.
const COMMIT_INTERVAL: Duration = Duration::from_millis(400);
/// Time between two reports of the progress.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);
/// Time between two searches for ended orphans. A search reads the state of every process.
const REAP_INTERVAL: Duration = Duration::from_secs(2);
/// Bundles of one start: one per worker, and one for `--join`.
pub(super) const BUNDLES_PER_START: u64 = 1_024;

/// What a start has planned.
pub(super) struct PlannedStart {
    pub edition: EditionId,
    pub memory: Memory,
    pub writers: Writers,
    pub tracker: Tracker,
    pub journal: Journal,
}

/// State that the threads of a start share.
pub(super) struct Pool<'p> {
    run: &'p LocalRun,
    pub folder: &'p RunFolder,
    pub follower: &'p Follower<'p>,
    pub start: Start,
    pub edition: EditionId,
    pub tracker: Mutex<Tracker>,
    pub memory: Mutex<Memory>,
    pub writers: Mutex<Writers>,
    journal: Mutex<Journal>,
    /// Records that are not in the journal yet.
    pending: Mutex<Vec<Record>>,
    /// Code that has changed since the start. The pieces that end from then on may have run either version.
    pub changed_code: Mutex<Option<RawText>>,
    /// Number of threads that run a command.
    pub active: AtomicU32,
    /// First error of any thread.
    error: Mutex<Option<Error>>,
}

impl<'p> Pool<'p> {
    pub fn new(run: &'p LocalRun, folder: &'p RunFolder, follower: &'p Follower<'p>, planned: PlannedStart) -> Self {
        Self {
            run,
            folder,
            follower,
            start: planned.tracker.status.start,
            edition: planned.edition,
            tracker: planned.tracker.into(),
            memory: planned.memory.into(),
            writers: planned.writers.into(),
            journal: planned.journal.into(),
            pending: Mutex::default(),
            changed_code: Mutex::default(),
            active: AtomicU32::default(),
            error: Mutex::default(),
        }
    }

    /// Does some work, and meanwhile commits records and reports the progress. Commits once more at the end.
    pub fn supervise(&self, report: &(dyn Fn(&RunStatus) + Sync), work: impl FnOnce() -> Result<()>) -> Result<()> {
        let mut reaped = Instant::now();
        let commit = || self.note_error(self.commit().and_then(|()| self.folder.write_status(&self.read_status())));
        let observe = move || {
            report(&self.read_status());
            if reaped.elapsed() > REAP_INTERVAL {
                self.run.executor.reap_orphans();
                reaped = Instant::now();
            }
        };
        thread::scope(|scope| {
            let _stops = [repeat(scope, COMMIT_INTERVAL, commit), repeat(scope, REPORT_INTERVAL, observe)];
            self.note_error(work());
        });
        self.note_error(self.commit());
        self.error.lock().take().map_or(Ok(()), Err)
    }

    pub fn read_status(&self) -> RunStatus {
        self.tracker.lock().update(self.active.load(Ordering::Relaxed)).clone()
    }

    fn note_error(&self, result: Result<()>) {
        if let Err(error) = result {
            self.error.lock().get_or_insert(error);
            self.run.executor.stop();
        }
    }

    /// Adds the remarks that the status does not have yet.
    pub fn add_notes(&self, notes: impl IntoIterator<Item = String>) {
        let known = &mut self.tracker.lock().status.notes;
        for note in notes {
            if !known.contains(&note) {
                known.push(note);
            }
        }
    }

    pub fn add_record(&self, record: Record) {
        self.pending.lock().push(record);
    }

    /// Makes the outputs of the pending records durable, then the records. So the journal never names a lost output.
    fn commit(&self) -> Result<()> {
        let mut records = std::mem::take(&mut *self.pending.lock());
        self.mark_changed_code(&mut records);
        if records.is_empty() {
            return Ok(());
        }
        let mut memory = self.memory.lock();
        if memory.history.learn(self.edition, &self.writers.lock()) {
            self.folder.write_memory(&memory)?;
        }
        let bundles = records.iter().filter(|record| record.count_bytes() > 0).map(|record| record.stdout.bundle);
        for path in bundles.collect::<HashSet<_>>().into_iter().map(|number| self.folder.bundle_path(number)) {
            File::open(&path).and_then(|bundle| bundle.sync_data()).on_path("write", &path)?;
        }
        let mut journal = self.journal.lock();
        journal.append(&records).and_then(|()| journal.sync()).on_path("write", &self.folder.join("journal"))
    }

    fn mark_changed_code(&self, records: &mut [Record]) {
        let mut changed = self.changed_code.lock();
        *changed = changed.take().or_else(|| self.follower.find_changed_code().cloned());
        let Some(path) = changed.clone() else { return };
        let seen =
            SeenPath { path, usage: Usage::Input, is_shared: true, change: Change::Unexplained, ..SeenPath::default() };
        for record in records {
            record.seen.retain(|other| other.path != seen.path);
            record.seen.insert(record.seen.partition_point(|other| other.path < seen.path), seen.clone());
        }
    }

    /// Creates the bundles of these workers.
    pub fn create_bundles(&self, slots: std::ops::Range<u64>) -> Result<Vec<BundleWriter>> {
        let numbers = slots.map(|slot| self.start * BUNDLES_PER_START + slot);
        let bundles = numbers.map(|number| BundleWriter::create(&self.folder.bundle_path(number), number));
        let bundles = bundles.collect::<Result<_>>()?;
        sync_folder(&self.folder.join("bundles")).map(|()| bundles)
    }

    /// Runs the pieces that are not reused.
    pub fn run_pieces(&self, commands: &PieceCommands, earlier: &JournalIndex) -> Result<()> {
        let plan = Plan::open(self.folder)?;
        let workers = self.run.workers.min(self.tracker.lock().status.count_unfinished());
        let missing = plan.read_pieces().filter(|planned| !planned.as_ref().is_ok_and(|planned| planned.is_reused));
        let missing = Mutex::new(missing);
        let next = || missing.lock().next();
        let bundles = self.create_bundles(0..u64::from(workers))?;
        self.active.store(workers, Ordering::Relaxed);
        self.read_status();
        thread::scope(|scope| {
            for bundle in bundles {
                scope.spawn(|| {
                    self.note_error(self.work(commands, earlier, &next, bundle));
                    self.active.fetch_sub(1, Ordering::Relaxed);
                });
            }
        });
        Ok(())
    }

    fn work(
        &self,
        commands: &PieceCommands,
        earlier: &JournalIndex,
        next: &(dyn Fn() -> Option<Result<PlannedPiece>> + Sync),
        mut bundle: BundleWriter,
    ) -> Result<()> {
        while let Some(PlannedPiece { listed, .. }) = next().transpose()? {
            let last = earlier.find_all(listed.id).during("read the journal")?.into_iter().next().unwrap_or_default();
            let Some(record) = self.run_piece(commands, &listed, &last.seen, &mut bundle)? else { break };
            self.tracker.lock().add_piece(&listed, &record);
            if self.run.description.fails_fast && !record.is_success() {
                self.run.stop(Stop::FailedPiece);
            }
            self.add_record(record);
        }
        Ok(())
    }

    /// Runs a piece, and looks at its paths before and after. `earlier` has those of its last record.
    fn run_piece(
        &self,
        commands: &PieceCommands,
        listed: &ListedPiece,
        earlier: &[SeenPath],
        bundle: &mut BundleWriter,
    ) -> Result<Option<Record>> {
        let out = self.folder.join(&format!("tmp/{}", bundle.end().bundle));
        let is_log = |seen: &SeenPath| self.writers.lock().is_log(seen);
        let began = read_clock();
        let before = self.follower.read_paths(listed, earlier, &is_log);
        let ran = self.run.executor.run_piece(commands, self.run.description.attempts, listed, &out, bundle)?;
        let Some(record) = ran else { return Ok(None) };
        let after = self.follower.read_paths(listed, &before, &is_log);
        let record =
            Record { id: listed.id, start: self.start, edition: self.edition, began, ended: read_clock(), ..record };
        let seen = self.writers.lock().explain_changes(&record, &before, after, earlier);
        Ok(Some(Record { seen, ..record }))
    }
}

/// Returns the microseconds since 1970.
fn read_clock() -> u64 {
    jiff::Timestamp::now().as_microsecond().unsigned_abs()
}

/// Calls a function at an interval, until the returned value is dropped.
fn repeat<'s>(
    scope: &'s thread::Scope<'s, '_>,
    interval: Duration,
    mut call: impl FnMut() + Send + 's,
) -> mpsc::Sender<()> {
    let (stop, stopped) = mpsc::channel();
    scope.spawn(move || {
        while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
            call();
        }
    });
    stop
}
