//! Cache of the contests in the ledger, at most 1 s old, with the generation of their counters. Each rebuild of a
//! contest's counters starts the next generation.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::{Error, Ledger, LedgerContest};
use counters::CounterSet;
use parking_lot::Mutex;

/// Maximum age of the cache. After a rebuild has switched to a new generation, other processes may still count in the
/// old one for about this long. So the rebuild waits longer, and then applies what they counted meanwhile to the new
/// generation too.
pub const MAX_CACHE_AGE: Duration = Duration::from_secs(1);

/// Cached contests of the ledger.
pub struct LedgerContestCache {
    ledger: Arc<dyn Ledger>,
    /// Generations as last read, by contest.
    generations: Mutex<HashMap<String, u32>>,
    /// Time of that read.
    read_at: Mutex<Option<Instant>>,
}

impl LedgerContestCache {
    pub(crate) fn new(ledger: Arc<dyn Ledger>) -> Self {
        Self {
            ledger,
            generations: Mutex::default(),
            read_at: Mutex::default(),
        }
    }

    /// Reads all contests again.
    pub(crate) async fn list_contests(&self) -> Result<Vec<LedgerContest>, Error> {
        let contests = self.ledger.list_contests().await?;
        let generations = contests
            .iter()
            .map(|known| (known.name.clone(), known.generation));
        *self.generations.lock() = generations.collect();
        *self.read_at.lock() = Some(Instant::now());
        Ok(contests)
    }

    /// Returns the current counters of a contest; `None` if it has no entries.
    pub(crate) async fn find_counters(&self, contest: &str) -> Result<Option<CounterSet>, Error> {
        if self
            .read_at
            .lock()
            .is_none_or(|at| at.elapsed() >= MAX_CACHE_AGE)
        {
            self.list_contests().await?;
        }
        Ok(self.find_cached(contest))
    }

    /// Returns the current counters of a contest that has entries.
    pub(crate) async fn expect_counters(&self, contest: &str) -> Result<CounterSet, Error> {
        if self.find_cached(contest).is_none() {
            self.list_contests().await?;
        }
        Ok(self
            .find_counters(contest)
            .await?
            .unwrap_or_else(|| CounterSet {
                contest: contest.to_owned(),
                generation: 1,
            }))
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
        Some(CounterSet {
            contest: contest.to_owned(),
            generation: *self.generations.lock().get(contest)?,
        })
    }
}
