//! Seals: the stored decision that a closed round takes no further ballots, and that its standings are final.
//!
//! A batch that a seal shuts out is *late*. It gets a ledger entry, so that its producer's numbers have no gap, but the
//! entry changes nothing that standings show.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::{
    Audit, Batch, ContestRevision, Increment, LedgerEntry, ledger::list_counters,
    standings::Counts, strike::Ruling,
};

/// Name of the counter with the number of late batches. It has one empty key.
const LATE_BATCHES: &str = "!l";

/// Times of the last acts that may have opened a contest, by the clock of object storage. While they stay the same, a
/// closed contest stays closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LastActs {
    /// Time of the gate's last command.
    pub commanded: Option<Timestamp>,
    /// Time at which the current definition replaced another one.
    pub redefined: Option<Timestamp>,
}

/// Decision that a round takes no further ballots.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seal {
    /// Any further act breaks the seal.
    pub acts: LastActs,
    /// Time at which the round was sealed.
    pub at: Timestamp,
    /// For producers that have lost batches, the number up to which these count if they come back.
    pub awaited: BTreeMap<Uuid, u64>,
    /// Set once every batch that raced with the seal is counted or late.
    pub result: Option<FinalResult>,
}

/// Identifies the standings that are final.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinalResult {
    /// Number of ledger entries that are not late.
    pub version: u64,
    /// Lost ballots that an organizer has accepted.
    pub lost: u64,
}

impl Seal {
    /// Creates a seal without a result.
    pub fn new(acts: LastActs, at: Timestamp) -> Self {
        Self {
            acts,
            at,
            awaited: BTreeMap::new(),
            result: None,
        }
    }

    /// Returns the seal with the result of a settled audit, whose ledger has this `version`.
    #[must_use]
    pub fn with_result(&self, audit: &Audit, version: u64) -> Self {
        let mut awaited = BTreeMap::new();
        for producer in &audit.producers {
            if audit.lost > 0 && producer.missing > 0 {
                awaited.insert(producer.id, producer.batches + producer.missing);
            }
        }

        let lost = audit.lost;
        Self {
            awaited,
            result: Some(FinalResult { version, lost }),
            ..*self
        }
    }

    /// Returns true if a batch counts despite the seal: it was reported as lost, or it is an organizer's act.
    pub fn admits(&self, batch: &Batch<'_>) -> bool {
        let header = &batch.header;
        let is_awaited = self
            .awaited
            .get(&header.producer)
            .is_some_and(|highest| header.number <= *highest);
        // A part of a batch that was extracted for the dead letters is its own producer.
        let is_requeued = header.producer == header.batch;
        let has_ruling = batch
            .ballots
            .iter()
            .any(|ballot| Ruling::of_tenant(ballot.tenant).is_some());
        is_awaited || is_requeued || has_ruling
    }
}

impl LedgerEntry {
    /// Creates the entry of a late batch.
    pub fn late(batch: &Batch<'_>) -> Self {
        Self {
            dead: 0,
            increments: vec![mark_late()],
            ..Self::all_dead(batch)
        }
    }

    /// Creates the supplement that takes the id of a lost batch in the ledger, so that the batch cannot count under it.
    pub fn give_up(batch: Uuid, contest: &str, revision: ContestRevision) -> Self {
        Self {
            increments: vec![mark_late()],
            ..Self::empty_supplement(batch, contest, revision, Timestamp::now())
        }
    }

    /// Returns true for a stored entry from [`Self::give_up`].
    pub fn is_given_up(&self) -> bool {
        self.is_supplement() && self.is_late()
    }

    /// Returns true for the entry of a late batch.
    pub fn is_late(&self) -> bool {
        matches!(&self.increments[..], [only] if only.tally == LATE_BATCHES)
    }
}

fn mark_late() -> Increment {
    Increment {
        tally: LATE_BATCHES.to_owned(),
        key: String::new(),
        amount: 1,
    }
}

impl Counts {
    /// Returns the number of entries that are not late. Standings publish it as `version`.
    pub fn version(&self) -> u64 {
        let late = list_counters(&self.counters, LATE_BATCHES);
        let late = late.map(|(_, amount)| amount.unsigned_abs()).sum();
        self.totals.batches.saturating_sub(late)
    }
}
