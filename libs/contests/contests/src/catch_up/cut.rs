//! Reads from the counters which ballots a tally has counted without a row, because of a limit.
//!
//! An entry with such ballots adds to the tally's `others`, and notes the `max_keys` that applied. Under a higher one,
//! it gets a [recount](super::recount).

use crate::{
    Increment, LedgerEntry,
    definition::{Measure, Tally},
    ledger::{KEY_SEPARATOR, OTHERS_KEY},
    standings::Counters,
};

/// Name of the counters with all ballots of the batches that were cut. Keys are a tally and its limit.
pub(crate) const CUT: &str = "~x";
/// Name of the counters that take those back, after a recount. Keys are a tally, the number of the recount, and the
/// earlier limit.
pub(super) const RECOUNTED: &str = "~y";
/// Name of the counters with the part of `others` that has got rows. Keys are a tally and the number of the recount.
pub(super) const MOVED: &str = "~m";
/// Name of the counters that say of a tally that all cuts of formats up to 7 have had a recount. Those noted no limit.
const CHECKED: &str = "^~x";
/// Name of the counters with the sum of [`CUT`] that an organizer has accepted for a tally.
const ACCEPTED: &str = "^~k";
/// Stands for the limit of an entry that has noted none.
pub(super) const UNKNOWN_LIMIT: usize = 0;

/// What the counters say about the limit of one tally.
#[derive(Debug, Clone, Copy)]
pub struct Cut<'c> {
    tally: &'c Tally,
    counters: &'c Counters,
}

impl<'c> Cut<'c> {
    /// Takes counters from which struck ballots are deducted.
    pub fn new(tally: &'c Tally, counters: &'c Counters) -> Self {
        Self { tally, counters }
    }

    /// Returns true if an increment says how the ballots of its own batch are cut.
    pub(crate) fn is_noted_by(increment: &Increment) -> bool {
        [CUT, RECOUNTED, MOVED].contains(&increment.tally.as_str())
    }

    /// Returns true if the counters with this name say something about the cuts of all batches.
    pub(crate) fn concerns_round(name: &str) -> bool {
        name == CHECKED
    }

    /// Returns the amount of the ballots without a row; `None` if every ballot has one.
    pub fn find_others(self) -> Option<i64> {
        let cut = match self.counters.select(&self.tally.name).get(OTHERS_KEY) {
            Some(amount) => *amount,
            // Strikes have brought it to 0.
            None if !self.is_old() => 0,
            None => return None,
        };
        let others = cut - self.list(MOVED).map(|(_, amount)| amount).sum::<i64>();

        // In other tallies, ballots without a row may add up to 0, or lack the value.
        let is_gone = if self.tally.measure == Measure::Count {
            others == 0
        } else {
            self.is_checked() && self.count_ballots_below(usize::MAX) == 0
        };
        (!is_gone).then_some(others)
    }

    /// Returns true unless a format after 7 has cut or recounted the tally.
    pub(super) fn is_old(self) -> bool {
        !self.is_checked() && self.sum_cuts() == 0 && !self.has_recounts()
    }

    pub(super) fn is_checked(self) -> bool {
        self.counters
            .select(CHECKED)
            .get(&self.tally.name)
            .is_some()
    }

    pub(super) fn has_recounts(self) -> bool {
        self.list(RECOUNTED).next().is_some()
    }

    pub(super) fn is_accepted(self) -> bool {
        let accepted = self.counters.select(ACCEPTED).get(&self.tally.name);
        accepted.is_some_and(|accepted| *accepted >= self.sum_cuts())
    }

    /// Returns the counter by which an organizer accepts the cut as it is now. `None` if there is nothing to accept.
    pub fn accept(self) -> Option<Increment> {
        (self.find_others().is_some() && !self.is_accepted()).then(|| Increment {
            tally: ACCEPTED.to_owned(),
            key: self.tally.name.clone(),
            amount: self.sum_cuts(),
        })
    }

    /// Returns the counter that starts a recount of an old cut even in a closed round. `None` if there is no such cut, or
    /// no room for further rows.
    pub fn request_recount(self) -> Option<Increment> {
        let rows = self.counters.select(&self.tally.name).len();
        let can_recount =
            self.find_others().is_some() && self.is_old() && rows <= self.tally.max_keys;
        can_recount.then(|| Increment {
            tally: CUT.to_owned(),
            key: format!("{}{KEY_SEPARATOR}{UNKNOWN_LIMIT}", self.tally.name),
            amount: 1,
        })
    }

    /// Returns the counter that ends a recount of a tally's whole ledger.
    pub fn confirm_check(tally: &str) -> Increment {
        Increment {
            tally: CHECKED.to_owned(),
            key: tally.to_owned(),
            amount: 1,
        }
    }

    /// Returns the number of ballots in the batches that are still cut by a lower limit than this one.
    pub(super) fn count_ballots_below(self, limit: usize) -> u64 {
        let [cut, recounted] = [CUT, RECOUNTED].map(|name| {
            let lower = self
                .list(name)
                .filter(|(key, _)| (UNKNOWN_LIMIT + 1..limit).contains(&parse_limit(key)));
            lower.map(|(_, amount)| amount.unsigned_abs()).sum::<u64>()
        });
        cut.saturating_sub(recounted)
    }

    fn sum_cuts(self) -> i64 {
        self.list(CUT).map(|(_, amount)| amount).sum()
    }

    fn list(self, name: &str) -> impl Iterator<Item = (&'c str, i64)> + use<'c> {
        let prefix = format!("{}{KEY_SEPARATOR}", self.tally.name);
        let own = self.counters.select(name).list_prefixed(prefix);
        own.map(|(key, amount)| (key, *amount))
    }
}

fn parse_limit(key: &str) -> usize {
    let last = key.rsplit(KEY_SEPARATOR).next();
    last.and_then(|limit| limit.parse().ok())
        .unwrap_or(UNKNOWN_LIMIT)
}

impl LedgerEntry {
    /// Notes that some of the entry's ballots have no row in a tally.
    pub(crate) fn note_cut(&mut self, tally: &str, limit: usize) {
        self.increments.push(Increment {
            tally: CUT.to_owned(),
            key: format!("{tally}{KEY_SEPARATOR}{limit}"),
            amount: self.count_source_ballots(),
        });
        self.increments.sort();
    }

    /// Returns the limit that has cut the entry in a tally, and the number of ballots that it has noted.
    pub(super) fn find_cut(&self, tally: &str) -> Option<(usize, i64)> {
        let mut notes = self.increments.iter().filter(|one| one.tally == CUT);
        if let Some(note) = notes.find(|one| one.key.split(KEY_SEPARATOR).next() == Some(tally)) {
            return Some((parse_limit(&note.key), note.amount));
        }

        self.list_keys(tally)
            .any(|key| key == OTHERS_KEY)
            .then(|| (UNKNOWN_LIMIT, self.count_source_ballots()))
    }
}
