//! Gives the workers their next piece or batch: from the stored plan, or from a list that is still being read.

use std::{
    collections::VecDeque,
    sync::mpsc::{Receiver, RecvTimeoutError},
    time::{Duration, Instant},
};

use pieces::{
    Error, IoContext as _, JournalIndex, ListedPiece, Piece, PieceCounter, Result,
    local::{Plan, PlanWriter, PlannedPiece},
};

use super::pool::Pool;
use crate::{
    Batcher,
    planner::{Decision, Planner},
};

/// Longest time until a worker that waits for a line notices a stop.
const WAIT_INTERVAL: Duration = Duration::from_millis(50);

/// Pause of the input after which a batch starts although it is not full.
const MAX_BATCH_WAIT: Duration = Duration::from_secs(1);

/// What a worker does next.
pub(super) enum Next {
    Pieces(Vec<ListedPiece>),
    /// No piece is known yet.
    Later,
    End,
}

/// The pieces that have to run.
pub(super) trait Feed: Send {
    /// Returns the next ones. With `may_wait`, waits a moment for a list that is being read.
    fn next(&mut self, pool: &Pool<'_>, may_wait: bool) -> Result<Next>;
}

/// The pieces of a complete plan.
pub(super) struct PlanFeed<'p> {
    pieces: Box<dyn Iterator<Item = Result<PlannedPiece>> + Send + 'p>,
    batcher: Batcher,
}

impl<'p> PlanFeed<'p> {
    pub fn new(plan: &'p Plan, batcher: Batcher) -> Self {
        Self {
            pieces: Box::new(plan.read_pieces().fuse()),
            batcher,
        }
    }
}

impl Feed for PlanFeed<'_> {
    fn next(&mut self, _: &Pool<'_>, _: bool) -> Result<Next> {
        for planned in &mut self.pieces {
            let PlannedPiece { listed, is_reused } = planned?;
            if let Some(batch) = (!is_reused).then(|| self.batcher.push(listed)).flatten() {
                return Ok(Next::Pieces(batch));
            }
        }
        Ok(self.batcher.finish().map_or(Next::End, Next::Pieces))
    }
}

/// Plans each piece when its line arrives.
pub(super) struct GrowingFeed<'g> {
    /// `None` after the last piece.
    pub lines: Option<Receiver<Result<Piece>>>,
    pub planner: Planner,
    pub plan: PlanWriter,
    pub earlier: &'g JournalIndex,
    pub batcher: Batcher,
    pub counter: PieceCounter,
    pub ready: VecDeque<Vec<ListedPiece>>,
    /// Time of the last line, while pieces may wait for the rest of their batch.
    pub last_line: Option<Instant>,
}

impl GrowingFeed<'_> {
    fn add_decisions(
        &mut self,
        pool: &Pool<'_>,
        decisions: Vec<(ListedPiece, Decision)>,
    ) -> Result<()> {
        for (listed, decision) in decisions {
            let planned = PlannedPiece {
                listed,
                is_reused: decision != Decision::Run,
            };
            self.plan.append(&planned)?;

            pool.tracker.lock().set_total(planned.listed.index + 1);
            decision
                .record()
                .into_iter()
                .for_each(|record| pool.count_record(&planned.listed, record));

            match decision {
                Decision::Run => self.ready.extend(self.batcher.push(planned.listed)),
                Decision::Reuse(_) => {}
                Decision::Refresh(record) => pool.add_records([record]),
            }
        }

        self.plan.flush()
    }

    fn add_piece(&mut self, pool: &Pool<'_>, piece: Piece) -> Result<()> {
        self.last_line = Some(Instant::now());
        for piece in pool.context.run.grid.combine(piece) {
            let listed = self
                .counter
                .add(piece, pool.context.commands.uses_index())?;
            let earlier = self
                .earlier
                .find_all(listed.id)
                .during("read the journal")?;
            let decisions = self.planner.add_piece(listed, earlier, pool.files)?;
            pool.add_notes(self.planner.describe_changed_variables());
            self.add_decisions(pool, decisions)?;
        }
        Ok(())
    }

    fn end_batch(&mut self, pool: &Pool<'_>) -> Result<()> {
        self.last_line = None;
        let decisions = self.planner.end_list();
        self.add_decisions(pool, decisions)?;
        self.ready.extend(self.batcher.finish());
        Ok(())
    }

    fn end_list(&mut self, pool: &Pool<'_>) -> Result<()> {
        self.lines = None;
        self.end_batch(pool)?;
        match pool.tracker.lock().status.total {
            0 => Err(Error::invalid(
                "the standard input has no pieces, so there is nothing to run",
                "",
            )),
            _ => self.plan.sync(),
        }
    }
}

impl Feed for GrowingFeed<'_> {
    fn next(&mut self, pool: &Pool<'_>, may_wait: bool) -> Result<Next> {
        while self.ready.is_empty() && !pool.context.executor.is_stopped() {
            let Some(lines) = &self.lines else { break };
            match lines.recv_timeout(if may_wait {
                WAIT_INTERVAL
            } else {
                Duration::ZERO
            }) {
                Ok(piece) => self.add_piece(pool, piece?)?,
                Err(RecvTimeoutError::Timeout)
                    if self
                        .last_line
                        .is_some_and(|at| at.elapsed() > MAX_BATCH_WAIT) =>
                {
                    self.end_batch(pool)?
                }
                Err(RecvTimeoutError::Timeout) => return Ok(Next::Later),
                Err(RecvTimeoutError::Disconnected) => self.end_list(pool)?,
            }
        }

        Ok(self.ready.pop_front().map_or(Next::End, Next::Pieces))
    }
}
