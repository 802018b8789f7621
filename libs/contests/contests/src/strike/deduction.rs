//! Takes struck ballots out of the counts, by the [counters of their rulings](super::effects).

use std::collections::{BTreeMap, BTreeSet, HashSet};

use uuid::{Uuid, fmt::Simple};

use super::effects::{BATCH_VALUES, EFFECTS, MARKS, RULING_COUNT};
use crate::{
    Increment, LedgerEntry,
    ledger::{KEY_SEPARATOR, MAXIMUM_PREFIX, NON_POSITIVE_PREFIX, SUM_PREFIX, list_counters},
    spelling::normalized,
    standings::{Counters, Counts},
};

/// Finds the next best values where the best one is struck. A counter keeps only the highest value, so the search needs
/// every ledger entry.
#[derive(Debug, Clone, Default)]
pub struct BestValueSearch {
    /// Names of those counters, each with the batches from which one of its values is struck.
    wanted: BTreeMap<String, BTreeSet<Uuid>>,
    /// Highest amount of each in the other batches.
    found: BTreeMap<String, i64>,
}

impl BestValueSearch {
    /// Returns true if no best value is struck.
    pub fn is_needless(&self) -> bool {
        self.wanted.is_empty()
    }

    /// Returns true if both look for the same values.
    pub fn has_same_goal(&self, other: &Self) -> bool {
        self.wanted == other.wanted
    }

    /// Looks at an entry. Doing so again changes nothing.
    pub fn add_entry(&mut self, entry: &LedgerEntry) {
        let batch = entry.find_source();
        for increment in entry
            .increments
            .iter()
            .filter(|increment| increment.tally.starts_with(MAXIMUM_PREFIX))
        {
            let counter = normalized(&increment.counter_name()).into_owned();
            if self
                .wanted
                .get(&counter)
                .is_some_and(|batches| !batches.contains(&batch))
            {
                let highest = self.found.entry(counter).or_insert(increment.amount);
                *highest = increment.amount.max(*highest);
            }
        }
    }
}

/// Names of the counters that rulings write. Their keys begin with the batch of a ballot.
const NOTES: [&str; 3] = [MARKS, EFFECTS, BATCH_VALUES];

/// What the rulings of a round have noted, for readers who add up the ledger themselves.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct StrikeNotes(Counters);

impl StrikeNotes {
    pub(crate) fn new(counts: &Counts) -> Self {
        let mut notes = Counters::default();
        notes.adopt(&counts.counters, |name| NOTES.contains(&name));
        Self(notes)
    }

    /// Returns what remains of the increments of an entry for this batch without its struck ballots. `None` if no ruling
    /// concerns the batch.
    pub(crate) fn deduct_from(
        &self,
        batch: Uuid,
        increments: &[&Increment],
    ) -> Option<Vec<Increment>> {
        let batch = batch.simple().to_string();
        let mut counts = Counts::default();
        for name in NOTES {
            for (rest, amount) in self.0.select(name).list_prefixed(batch.clone()) {
                counts
                    .counters
                    .insert(format!("{name}{KEY_SEPARATOR}{batch}{rest}"), *amount);
            }
        }
        if counts.counters.is_empty() {
            return None;
        }

        let names = Vec::from_iter(
            increments
                .iter()
                .map(|one| normalized(&one.counter_name()).into_owned()),
        );
        counts
            .counters
            .extend(names.iter().zip(increments.iter().map(|one| one.amount)));
        counts.deduct_effects(Some(&counts.plan_search()));

        let rest = increments
            .iter()
            .zip(&names)
            .filter_map(|(increment, name)| {
                Some(Increment {
                    amount: *counts.counters.get(name)?,
                    ..Increment::clone(increment)
                })
            });
        Some(rest.collect())
    }
}

/// What a struck ballot has added to one counter.
struct Effect {
    batch: Uuid,
    counter: String,
    amount: i64,
}

fn parse_batch(name: &str) -> Option<Uuid> {
    name.get(..Simple::LENGTH)?.parse().ok()
}

fn is_strike(mark: i64) -> bool {
    mark % 2 == 1
}

impl Counts {
    /// Returns the number of an organizer's entries in a contest without corrections.
    pub fn count_rulings(&self) -> u64 {
        list_counters(&self.counters, RULING_COUNT)
            .map(|(_, amount)| amount.unsigned_abs())
            .sum()
    }

    /// Returns true if the last ruling on a [ballot](super::name_ballot) is a strike.
    pub fn is_struck(&self, ballot: &str) -> bool {
        self.counters
            .get(&format!("{MARKS}{KEY_SEPARATOR}{ballot}"))
            .is_some_and(|mark| is_strike(*mark))
    }

