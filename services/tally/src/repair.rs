//! Fits the counters of a round to its ledger: applies the entries that they lack, and rebuilds them as a new generation
//! if they have more. Any number of processes may do so at the same time, because counters apply each entry once.

use std::{sync::Arc, time::Instant};

use ballots::EntryRange;
use contests::{EntryNumbers, LedgerEntry};
use counters::CounterSet;
use futures::TryStreamExt as _;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    StoreError, Stores,
    erasure::RoundEraser,
    ledger_contests::{LedgerContestCache, MAX_CACHE_AGE},
    round_state::{EarlierRepairs, RoundStates},
};

/// Maximum number of entries per call to the counters.
const MAX_PAGE_ENTRIES: usize = 500;
/// Number of increments at which a call is full. An entry may have thousands.
const MAX_PAGE_INCREMENTS: usize = 10_000;
/// Number of earlier generations whose leftovers are deleted.
const MAX_OLD_GENERATIONS: u32 = 16;

/// Result of a rebuild.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
pub struct RebuildResult {
    /// Current generation of counters.
    pub generation: u32,
    /// Number of ledger entries from which the counters were rebuilt.
    pub entries: u64,
}

/// Result of one or several repairs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RepairResult {
    /// Entries that the counters had lost.
    pub restored: u64,
    /// Rounds whose counters were rebuilt.
    pub rebuilt: u64,
}

/// Runs repairs and rebuilds. Each continues even if its caller stops waiting.
pub struct Repairer {
    pub(crate) stores: Stores,
    pub(crate) ledger_contests: Arc<LedgerContestCache>,
    pub(crate) eraser: Arc<RoundEraser>,
    pub(crate) rounds: Arc<RoundStates>,
}

impl Repairer {
    /// Repairs a round. A repair may overtake a batch between ledger and counters. So it reports an entry as restored
    /// only `after_loss`, or if the counters had it before.
    pub(crate) async fn repair(
        self: &Arc<Self>,
        contest: &str,
        after_loss: bool,
    ) -> Result<RepairResult, StoreError> {
        let (repairer, contest) = (self.clone(), contest.to_owned());
        tokio::spawn(async move { repairer.run_repair(&contest, after_loss).await }).await?
    }

    /// Rebuilds the counters of a round, or waits for a running rebuild in this process.
    pub(crate) async fn rebuild(
        self: &Arc<Self>,
        contest: &str,
    ) -> Result<RebuildResult, StoreError> {
        let (repairer, contest) = (self.clone(), contest.to_owned());
        tokio::spawn(async move { repairer.share_rebuild(&contest).await }).await?
    }

    async fn run_repair(
        &self,
        contest: &str,
        after_loss: bool,
    ) -> Result<RepairResult, StoreError> {
        let state = self.rounds.open(contest);
        let mut earlier = state.repairs.lock().await;
        let Some(set) = self.ledger_contests.find_counters(contest).await? else {
            return Ok(RepairResult::default());
        };
        if earlier.generation != set.generation {
            *earlier = EarlierRepairs {
                generation: set.generation,
                ..EarlierRepairs::default()
            };
        }

        // In this order, because an entry reaches the ledger first.
        let present = self.stores.counters.read_numbers(&set).await?;
        let wanted = self.stores.ballots.list_numbers(contest).await?;
        let is_deleted = self.eraser.catalog.is_deleted(contest);
        if !is_deleted && !present.without(&wanted).is_empty() {
            tracing::warn!(
                contest,
                "the counters have batches that the ledger lacks; rebuilding them from the ledger"
            );
            self.share_rebuild(contest).await?;
            return Ok(RepairResult {
                restored: 0,
                rebuilt: 1,
            });
        }

        let missing = wanted.without(&present);
        #[expect(clippy::cast_precision_loss, reason = "a gauge")]
        metrics::gauge!("tally_ledger_backlog_entries", "contest" => contest.to_owned())
            .set(missing.count() as f64);
        let applied = self.fill_counters(&set, &present, &wanted).await?;

        let lost = missing.count() - missing.without(&earlier.numbers).count();
        let restored = if after_loss { applied } else { lost };
        if restored > 0 && !is_deleted {
            tracing::warn!(
                contest,
                entries = restored,
                "counted ledger entries that were missing in the counters"
            );
            metrics::counter!("tally_restored_entries_total").increment(restored);
        }

        // Not at the first repair, when other processes may still read the previous generation.
        if earlier.count == 1 {
            self.delete_generations_before(&set).await?;
        }
        earlier.count += 1;
        earlier.numbers = wanted;

        self.eraser.erase_if_deleted(&set).await?;
        Ok(RepairResult {
            restored,
            rebuilt: 0,
        })
    }

