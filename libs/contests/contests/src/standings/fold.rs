//! Adds up the [increments that only the ledger has](crate::ledger), for one period or for a whole round.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use jiff::Timestamp;

use super::{Counters, Counts, RankingIndex};
use crate::{
    Definition, Increment, LedgerEntry,
    catch_up::Cut,
    definition::Tally,
    ledger::{REACHED_PREFIX, strip_prefixes},
    period::Period,
    strike::StrikeNotes,
};

/// The counters of the tallies of one period. Without a period, those of a round, with the moments at which its rows have
/// reached their values.
#[derive(Debug)]
pub struct TimedCounters {
    pub(super) period: Option<Period>,
    pub(super) counters: Counters,
    pub(super) index: Arc<Mutex<RankingIndex>>,
}

/// Sum of some ledger entries, from which [`TimedCounters`] are made.
#[derive(Debug)]
pub struct LedgerFold {
    period: Option<Period>,
    /// Names of its tallies.
    tallies: BTreeSet<String>,
    strikes: StrikeNotes,
    counters: Counters,
    index: Arc<Mutex<RankingIndex>>,
}

impl Definition {
    /// Returns true if the ranking of a tally needs [`TimedCounters`]. With corrections, the counters have every ballot.
    pub(super) fn needs_ledger(&self, tally: &Tally) -> bool {
        tally.period.is_some() || (tally.first_wins_ties && !self.voters.corrections)
    }

    /// Returns the periods of the [`TimedCounters`] that the tallies with these names need at a time, each once.
    pub fn list_needed_periods(&self, tallies: &[&str], time: Timestamp) -> Vec<Option<Period>> {
        let tallies = tallies.iter().filter_map(|name| self.find_tally(name));
        let lengths = tallies
            .filter(|tally| self.needs_ledger(tally))
            .map(|tally| tally.period);
        let lengths = BTreeSet::from_iter(lengths).into_iter();
        lengths
            .map(|length| Some(self.find_period(length?, time)))
            .collect()
    }

    /// Returns a time in the periods that standings show by default: the present, or after the close that of the last ballot.
    pub fn choose_shown_time(
        &self,
        counts: &Counts,
        closed: Option<Timestamp>,
        now: Timestamp,
    ) -> Timestamp {
        let last = counts.find_last_time(&self.tallies);
        match closed {
            Some(closed) => last.unwrap_or(closed),
            // The clock of `ingest` may be ahead.
            None => last.map_or(now, |last| last.max(now)),
        }
    }

    fn name_timed_tallies(&self, period: Option<&Period>) -> BTreeSet<String> {
        let length = period.map(|period| period.length);
        let timed = self
            .tallies
            .iter()
            .filter(|tally| tally.period == length && self.needs_ledger(tally));
        timed.map(|tally| tally.name.clone()).collect()
    }
}

impl LedgerFold {
    /// Begins a sum without the ballots that are struck in these counts.
    pub fn new(definition: &Definition, period: Option<Period>, counts: &Counts) -> Self {
        Self {
            tallies: definition.name_timed_tallies(period.as_ref()),
            period,
            strikes: StrikeNotes::new(counts),
            counters: Counters::default(),
            index: Arc::default(),
        }
    }

    /// Returns false if a new sum must begin, because the tallies or the struck ballots are others.
    pub fn fits(&self, definition: &Definition, counts: &Counts) -> bool {
        self.tallies == definition.name_timed_tallies(self.period.as_ref())
            && self.strikes == StrikeNotes::new(counts)
    }

    /// Adds an entry, which must not be included yet, unless it belongs to another period. The order does not matter.
    pub fn add_entry(&mut self, entry: &LedgerEntry) {
        if self
            .period
            .as_ref()
            .is_some_and(|period| !period.contains(entry.time))
        {
            return;
        }

        let source = entry.find_source();
        let needed = Vec::from_iter(entry.increments.iter().filter(|one| self.needs(one)));
        match self.strikes.deduct_from(source, &needed) {
            Some(rest) => rest
                .iter()
                .for_each(|one| self.counters.add_timed(one, entry.time, source)),
            None => needed
                .iter()
                .for_each(|one| self.counters.add_timed(one, entry.time, source)),
        }
    }

    fn needs(&self, increment: &Increment) -> bool {
        let is_own = self.tallies.contains(strip_prefixes(&increment.tally));
        if self.period.is_some() {
            is_own || Cut::is_noted_by(increment)
        } else {
            is_own && increment.tally.starts_with(REACHED_PREFIX)
        }
    }

    /// Returns the counters, once the sum has the entries of these counts.
    pub fn to_counters(&self, counts: &Counts) -> TimedCounters {
        let mut counters = self.counters.clone();
        counters.adopt(&counts.counters, |name| {
            self.period.is_none() || Cut::concerns_round(name)
        });

        TimedCounters {
            period: self.period.clone(),
            counters,
            index: self.index.clone(),
        }
    }
}
