//! Ledger entries: the verdicts of a batch and its effect on the counters.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::{
    definition::{ContestRevision, Measure, Tally},
    standings::Counters,
};

mod counting;
mod from_verdicts;
mod numbers;
#[cfg(test)]
mod tests;
mod timed;
pub(crate) mod versions;

pub(crate) use counting::count_tally;
pub use from_verdicts::BatchMismatch;
pub use numbers::EntryNumbers;
pub use timed::MAX_ID_SKEW;
pub(crate) use timed::{Moment, REACHED_PREFIX};
pub use versions::{MAX_RULINGS, MAX_VERSIONS, RULINGS, VERSIONS};

/// Separates the parts of a counter's key. In the counter's name, it also separates the tally from the key. No text of
/// a ballot contains it.
pub const KEY_SEPARATOR: char = '\u{1f}';

/// Key of the counter for ballots whose own key exceeds the tally's `max_keys`. No text of a ballot contains it.
pub const OTHERS_KEY: &str = "\u{1e}";

/// Begins the names of the counters with the sums of a tally's averages. Its own counters have the numbers of values.
/// In a sum with `min_ballots`, it is the other way round.
pub(crate) const SUM_PREFIX: char = '+';
/// Begins the names of the counters with a tally's best values. Such a counter keeps the highest amount instead of the
/// sum, so a lowest value is stored negated.
pub const MAXIMUM_PREFIX: char = '^';
/// Follows [`MAXIMUM_PREFIX`] in the names of the counters with the lowest value of an average.
const LOWEST_PREFIX: char = '-';
/// Begins the names of the counters of ballots that lack a tally's value. Their rows are listed without a place.
pub(crate) const MISSING_PREFIX: char = '?';
/// Begins the names of the counters of ballots that add 0 or less to a sum. After a strike, they show whether a sum of
/// 0 has any ballot left. Most contests have no such ballots, and so need no second counter. In an average of
/// times, they count the times of zero.
pub(crate) const NON_POSITIVE_PREFIX: char = '#';

/// Name of the counter with the bytes of a round's rows that count toward the limit of its tenant. It has one empty key.
pub const ROW_BYTES: &str = "~r";
/// Bytes that Redis needs for a counter besides its name, about.
const COUNTER_BYTES: usize = 60;

/// Highest number of [`ValueCounter`]s of a tally.
const MAX_VALUE_COUNTERS: usize = 3;

/// Counter that a tally has for each key, in addition to its own one.
pub(crate) struct ValueCounter {
    pub(crate) name: String,
    /// -1 if the counter keeps the lowest value, else 1.
    pub(crate) sign: i64,
}

/// Returns the further counters of a tally: the best value, the number of values of a sum with `min_ballots`, or the sum
/// of an average and then its highest and its lowest value.
pub(crate) fn list_value_counters(tally: &Tally) -> Vec<ValueCounter> {
    let counter = |prefix: &str, sign| ValueCounter {
        name: format!("{prefix}{}", tally.name),
        sign,
    };
    let [sum, highest] = [SUM_PREFIX, MAXIMUM_PREFIX].map(String::from);

    match tally.measure {
        Measure::Sum(_) if tally.is_sum_with_minimum() => vec![counter(&sum, 1)],
        Measure::Count | Measure::Sum(_) => vec![],
        Measure::Best(_) => vec![counter(
            &highest,
            if tally.order.is_descending() { 1 } else { -1 },
        )],
        Measure::Average(_) if tally.drops_extremes => {
            vec![
                counter(&sum, 1),
                counter(&highest, 1),
                counter(&format!("{highest}{LOWEST_PREFIX}"), -1),
            ]
        }
        Measure::Average(_) => vec![counter(&sum, 1)],
    }
}

impl Tally {
    /// Returns about how many bytes the counters of a row take in Redis.
    pub fn estimate_row_bytes(&self, key: &str) -> u64 {
        let counters = 1 + list_value_counters(self).len();
        (counters * (COUNTER_BYTES + self.name.len() + key.len())) as u64
    }
}

/// Returns the name of the tally whose rows the counters with this name belong to.
pub(crate) fn strip_prefixes(name: &str) -> &str {
    let prefixes = [
        SUM_PREFIX,
        MAXIMUM_PREFIX,
        LOWEST_PREFIX,
        MISSING_PREFIX,
        NON_POSITIVE_PREFIX,
    ];
    name.strip_prefix(REACHED_PREFIX)
        .unwrap_or_else(|| name.trim_start_matches(prefixes))
}

