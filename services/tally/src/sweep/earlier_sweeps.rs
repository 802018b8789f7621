//! Remembers earlier sweeps, by which the next one decides what to compare and what to forget.

use std::{
    collections::{BTreeMap, HashMap, HashSet, VecDeque},
    time::Duration,
};

use ballots::LedgerContest;
use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// Interval at which the durable entries are compared with the batches in the counters, even if nothing suggests a
/// loss. Each comparison reads the contest's whole ledger.
const COMPARE_PAUSE: Duration = Duration::from_mins(10);

/// Earlier sweeps by this process, only in memory. After a restart, the first sweep compares every contest again.
#[derive(Default)]
pub(super) struct EarlierSweeps(Mutex<HashMap<String, ContestSweeps>>);

/// Earlier sweeps of one contest.
#[derive(Default)]
pub(super) struct ContestSweeps {
    pub(super) generation: u32,
    /// Number of batches in the counters of each slot. If it decreases, batches were lost.
    pub(super) batches: BTreeMap<u16, u64>,
    /// True from such a decrease until a sweep has applied the entries again.
    pub(super) has_decreased: bool,
    pub(super) last_compared: Option<Instant>,
    /// True if the contest was swept before.
    pub(super) was_swept: bool,
    /// True if leftovers of earlier generations were deleted.
    pub(super) has_deleted_leftovers: bool,
    /// Sweeps that made all old entries durable, oldest first.
    pub(super) complete_sweeps: VecDeque<CompleteSweep>,
}

/// A sweep after which all entries written before some time were durable.
pub(super) struct CompleteSweep {
    pub(super) ended: Instant,
    pub(super) durable_before: Timestamp,
}

impl EarlierSweeps {
    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }

    pub(super) fn retain_contests(&self, kept: &[LedgerContest]) {
        let names: HashSet<&String> = kept.iter().map(|contest| &contest.name).collect();
        self.0.lock().retain(|name, _| names.contains(name));
    }

    pub(super) fn with_contest<T>(
        &self,
        contest: &LedgerContest,
        work: impl FnOnce(&mut ContestSweeps) -> T,
    ) -> T {
        let mut all = self.0.lock();
        let sweeps = all.entry(contest.name.clone()).or_default();
        if sweeps.generation != contest.generation {
            *sweeps = ContestSweeps {
                generation: contest.generation,
                ..ContestSweeps::default()
            };
        }
        work(sweeps)
    }
}

impl ContestSweeps {
    /// Returns true if the slots must be compared with the ledger, because one has fewer batches than before or because
    /// the last comparison was long ago. So must a new slot, whose counters may be left from a replaced ledger.
    pub(super) fn must_compare(&mut self, batches: BTreeMap<u16, u64>) -> bool {
        let has_decreased = self
            .batches
            .iter()
            .any(|(slot, before)| batches.get(slot).is_none_or(|now| now < before));
        let has_changed = has_decreased || batches.len() > self.batches.len();
        self.has_decreased |= has_decreased;
        self.batches = batches;

        // `None` until the next comparison succeeds, so that each sweep tries again.
        self.last_compared = self
            .last_compared
            .filter(|at| !has_changed && at.elapsed() < COMPARE_PAUSE);
        self.last_compared.is_none()
    }

    /// Returns a time: all entries written before it have been durable for at least `age`.
    pub(super) fn durable_before(&mut self, age: Duration) -> Option<Timestamp> {
        let old = self
            .complete_sweeps
            .iter()
            .take_while(|sweep| sweep.ended.elapsed() >= age)
            .count();
        let last_old = old.checked_sub(1)?;
        self.complete_sweeps.drain(..last_old);
        Some(self.complete_sweeps.front()?.durable_before)
    }
}
