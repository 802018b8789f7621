//! Records measurements and decisions in blocks of an hour, and reads them again.
//!
//! The current block is stored every few minutes, each time with its whole content, and replaces its earlier version.
//! Recent decisions also stay in memory.

mod recent_decisions;
mod retention;
#[cfg(test)]
mod tests;

use std::{collections::VecDeque, time::Duration};

use bootstrap::Periodic;
use futures::{StreamExt as _, stream};
use jiff::{SignedDuration, Timestamp};
use parking_lot::Mutex;
use scaling::{Measurements, Query, RecordedDecision, Recording};
use task_records::{RecordingBlock, Records};
use tokio_util::sync::CancellationToken;

use recent_decisions::RecentDecisions;
pub use retention::Retention;

/// Period of a block.
const BLOCK_PERIOD: SignedDuration = SignedDuration::from_hours(1);
/// Size at which a block ends early, in bytes of memory.
const MAX_BLOCK_BYTES: usize = 16 << 20;
/// Finished blocks that wait in memory during an outage of blob storage.
const MAX_WAITING_BLOCKS: usize = 12;
/// Time between two writes of the current block. A crash loses at most this much.
const SAVE_INTERVAL: Duration = Duration::from_secs(300);
/// Period of decisions that a new leader reads. Pages show the last hour.
const RECENT_PERIOD: SignedDuration = SignedDuration::from_hours(1);
/// Time between two searches for new blocks of earlier leaders, which store their last decisions only after they have
/// stopped leading.
const SEARCH_INTERVAL: Duration = Duration::from_secs(15);
/// Number of blocks that are read at the same time.
const CONCURRENT_READS: usize = 8;
/// Memory for recordings that one request reads.
const MAX_READ_BYTES: usize = 256 << 20;

/// Reason why recordings could not be read.
#[derive(Debug, thiserror::Error)]
pub enum RecordingError {
    /// Blob storage does not answer.
    #[error(transparent)]
    Records(#[from] blobs::Error),
    /// The period holds too many measurements.
    #[error("the recordings of this period are too large; choose a shorter one or fewer rules")]
    TooLarge,
}

/// Records measurements and decisions.
pub struct Recorder {
    records: Records,
    retention: Retention,
    current: Mutex<Block>,
    /// Blocks that wait to be stored. Locked while any block is written.
    finished: tokio::sync::Mutex<VecDeque<Block>>,
    recent: Mutex<RecentDecisions>,
}

/// Block that is being recorded.
struct Block {
    start: Timestamp,
    recording: Recording,
    /// Last stored version.
    stored: Option<RecordingBlock>,
    /// Number of changes, and of those that are stored. A write may be interrupted.
    changes: u64,
    stored_changes: u64,
}

impl Block {
    fn new() -> Self {
        let now = Timestamp::now();
        // As precise as stored blocks, so that they can be compared.
        let start = Timestamp::from_millisecond(now.as_millisecond()).unwrap_or(now);
        Self {
            start,
            recording: Recording::default(),
            stored: None,
            changes: 0,
            stored_changes: 0,
        }
    }

    fn is_full(&self) -> bool {
        Timestamp::now().duration_since(self.start) >= BLOCK_PERIOD
            || self.recording.size() >= MAX_BLOCK_BYTES
    }
}

impl Recorder {
    /// Creates a recorder.
    pub fn new(records: &Records, retention: Retention) -> Self {
        Self {
            records: records.clone(),
            retention,
            current: Mutex::new(Block::new()),
            finished: tokio::sync::Mutex::default(),
            recent: Mutex::default(),
        }
    }

    /// Adds the measurements of a round.
    pub fn add_measurements(&self, at: Timestamp, measurements: &Measurements) {
        let mut block = self.current.lock();
        block.recording.add_measurements(at, measurements);
        block.changes += 1;
    }

    /// Adds a decision.
    pub fn add_decision(&self, decision: RecordedDecision) {
        self.recent.lock().add(decision.clone());
        let mut block = self.current.lock();
        block.recording.add_decision(decision);
        block.changes += 1;
    }

    /// Stores the recording regularly and deletes old blocks, until `stop`. Then stores the rest.
    pub async fn store_regularly(&self, stop: &CancellationToken) {
        Periodic::every("recordings", SAVE_INTERVAL)
            .first_after(SAVE_INTERVAL)
            .run(stop, || self.store_blocks())
            .await;

        if let Err(error) = self.store_blocks().await {
            tracing::warn!(%error, "could not store the last recordings");
        }
    }

    /// Applies a change that only removes things to all recordings, in memory and stored.
    ///
    /// # Errors
    /// If blob storage does not answer. The change may then be repeated.
    pub async fn edit_recordings(&self, edit: impl Fn(&mut Recording)) -> Result<(), blobs::Error> {
        let mut finished = self.finished.lock().await;
        finished
            .iter_mut()
            .for_each(|block| edit(&mut block.recording));
        edit(&mut self.current.lock().recording);

        for block in self.records.scaling().list_recordings().await? {
            let Some(body) = self.records.scaling().read_recording(block).await? else {
                continue;
            };
            let Ok(stored) = Recording::decode(&body) else {
                continue;
            };

            let mut edited = stored.clone();
            edit(&mut edited);
            if edited.size() < stored.size() {
                let new = self.store_block(block.start, &edited, Some(block)).await?;
                let mut current = self.current.lock();
                current.stored = current
                    .stored
                    .map(|own| if own == block { new } else { own });
            }
        }

        self.recent.lock().edit(edit);
        Ok(())
    }

