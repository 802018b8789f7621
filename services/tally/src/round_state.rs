//! Everything that this process remembers of a round. None of it is needed to be correct, so a state may be dropped at
//! any time. The parts of the service that use a field decide what it means.

pub(crate) mod audits;
pub(crate) mod counters;
pub(crate) mod folds;
pub(crate) mod keys;
mod pace;

use std::{
    collections::HashMap,
    sync::{Arc, OnceLock},
    time::Instant,
};

use contests::{ContestRevision, EntryNumbers, catch_up::SupplementNumbers, seal::Seal};
use parking_lot::Mutex;
use task_records::ContestEnd;

use self::{audits::ContestAudits, counters::ContestCounters, folds::RoundFolds, keys::SharedKeys};
use crate::RebuildResult;

/// States of the rounds that are in use, by log name.
#[derive(Default)]
pub(crate) struct RoundStates(Mutex<HashMap<String, Arc<RoundState>>>);

/// State of one round.
#[derive(Default)]
pub(crate) struct RoundState {
    /// Set by the first audit.
    pub(crate) audits: OnceLock<Arc<ContestAudits>>,
    /// Locked while one caller reads the counters for all.
    pub(crate) counters: tokio::sync::Mutex<ContestCounters>,
    /// Sums of the ledger.
    pub(crate) folds: Mutex<RoundFolds>,
    /// Registered keys by tally.
    pub(crate) keys: Mutex<HashMap<String, SharedKeys>>,
    /// Locked while a repair runs.
    pub(crate) repairs: tokio::sync::Mutex<EarlierRepairs>,
    /// End and result of the last rebuild. Locked while one runs.
    pub(crate) last_rebuild: tokio::sync::Mutex<Option<(Instant, RebuildResult)>>,
    /// Numbers for further supplements, if the last ones left no gap.
    pub(crate) supplement_numbers: Mutex<Option<SupplementNumbers>>,
    /// Revision and number of batches at the last regular check for late tallies.
    pub(crate) catch_up_check: Mutex<Option<(ContestRevision, u64)>>,
    /// Last time at which the round had no rulings.
    pub(crate) without_rulings_at: Mutex<Option<Instant>>,
    /// Its seal as last read, with the start of that read.
    pub(crate) seal: Mutex<Option<(Instant, Option<Seal>)>>,
    /// Locked while this process makes the round final.
    pub(crate) finalizing: Arc<tokio::sync::Mutex<()>>,
    /// Its last end.
    pub(crate) end: Mutex<Option<NotedEnd>>,
}

/// Repairs of one generation of counters.
#[derive(Default)]
pub(crate) struct EarlierRepairs {
    pub(crate) generation: u32,
    pub(crate) count: u64,
    /// Entries that the counters had after the last one.
    pub(crate) numbers: EntryNumbers,
}

/// End of a round, for its event.
#[derive(Clone, Copy)]
pub(crate) struct NotedEnd {
    pub(crate) end: ContestEnd,
    pub(crate) is_handled: bool,
}

impl RoundState {
    /// Returns true if its end is noted, but not announced yet.
    pub(crate) fn has_pending_end(&self) -> bool {
        self.end.lock().as_ref().is_some_and(|end| !end.is_handled)
    }
}

impl RoundStates {
    /// Returns the state of a round, and creates it if there is none.
    pub(crate) fn open(&self, log_name: &str) -> Arc<RoundState> {
        let mut all = self.0.lock();
        match all.get(log_name) {
            Some(state) => state.clone(),
            None => all.entry(log_name.to_owned()).or_default().clone(),
        }
    }

    /// Returns all states.
    pub(crate) fn list(&self) -> HashMap<String, Arc<RoundState>> {
        self.0.lock().clone()
    }

    /// Drops the states of the rounds that `keep` does not select, unless they have an end to announce. Ends their alerts.
    pub(crate) fn retain(&self, keep: &dyn Fn(&str) -> bool) {
        let mut all = self.0.lock();
        for (contest, state) in
            all.extract_if(|name, state| !keep(name) && !state.has_pending_end())
        {
            if state.audits.get().is_some() {
                metrics::gauge!("tally_lost_ballots", "contest" => contest.clone()).set(0.0);
                metrics::gauge!("tally_settled", "contest" => contest).set(1.0);
            }
        }
    }
}
