//! Cache of the contests in the ledger, at most 1 s old, with the generation of their counters. Each rebuild of a
//! contest's counters starts the next generation.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::{Error, Ledger};
use counters::CounterSet;
use parking_lot::Mutex;

/// Maximum age of the cache. After a rebuild has switched to a new generation, other processes may still count in the
/// old one for about this long. So the rebuild waits longer, and then applies what they counted meanwhile to the new
/// generation too.
pub const MAX_CACHE_AGE: Duration = Duration::from_secs(1);

/// Cached contests of the ledger.
pub struct LedgerContestCache {
    ledger: Arc<dyn Ledger>,
    /// Counters as last read, by contest.
    sets: Mutex<HashMap<String, CounterSet>>,
    /// Time of that read.
    read_at: Mutex<Option<Instant>>,
}

impl LedgerContestCache {
    pub(crate) fn new(ledger: Arc<dyn Ledger>) -> Self {
        Self {
            ledger,
            sets: Mutex::default(),
            read_at: Mutex::default(),
        }
    }

    /// Reads the current counters of all contests again.
    pub(crate) async fn list_contests(&self) -> Result<Vec<CounterSet>, Error> {
        let mut sets = Vec::new();
        for known in self.ledger.list_contests().await? {
            sets.push(CounterSet {
                contest: known.name,
                generation: known.generation,
            });
        }

        *self.sets.lock() = sets
            .iter()
            .map(|set| (set.contest.clone(), set.clone()))
            .collect();
        *self.read_at.lock() = Some(Instant::now());
        Ok(sets)
    }

    /// Returns the current counters of a contest; `None` if it has no entries.
    pub(crate) async fn find_counters(&self, contest: &str) -> Result<Option<CounterSet>, Error> {
        let age = self.read_at.lock().map(|at| at.elapsed());
        if age.is_none_or(|age| age >= MAX_CACHE_AGE) {
            self.list_contests().await?;
        }
        Ok(self.find_cached(contest))
    }

    /// Returns the current counters of a contest that has entries.
    pub(crate) async fn expect_counters(&self, contest: &str) -> Result<CounterSet, Error> {
        if self.find_cached(contest).is_none() {
            self.list_contests().await?;
        }
        let found = self.find_counters(contest).await?;
        Ok(found.unwrap_or_else(|| CounterSet::first(contest)))
    }

    /// Like [`Self::find_counters`], but falls back to the last answer if the ledger does not answer. Only for reading.
    pub(crate) async fn find_counters_or_last(
        &self,
        contest: &str,
    ) -> Result<Option<CounterSet>, Error> {
        match self.find_counters(contest).await {
            Err(error) => self.find_cached(contest).map(Some).ok_or(error),
            found => found,
        }
    }

    fn find_cached(&self, contest: &str) -> Option<CounterSet> {
        self.sets.lock().get(contest).cloned()
    }
}