    /// Stores finished blocks and the current one.
    async fn store_blocks(&self) -> Result<(), blobs::Error> {
        let mut finished = self.finished.lock().await;
        {
            let mut current = self.current.lock();
            if current.is_full() {
                finished.push_back(std::mem::replace(&mut *current, Block::new()));
            }
        }
        if finished.len() > MAX_WAITING_BLOCKS {
            finished.pop_front();
        }

        while let Some(block) = finished.front() {
            self.store_block(block.start, &block.recording, block.stored)
                .await?;
            finished.pop_front();
            self.retention
                .apply(&self.records, Timestamp::now())
                .await?;
        }

        self.store_current_block().await
    }

    async fn store_current_block(&self) -> Result<(), blobs::Error> {
        let (start, recording, previous, changes) = {
            let block = self.current.lock();
            if block.changes == block.stored_changes {
                return Ok(());
            }
            (
                block.start,
                block.recording.clone(),
                block.stored,
                block.changes,
            )
        };

        let stored = self.store_block(start, &recording, previous).await?;
        let mut block = self.current.lock();
        block.stored = Some(stored);
        block.stored_changes = changes;
        Ok(())
    }

    /// Stores a block in place of its previous version.
    async fn store_block(
        &self,
        start: Timestamp,
        recording: &Recording,
        previous: Option<RecordingBlock>,
    ) -> Result<RecordingBlock, blobs::Error> {
        let stored = self
            .records
            .scaling()
            .put_recording(start, recording.encode().into())
            .await?;
        self.recent.lock().mark_included(stored);
        if let Some(previous) = previous.filter(|previous| *previous != stored) {
            self.records.scaling().delete_recording(previous).await?;
        }
        Ok(stored)
    }

    /// Reads recordings from `since` until now. Leaves out the measurements of other queries.
    ///
    /// # Errors
    /// If blob storage does not answer, or the recordings are too large.
    pub async fn read_recording(
        &self,
        since: Timestamp,
        is_wanted: impl Fn(&Query) -> bool,
    ) -> Result<Recording, RecordingError> {
        let blocks = retention::newest_versions(&self.records.scaling().list_recordings().await?);
        let (start, own) = {
            let block = self.current.lock();
            (block.start, block.recording.copy_matching(&is_wanted))
        };
        // Blocks of earlier leaders may begin after the current one.
        let blocks = blocks
            .into_iter()
            .filter(|block| may_reach(block, since) && block.start != start)
            .collect();
        let mut all = self.read_blocks(blocks, &is_wanted).await?;
        append(&mut all, own, &is_wanted)?;
        Ok(all)
    }

    async fn read_blocks(
        &self,
        blocks: Vec<RecordingBlock>,
        is_wanted: impl Fn(&Query) -> bool,
    ) -> Result<Recording, RecordingError> {
        let reads = blocks
            .into_iter()
            .map(|block| self.records.scaling().read_recording(block));
        let mut reads = stream::iter(reads).buffered(CONCURRENT_READS);
        let mut all = Recording::default();
        while let Some(read) = reads.next().await {
            let Some(body) = read? else { continue };
            append(&mut all, decode(&body), &is_wanted)?;
        }
        Ok(all)
    }

    /// Returns up to `limit` decisions since a time that match, newest first. Those of the last hour are in memory.
    ///
    /// # Errors
    /// If older ones are needed and blob storage does not answer.
    pub async fn read_decisions(
        &self,
        since: Timestamp,
        limit: usize,
        matches: impl Fn(&RecordedDecision) -> bool,
    ) -> Result<Vec<RecordedDecision>, RecordingError> {
        let select = |recording: &Recording| -> Vec<RecordedDecision> {
            let found = recording
                .decisions()
                .rev()
                .filter(|one| one.at >= since && matches(one));
            found.take(limit).cloned().collect()
        };
        let recent = self.recent.lock().find_since(since).map(&select);
        match recent {
            Some(decisions) => Ok(decisions),
            // No query is wanted, so this reads only decisions.
            None => Ok(select(&self.read_recording(since, |_| false).await?)),
        }
    }

    /// Adds the decisions of earlier leaders to those in memory, also the ones that they store late. Runs while this
    /// process scales, and never returns.
    pub async fn follow_earlier_leaders(&self) {
        self.recent.lock().mark_incomplete();
        Periodic::every("earlier_leaders", SEARCH_INTERVAL)
            .run(&CancellationToken::new(), || self.read_earlier_leaders())
            .await;
    }

    /// Adds the decisions that earlier leaders have stored since the last call.
    async fn read_earlier_leaders(&self) -> Result<(), RecordingError> {
        let mut blocks =
            retention::newest_versions(&self.records.scaling().list_recordings().await?);
        let since = {
            let recent = self.recent.lock();
            let since = recent
                .included_since()
                .unwrap_or_else(|| Timestamp::now() - RECENT_PERIOD);
            blocks.retain(|block| may_reach(block, since) && !recent.includes(block));
            since
        };
        let content = self.read_blocks(blocks.clone(), |_| false).await?;
        self.recent.lock().include(since, &blocks, &content);
        Ok(())
    }
}

/// Returns true if a block may contain entries that are newer than `since`. A block may be longer than its period,
/// because it ends only when it is stored.
fn may_reach(block: &RecordingBlock, since: Timestamp) -> bool {
    block.start + BLOCK_PERIOD * 2 > since
}

fn decode(body: &[u8]) -> Recording {
    Recording::decode(body).unwrap_or_else(|error| {
        tracing::warn!(%error, "left out a recording that cannot be read");
        Recording::default()
    })
}

/// Appends the wanted part of a block.
fn append(
    all: &mut Recording,
    mut block: Recording,
    is_wanted: impl Fn(&Query) -> bool,
) -> Result<(), RecordingError> {
    block.retain_queries(is_wanted);
    all.append(block);
    if all.size() > MAX_READ_BYTES {
        Err(RecordingError::TooLarge)
    } else {
        Ok(())
    }
}
