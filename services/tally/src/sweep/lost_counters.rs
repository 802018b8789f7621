//! Finds out whether the counters lost batches that were durable, or have batches that the ledger lost.

use std::collections::BTreeMap;

use ballots::LedgerContest;
use tokio::time::Instant;

use super::{BatchCounts, Sweeper};
use crate::{StoreError, ledger_contests::read_batch_count};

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
        let must_compare = self.earlier_sweeps.with_contest(contest, |sweeps| sweeps.must_compare(batches));
        if !must_compare && !after_loss {
            return Ok(None);
        }
        let durable = self.stores.ballots.count_durable_entries(&contest.name, contest.generation).await?;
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
            higher.extend((counted > batches).then_some((slot, counted)));
        }
        if !higher.is_empty() {
            // Usually these are new batches. They were in the ledger before they were counted.
            let entries = self.stores.ballots.count_durable_entries(&contest.name, 0).await?;
            if higher.iter().any(|(slot, counted)| entries.get(slot).is_none_or(|entries| entries < counted)) {
                return Ok(Some(CounterMismatch::Ahead));
            }
        }
        self.earlier_sweeps.with_contest(contest, |sweeps| sweeps.last_compared = Some(Instant::now()));
        Ok(None)
    }

    async fn read_batch_counts(&self, contest: &LedgerContest) -> Result<BTreeMap<u16, u64>, StoreError> {
        let mut batches = BTreeMap::new();
        for slot in &contest.slots {
            batches.insert(*slot, read_batch_count(&*self.stores.counters, contest, *slot).await?);
        }
        Ok(batches)
    }
}
