//! The counters of a round as a process last read them.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use contests::{
    ContestRevision, Definition, Standings,
    catch_up::Coverage,
    standings::{
        Counts, RankingIndex, RankingInputs, Rankings, RoundSource, StandingsFilter,
        StandingsStatus, TimedCounters,
    },
};
use counters::CounterCopy;
use parking_lot::Mutex;
use tokio::runtime::{Handle, RuntimeFlavor};

use crate::{StoreError, best_values::LedgerSearch};

/// Number of counters from which sorting them, or waiting for that, would hold up the other tasks of a thread.
const MANY_COUNTERS: usize = 20_000;

#[derive(Default)]
pub(crate) struct ContestCounters {
    pub(crate) checked: Option<Instant>,
    pub(crate) last_failure: Option<(Instant, StoreError)>,
    pub(crate) generation: u32,
    /// Number of entries at the last complete read.
    pub(crate) batches: u64,
    pub(crate) copy: CounterCopy,
    pub(crate) search: LedgerSearch,
    pub(crate) sum: CountsSum,
}

/// Rankings that all requests share until the counters or the definition change.
pub(crate) struct SharedRankings(Rankings<Arc<Definition>, Arc<Counts>>);

impl SharedRankings {
    /// See [`Rankings::to_source`].
    pub(crate) fn to_source<'a>(&'a self, timed: &'a [Arc<TimedCounters>]) -> RoundSource<'a> {
        self.0.to_source(timed)
    }

    /// See [`Rankings::select_with`].
    pub(crate) fn select(
        &self,
        status: StandingsStatus,
        filter: StandingsFilter<'_>,
        inputs: &RankingInputs<'_>,
    ) -> Standings {
        let counters = self.0.counts().counters.len() + inputs.count_counters();
        run_sort(counters, || self.0.select_with(status, filter, inputs))
    }
}

/// Runs work that needs the index of some counters.
pub(crate) fn run_sort<T>(counters: usize, work: impl FnOnce() -> T) -> T {
    let has_threads = Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread;
    if has_threads && counters >= MANY_COUNTERS {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}

/// Coverage of some counts, and what it depends on.
pub(crate) struct KnownCoverage {
    pub(crate) revision: ContestRevision,
    pub(crate) is_closed: bool,
    pub(crate) coverage: Arc<Coverage>,
}

/// A round's counters, without struck ballots. Keeping it while they change costs memory, up to that of all counters.
#[derive(Clone, Default)]
pub(crate) struct CountsSum {
    pub(crate) counts: Arc<Counts>,
    /// Time taken to read and add up the last change.
    pub(crate) took: Duration,
    pub(crate) rankings: Arc<Mutex<Option<Arc<SharedRankings>>>>,
    /// Order of the rows, which the next counts take over.
    pub(crate) index: Arc<std::sync::Mutex<RankingIndex>>,
    /// What they lack, for the last definition that it was asked for.
    pub(crate) coverage: Arc<Mutex<Option<KnownCoverage>>>,
}

impl CountsSum {
    /// Returns the rankings of these counts.
    pub(crate) fn rank(&self, definition: &Arc<Definition>) -> Arc<SharedRankings> {
        let mut rankings = self.rankings.lock();
        rankings.take_if(|known| known.0.definition().revision() != definition.revision());
        let shared = rankings.get_or_insert_with(|| {
            let (counts, index) = (self.counts.clone(), self.index.clone());
            Arc::new(SharedRankings(Rankings::with_index(
                definition.clone(),
                counts,
                index,
            )))
        });
        shared.clone()
    }
}
