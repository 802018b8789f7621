//! Holds the state that the threads of a start share, and commits their records in groups.

use std::{
    collections::HashSet,
    fs::File,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
        mpsc::{self, RecvTimeoutError},
    },
    thread,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use pieces::{
    BundleWriter, Change, Error, IoContext as _, Journal, ListedPiece, RawText, Record, Result,
    RunStatus, SeenPath, Start, Usage,
    local::{RunFolder, STOP_FILE, sync_folder},
    plan::{EditionId, Writers},
};

use super::{
    LocalRun, Stop, files::StartFiles, memory::Memory, stream::OutputStream, tails::TailWriter,
};
use crate::{LiveLog, Tracker, WorkContext};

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
    pub stream: OutputStream,
}

/// State that the threads of a start share.
pub(super) struct Pool<'p> {
    pub run: &'p LocalRun,
    pub context: WorkContext<'p>,
    pub folder: &'p RunFolder,
    pub files: &'p StartFiles<'p>,
    pub start: Start,
    pub edition: EditionId,
    pub tracker: Mutex<Tracker>,
    pub memory: Mutex<Memory>,
    pub writers: Mutex<Writers>,
    journal: Mutex<Journal>,
    pub stream: Mutex<OutputStream>,
    /// The live log of each worker.
    pub logs: Vec<Arc<LiveLog>>,
    tails: Mutex<Vec<TailWriter>>,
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
    pub fn new(
        run: &'p LocalRun,
        context: WorkContext<'p>,
        folder: &'p RunFolder,
        files: &'p StartFiles<'p>,
        planned: PlannedStart,
    ) -> Self {
        let tails: Vec<TailWriter> = (0..run.workers).map(|_| TailWriter::new()).collect();
        Self {
            run,
            context,
            stream: planned.stream.into(),
            logs: tails.iter().map(|tail| Arc::clone(&tail.log)).collect(),
            tails: tails.into(),
            folder,
            files,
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
    pub fn supervise(
        &self,
        report: &(dyn Fn(&RunStatus) + Sync),
        work: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        thread::scope(|scope| {
            let mut reaped = Instant::now();
            let _stops = [
                repeat(scope, COMMIT_INTERVAL, || {
                    let committed = self.commit().and_then(|()| self.write_tails(false));
                    self.note_error(
                        committed.and_then(|()| self.folder.write_status(&self.read_status())),
                    );
                }),
                repeat(scope, REPORT_INTERVAL, move || {
                    self.add_notes(self.run.policy.list_notes());
                    report(&self.read_status());
                    if self.folder.join(STOP_FILE).exists() {
                        self.run.stop(Stop::Requested);
                    }
                    if reaped.elapsed() > REAP_INTERVAL {
                        self.run.executor.reap_orphans();
                        reaped = Instant::now();
                    }
                }),
            ];
            self.note_error(work());
        });

        self.note_error(self.commit().and_then(|()| self.write_tails(true)));
        self.error.lock().take().map_or(Ok(()), Err)
    }

    pub fn read_status(&self) -> RunStatus {
        let active = self.active.load(Ordering::Relaxed);
        let running = if active > 0 {
            self.logs.iter().filter_map(|log| log.describe()).collect()
        } else {
            vec![]
        };
        let mut tracker = self.tracker.lock();
        tracker.set_running(running);
        tracker.update(active).clone()
    }

    fn write_tails(&self, is_last: bool) -> Result<()> {
        self.tails
            .lock()
            .iter_mut()
            .try_for_each(|tail| tail.write(self.folder, is_last))
    }

    /// Stops the run at an error, and keeps the first one.
    pub fn note_error(&self, result: Result<()>) {
        if let Err(error) = result {
            if matches!(error, Error::ShiftedAnswers(_)) {
                let mut memory = self.memory.lock();
                memory.history.discredit(self.start);
                // The run fails anyway, and the first error is the one to report.
                let _ = memory.write(self.folder);
            }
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

    /// Queues records for the journal. Those of one call are committed together.
    pub fn add_records(&self, records: impl IntoIterator<Item = Record>) {
        self.pending.lock().extend(records);
    }

    /// Counts the record of a piece, and passes its output on to `--stream`.
    pub fn count_record(&self, listed: &ListedPiece, record: &Record) {
        self.tracker.lock().add_piece(listed, record);
        self.stream.lock().add(listed.index, record);
    }

    /// Takes the records of a piece or a batch that has run, and stops the run if their failure asks for that.
    pub fn end_pieces(&self, pieces: &[ListedPiece], records: Vec<Record>) {
        pieces
            .iter()
            .zip(&records)
            .for_each(|(listed, record)| self.count_record(listed, record));
        let description = &self.run.description;
        if !records.iter().all(Record::is_success) {
            if description.options.fail_fast {
                self.run.stop(Stop::FailedPiece);
            } else if description.work.shares_processes()
                && self.tracker.lock().has_only_failures(&description.options)
            {
                self.run.stop(Stop::OnlyFailures);
            }
        }
        self.add_records(records);
    }

    /// Makes the outputs of the pending records durable, then the records. So the journal never names a lost output.
    pub fn commit(&self) -> Result<()> {
        let mut records = std::mem::take(&mut *self.pending.lock());
        self.mark_changed_code(&mut records);
        if records.is_empty() {
            // The origins of the files of stopped pieces need their sets.
            return self.files.observed.write_sets();
        }

        let mut memory = self.memory.lock();
        let obstacles = self.run.policy.read_obstacles();
        let has_new_obstacle =
            std::mem::replace(&mut memory.obstacles, obstacles.clone()) != obstacles;
        // After a kill, the next start must know the folder that these records have seen.
        let lacks_folder = memory.folder_files.is_none() && self.files.has_unobserved();
        if lacks_folder {
            self.files.read_folder(&mut memory.folder_files);
        }
        if memory.history.learn(self.edition, &self.writers.lock())
            || has_new_obstacle
            || lacks_folder
        {
            memory.write(self.folder)?;
        }

        self.files.observed.write_sets()?;
        let bundles = records
            .iter()
            .filter(|record| record.count_bytes() > 0)
            .map(|record| record.stdout.bundle);
        for path in bundles
            .collect::<HashSet<_>>()
            .into_iter()
            .map(|number| self.folder.bundle_path(number))
        {
            File::open(&path)
                .and_then(|bundle| bundle.sync_data())
                .on_path("write", &path)?;
        }

        let mut journal = self.journal.lock();
        journal
            .append(&records)
            .and_then(|()| journal.sync())
            .on_path("write", &self.folder.join("journal"))
    }

    fn mark_changed_code(&self, records: &mut [Record]) {
        let mut changed = self.changed_code.lock();
        *changed = changed
            .take()
            .or_else(|| self.files.named.find_changed_code().cloned());
        let Some(path) = changed.clone() else { return };

        let seen = SeenPath {
            path,
            usage: Usage::Input,
            is_shared: true,
            change: Change::Unexplained,
            ..SeenPath::default()
        };

        // The others list the state in which they have read it.
        for record in records
            .iter_mut()
            .filter(|record| !record.is_fully_observed())
        {
            record.seen.retain(|other| other.path != seen.path);
            record.seen.insert(
                record.seen.partition_point(|other| other.path < seen.path),
                seen.clone(),
            );
        }
    }

    /// Creates the bundles of these workers.
    pub fn create_bundles(&self, slots: std::ops::Range<u64>) -> Result<Vec<BundleWriter>> {
        let numbers = slots.map(|slot| self.start * BUNDLES_PER_START + slot);
        let bundles =
            numbers.map(|number| BundleWriter::create(&self.folder.bundle_path(number), number));
        let bundles = bundles.collect::<Result<_>>()?;
        sync_folder(&self.folder.join("bundles")).map(|()| bundles)
    }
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
