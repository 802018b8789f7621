//! Files the first record of each piece in the stored plan. Only the chunks with pieces in progress are in memory.

use std::collections::{BTreeMap, VecDeque, btree_map::Entry};

use anyhow::Result;
use computation::Workers;
use piece_engine::{Batcher, Tracker};
use piece_store::{CHUNK_PIECES, MAX_CHUNK_NAME_BYTES, RunState, count_name_bytes, refuse_names};
use pieces::{
    BatchPlace, ListedPiece, MAX_BATCH_PIECES, Record, Step, plan::EditionId, results::PieceState,
};

use crate::task::Task;

/// Number of unfinished pieces in the queue from which no further chunk is added. Twice the maximum number of workers,
/// so that the autoscaler always sees enough.
const MAX_HANDED_OUT: usize = 20_000;

/// Pieces for a resident process share a message, but only as long as each worker still gets this many messages. So no
/// worker is left with much work at the end, however long the pieces take.
const MIN_MESSAGES_PER_WORKER: u32 = 500;
/// Maximum number of such pieces in a message.
const MAX_MESSAGE_PIECES: u32 = 64;
/// With `--concurrency`, a message has up to this many times the pieces that run at once, because a worker ends all calls
/// of one message before it takes the next.
const MAX_WAVES: u32 = 8;

struct Chunk {
    pieces: Vec<PieceState>,
    name_bytes: usize,
    is_changed: bool,
    is_handed_out: bool,
}

impl Chunk {
    fn list_unfinished(&self) -> impl Iterator<Item = &ListedPiece> {
        self.pieces
            .iter()
            .filter(|piece| piece.record.is_none())
            .map(|piece| &piece.listed)
    }
}

pub struct Backlog<'t> {
    task: &'t Task,
    total: u32,
    edition: EditionId,
    /// Has the pieces at the end of the last chunk that was handed out, whose batch continues in the next.
    batcher: Batcher,
    loaded: BTreeMap<u32, Chunk>,
    /// Chunks with unfinished pieces that are not in the queue.
    waiting: VecDeque<u32>,
}

impl<'t> Backlog<'t> {
    /// Counts the records that the plan has already.
    pub async fn read(task: &'t Task, state: &RunState, tracker: &mut Tracker) -> Result<Self> {
        tracker.set_total(state.total);
        tracker.status.stored_bytes += state.spare_bytes;

        let mut waiting = VecDeque::new();
        for number in 0..state.count_chunks() {
            let pieces = task.store.read_chunk(state.start, number).await?;
            pieces.iter().for_each(|piece| {
                piece
                    .record
                    .iter()
                    .for_each(|record| tracker.add_piece(&piece.listed, record))
            });
            waiting.extend(
                pieces
                    .iter()
                    .any(|piece| piece.record.is_none())
                    .then_some(number),
            );
        }

        let run = task.spec.run.describe(None);
        let mut batcher = Batcher::new(&run, &run.check_commands(&state.kind)?);
        if run.work.is_resident() {
            let workers = task.spec.run.options.workers.map_or(1, Workers::max);
            let share = tracker.status.count_unfinished() / workers;
            batcher = batcher.with_size(match run.options.count_simultaneous_pieces() {
                1 => (share / MIN_MESSAGES_PER_WORKER).clamp(1, MAX_MESSAGE_PIECES),
                _ if run.options.count_calls() == 1 => run.batch_size(),
                pieces => pieces
                    .saturating_mul((share / pieces / MAX_WAVES).clamp(1, MAX_WAVES))
                    .min(MAX_BATCH_PIECES),
            });
        }

        Ok(Self {
            task,
            total: state.total,
            edition: state.edition,
            batcher,
            loaded: BTreeMap::new(),
            waiting,
        })
    }

