//! The threads of a start. Each takes pieces, runs them, and notes their files.

use std::{
    collections::HashMap,
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
    thread,
};

use parking_lot::Mutex;
use pieces::{
    BundleWriter, Error, GPU_VARIABLE, IoContext as _, JournalIndex, ListedPiece, PieceKind,
    RawText, Record, Result, SeenPath, Template, observed::Observation,
};

use super::{
    feed::{Feed, Next},
    pool::Pool,
};
use crate::{
    CommandWatch, Outcome, PieceWorker, WatchSubject,
    clock::read_clock,
    observe::{RecordedPiece, Recorder},
};

/// Time for which a worker waits for the feed before it takes its owner to be waiting for a line.
const FEED_PATIENCE: std::time::Duration = std::time::Duration::from_millis(5);

/// Runs the pieces of a feed on this many threads.
pub(super) fn run_pieces(
    pool: &Pool<'_>,
    feed: &mut dyn Feed,
    workers: u32,
    kind: &PieceKind,
    earlier: &JournalIndex,
) -> Result<()> {
    let feed = &Mutex::new(feed);
    let bundles = pool.create_bundles(0..u64::from(workers))?;
    pool.active.store(workers, Ordering::Relaxed);
    pool.read_status();

    let programs = &pool.files.named.list_shared_programs();
    thread::scope(|scope| {
        for (number, (bundle, log)) in bundles.into_iter().zip(&pool.logs).enumerate() {
            let scratch = pool.folder.join("tmp");
            let watch = CommandWatch::new(&pool.run.policy);
            let mut worker = PieceWorker::new(
                number as u32,
                &scratch,
                pool.context.run,
                kind,
                Arc::clone(log),
                watch,
            );
            pool.run
                .gpus
                .get(number)
                .into_iter()
                .for_each(|gpus| worker.set_variable(GPU_VARIABLE, gpus));

            scope.spawn(move || {
                let program = pool
                    .context
                    .commands
                    .shared()
                    .and_then(Template::find_searched_program);
                let recorder =
                    Recorder::new(&pool.files.observed, pool.context.run.work.is_resident());
                pool.note_error(
                    WorkerThread {
                        pool,
                        earlier,
                        worker,
                        recorder,
                        programs,
                        program,
                        bundle,
                        held: None,
                    }
                    .work(feed),
                );
                pool.active.fetch_sub(1, Ordering::Relaxed);
            });
        }
    });
    Ok(())
}

struct WorkerThread<'t> {
    pool: &'t Pool<'t>,
    earlier: &'t JournalIndex,
    worker: PieceWorker,
    recorder: Recorder<'t>,
    /// The programs that all pieces probably run.
    programs: &'t [PathBuf],
    /// The one that Marea has looked up in `PATH` for them.
    program: Option<RawText>,
    bundle: BundleWriter,
    /// The last piece, until it is known that its process has printed nothing more.
    held: Option<(ListedPiece, Record)>,
}

/// The paths of a piece.
struct PiecePaths {
    /// As its last record has them.
    earlier: Vec<SeenPath>,
    /// Before its first attempt.
    before: Vec<SeenPath>,
    /// Time at which they were read.
    began: u64,
}

/// The pieces of `--call` that a worker has taken and that have not ended, by their indexes.
type OpenPieces = HashMap<u32, (ListedPiece, PiecePaths)>;

