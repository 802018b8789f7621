//! Numbers of accepted ballots, which are kept apart from the ledger so that an audit notices when it has lost some.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::ProducerSummary;

/// Ballots that the broker has confirmed to one producer, in one round of a contest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedCount {
    /// Ingest process.
    pub producer: Uuid,
    /// Ballots in all confirmed batches.
    pub ballots: u64,
    /// Batch number up to which every batch is confirmed.
    pub confirmed: u64,
    /// Ballots in the batches up to `confirmed`.
    pub ballots_up_to_confirmed: u64,
    /// Time at which these numbers were true.
    pub time: Timestamp,
}

impl AcceptedCount {
    /// Returns what the ledger proves about a producer.
    pub fn from_summary(summary: &ProducerSummary) -> Self {
        let ProducerSummary {
            producer,
            ballots,
            newest: time,
            ..
        } = *summary;
        let (confirmed, ballots_up_to_confirmed) = if summary.has_gaps() {
            (0, 0)
        } else {
            (summary.highest, ballots)
        };
        Self {
            producer,
            ballots,
            confirmed,
            ballots_up_to_confirmed,
            time,
        }
    }

    /// Returns what two counts of the same producer prove together.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        let further = if other.confirmed > self.confirmed {
            other
        } else {
            self
        };
        Self {
            ballots: self.ballots.max(other.ballots),
            time: self.time.max(other.time),
            ..further
        }
    }
}

/// An [`AcceptedCount`], and what the ledger had of it later.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ComparedCount {
    /// The count.
    pub count: AcceptedCount,
    /// Ballots in the ledger's entries up to batch number [`AcceptedCount::confirmed`]. May be higher if none of these
    /// entries is missing.
    pub found: u64,
}

impl ComparedCount {
    /// Returns how many accepted ballots the ledger lacks at least, given the producer's ballots in all of its entries.
    /// Their sum alone would not do, because later batches make up for missing ones.
    pub(super) fn count_missing(&self, in_ledger: u64) -> u64 {
        self.count
            .ballots_up_to_confirmed
            .saturating_sub(self.found)
            .max(self.count.ballots.saturating_sub(in_ledger))
    }
}
