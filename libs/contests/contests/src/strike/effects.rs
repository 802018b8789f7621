//! Counters with which the ledger entry of a ruling takes ballots back, in a contest without corrections.
//!
//! The entry subtracts nothing itself. It marks each ballot, and notes what the ballot added to which counter. These
//! counters keep their highest amount, so repeated rulings change nothing and their order of arrival does not matter.
//! [Readers](super::deduction) do the subtraction. They need no log, from which `retention` may have deleted the ballot.
//!
//! An entry cannot subtract, because two strikes of one ballot are two entries and would subtract it twice. A best
//! value cannot be subtracted at all. Readers read the notes after each change, which limits the struck ballots per
//! round. A strike covers only the ballots that are logged when it is counted, so clients check the result.

use std::collections::{BTreeMap, HashSet};

use jiff::Timestamp;
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use super::{Ruling, StrikeTarget};
use crate::{
    BallotVerdict, Batch, Definition, FieldValue, Increment, LedgerEntry,
    definition::Measure,
    ledger::{KEY_SEPARATOR, MAXIMUM_PREFIX, MISSING_PREFIX, OTHERS_KEY, count_tally},
    spelling::normalized,
};

/// Name of the counter with the number of rulings. It has one empty key.
pub const RULING_COUNT: &str = "!r";
/// Name of the counters with the last ruling on each [ballot](name_ballot). The amount grows with the ruling's time,
/// and is odd for a strike.
pub const MARKS: &str = "^!s";
/// Name of the counters with what a ballot has added. Keys are the ballot and the name of a counter.
pub(crate) const EFFECTS: &str = "^!e";
/// Name of the counters with the values behind a batch's highest one, which replaces them in the ledger. Keys are the
/// batch, a value and the name of a counter. The amount is the number of ballots with that value.
pub(super) const BATCH_VALUES: &str = "^!v";
/// Maximum number of ballots of a round that rulings can concern, because standings read their counters after each change.
pub const MAX_STRUCK_BALLOTS: usize = 10_000;
/// Number of rulings of one millisecond that marks keep in order. Their amounts stay below 2^53, as Redis needs.
const RULINGS_PER_MILLISECOND: i64 = 1_024;

/// A ruling in a batch.
#[derive(Debug, Clone, Copy)]
pub struct BatchRuling<'b> {
    /// Effect on the ballots.
    pub ruling: Ruling,
    /// Which ballots it concerns, of those that were accepted before it.
    pub target: StrikeTarget<'b>,
    /// Time of its batch.
    pub time: Timestamp,
    /// Number of earlier rulings in its batch.
    number: i64,
}

impl<'b> BatchRuling<'b> {
    /// Lists the rulings of a batch that are new in the log.
    pub fn list(batch: &Batch<'b>, verdicts: &[BallotVerdict]) -> Vec<Self> {
        let logged = batch
            .ballots
            .iter()
            .zip(verdicts)
            .filter(|(_, verdict)| **verdict == BallotVerdict::Counted);
        let rulings =
            logged.filter_map(|(entry, _)| Ruling::read_entry(entry.tenant, entry.voter?));
        let time = batch.header.time;
        rulings
            .zip(0..)
            .map(|((ruling, target), number)| Self {
                ruling,
                target,
                time,
                number,
            })
            .collect()
    }

    /// Returns the counter that applies this ruling to a [ballot](name_ballot).
    pub fn mark(&self, ballot: String) -> Increment {
        let order = self.time.as_millisecond() * RULINGS_PER_MILLISECOND
            + self.number.min(RULINGS_PER_MILLISECOND - 1);
        Increment {
            tally: MARKS.to_owned(),
            key: ballot,
            amount: 2 * order + i64::from(self.ruling == Ruling::Strike),
        }
    }
}

/// Returns the name of a ballot in these counters. It begins with the batch, because `retention` frees ids.
pub fn name_ballot(batch: Uuid, tenant: &str, id: &str) -> String {
    let hash: [u8; 32] = Sha256::digest(format!("{tenant}{KEY_SEPARATOR}{id}")).into();
    format!(
        "{}{:016x}",
        batch.simple(),
        u64::from_be_bytes(*hash.first_chunk().expect("a hash has 32 bytes"))
    )
}

