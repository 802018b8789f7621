//! Contest counters, with implementations for Redis Cluster and the embedded database.
//!
//! Counters are a cache of the ledger. They know their entries by producer and number, and forget none. Numbers and
//! counts are written together, so a fail-over loses both or neither, and lost entries can be applied again.

mod copy;
mod embedded;
mod redis;

use std::collections::HashMap;

use async_trait::async_trait;
use contests::{
    EntryNumbers, LedgerEntry, ledger::combine_amounts, spelling::normalized, standings::Counts,
};

pub use state_base::Error;

pub use self::{
    copy::{CounterCopy, CounterCursor, CounterPage},
    embedded::EmbeddedCounterStore,
    redis::RedisCounterStore,
};

/// Counters of a round in one generation.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct CounterSet {
    /// Log name of the round.
    pub contest: String,
    /// Generation of counters. Each rebuild creates the next.
    pub generation: u32,
}

impl CounterSet {
    /// Returns the first generation of a round.
    pub fn first(contest: &str) -> Self {
        Self {
            contest: contest.to_owned(),
            generation: 1,
        }
    }
}

/// Store of contest counters.
#[async_trait]
pub trait CounterStore: Send + Sync + 'static {
    /// Applies those of a round's entries that the set lacks, in one step. Returns true for each of them.
    async fn apply_entries(
        &self,
        set: &CounterSet,
        entries: &[LedgerEntry],
    ) -> Result<Vec<bool>, Error>;

    /// Returns the entries that the set contains.
    async fn read_numbers(&self, set: &CounterSet) -> Result<EntryNumbers, Error>;

    /// Records that the set has been compared with the ledger, which had this many entries. Does nothing if the set has
    /// fewer by now.
    async fn mark_filled(&self, set: &CounterSet, entries: u64) -> Result<(), Error>;

    /// Returns the number of entries in a set. `None` until it is [filled](Self::mark_filled), because a set that begins
    /// after a loss has only the newest entries.
    async fn read_version(&self, set: &CounterSet) -> Result<Option<u64>, Error>;

    /// Returns some of the fields that a reader lacks, or that have changed since its last page.
    async fn read_page(
        &self,
        set: &CounterSet,
        after: &CounterCursor,
    ) -> Result<CounterPage, Error>;

    /// Returns a set's counters and totals.
    async fn read_counts(&self, set: &CounterSet) -> Result<Counts, Error> {
        let mut copy = CounterCopy::default();
        copy.update(self, set).await.cloned()
    }

    /// Returns one counter, or 0 if the set lacks it.
    async fn read_counter(&self, set: &CounterSet, counter: &str) -> Result<i64, Error>;

    /// Deletes a set.
    async fn delete_set(&self, set: &CounterSet) -> Result<(), Error>;

    /// Deletes the counters of formats up to 7, unless opening the store has done that.
    async fn delete_old_formats(&self) -> Result<(), Error> {
        Ok(())
    }

    /// Returns an identifier of the store's servers and their starts. If it changes, acknowledged writes may have been
    /// lost.
    async fn read_incarnation(&self) -> Result<String, Error>;

    /// Checks that the store answers, for `/readyz`.
    async fn check_ready(&self) -> Result<(), Error>;

    /// Returns the reason if the store answers, but refuses writes.
    async fn find_write_refusal(&self) -> Option<String> {
        None
    }
}

/// Fields of totals. They start with the separator U+001F. The field of a counter starts with the name of its tally,
/// which is never empty, so the two cannot be equal.
const TOTAL_FIELDS: [&str; 6] = [
    "\u{1f}batches",
    "\u{1f}counted",
    "\u{1f}duplicate",
    "\u{1f}conflicting",
    "\u{1f}over_limit",
    "\u{1f}dead",
];
const VERSION_FIELD: &str = TOTAL_FIELDS[0];

fn list_totals(entry: &LedgerEntry) -> [i64; 6] {
    let sums = [
        1,
        entry.counted,
        entry.duplicate,
        entry.conflicting,
        entry.over_limit,
        entry.dead,
    ];
    sums.map(|sum| i64::try_from(sum).unwrap_or(i64::MAX))
}

/// Returns what entries add to each field together.
fn merge_increments<'a>(entries: impl Iterator<Item = &'a LedgerEntry>) -> HashMap<String, i64> {
    let mut fields = HashMap::<String, i64>::new();
    let mut totals = [0_i64; 6];
    let mut name = String::new();

    for entry in entries {
        for (total, amount) in totals.iter_mut().zip(list_totals(entry)) {
            *total = total.saturating_add(amount);
        }
        for increment in entry.list_kept_increments() {
            increment.write_counter_name(&mut name);
            // Older entries may spell one key in several ways.
            let name = normalized(&name);
            match fields.get_mut(&*name) {
                Some(sum) => *sum = combine_amounts(&name, *sum, increment.amount),
                None => drop(fields.insert(name.into_owned(), increment.amount)),
            }
        }
    }

    for (name, total) in TOTAL_FIELDS.into_iter().zip(totals) {
        // Even 0, so that it replaces what a reader has from before a loss.
        fields.insert(name.to_owned(), total);
    }
    fields
}
