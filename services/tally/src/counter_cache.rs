//! Cached counters, from which standings are made. They are checked at most once per 25 ms for all callers, and only
//! changed slots are read.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use contests::{
    ContestRevision, Definition,
    catch_up::Coverage,
    standings::{Counts, Rankings},
};
use futures::future::try_join_all;
use parking_lot::Mutex;

use crate::{
    StoreError, Stores,
    best_values::LedgerSearch,
    ledger_contests::{LedgerContestCache, counter_slot, read_batch_count},
};

/// Time after which the counters are checked again.
pub(crate) const MAX_COUNTER_AGE: Duration = Duration::from_millis(25);

/// Cached counters of all contests.
pub struct CounterCache {
    stores: Stores,
    ledger_contests: Arc<LedgerContestCache>,
    by_contest: Mutex<HashMap<String, Arc<tokio::sync::Mutex<ContestCounters>>>>,
}

#[derive(Default)]
struct ContestCounters {
    checked: Option<Instant>,
    generation: u32,
    slots: HashMap<u16, Counts>,
    /// Time at which `slots` began to change, if `sum` lacks that change.
    changed: Option<Instant>,
    search: LedgerSearch,
    sum: CountsSum,
}

/// Rankings that all requests share until the counters or the definition change.
pub(crate) type SharedRankings = Rankings<Arc<Definition>, Arc<Counts>>;

/// Coverage of some counts, and what it depends on.
pub(crate) struct KnownCoverage {
    pub(crate) revision: ContestRevision,
    pub(crate) is_closed: bool,
    pub(crate) coverage: Arc<Coverage>,
}

/// Sum of a contest's counters, without struck ballots.
#[derive(Clone, Default)]
pub(crate) struct CountsSum {
    pub(crate) counts: Arc<Counts>,
    /// Time taken to read and add up the last change.
    pub(crate) took: Duration,
    rankings: Arc<Mutex<Option<Arc<SharedRankings>>>>,
    /// What they lack, for the last definition that it was asked for.
    pub(crate) coverage: Arc<Mutex<Option<KnownCoverage>>>,
}

impl CountsSum {
    /// Returns the rankings of these counts.
    pub(crate) fn rank(&self, definition: &Arc<Definition>) -> Arc<SharedRankings> {
        let mut rankings = self.rankings.lock();
        rankings.take_if(|known| known.definition().revision() != definition.revision());
        rankings
            .get_or_insert_with(|| Arc::new(Rankings::new(definition.clone(), self.counts.clone())))
            .clone()
    }
}

impl CounterCache {
    pub(crate) fn new(stores: &Stores, ledger_contests: &Arc<LedgerContestCache>) -> Self {
        Self {
            stores: stores.clone(),
            ledger_contests: ledger_contests.clone(),
            by_contest: Mutex::default(),
        }
    }

    /// Returns the sum of a contest's counters, at most 25 ms old.
    pub(crate) async fn read_counts(&self, contest: &str) -> Result<CountsSum, StoreError> {
        let counters = self
            .by_contest
            .lock()
            .entry(contest.to_owned())
            .or_default()
            .clone();

        // One caller reads the counters while the others wait.
        let mut counters = counters.lock().await;
        if counters
            .checked
            .is_none_or(|at| at.elapsed() >= MAX_COUNTER_AGE)
        {
            self.refresh_counters(contest, &mut counters).await?;
        }
        Ok(counters.sum.clone())
    }

    /// Frees the memory of the rounds that `keep` does not select.
    pub(crate) fn retain_rounds(&self, keep: &dyn Fn(&str) -> bool) {
        self.by_contest.lock().retain(|contest, _| keep(contest));
    }

    async fn refresh_counters(
        &self,
        contest: &str,
        counters: &mut ContestCounters,
    ) -> Result<(), StoreError> {
        let known = self.ledger_contests.find_contest_or_last(contest).await?;
        // Slots disappear if the ledger is replaced.
        if known.generation != counters.generation
            || counters
                .slots
                .keys()
                .any(|slot| !known.slots.contains(slot))
        {
            *counters = ContestCounters {
                generation: known.generation,
                ..ContestCounters::default()
            };
        }

        let batches = known
            .slots
            .iter()
            .map(|slot| read_batch_count(&*self.stores.counters, &known, *slot));
        let batches = try_join_all(batches).await?;
        let mut changed = Vec::new();
        for (slot, batches) in known.slots.iter().zip(batches) {
            if counters
                .slots
                .get(slot)
                .is_none_or(|counts| counts.totals.batches != batches)
            {
                changed.push(counter_slot(&known, *slot));
            }
        }

        if !changed.is_empty() {
            let began = Instant::now();
            let read = try_join_all(
                changed
                    .iter()
                    .map(|slot| self.stores.counters.read_counts(slot)),
            )
            .await?;
            counters
                .slots
                .extend(changed.iter().map(|slot| slot.slot).zip(read));
            counters.changed = Some(began);
        }

        if let Some(began) = counters.changed {
            let mut sum = Counts::default();
            for counts in counters.slots.values() {
                sum.merge(counts);
            }
            let search = counters
                .search
                .catch_up(&*self.stores.ballots, contest, &sum)
                .await?;
            sum.deduct_struck(Some(search));
            counters.sum = CountsSum {
                counts: Arc::new(sum),
                took: began.elapsed(),
                ..CountsSum::default()
            };
            counters.changed = None;
        }

        counters.checked = Some(Instant::now());
        Ok(())
    }
}
