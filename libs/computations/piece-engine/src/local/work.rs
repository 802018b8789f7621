//! The threads of a start. Each takes pieces, runs them, and looks at their paths before and after.

use std::{
    sync::{Arc, atomic::Ordering},
    thread,
};

use parking_lot::Mutex;
use pieces::{
    BundleWriter, Error, GPU_VARIABLE, IoContext as _, JournalIndex, ListedPiece, PieceKind, Record, Result, SeenPath,
};

use super::{
    feed::{Feed, Next},
    pool::Pool,
};
use crate::{Outcome, PieceWorker};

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
    thread::scope(|scope| {
        for (number, (bundle, log)) in bundles.into_iter().zip(&pool.logs).enumerate() {
            let scratch = pool.folder.join("tmp");
            let mut worker = PieceWorker::new(number as u32, &scratch, pool.context.run, kind, Arc::clone(log));
            pool.run.gpus.get(number).into_iter().for_each(|gpus| worker.set_variable(GPU_VARIABLE, gpus));
            scope.spawn(move || {
                pool.note_error(WorkerThread { pool, earlier, worker, bundle, held: None }.work(feed));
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
}

impl WorkerThread<'_> {
    /// Works until the feed has ended or the run is stopped.
    fn work(mut self, feed: &Mutex<&mut dyn Feed>) -> Result<()> {
        let worked = self.take_pieces(feed);
        let closed = self.worker.close(self.pool.context);
        let released = self.release(closed.as_ref().ok().cloned().flatten());
        self.pool.add_notes(self.worker.take_remark());
        // First, because that error keeps the results from being reused.
        closed.and(released).and(worked)
    }

    fn take_pieces(&mut self, feed: &Mutex<&mut dyn Feed>) -> Result<()> {
        while !self.pool.context.executor.is_stopped() {
            let may_wait = self.held.is_none();
            let feed = if may_wait { Some(feed.lock()) } else { feed.try_lock_for(FEED_PATIENCE) };
            let pieces = match feed.map_or(Ok(Next::Later), |mut feed| feed.next(self.pool, may_wait))? {
                Next::Pieces(pieces) => pieces,
                Next::Later if may_wait => continue,
                Next::Later => vec![],
                Next::End => break,
            };
            let fault = self.worker.check_last_answer(self.pool.context, pieces.first())?;
            self.release(fault)?;
            if !pieces.is_empty() {
                let paths = pieces.iter().map(|listed| self.read_paths(listed)).collect::<Result<Vec<_>>>()?;
                self.run_batch(&pieces, &paths)?;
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
        let last = self.earlier.find_all(listed.id).during("read the journal")?.into_iter().next();
        let earlier = last.map(|record| record.seen).unwrap_or_default();
        Ok(PiecePaths { before: self.pool.follower.read_paths(listed, &earlier, &|seen| self.is_log(seen)), earlier })
    }

    fn run_batch(&mut self, pieces: &[ListedPiece], paths: &[PiecePaths]) -> Result<()> {
        let began = read_clock();
        let records = match self.worker.run(self.pool.context, pieces, &mut self.bundle)? {
            Outcome::Ended(records) => records,
            Outcome::Stopped => return Ok(()),
            Outcome::Halved(half) => {
                self.run_batch(&pieces[..half], &paths[..half])?;
                return self.run_batch(&pieces[half..], &paths[half..]);
            }
        };
        let pool = self.pool;
        let ended = read_clock();
        let complete = |(record, (listed, paths)): (Record, (&ListedPiece, &PiecePaths))| {
            let after = pool.follower.read_paths(listed, &paths.before, &|seen| self.is_log(seen));
            let record = Record { start: pool.start, edition: pool.edition, began, ended, ..record };
            let seen = pool.writers.lock().explain_changes(&record, &paths.before, after, &paths.earlier);
            Record { seen, ..record }
        };
        let mut records: Vec<Record> = records.into_iter().zip(pieces.iter().zip(paths)).map(complete).collect();
        match matches!(pool.context.run.work, pieces::Work::Persistent(_)) && records[0].is_success() {
            true => self.held = Some((pieces[0].clone(), records.remove(0))),
            false => pool.end_pieces(pieces, records),
        }
        Ok(())
    }
}

/// Returns the microseconds since 1970.
fn read_clock() -> u64 {
    jiff::Timestamp::now().as_microsecond().unsigned_abs()
}
