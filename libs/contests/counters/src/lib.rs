//! Contest counters, with implementations for Redis Cluster and the embedded database.
//!
//! Counters are a cache of the ledger. Each entry is applied once: its batch id and its counts are written together, to
//! the same server, so that a fail-over loses both or neither. Lost entries are applied again from the ledger.

mod embedded;
mod redis;

use std::time::Duration;

use async_trait::async_trait;
use contests::{LedgerEntry, standings::Counts};
use jiff::Timestamp;
pub use state_base::Error;
use uuid::Uuid;

pub use self::{embedded::EmbeddedCounterStore, redis::RedisCounterStore};

/// Result of applying a ledger entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryOutcome {
    /// The entry was applied.
    Applied,
    /// The entry was already applied. Contains the time since then.
    AlreadyApplied(Duration),
    /// The deadline had passed, so the entry was not applied.
    TooLate,
}

/// Counters of a contest's slot in a generation.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct CounterSlot {
    /// Name of the contest.
    pub contest: String,
    /// Generation of counters. Each rebuild creates the next.
    pub generation: u32,
    /// Number of the slot.
    pub slot: u16,
}

/// Identifies an applied part of an entry. Large entries are applied in several parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AppliedPart {
    /// Batch of the entry.
    pub batch: Uuid,
    /// Number of the part, from 0.
    pub part: u16,
}

/// Store of contest counters.
#[async_trait]
pub trait CounterStore: Send + Sync + 'static {
    /// Applies each entry at most once and returns a result per entry. Applies no entry after `until`, by the store's
    /// clock. So a batch id may be forgotten after that time: not even a process that was paused can apply the entry
    /// again.
    async fn apply_entries(
        &self,
        generation: u32,
        entries: &[LedgerEntry],
        until: Timestamp,
    ) -> Result<Vec<EntryOutcome>, Error>;

    /// Returns a slot's version: the number of entries that its counters contain. An entry that is applied in parts
    /// counts after its last part.
    async fn read_version(&self, slot: &CounterSlot) -> Result<u64, Error>;

    /// Returns a slot's counters and totals.
    async fn read_counts(&self, slot: &CounterSlot) -> Result<Counts, Error>;

    /// Returns parts of entries that were applied before a time, oldest first.
    async fn list_applied_parts(
        &self,
        slot: &CounterSlot,
        before: Timestamp,
        limit: usize,
    ) -> Result<Vec<AppliedPart>, Error>;

    /// Forgets that parts were applied. Their counts remain.
    async fn forget_parts(&self, slot: &CounterSlot, parts: &[AppliedPart]) -> Result<(), Error>;

    /// Deletes a slot's counters and its list of applied parts.
    async fn delete_slot(&self, slot: &CounterSlot) -> Result<(), Error>;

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

/// Returns all fields that an entry increases, the version last: if the entry is applied in parts, readers see a new
/// version only after the last part, and then read again.
fn list_increments(entry: &LedgerEntry) -> impl Iterator<Item = (String, i64)> + '_ {
    let totals = TOTAL_FIELDS
        .into_iter()
        .zip(list_totals(entry))
        .filter(|(name, sum)| *name == VERSION_FIELD || *sum != 0);
    let totals = totals.map(|(name, sum)| (name.to_owned(), sum)).rev();
    entry
        .increments
        .iter()
        .map(|increment| (increment.counter_name(), increment.amount))
        .chain(totals)
}

fn collect_counts(fields: impl Iterator<Item = (String, i64)>) -> Counts {
    let mut counts = Counts::default();
    for (field, value) in fields {
        let Some(total) = TOTAL_FIELDS.iter().position(|name| *name == field) else {
            counts.counters.insert(field, value);
            continue;
        };
        let sum = u64::try_from(value).unwrap_or(0);
        let totals = &mut counts.totals;
        match total {
            0 => totals.batches = sum,
            1 => totals.counted = sum,
            2 => totals.duplicate = sum,
            3 => totals.conflicting = sum,
            4 => totals.over_limit = sum,
            _ => totals.dead = sum,
        }
    }
    counts
}
