//! Adds up ledger entries.

use super::{Counts, Totals};
use crate::{
    Definition, FieldValue,
    corrections::{Corrections, LogVerdict},
    ledger::{LedgerEntry, MISSING_PREFIX, count_tally},
    spelling::normalized,
};

impl Totals {
    /// Returns the number of valid ballots and rulings that arrived, whether they count or not. The ballot log may
    /// hold fewer, because it has no duplicates.
    pub fn received(&self) -> u64 {
        self.counted + self.duplicate + self.over_limit + self.replaced + self.struck + self.rulings
    }

    /// Moves the ballots that do not count out of `counted`. The ledger has them there, because its entries never change.
    pub fn apply_corrections(&mut self, corrections: &Corrections<'_>) {
        self.replaced = self
            .take_counted(corrections.count_verdicts(|verdict| verdict == LogVerdict::Replaced));
        let rulings =
            corrections.count_verdicts(|verdict| matches!(verdict, LogVerdict::Ruling(_)));
        self.set_aside(corrections.struck.len() as u64, rulings);
        self.over_limit +=
            self.take_counted(corrections.excess + corrections.unseated.len() as u64);
    }

    /// Moves struck ballots and the organizer's entries out of `counted`.
    pub fn set_aside(&mut self, struck: u64, rulings: u64) {
        self.struck = self.take_counted(struck);
        self.rulings = self.take_counted(rulings);
    }

    fn take_counted(&mut self, wanted: u64) -> u64 {
        let taken = wanted.min(self.counted);
        self.counted -= taken;
        taken
    }

    /// Adds one entry.
    pub fn add_entry(&mut self, entry: &LedgerEntry) {
        self.merge(&Self {
            batches: 1,
            counted: entry.counted,
            duplicate: entry.duplicate,
            conflicting: entry.conflicting,
            over_limit: entry.over_limit,
            dead: entry.dead,
            ..Self::default()
        });
    }

    /// Adds other totals.
    pub fn merge(&mut self, other: &Self) {
        self.batches += other.batches;
        self.counted += other.counted;
        self.duplicate += other.duplicate;
        self.conflicting += other.conflicting;
        self.over_limit += other.over_limit;
        self.dead += other.dead;
    }
}

impl Counts {
    /// Adds one entry, which must not be included yet.
    pub fn add_entry(&mut self, entry: &LedgerEntry) {
        self.totals.add_entry(entry);
        for increment in entry.list_kept_increments() {
            self.add(&increment.counter_name(), increment.amount);
        }
    }

    /// Counts a ballot for all tallies, without any limit.
    pub fn add_ballot(&mut self, definition: &Definition, values: &[FieldValue<'_>]) {
        self.totals.counted += 1;
        for tally in &definition.tallies {
            for increment in count_tally(tally, &definition.fields, [(0, values)]) {
                self.add(&increment.counter_name(), increment.amount);
            }
        }
    }

    /// Returns how many of its `max_keys` a tally uses, at most.
    pub fn count_keys(&self, tally: &str) -> usize {
        let names = [tally.to_owned(), format!("{MISSING_PREFIX}{tally}")];
        names
            .iter()
            .map(|name| self.counters.select(name).len())
            .sum()
    }

    /// Adds to a counter. Older entries may spell one key in several ways; normalizing merges them.
    pub(super) fn add(&mut self, counter: &str, amount: i64) {
        self.counters.add(&normalized(counter), amount);
    }
}
