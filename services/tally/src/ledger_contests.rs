//! Cache of the contests in the ledger, at most 1 s old, with the slots and the generation of their counters. Each
//! rebuild of a contest's counters starts the next generation.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::{BallotLog, LedgerContest};
use counters::{CounterSlot, CounterStore};
use parking_lot::Mutex;

/// Maximum age of the cache. After a rebuild has switched to a new generation, other processes may still count in the
/// old one for about this long. So the rebuild waits longer, and then applies what they counted meanwhile to the new
/// generation too.
pub const MAX_CACHE_AGE: Duration = Duration::from_secs(1);

/// Cached contests of the ledger.
pub struct LedgerContestCache {
    ballots: Arc<dyn BallotLog>,
    /// Contests as last read, by name, with the time of the read.
    last_read: Mutex<Option<(Instant, HashMap<String, LedgerContest>)>>,
}

impl LedgerContestCache {
    pub(crate) fn new(ballots: &Arc<dyn BallotLog>) -> Self {
        Self {
            ballots: ballots.clone(),
            last_read: Mutex::default(),
        }
    }

    /// Discards the cached answer if it lacks one of these slots.
    pub(crate) fn discard_if_slot_missing<'a>(
        &self,
        mut used: impl Iterator<Item = (&'a str, u16)>,
    ) {
        let mut kept = self.last_read.lock();
        let Some((_, known)) = &*kept else { return };
        if !used.all(|(contest, slot)| {
            known
                .get(contest)
                .is_some_and(|known| known.slots.contains(&slot))
        }) {
            *kept = None;
        }
    }

    /// Like [`Self::find_contest`], but falls back to the last answer if the ledger does not answer. Only for reading.
    pub(crate) async fn find_contest_or_last(
        &self,
        contest: &str,
    ) -> Result<LedgerContest, ballots::Error> {
        let error = match self.find_contest(contest).await {
            Ok(known) => return Ok(known),
            Err(error) => error,
        };

        let kept = self.last_read.lock();
        let last = kept
            .as_ref()
            .and_then(|(_, known)| known.get(contest).cloned());
        last.ok_or(error)
    }

    /// Returns a contest's generation and slots. A contest without entries has its first generation and no slots.
    pub(crate) async fn find_contest(
        &self,
        contest: &str,
    ) -> Result<LedgerContest, ballots::Error> {
        let first = || LedgerContest {
            name: contest.to_owned(),
            generation: 1,
            slots: vec![],
        };
        {
            let kept = self.last_read.lock();
            if let Some((at, known)) = &*kept
                && at.elapsed() < MAX_CACHE_AGE
            {
                return Ok(known.get(contest).cloned().unwrap_or_else(first));
            }
        }

        let known: HashMap<_, _> = self
            .ballots
            .list_contests()
            .await?
            .into_iter()
            .map(|known| (known.name.clone(), known))
            .collect();
        let found = known.get(contest).cloned().unwrap_or_else(first);
        *self.last_read.lock() = Some((Instant::now(), known));
        Ok(found)
    }
}

/// Returns a slot of a contest's current counters.
pub(crate) fn counter_slot(contest: &LedgerContest, slot: u16) -> CounterSlot {
    CounterSlot {
        contest: contest.name.clone(),
        generation: contest.generation,
        slot,
    }
}

/// Returns the number of batches in a slot's counters, which the store calls their version.
pub(crate) async fn read_batch_count(
    counters: &dyn CounterStore,
    contest: &LedgerContest,
    slot: u16,
) -> Result<u64, task_states::Error> {
    counters.read_version(&counter_slot(contest, slot)).await
}
