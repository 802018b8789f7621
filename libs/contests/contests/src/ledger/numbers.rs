//! Names a set of ledger entries by producer and number. Producers leave few gaps, so ranges keep a set small.

use std::{collections::BTreeMap, ops::RangeInclusive};

use rangemap::RangeInclusiveSet;
use uuid::Uuid;

/// Set of entries of one round.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EntryNumbers(BTreeMap<Uuid, RangeInclusiveSet<u64>>);

impl EntryNumbers {
    /// Adds entries of a producer. The range may be empty.
    pub fn insert(&mut self, producer: Uuid, numbers: RangeInclusive<u64>) {
        if !numbers.is_empty() {
            self.0.entry(producer).or_default().insert(numbers);
        }
    }

    /// Returns true if the set has this entry.
    pub fn contains(&self, producer: Uuid, number: u64) -> bool {
        self.0
            .get(&producer)
            .is_some_and(|numbers| numbers.contains(&number))
    }

    /// Returns the entries that the other set lacks.
    #[must_use]
    pub fn without(&self, other: &Self) -> Self {
        let mut rest = Self::default();
        for (producer, range) in self.list_ranges() {
            match other.0.get(&producer) {
                Some(known) => known
                    .gaps(&range)
                    .for_each(|gap| rest.insert(producer, gap)),
                None => rest.insert(producer, range),
            }
        }
        rest
    }

    /// Returns the longest ranges, by producer and number.
    pub fn list_ranges(&self) -> impl Iterator<Item = (Uuid, RangeInclusive<u64>)> {
        self.0
            .iter()
            .flat_map(|(producer, numbers)| numbers.iter().map(|range| (*producer, range.clone())))
    }

    /// Returns the number of entries.
    pub fn count(&self) -> u64 {
        self.list_ranges()
            .map(|(_, range)| range.end() - range.start() + 1)
            .sum()
    }

    /// Returns true if the set has no entry.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
