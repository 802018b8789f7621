//! The sums of a round's ledger that a process keeps, for periods and for ties.

use std::{
    collections::HashSet,
    sync::{Arc, Weak},
};

use contests::{
    EntryNumbers,
    period::Period,
    standings::{Counts, LedgerFold, TimedCounters},
};
use uuid::Uuid;

/// Number of sums that are kept: the five that current standings may need, and some of earlier periods.
const MAX_FOLDS: usize = 10;

/// Locked while one caller reads the ledger for all.
pub(crate) type SharedFold = Arc<tokio::sync::Mutex<Option<FollowedLedger>>>;

/// Sums by their period, the last used one last.
#[derive(Default)]
pub(crate) struct RoundFolds(Vec<(Option<Period>, SharedFold)>);

impl RoundFolds {
    /// Returns the sum for a period, or for the whole round.
    pub(crate) fn open(&mut self, period: Option<&Period>) -> SharedFold {
        let known = self.0.iter().position(|(own, _)| own.as_ref() == period);
        let used = known.map_or_else(
            || (period.cloned(), SharedFold::default()),
            |at| self.0.remove(at),
        );
        if self.0.len() == MAX_FOLDS {
            self.0.remove(0);
        }

        let fold = used.1.clone();
        self.0.push(used);
        fold
    }
}

/// A sum with its position in the ledger.
pub(crate) struct FollowedLedger {
    pub(crate) fold: LedgerFold,
    /// Entries that it has looked at, or that `scan` will cover.
    pub(crate) numbers: EntryNumbers,
    /// Ids between which the first entries of a period are still to be read.
    pub(crate) scan: Option<(Uuid, Uuid)>,
    /// [Strays](contests::LedgerEntry::is_stray) that it has added.
    pub(crate) strays: HashSet<Uuid>,
    /// The last result, with the counts that it was made for.
    pub(crate) result: Option<(Weak<Counts>, Arc<TimedCounters>)>,
}