/// Returns the keys and amounts of the counters with this name, by key.
pub(crate) fn list_counters<'c>(
    counters: &'c Counters,
    name: &str,
) -> impl Iterator<Item = (&'c str, i64)> + use<'c> {
    let own = counters.select(name).iter_from(0);
    own.map(|(key, amount)| (key, *amount))
}

/// Returns the value of the counter with this name after another amount.
pub fn combine_amounts(counter: &str, value: i64, amount: i64) -> i64 {
    if counter.starts_with(MAXIMUM_PREFIX) {
        value.max(amount)
    } else {
        value.saturating_add(amount)
    }
}

/// Result of counting one ballot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BallotVerdict {
    /// The ballot counts.
    Counted,
    /// An earlier ballot has the same id and content.
    Duplicate,
    /// An earlier ballot has the same id but other content.
    Conflicting,
    /// The voter reached the contest's limit.
    OverLimit,
    /// The ballot does not fit the definition and went to the dead letters.
    Dead,
    /// The ballot was never confirmed, and arrived after the standings had become final.
    Late,
}

/// Amount that a batch adds to one counter.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Increment {
    /// Name of the tally. It has a prefix in the further counters of averages and best values.
    pub tally: String,
    /// Values of the tally's `by` fields, joined by [`KEY_SEPARATOR`]; a missing value is empty.
    pub key: String,
    /// Amount to add.
    pub amount: i64,
}

/// Ledger entry of one batch. Never changes once written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerEntry {
    /// Id of the batch.
    pub batch: Uuid,
    /// [Log name](crate::round) of the contest's round.
    pub contest: String,
    /// Revision of the definition that ingest checked the ballots against.
    pub revision: ContestRevision,
    /// Ingest process that made the batch, or the writer of a supplement.
    pub producer: Uuid,
    /// Number among the producer's batches of this contest, from 1, without gaps.
    pub number: u64,
    /// Number of the producer's ballots of this contest, up to and including this batch.
    pub cumulative: u64,
    /// Batch number up to which all of the producer's batches of this contest were confirmed when this one was built.
    pub confirmed: u64,
    /// True for the producer's last batch of this contest.
    pub last: bool,
    /// Time when ingest built the batch.
    pub time: Timestamp,
    /// All ballots of the batch: counted, duplicate, over limit and dead.
    pub ballots: u64,
    /// Ballots that count.
    pub counted: u64,
    /// Ballots whose id was already used, including conflicting ones.
    pub duplicate: u64,
    /// Duplicates whose content differs from the first.
    pub conflicting: u64,
    /// Ballots above their voter's limit.
    pub over_limit: u64,
    /// Ballots that did not fit the definition.
    pub dead: u64,
    /// Changes to the counters: sorted, at most one per counter.
    pub increments: Vec<Increment>,
}

impl Increment {
    /// Returns the counter's name in a store: tally and key, joined by [`KEY_SEPARATOR`].
    pub fn counter_name(&self) -> String {
        let mut name = String::with_capacity(self.tally.len() + 1 + self.key.len());
        self.write_counter_name(&mut name);
        name
    }

    /// Replaces a text by [`Self::counter_name`].
    pub fn write_counter_name(&self, name: &mut String) {
        name.clear();
        name.push_str(&self.tally);
        name.push(KEY_SEPARATOR);
        name.push_str(&self.key);
    }
}

impl LedgerEntry {
    /// Returns the keys of a tally's rows. One that has ballots with and without a value occurs twice.
    pub fn list_keys<'e>(&'e self, tally: &'e str) -> impl Iterator<Item = &'e str> {
        let own = self
            .increments
            .iter()
            .filter(move |one| one.tally.trim_start_matches(MISSING_PREFIX) == tally);
        own.map(|increment| increment.key.as_str())
    }

    /// Merges the amounts of excess keys into the tally's counter [`OTHERS_KEY`]. `has_counter` returns false for keys
    /// above the `limit`.
    pub fn merge_excess_keys(
        &mut self,
        tally: &str,
        limit: usize,
        has_counter: impl Fn(&str) -> bool,
    ) {
        let excess = Vec::from_iter(self.increments.extract_if(.., |one| {
            strip_prefixes(&one.tally) == tally && !has_counter(&one.key)
        }));
        if !excess.is_empty() {
            let own = excess.iter().filter(|increment| increment.tally == tally);
            let amount = own.map(|increment| increment.amount).sum();
            self.increments.push(Increment {
                tally: tally.to_owned(),
                key: OTHERS_KEY.to_owned(),
                amount,
            });
            self.note_cut(tally, limit);
        }
    }

    /// Returns the number of valid ballots that arrived: counted, duplicate or over limit. The ballot log may hold
    /// fewer, because it has no duplicates.
    pub fn received(&self) -> u64 {
        self.counted + self.duplicate + self.over_limit
    }
}