    /// Returns the struck [ballots](super::name_ballot) by their batch.
    pub fn group_struck(&self) -> BTreeMap<Uuid, BTreeSet<String>> {
        let mut by_batch = BTreeMap::<Uuid, BTreeSet<String>>::new();
        for ballot in self.list_struck() {
            if let Some(batch) = parse_batch(ballot) {
                by_batch.entry(batch).or_default().insert(ballot.to_owned());
            }
        }
        by_batch
    }

    fn list_struck(&self) -> HashSet<&str> {
        list_counters(&self.counters, MARKS)
            .filter(|(_, mark)| is_strike(*mark))
            .map(|(ballot, _)| ballot)
            .collect()
    }

    fn list_effects(&self) -> Vec<Effect> {
        let struck = self.list_struck();
        list_counters(&self.counters, EFFECTS)
            .filter_map(|(key, amount)| {
                let (ballot, counter) = key
                    .split_once(KEY_SEPARATOR)
                    .filter(|(ballot, _)| struck.contains(ballot))?;
                Some(Effect {
                    batch: parse_batch(ballot)?,
                    counter: counter.to_owned(),
                    amount,
                })
            })
            .collect()
    }

    /// Returns the search that [`Counts::deduct_struck`] needs, before it has seen any entry.
    pub fn plan_search(&self) -> BestValueSearch {
        let mut effects = self.list_effects();
        effects.retain(|effect| effect.counter.starts_with(MAXIMUM_PREFIX));

        let counters = effects
            .iter()
            .filter(|effect| {
                self.counters
                    .get(&effect.counter)
                    .is_some_and(|best| effect.amount >= *best)
            })
            .map(|effect| (effect.counter.clone(), BTreeSet::new()));
        let mut wanted: BTreeMap<_, _> = counters.collect();

        for Effect { batch, counter, .. } in effects {
            wanted
                .entry(counter)
                .and_modify(|batches| _ = batches.insert(batch));
        }
        BestValueSearch {
            wanted,
            found: BTreeMap::new(),
        }
    }

    /// Removes struck ballots and rulings from totals and counters; call it once. Without a finished search, rows whose
    /// best value is struck get no value.
    pub fn deduct_struck(&mut self, search: Option<&BestValueSearch>) {
        let rulings = self.count_rulings();
        if rulings == 0 {
            return;
        }
        self.totals
            .set_aside(self.list_struck().len() as u64, rulings);
        self.deduct_effects(search);
    }

    fn deduct_effects(&mut self, search: Option<&BestValueSearch>) {
        let (highest, added): (Vec<_>, Vec<_>) = self
            .list_effects()
            .into_iter()
            .partition(|effect| effect.counter.starts_with(MAXIMUM_PREFIX));

        let next_best = search
            .filter(|search| !search.is_needless())
            .map(|search| self.find_next_best(search, &highest))
            .unwrap_or_default();
        for counter in self.plan_search().wanted.into_keys() {
            match next_best.get(&counter) {
                Some(value) => self.counters.insert(counter, *value),
                None => self.counters.remove(&counter),
            }
        }

        for Effect {
            counter, amount, ..
        } in &added
        {
            if self.counters.contains_key(counter) {
                self.counters.add(counter, -amount);
            }
        }

        for Effect { counter, .. } in &added {
            if self.is_empty(counter) {
                self.counters.remove(counter);
            }
        }
    }

    /// Returns true if no ballot is left in a counter. A sum of 0 has none unless some are not positive.
    fn is_empty(&self, counter: &str) -> bool {
        let non_positive = self
            .counters
            .get(&format!("{NON_POSITIVE_PREFIX}{counter}"));
        self.counters.get(counter) == Some(&0)
            && !counter.starts_with(SUM_PREFIX)
            && non_positive.is_none_or(|ballots| *ballots == 0)
    }

    /// Combines the values of other batches with the remaining ones of batches that have struck ballots.
    fn find_next_best(&self, search: &BestValueSearch, struck: &[Effect]) -> BTreeMap<String, i64> {
        let mut struck_ballots = BTreeMap::<(Uuid, i64, &str), i64>::new();
        for Effect {
            batch,
            counter,
            amount,
        } in struck
        {
            *struck_ballots
                .entry((*batch, *amount, counter))
                .or_default() += 1;
        }

        let mut best = search.found.clone();
        for (key, ballots) in list_counters(&self.counters, BATCH_VALUES) {
            let mut parts = key.splitn(3, KEY_SEPARATOR);
            let batch = parts.next().and_then(parse_batch);
            let value = parts.next().and_then(|value| value.parse::<i64>().ok());
            let (Some(batch), Some(value), Some(counter)) = (batch, value, parts.next()) else {
                continue;
            };

            if ballots
                > struck_ballots
                    .get(&(batch, value, counter))
                    .copied()
                    .unwrap_or(0)
            {
                let highest = best.entry(counter.to_owned()).or_insert(value);
                *highest = value.max(*highest);
            }
        }
        best
    }
}