    /// Applies the `wanted` entries that are not `present`. Returns the number of those that no other process has applied
    /// meanwhile.
    async fn fill_counters(
        &self,
        set: &CounterSet,
        present: &EntryNumbers,
        wanted: &EntryNumbers,
    ) -> Result<u64, StoreError> {
        let Stores { ballots, counters } = &self.stores;
        let mut page = Vec::new();
        let mut increments = 0;
        let mut applied = 0;

        for (producer, numbers) in wanted.without(present).list_ranges() {
            let range = EntryRange::Numbered(producer, numbers);
            let mut entries = ballots.stream_range(&set.contest, range);
            while let Some(entry) = entries.try_next().await? {
                increments += entry.increments.len();
                page.push(entry);
                if page.len() == MAX_PAGE_ENTRIES || increments >= MAX_PAGE_INCREMENTS {
                    applied += self.apply_page(set, &page).await?;
                    page.clear();
                    increments = 0;
                }
            }
        }
        if !page.is_empty() {
            applied += self.apply_page(set, &page).await?;
        }

        if counters.read_version(set).await?.is_none() {
            counters.mark_filled(set, wanted.count()).await?;
        }
        Ok(applied)
    }

    async fn apply_page(&self, set: &CounterSet, page: &[LedgerEntry]) -> Result<u64, StoreError> {
        let is_new = self.stores.counters.apply_entries(set, page).await?;
        Ok(is_new.into_iter().map(u64::from).sum())
    }

    async fn share_rebuild(&self, contest: &str) -> Result<RebuildResult, StoreError> {
        let asked = Instant::now();
        let state = self.rounds.open(contest);
        let mut last = state.last_rebuild.lock().await;
        if let Some((ended, result)) = *last
            && ended > asked
        {
            return Ok(result);
        }
        let result = self.run_rebuild(contest).await?;
        *last = Some((Instant::now(), result));
        Ok(result)
    }

    /// Fills the next generation, switches to it, and applies the entries that were added meanwhile. Only one of several
    /// concurrent rebuilds switches.
    async fn run_rebuild(&self, contest: &str) -> Result<RebuildResult, StoreError> {
        self.ledger_contests.list_contests().await?;
        let Some(mut set) = self.ledger_contests.find_counters(contest).await? else {
            return Ok(RebuildResult {
                generation: 1,
                entries: 0,
            });
        };

        set.generation += 1;
        let generation = set.generation;
        self.complete_generation(&set).await?;
        let ledger = &self.stores.ballots;
        let has_switched = ledger.start_generation(contest, generation - 1).await?;

        // At once, because standings now use the new generation. Then again when no process counts in the old one.
        self.complete_generation(&set).await?;
        tokio::time::sleep(MAX_CACHE_AGE * 2).await;
        let entries = self.complete_generation(&set).await?;

        if has_switched {
            self.delete_generations_before(&set).await?;
            tracing::info!(
                contest,
                generation,
                entries,
                "counters rebuilt from the ledger"
            );
            metrics::counter!("tally_rebuilds_total", "contest" => contest.to_owned()).increment(1);
        }

        self.eraser.erase_if_deleted(&set).await?;
        Ok(RebuildResult {
            generation,
            entries,
        })
    }

    /// Returns the number of entries in the ledger.
    async fn complete_generation(&self, set: &CounterSet) -> Result<u64, StoreError> {
        let present = self.stores.counters.read_numbers(set).await?;
        let wanted = self.stores.ballots.list_numbers(&set.contest).await?;
        self.fill_counters(set, &present, &wanted).await?;
        Ok(wanted.count())
    }

    async fn delete_generations_before(&self, set: &CounterSet) -> Result<(), StoreError> {
        let mut old = set.clone();
        let oldest = set.generation.saturating_sub(MAX_OLD_GENERATIONS).max(1);
        for generation in oldest..set.generation {
            old.generation = generation;
            self.stores.counters.delete_set(&old).await?;
        }
        Ok(())
    }
}
