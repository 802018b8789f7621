//! Rebuilds the counters of a contest from its ledger, as a new generation.

use std::{collections::HashMap, sync::Arc, time::Duration};

use contests::LedgerEntry;
use counters::EntryOutcome;
use futures::{
    FutureExt, TryStreamExt,
    future::{BoxFuture, Shared},
    stream::BoxStream,
};
use jiff::Timestamp;
use parking_lot::Mutex;
use serde::Serialize;
use tokio::task::AbortHandle;
use utoipa::ToSchema;
use uuid::Uuid;

use crate::{
    StoreError, Stores, counting_deadline,
    erasure::RoundEraser,
    ledger_contests::{MAX_CACHE_AGE, counter_slot},
};

/// Maximum number of entries per call to the counters.
const MAX_PAGE_ENTRIES: usize = 500;
/// Maximum number of increments per call, excluding those of the last entry. An entry may have thousands.
const MAX_PAGE_INCREMENTS: usize = 10_000;

/// Result of a rebuild.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
pub struct RebuildResult {
    /// Current generation of counters.
    pub generation: u32,
    /// Number of ledger entries from which the counters were rebuilt.
    pub entries: u64,
}

/// Runs rebuilds, one per contest at a time.
pub struct Rebuilder {
    stores: Stores,
    eraser: RoundEraser,
    /// The setting `settle_seconds`.
    settle_time: Duration,
    /// Running rebuilds by contest.
    running: Mutex<HashMap<String, RunningRebuild>>,
}

/// A running rebuild, shared by all callers.
struct RunningRebuild {
    /// Shows whether it still runs, even if no caller waits for the result.
    task: AbortHandle,
    result: Shared<BoxFuture<'static, Result<RebuildResult, StoreError>>>,
}

/// Entries that a rebuild has applied.
#[derive(Default)]
struct RebuildProgress {
    entries: u64,
    /// Batch of the last one.
    last: Option<Uuid>,
}

impl Rebuilder {
    pub(crate) fn new(eraser: &RoundEraser, settle_time: Duration) -> Self {
        Self {
            stores: eraser.stores.clone(),
            eraser: eraser.clone(),
            settle_time,
            running: Mutex::default(),
        }
    }

    /// Rebuilds the counters from the whole ledger, or waits for a running rebuild in this process. Continues even if
    /// all callers stop waiting.
    pub(crate) async fn rebuild(
        self: &Arc<Self>,
        contest: &str,
    ) -> Result<RebuildResult, StoreError> {
        let rebuilding = {
            let mut all = self.running.lock();
            all.retain(|_, running| !running.task.is_finished());
            all.entry(contest.to_owned())
                .or_insert_with(|| self.start_rebuild(contest.to_owned()))
                .result
                .clone()
        };
        rebuilding.await
    }

    fn start_rebuild(self: &Arc<Self>, contest: String) -> RunningRebuild {
        let rebuilder = self.clone();
        let rebuild = tokio::spawn(async move { rebuilder.run_rebuild(&contest).await });
        let task = rebuild.abort_handle();
        let result = rebuild.map(|result| {
            result.unwrap_or_else(|ended| Err(task_states::Error(ended.to_string()).into()))
        });
        RunningRebuild {
            task,
            result: result.boxed().shared(),
        }
    }