/// A batch from which ballots are struck.
#[derive(Debug)]
pub struct CountedBatch<'a> {
    /// Revision under which it was counted.
    definition: &'a Definition,
    /// Names of the counters that it has added to.
    counters: HashSet<String>,
    /// Counters of [`BATCH_VALUES`] that no effect has needed yet, by the name of the counter with the highest value.
    values: BTreeMap<String, Vec<Increment>>,
}

impl<'a> CountedBatch<'a> {
    /// Returns true if [`CountedBatch::new`] needs the ballots.
    pub fn needs_ballots(definition: &Definition) -> bool {
        definition.tallies.iter().any(|tally| {
            matches!(tally.measure, Measure::Best(_))
                || tally.drops_extremes
                || tally.first_wins_ties
        })
    }

    /// Takes a batch's ledger entry, and the values of all its ballots that count, in their order.
    pub fn new(
        definition: &'a Definition,
        entry: &LedgerEntry,
        ballots: &[Vec<FieldValue<'_>>],
    ) -> Self {
        let counters = entry
            .increments
            .iter()
            .map(|one| normalized(&one.counter_name()).into_owned())
            .collect();

        let mut frequencies = BTreeMap::<(String, i64), i64>::new();
        let added = ballots
            .iter()
            .enumerate()
            .flat_map(|(position, values)| count_ballot(definition, position, values));
        for increment in added.filter(|increment| increment.tally.starts_with(MAXIMUM_PREFIX)) {
            *frequencies
                .entry((increment.counter_name(), increment.amount))
                .or_default() += 1;
        }

        let mut values = BTreeMap::<String, Vec<Increment>>::new();
        for ((counter, value), amount) in frequencies {
            let key = format!(
                "{}{KEY_SEPARATOR}{value}{KEY_SEPARATOR}{counter}",
                entry.batch.simple()
            );
            values.entry(counter).or_default().push(Increment {
                tally: BATCH_VALUES.to_owned(),
                key,
                amount,
            });
        }

        Self {
            definition,
            counters,
            values,
        }
    }

    /// Returns the counters that say what a [ballot](name_ballot) with these values has added. `position` is its
    /// position among the ballots that [`CountedBatch::new`] has got, if it needed them.
    pub fn list_effects(
        &mut self,
        ballot: &str,
        position: usize,
        values: &[FieldValue<'_>],
    ) -> Vec<Increment> {
        let mut amounts = BTreeMap::<String, i64>::new();
        for increment in count_ballot(self.definition, position, values) {
            // A key beyond the tally's limit went to its others.
            let names = [
                increment.counter_name(),
                format!("{}{KEY_SEPARATOR}{OTHERS_KEY}", increment.tally),
            ];
            if let Some(counter) = names.into_iter().find(|name| self.counters.contains(name)) {
                *amounts.entry(counter).or_default() += increment.amount;
            } else if let Some(sum) = increment.counter_name().strip_prefix(MISSING_PREFIX) {
                // Before 0.6.0, a missing value added 0 to a sum.
                amounts.extend(self.counters.get(sum).map(|sum| (sum.clone(), 0)));
            }
        }

        let mut effects = Vec::new();
        for (counter, amount) in amounts {
            effects.extend(self.values.remove(&counter).unwrap_or_default());
            effects.push(Increment {
                tally: EFFECTS.to_owned(),
                key: format!("{ballot}{KEY_SEPARATOR}{counter}"),
                amount,
            });
        }
        effects
    }
}

fn count_ballot(
    definition: &Definition,
    position: usize,
    values: &[FieldValue<'_>],
) -> Vec<Increment> {
    let tallies = definition.tallies.iter();
    tallies
        .flat_map(|tally| count_tally(tally, &definition.fields, [(position, values)]))
        .collect()
}

impl LedgerEntry {
    /// Adds marks and effects. Of two for the same counter, it keeps the higher one.
    pub fn add_rulings(&mut self, increments: Vec<Increment>) {
        self.increments.extend(increments);
        self.increments.sort();
        self.increments.dedup_by(|next, kept| {
            let is_same = next.tally == kept.tally && next.key == kept.key;
            if is_same {
                kept.amount = next.amount;
            }
            is_same
        });
    }
}