    async fn load_chunk(&mut self, number: u32) -> Result<&mut Chunk> {
        Ok(match self.loaded.entry(number) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                let pieces = self
                    .task
                    .store
                    .read_chunk(self.task.spec.start, number)
                    .await?;
                let name_bytes = pieces
                    .iter()
                    .filter_map(|piece| piece.record.as_ref())
                    .map(count_name_bytes)
                    .sum();
                place.insert(Chunk {
                    pieces,
                    name_bytes,
                    is_changed: false,
                    is_handed_out: false,
                })
            }
        })
    }

    /// Files and counts the records of pieces that have none. Those of a batch follow each other, and count all or not
    /// at all, because the first has the outputs of the others.
    pub async fn file_records(
        &mut self,
        records: Vec<(Step, Record)>,
        tracker: &mut Tracker,
    ) -> Result<()> {
        let mut counts = true;
        for (step, record) in records {
            let Step::Piece(index) = step else { continue };
            match record.batch {
                Some(place) if place.position == 0 => {
                    counts = self.has_room_for(index, place).await?
                }
                Some(_) => {}
                None => counts = true,
            }

            if counts {
                self.file_record(
                    index,
                    Record {
                        edition: self.edition,
                        ..record
                    },
                    tracker,
                )
                .await?;
            }
        }

        Ok(())
    }

    /// Returns true unless a piece of a batch has the record of another command. A killed coordinator may have stored
    /// a part of this very batch.
    async fn has_room_for(&mut self, first: u32, place: BatchPlace) -> Result<bool> {
        for index in first..first.saturating_add(place.size).min(self.total) {
            let chunk = self.load_chunk(index / CHUNK_PIECES).await?;
            let record = chunk
                .pieces
                .get((index % CHUNK_PIECES) as usize)
                .and_then(|piece| piece.record.as_ref());
            if record.is_some_and(|record| record.batch.is_none_or(|other| other.key != place.key))
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn file_record(
        &mut self,
        index: u32,
        record: Record,
        tracker: &mut Tracker,
    ) -> Result<()> {
        if index >= self.total {
            return Ok(());
        }

        let chunk = self.load_chunk(index / CHUNK_PIECES).await?;
        if let Some(piece) = chunk
            .pieces
            .get_mut((index % CHUNK_PIECES) as usize)
            .filter(|piece| piece.record.is_none())
        {
            let fits = chunk.name_bytes + count_name_bytes(&record) <= MAX_CHUNK_NAME_BYTES;
            let record = if fits { record } else { refuse_names(record) };
            chunk.name_bytes += count_name_bytes(&record);
            tracker.add_piece(&piece.listed, &record);
            piece.record = Some(record);
            chunk.is_changed = true;
        }

        Ok(())
    }

    /// Stores the changed chunks, and drops those from memory that are finished or not in the queue.
    pub async fn save(&mut self) -> Result<()> {
        for (number, chunk) in self.loaded.iter_mut().filter(|(_, chunk)| chunk.is_changed) {
            self.task
                .store
                .write_chunk(self.task.spec.start, *number, &chunk.pieces)
                .await?;
            chunk.is_changed = false;
        }
        self.loaded
            .retain(|_, chunk| chunk.is_handed_out && chunk.list_unfinished().next().is_some());
        Ok(())
    }

    /// Returns the unfinished pieces that were handed out.
    pub fn list_handed_out(&self) -> impl Iterator<Item = Step> {
        let chunks = self.loaded.values().filter(|chunk| chunk.is_handed_out);
        chunks
            .flat_map(Chunk::list_unfinished)
            .map(|listed| Step::Piece(listed.index))
    }

    /// Returns the unfinished pieces among these steps, in groups without gaps, as a batch needs them.
    pub fn find_unfinished(&self, steps: &[Step]) -> Vec<Vec<ListedPiece>> {
        let pieces: Vec<ListedPiece> = steps
            .iter()
            .filter_map(|step| {
                let Step::Piece(index) = step else {
                    return None;
                };
                let chunk = self
                    .loaded
                    .get(&(index / CHUNK_PIECES))
                    .filter(|chunk| chunk.is_handed_out)?;
                chunk
                    .pieces
                    .get((index % CHUNK_PIECES) as usize)
                    .filter(|piece| piece.record.is_none())
            })
            .map(|piece| piece.listed.clone())
            .collect();

        pieces
            .chunk_by(|a, b| a.index + 1 == b.index)
            .map(<[ListedPiece]>::to_vec)
            .collect()
    }

    /// Returns the unfinished pieces of the next chunk in groups for one message each, if the queue is available and
    /// needs more.
    pub async fn hand_out_next(
        &mut self,
        is_connected: bool,
    ) -> Result<Option<Vec<Vec<ListedPiece>>>> {
        if !is_connected || self.list_handed_out().count() >= MAX_HANDED_OUT {
            return Ok(None);
        }
        let Some(number) = self.waiting.pop_front() else {
            return Ok(None);
        };

        let chunk = self.load_chunk(number).await?;
        chunk.is_handed_out = true;
        let pieces: Vec<ListedPiece> = chunk.list_unfinished().cloned().collect();

        let mut groups: Vec<_> = pieces
            .into_iter()
            .filter_map(|listed| self.batcher.push(listed))
            .collect();
        if self.waiting.is_empty() {
            groups.extend(self.batcher.finish());
        }
        Ok(Some(groups))
    }

    /// Takes back everything that was handed out.
    pub fn hand_out_again(&mut self) {
        self.batcher.finish();
        for (number, chunk) in self
            .loaded
            .iter_mut()
            .rev()
            .filter(|(_, chunk)| chunk.is_handed_out)
        {
            chunk.is_handed_out = false;
            self.waiting.push_front(*number);
        }
    }
}