    /// Applies the whole ledger to the next generation, switches to it, and applies entries that were added meanwhile.
    /// Concurrent or interrupted rebuilds are harmless: a generation applies each entry once, and only one rebuild
    /// switches.
    async fn run_rebuild(&self, contest: &str) -> Result<RebuildResult, StoreError> {
        let all = self.stores.ballots.list_contests().await?;
        let Some(known) = all.into_iter().find(|known| known.name == contest) else {
            return Ok(RebuildResult {
                generation: 1,
                entries: 0,
            });
        };

        let generation = known.generation + 1;
        self.apply_all_entries(contest, generation).await?;
        let switched = self
            .stores
            .ballots
            .start_generation(contest, known.generation)
            .await?;

        // After this pause, no process counts in the old generation any more, so the following passes miss no entry.
        tokio::time::sleep(MAX_CACHE_AGE * 2).await;
        // New entries first, because standings already use the new generation, which lacks them.
        self.apply_new_entries(contest, generation).await?;
        let entries = self.apply_all_entries(contest, generation).await?;

        if switched {
            for old_slot in &known.slots {
                self.stores
                    .counters
                    .delete_slot(&counter_slot(&known, *old_slot))
                    .await?;
            }
            tracing::info!(
                contest,
                generation,
                entries,
                "counters rebuilt from the ledger"
            );
            metrics::counter!("tally_rebuilds_total", "contest" => contest.to_owned()).increment(1);
        }

        self.eraser.erase_if_deleted(&known).await?;
        Ok(RebuildResult {
            generation,
            entries,
        })
    }

    /// Applies entries that are not durable in any generation.
    async fn apply_new_entries(&self, contest: &str, generation: u32) -> Result<(), StoreError> {
        let until = counting_deadline(self.settle_time);
        let mut entries =
            self.stores
                .ballots
                .stream_entries_by_durable_generation(contest, 0, Timestamp::MAX);
        loop {
            let page = read_page(&mut entries, |entry| entry).await?;
            if page.is_empty() {
                return Ok(());
            }
            self.stores
                .counters
                .apply_entries(generation, &page, until)
                .await?;
        }
    }

    /// Applies all entries and returns their number.
    async fn apply_all_entries(&self, contest: &str, generation: u32) -> Result<u64, StoreError> {
        let mut progress = RebuildProgress::default();
        loop {
            let before = progress.last;
            if self
                .apply_in_time(contest, generation, &mut progress)
                .await?
            {
                return Ok(progress.entries);
            }
            // Entries that were read too long ago are read again. If even the first page was late, the clocks differ.
            if progress.last == before {
                return Err(StoreError::ClocksDiffer);
            }
        }
    }

    /// Applies the entries after `progress`. Returns true at the end of the ledger, or false if entries were read too
    /// long ago to be applied.
    async fn apply_in_time(
        &self,
        contest: &str,
        generation: u32,
        progress: &mut RebuildProgress,
    ) -> Result<bool, StoreError> {
        let until = counting_deadline(self.settle_time);
        let mut entries = self.stores.ballots.stream_entries(contest, progress.last);

        loop {
            let page = read_page(&mut entries, |stored| &stored.entry).await?;
            let Some(last) = page.last().map(|stored| stored.entry.batch) else {
                return Ok(true);
            };
            let read = page.len() as u64;

            // Durable entries are skipped, because this generation may have forgotten that it contains them.
            let pending = page
                .into_iter()
                .filter(|stored| stored.durable_generation < generation);
            let pending: Vec<LedgerEntry> = pending.map(|stored| stored.entry).collect();
            let applied = self
                .stores
                .counters
                .apply_entries(generation, &pending, until)
                .await?;
            if applied.contains(&EntryOutcome::TooLate) {
                return Ok(false);
            }

            progress.entries += read;
            progress.last = Some(last);
        }
    }
}

/// Returns the next entries for one call, or none at the end.
async fn read_page<T>(
    entries: &mut BoxStream<'_, Result<T, ballots::Error>>,
    entry_of: impl Fn(&T) -> &LedgerEntry,
) -> Result<Vec<T>, ballots::Error> {
    let mut page = Vec::new();
    let mut increments = 0;
    while page.len() < MAX_PAGE_ENTRIES && increments < MAX_PAGE_INCREMENTS {
        let Some(next) = entries.try_next().await? else {
            break;
        };
        increments += entry_of(&next).increments.len();
        page.push(next);
    }
    Ok(page)
}
