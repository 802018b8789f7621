//! The counters of a round, in memory.

use std::{collections::BTreeMap, sync::LazyLock};

use jiff::Timestamp;
use uuid::Uuid;

use crate::{
    Increment,
    ledger::{KEY_SEPARATOR, Moment, REACHED_PREFIX, combine_amounts},
    spelling::normalized,
    text_map::TextMap,
};

/// Amounts by [counter](crate::Increment::counter_name). A clone shares their memory until one of the two changes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Counters {
    /// Amounts by name and key. No map is empty.
    by_name: BTreeMap<String, TextMap<i64>>,
    /// When rows have reached their values, by tally and key. No store has these.
    moments: BTreeMap<String, TextMap<Moment>>,
}

fn split_counter(counter: &str) -> (&str, &str) {
    counter.split_once(KEY_SEPARATOR).unwrap_or((counter, ""))
}

impl Counters {
    /// Returns the number of counters.
    pub fn len(&self) -> usize {
        self.by_name.values().map(TextMap::len).sum()
    }

    /// Returns true if there is no counter.
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// Returns the amount of a counter.
    pub fn get(&self, counter: &str) -> Option<&i64> {
        let (name, key) = split_counter(counter);
        self.select(name).get(key)
    }

    /// Returns true if the counter exists.
    pub fn contains_key(&self, counter: &str) -> bool {
        self.get(counter).is_some()
    }

    /// Sets the amount of a counter.
    pub fn insert(&mut self, counter: impl AsRef<str>, amount: i64) {
        let (name, key) = split_counter(counter.as_ref());
        match self.by_name.get_mut(name) {
            Some(amounts) => amounts.insert(key, amount),
            None => {
                let amounts = self.by_name.entry(name.to_owned()).or_default();
                amounts.insert(key, amount);
            }
        }
    }

    /// Combines an amount with that of a counter.
    pub fn add(&mut self, counter: &str, amount: i64) {
        let sum = self
            .get(counter)
            .map_or(amount, |sum| combine_amounts(counter, *sum, amount));
        self.insert(counter, sum);
    }

    /// Adds an increment of the batch with this time and id. It may say when a row has reached its value.
    pub(crate) fn add_timed(&mut self, increment: &Increment, time: Timestamp, batch: Uuid) {
        let Some(tally) = increment.tally.strip_prefix(REACHED_PREFIX) else {
            return self.add(&normalized(&increment.counter_name()), increment.amount);
        };

        let moments = self.moments.entry(tally.to_owned()).or_default();
        let new = Moment::decode(increment.amount, time, batch);
        let deciding = moments
            .get(&increment.key)
            .map_or(new, |old| old.combine(new));
        moments.insert(&increment.key, deciding);
    }

    /// Takes over the counters with some names from others.
    pub(crate) fn adopt(&mut self, others: &Self, is_wanted: impl Fn(&str) -> bool) {
        for (name, amounts) in others.by_name.iter().filter(|(name, _)| is_wanted(name)) {
            self.by_name.insert(name.clone(), amounts.clone());
        }
    }

    /// Removes a counter.
    pub fn remove(&mut self, counter: &str) {
        let (name, key) = split_counter(counter);
        if let Some(amounts) = self.by_name.get_mut(name) {
            amounts.remove(key);
            if amounts.len() == 0 {
                self.by_name.remove(name);
            }
        }
    }

    /// Returns all counters with their amounts, in order.
    pub fn iter(&self) -> impl Iterator<Item = (String, i64)> {
        self.by_name.iter().flat_map(|(name, amounts)| {
            let entries = amounts.iter_from(0);
            entries.map(move |(key, amount)| (format!("{name}{KEY_SEPARATOR}{key}"), *amount))
        })
    }

    /// Returns the counters that differ, in order, each with its amount here and among the others.
    pub fn list_changes<'c>(
        &'c self,
        other: &'c Self,
    ) -> impl Iterator<Item = (String, Option<i64>, Option<i64>)> {
        let mut names = Vec::from_iter(self.by_name.keys().chain(other.by_name.keys()));
        names.sort();
        names.dedup();

        names.into_iter().flat_map(move |name| {
            let changes = self.select(name).list_changes(other.select(name));
            changes.map(move |(key, old, new)| {
                let counter = format!("{name}{KEY_SEPARATOR}{key}");
                (counter, old.copied(), new.copied())
            })
        })
    }

    /// Returns the amounts of the counters with this name, by key.
    pub(crate) fn select(&self, name: &str) -> &TextMap<i64> {
        static EMPTY: LazyLock<TextMap<i64>> = LazyLock::new(TextMap::default);
        self.by_name.get(name).unwrap_or(&EMPTY)
    }

    /// Returns when the rows of a tally have reached their values, by key.
    pub(super) fn select_moments(&self, tally: &str) -> &TextMap<Moment> {
        static EMPTY: LazyLock<TextMap<Moment>> = LazyLock::new(TextMap::default);
        self.moments.get(tally).unwrap_or(&EMPTY)
    }
}

impl<T: AsRef<str>> Extend<(T, i64)> for Counters {
    fn extend<I: IntoIterator<Item = (T, i64)>>(&mut self, counters: I) {
        for (counter, amount) in counters {
            self.insert(counter, amount);
        }
    }
}

impl<T: AsRef<str>> FromIterator<(T, i64)> for Counters {
    fn from_iter<I: IntoIterator<Item = (T, i64)>>(counters: I) -> Self {
        let mut all = Self::default();
        all.extend(counters);
        all
    }
}

impl<const N: usize> From<[(String, i64); N]> for Counters {
    fn from(counters: [(String, i64); N]) -> Self {
        Self::from_iter(counters)
    }
}