impl WorkerThread<'_> {
    /// Works until the feed has ended or the run is stopped.
    fn work(mut self, feed: &Mutex<&mut dyn Feed>) -> Result<()> {
        let worked = if self.pool.context.run.work.is_call() {
            self.take_calls(feed)
        } else {
            self.take_pieces(feed)
        };
        let closed = self.worker.close(self.pool.context);
        self.recorder.end_process();
        let released = self.release(closed.as_ref().ok().cloned().flatten());
        self.pool.add_notes(self.worker.take_remark());
        // First, because that error keeps the results from being reused.
        closed.and(released).and(worked)
    }

    fn take_pieces(&mut self, feed: &Mutex<&mut dyn Feed>) -> Result<()> {
        while !self.pool.context.executor.is_stopped() {
            let may_wait = self.held.is_none();
            let pieces = match self.take_next(feed, may_wait)? {
                Next::Pieces(pieces) => pieces,
                Next::Later if may_wait => continue,
                Next::Later => vec![],
                Next::End => break,
            };

            let fault = self
                .worker
                .check_last_answer(self.pool.context, pieces.first())?;
            self.release(fault)?;

            if !pieces.is_empty() {
                let paths = pieces
                    .iter()
                    .map(|listed| self.read_paths(listed))
                    .collect::<Result<Vec<_>>>()?;
                self.run_batch(&pieces, &paths)?;
            }
        }
        Ok(())
    }

    fn take_next(&self, feed: &Mutex<&mut dyn Feed>, may_wait: bool) -> Result<Next> {
        let feed = if may_wait {
            Some(feed.lock())
        } else {
            feed.try_lock_for(FEED_PATIENCE)
        };
        feed.map_or(Ok(Next::Later), |mut feed| feed.next(self.pool, may_wait))
    }

    /// Keeps the function of `--call` supplied with pieces.
    fn take_calls(&mut self, feed: &Mutex<&mut dyn Feed>) -> Result<()> {
        let mut open = OpenPieces::new();
        let mut has_more = true;

        while has_more || self.worker.has_calls() {
            while has_more && self.worker.has_room() && !self.pool.context.executor.is_stopped() {
                match self.take_next(feed, !self.worker.has_calls())? {
                    Next::Pieces(pieces) => {
                        for listed in &pieces {
                            open.insert(listed.index, (listed.clone(), self.read_paths(listed)?));
                        }
                        self.worker.add_call(pieces);
                    }
                    Next::Later => break,
                    Next::End => has_more = false,
                }
            }

            let subject = WatchSubject {
                owner: None,
                programs: self.programs,
            };
            let Some(ended) =
                self.worker
                    .await_calls(self.pool.context, subject, has_more, &mut self.bundle)?
            else {
                self.worker.watch.end_stopped();
                open.into_values().for_each(|(listed, paths)| {
                    _ = self.record_trace(&[listed], &[paths], &OpenPieces::new(), true)
                });
                break;
            };

            for (listed, record) in ended {
                let (_, paths) = open.remove(&listed.index).expect("each piece ends once");
                let pieces = [listed];
                let records = self.complete_records(&pieces, &[paths], vec![record], &open);
                self.pool.end_pieces(&pieces, records);
            }
        }
        Ok(())
    }

    /// Counts the held record; as a failure if its process has printed more.
    fn release(&mut self, fault: Option<String>) -> Result<()> {
        let Some((listed, mut record)) = self.held.take() else {
            return fault.map_or(Ok(()), |fault| Err(Error::after_record(&fault)));
        };
        fault.into_iter().for_each(|reason| record.revoke(reason));
        self.pool.end_pieces(&[listed], vec![record]);
        Ok(())
    }

    fn is_log(&self, seen: &SeenPath) -> bool {
        self.pool.writers.lock().is_log(seen)
    }

    fn read_paths(&self, listed: &ListedPiece) -> Result<PiecePaths> {
        let last = self
            .earlier
            .find_all(listed.id)
            .during("read the journal")?
            .into_iter()
            .next();
        let earlier = last.map(|record| record.seen).unwrap_or_default();
        Ok(PiecePaths {
            before: self
                .pool
                .files
                .named
                .read_paths(listed, &earlier, &|seen| self.is_log(seen)),
            earlier,
            began: read_clock(),
        })
    }

    fn run_batch(&mut self, pieces: &[ListedPiece], paths: &[PiecePaths]) -> Result<()> {
        let own_programs = self.pool.files.named.list_own_programs(&pieces[0]);
        let is_shared = own_programs.is_empty() && self.pool.context.commands.shared().is_some();
        let subject = if is_shared {
            WatchSubject {
                owner: None,
                programs: self.programs,
            }
        } else {
            WatchSubject {
                owner: Some(pieces[0].id),
                programs: &[self.programs, &own_programs].concat(),
            }
        };

        let records = match self
            .worker
            .run(self.pool.context, pieces, subject, &mut self.bundle)?
        {
            Outcome::Ended(records) => records,
            Outcome::Stopped => {
                // So that its partial outputs are known as such, and repeat no piece that has listed their folder.
                self.worker.watch.end_stopped();
                self.record_trace(pieces, paths, &OpenPieces::new(), true);
                return Ok(());
            }
            Outcome::Halved(half) => {
                self.run_batch(&pieces[..half], &paths[..half])?;
                return self.run_batch(&pieces[half..], &paths[half..]);
            }
        };

        let mut records = self.complete_records(pieces, paths, records, &OpenPieces::new());
        let is_persistent = matches!(self.pool.context.run.work, pieces::Work::Persistent(_));
        if is_persistent && records[0].is_success() {
            self.held = Some((pieces[0].clone(), records.remove(0)));
        } else {
            self.pool.end_pieces(pieces, records);
        }
        Ok(())
    }

    /// Adds the start, the times and the files to the records of a piece or a batch.
    fn complete_records(
        &mut self,
        pieces: &[ListedPiece],
        paths: &[PiecePaths],
        records: Vec<Record>,
        open: &OpenPieces,
    ) -> Vec<Record> {
        let pool = self.pool;
        let began = paths[0].began;
        let ended = read_clock();
        let has_failed = !records.iter().all(Record::is_success);
        let observed = self
            .record_trace(pieces, paths, open, has_failed)
            .map(|observed| share_observation(observed, paths));
        let mut observed = observed.into_iter().flatten().map(Box::new);

        records
            .into_iter()
            .zip(pieces.iter().zip(paths))
            .map(|(record, (listed, paths))| {
                let observed = observed.next();
                let record = Record {
                    start: pool.start,
                    edition: pool.edition,
                    environment: Some(pool.files.observed.environment()),
                    began,
                    ended,
                    observed,
                    ..record
                };
                if record.is_fully_observed() {
                    return record;
                }

                pool.files.note_unobserved();
                let after = pool
                    .files
                    .named
                    .read_paths(listed, &paths.before, &|seen| self.is_log(seen));
                let seen = pool.writers.lock().explain_changes(
                    &record,
                    &paths.before,
                    pool.files.hide_ignored(after),
                    &paths.earlier,
                );
                Record { seen, ..record }
            })
            .collect()
    }

    /// Returns what the command that has just run was seen to use, if it was observed.
    fn record_trace(
        &mut self,
        pieces: &[ListedPiece],
        paths: &[PiecePaths],
        open: &OpenPieces,
        has_failed: bool,
    ) -> Option<Observation> {
        let trace = self.worker.watch.take_trace()?;
        let companions = || {
            open.values().take(if trace.own.files.is_empty() {
                0
            } else {
                usize::MAX
            })
        };

        let named = &self.pool.files.named;
        let own_files = pieces
            .iter()
            .zip(paths)
            .flat_map(|(listed, paths)| named.select_own_files(listed, &paths.before));

        let piece = RecordedPiece {
            listed: &pieces[0],
            companions: companions().map(|(listed, _)| listed).collect(),
            named: paths
                .iter()
                .chain(companions().map(|(_, paths)| paths))
                .flat_map(|paths| &paths.before)
                .collect(),
            own_files: own_files.collect(),
            program: self.program.as_ref(),
            list_patterns: &|| {
                if pieces.len() == 1 {
                    named.list_patterns(&pieces[0])
                } else {
                    vec![]
                }
            },
            read_earlier: &|| find_last_observation(self.earlier.find_all(pieces[0].id).ok()?),
            finds_secret: &|text| self.pool.context.executor.finds_secret(text),
            began: paths[0].began,
            has_failed,
        };
        Some(self.recorder.record(&piece, trace))
    }
}

/// Returns the observation of a piece's last success. Its records are the newest first.
pub(super) fn find_last_observation(records: Vec<Record>) -> Option<Box<Observation>> {
    records.into_iter().find(Record::is_success)?.observed
}

/// Returns the observation of each piece of a batch. Each has the inputs that only it names, and the first has the rest.
fn share_observation(mut first: Observation, paths: &[PiecePaths]) -> Vec<Observation> {
    let empty = Observation {
        blind_spot: first.blind_spot.clone(),
        ..Observation::default()
    };
    let mut others = vec![empty; paths.len() - 1];

    let named = paths[1..]
        .iter()
        .enumerate()
        .flat_map(|(position, paths)| paths.before.iter().map(move |seen| (seen, position)));
    let owners: HashMap<&RawText, usize> = named
        .filter(|(seen, _)| !seen.is_shared)
        .map(|(seen, position)| (&seen.path, position))
        .collect();

    for path in first.paths.extract_if(.., |path| {
        !path.1.is_write() && owners.contains_key(&path.0)
    }) {
        others[owners[&path.0]].paths.push(path);
    }
    [first].into_iter().chain(others).collect()
}
