//! Cached counters, from which standings are made. They are checked at most once per 25 ms for all callers, and only
//! changed ones are read.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use contests::standings::RankingIndex;
use counters::CounterSet;

use crate::{
    StoreError, Stores,
    ledger_contests::LedgerContestCache,
    repair::Repairer,
    round_state::{
        RoundStates,
        counters::{ContestCounters, CountsSum, run_sort},
    },
};

/// Time after which the counters are checked again.
pub(crate) const MAX_COUNTER_AGE: Duration = Duration::from_millis(25);
/// Time for which a reader waits for counters that lack entries.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(5);

/// Cached counters of all contests.
pub struct CounterCache {
    pub(crate) stores: Stores,
    pub(crate) ledger_contests: Arc<LedgerContestCache>,
    pub(crate) repairer: Arc<Repairer>,
    pub(crate) rounds: Arc<RoundStates>,
}

impl CounterCache {
    /// Returns the sum of a contest's counters, at most 25 ms old.
    pub(crate) async fn read_counts(&self, contest: &str) -> Result<CountsSum, StoreError> {
        let state = self.rounds.open(contest);

        // One caller reads the counters while the others wait, and they share its failure.
        let asked = Instant::now();
        let mut counters = state.counters.lock().await;
        if let Some((failed, error)) = &counters.last_failure
            && *failed > asked
        {
            return Err(error.clone());
        }

        let age = counters.checked.map(|at| at.elapsed());
        if age.is_none_or(|age| age >= MAX_COUNTER_AGE) {
            if let Err(error) = self.refresh_counters(contest, &mut counters).await {
                counters.last_failure = Some((Instant::now(), error.clone()));
                return Err(error);
            }
            counters.checked = Some(Instant::now());
        }
        Ok(counters.sum.clone())
    }

    /// Fits the counters to the ledger, and makes the next call read them. Returns the number of entries before.
    pub(crate) async fn repair_counts(&self, contest: &str) -> Result<u64, StoreError> {
        let ledger = self.stores.ballots.sum_ledger(contest).await?;
        self.wait_for_repair(contest).await?;
        self.rounds.open(contest).counters.lock().await.checked = None;
        Ok(ledger.totals.batches)
    }

    async fn wait_for_repair(&self, contest: &str) -> Result<(), StoreError> {
        let repair = tokio::time::timeout(REPAIR_TIMEOUT, self.repairer.repair(contest, false));
        repair.await.map_err(|_| unfinished_repair())?.map(drop)
    }

    async fn refresh_counters(
        &self,
        contest: &str,
        counters: &mut ContestCounters,
    ) -> Result<(), StoreError> {
        let set = self.ledger_contests.find_counters_or_last(contest).await?;
        let generation = set.as_ref().map_or(0, |set| set.generation);
        if generation != counters.generation {
            *counters = ContestCounters {
                generation,
                ..ContestCounters::default()
            };
        }

        let Some(set) = set else { return Ok(()) };
        let known = counters.batches;
        if self.read_version(&set, known).await? == known
            && counters.sum.counts.totals.batches == known
        {
            return Ok(());
        }

        // Without another reference, the counters change in place.
        let index = counters.sum.index.clone();
        counters.sum = CountsSum {
            index: index.clone(),
            ..CountsSum::default()
        };

        let began = Instant::now();
        let ContestCounters { copy, search, .. } = counters;
        let update = copy.update_with(&*self.stores.counters, &set, |all, amounts| {
            run_sort(all.len(), || {
                RankingIndex::lock(&index).set_amounts(all, amounts)
            });
        });
        let mut sum = update.await?.clone();
        let search = search
            .catch_up(&*self.stores.ballots, contest, &sum)
            .await?;
        sum.deduct_struck(Some(search));

        counters.batches = sum.totals.batches;
        counters.sum = CountsSum {
            counts: Arc::new(sum),
            took: began.elapsed(),
            index,
            ..CountsSum::default()
        };
        Ok(())
    }

    /// Returns the number of entries in a set. Waits for a repair if the set is new, or has fewer entries than `known`,
    /// so that a loss of Redis shows no wrong standings.
    pub(crate) async fn read_version(
        &self,
        set: &CounterSet,
        known: u64,
    ) -> Result<u64, StoreError> {
        if let Some(version) = self.stores.counters.read_version(set).await?
            && version >= known
        {
            return Ok(version);
        }

        self.wait_for_repair(&set.contest).await?;
        let version = self.stores.counters.read_version(set).await?;
        version.ok_or_else(unfinished_repair)
    }
}

/// Returns the error for counters that lack entries.
pub(crate) fn unfinished_repair() -> StoreError {
    StoreError::Interrupted("the counters are being restored from the ledger".to_owned())
}
