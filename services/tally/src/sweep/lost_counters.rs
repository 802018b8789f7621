//! Finds out whether the counters lost batches that were durable, or have batches that the ledger lost.
//!
//! Counter slots are compared with the whole ledger when a process starts, after a fail-over, when a slot has fewer
//! batches than before, and at the first sweep after ten minutes.

use std::collections::{BTreeMap, HashSet};

use ballots::LedgerContest;
use futures::TryStreamExt as _;
use jiff::Timestamp;
use tokio::time::Instant;
use uuid::Uuid;

use super::{BatchCounts, Sweeper};
use crate::{MAX_COUNT_DELAY, StoreError, choose_count_delay, ledger_contests::read_batch_count};

/// Way in which counters differ from the ledger.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(super) enum CounterMismatch {
    #[error("counters were lost")]
    Behind,
    #[error("the counters have batches that the ledger lacks")]
    Ahead,
}

impl Sweeper {
    /// Returns the number of durable batches per slot if they must be compared with the counters: after a loss, if the
    /// counters have fewer batches or other slots than before, or if the last comparison was long ago.
    pub(super) async fn count_durable_batches(
        &self,
        contest: &LedgerContest,
        after_loss: bool,
    ) -> Result<Option<BatchCounts>, StoreError> {
        let batches = self.read_batch_counts(contest).await?;
        let must_compare = self
            .earlier_sweeps
            .with_contest(contest, |sweeps| sweeps.must_compare(batches));
        if !must_compare && !after_loss {
            return Ok(None);
        }

        let durable = self
            .stores
            .ballots
            .count_durable_entries(&contest.name, contest.generation)
            .await?;
        Ok(Some(durable.into_iter().collect()))
    }

    /// Compares each slot with the batches that it must have: the `durable` ones, and the others that this sweep found
    /// to be `present`. Without the latter, new batches could hide the loss of durable ones.
    pub(super) async fn find_mismatch(
        &self,
        contest: &LedgerContest,
        mut present: BatchCounts,
        durable: BatchCounts,
    ) -> Result<Option<CounterMismatch>, StoreError> {
        for (slot, batches) in durable {
            *present.entry(slot).or_default() += batches;
        }

        let mut higher = Vec::new();
        for (slot, batches) in present {
            let counted = read_batch_count(&*self.stores.counters, contest, slot).await?;
            if counted < batches {
                return Ok(Some(CounterMismatch::Behind));
            }
            if counted > batches {
                higher.push((slot, counted));
            }
        }

        if !higher.is_empty() {
            // Usually these are new batches. They were in the ledger before they were counted.
            let entries = self
                .stores
                .ballots
                .count_durable_entries(&contest.name, 0)
                .await?;
            if higher
                .iter()
                .any(|(slot, counted)| entries.get(slot).is_none_or(|entries| entries < counted))
            {
                return Ok(Some(CounterMismatch::Ahead));
            }
        }

        self.earlier_sweeps.with_contest(contest, |sweeps| {
            sweeps.last_compared = Some(Instant::now())
        });
        Ok(None)
    }

    /// Returns how many of the batches that a sweep has `added` to the counters were lost. A sweep also adds batches that
    /// are on their way from the ledger to the counters. So without another sign of a loss, only those count whose
    /// writers have had their time.
    pub(super) async fn count_lost_entries(
        &self,
        contest: &LedgerContest,
        added: &HashSet<Uuid>,
        is_loss_known: bool,
    ) -> Result<u64, StoreError> {
        // A deletion or a rebuild removes counters on purpose.
        if added.is_empty()
            || self.definitions.catalog.is_deleted(&contest.name)
            || !self.is_current(contest).await?
        {
            return Ok(0);
        }
        if is_loss_known {
            return Ok(added.len() as u64);
        }
        // The writer may be paused, or have crashed.
        if self.processes.has_silent_process() {
            return Ok(0);
        }

        let before = Timestamp::now() - choose_count_delay(self.settle_time, MAX_COUNT_DELAY);
        let mut old =
            self.stores
                .ballots
                .stream_entries_by_durable_generation(&contest.name, 0, before);
        let mut lost = 0;
        while let Some(entry) = old.try_next().await? {
            if added.contains(&entry.batch) {
                lost += 1;
            }
        }
        Ok(lost)
    }

    async fn read_batch_counts(
        &self,
        contest: &LedgerContest,
    ) -> Result<BTreeMap<u16, u64>, StoreError> {
        let mut batches = BTreeMap::new();
        for slot in &contest.slots {
            batches.insert(
                *slot,
                read_batch_count(&*self.stores.counters, contest, *slot).await?,
            );
        }
        Ok(batches)
    }
}
