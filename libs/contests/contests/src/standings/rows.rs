//! Computes the value of each row of a tally from its counters.

use std::{borrow::Cow, cmp::Ordering, collections::BTreeMap};

use super::RowValue;
use crate::{
    Definition, decimal,
    definition::{BallotField, Measure, Order, Tally},
    duration,
    ledger::{
        KEY_SEPARATOR, MISSING_PREFIX, NON_POSITIVE_PREFIX, OTHERS_KEY, combine_amounts,
        list_counters, list_value_counters,
    },
};

/// Decimals that an average has in addition to those of its field.
pub const AVERAGE_DECIMALS: u8 = 2;
/// Decimals with which people see an average, if that is precise enough.
const SHOWN_DECIMALS: u8 = 2;
/// Number of decimals that looks like a group of thousands.
const AMBIGUOUS_DECIMALS: u8 = 3;
/// Most decimals that a shown average has in addition to those of its field.
const MAX_ADDED_DECIMALS: u8 = 4;
/// Smallest number of values from which an average drops the highest and the lowest.
const MIN_VALUES_TO_DROP: i64 = 3;

/// Exact value of a row, in units of its field.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fraction {
    numerator: i64,
    /// Positive; 1 unless the value is an average.
    denominator: i64,
    /// In an average or a sum with `min_ballots`, the number of values, including dropped ones.
    count: i64,
    /// True if a missing result makes the value better than it should be.
    pub(super) is_incomplete: bool,
}

impl Fraction {
    pub(super) const ZERO: Self = Self {
        numerator: 0,
        denominator: 1,
        count: 0,
        is_incomplete: false,
    };

    /// Computes the value of a row from its counters. `None` if it has no result.
    fn compute(tally: &Tally, counters: &RowCounters, is_shortest_time: bool) -> Option<Self> {
        let &RowCounters { own, missing, .. } = counters;
        let zero_times = if is_shortest_time {
            counters.non_positive
        } else {
            0
        };

        let (numerator, denominator, count) = match (tally.measure, counters.further.as_slice()) {
            (Measure::Average(_), [sum, highest, lowest]) if own >= MIN_VALUES_TO_DROP => {
                (sum - highest - lowest, own - 2, own)
            }
            (Measure::Average(_), [sum, ..]) => (*sum, (own - zero_times).max(1), own - zero_times),
            (Measure::Sum(_), [count]) => (own, 1, *count),
            (_, [best]) => (*best, 1, own),
            _ => (own, 1, own),
        };
        if is_shortest_time && numerator == 0 {
            return None;
        }

        let is_incomplete = match tally.measure {
            Measure::Sum(_) => tally.order == Order::Ascending && missing + zero_times > 0,
            // The zero would be dropped in place of the shortest time.
            Measure::Average(_) => tally.drops_extremes && zero_times > 0,
            Measure::Count | Measure::Best(_) => false,
        };
        Some(Self {
            numerator,
            denominator,
            count,
            is_incomplete,
        })
    }

    /// Returns true if the row lacks values that it needs for a place.
    pub(super) fn has_too_few(self, tally: &Tally) -> bool {
        self.is_incomplete
            || tally
                .min_ballots
                .is_some_and(|needed| self.count < i64::from(needed))
    }

    /// Returns the number of values that a row must be compared by before its value. Where the lowest sum wins, a row with
    /// fewer stages would otherwise lead.
    pub(super) fn count_stages(self, tally: &Tally) -> Option<i64> {
        (tally.is_sum_with_minimum() && tally.order == Order::Ascending).then_some(self.count)
    }

    pub(super) fn compare(self, other: Self) -> Ordering {
        let scale = |one: Self, by: Self| i128::from(one.numerator) * i128::from(by.denominator);
        scale(self, other).cmp(&scale(other, self))
    }

    /// Returns the value with further decimals. A half is rounded away from zero.
    fn round(self, decimals: u8) -> i64 {
        let doubled = 2 * i128::from(self.numerator) * 10_i128.pow(decimals.into())
            / i128::from(self.denominator);
        i64::try_from((doubled + doubled.signum()) / 2).unwrap_or(i64::MAX)
    }
}

/// Amounts of the counters of one row.
struct RowCounters {
    own: i64,
    /// One per counter of [`list_value_counters`].
    further: Vec<i64>,
    missing: i64,
    non_positive: i64,
}

/// Decimals of the values of one tally.
#[derive(Debug, Clone, Copy)]
pub(super) struct ValueFormat {
    /// Decimals of the measured field.
    own: u8,
    /// In an average, the fewest decimals with which different values look different.
    shown: Option<u8>,
    is_duration: bool,
}

impl ValueFormat {
    pub(super) fn choose(
        definition: &Definition,
        tally: &Tally,
        values: impl Iterator<Item = Fraction>,
    ) -> Self {
        let own = tally
            .measure
            .field()
            .map_or(0, |field| definition.fields[field].decimals);
        let is_duration = tally.measures_time(&definition.fields);
        if !matches!(tally.measure, Measure::Average(_)) {
            return Self {
                own,
                shown: None,
                is_duration,
            };
        }
        let mut sorted: Vec<Fraction> = values.collect();
        sorted.sort_by(|one, other| one.compare(*other));
        let most = own + MAX_ADDED_DECIMALS;
        let separates = |shown: &u8| {
            let round = |value: Fraction| value.round(shown - own);
            sorted
                .windows(2)
                .all(|pair| pair[0].compare(pair[1]).is_eq() || round(pair[0]) != round(pair[1]))
        };
        let mut candidates = (SHOWN_DECIMALS.max(own)..most)
            .filter(|shown| is_duration || *shown != AMBIGUOUS_DECIMALS);
        Self {
            own,
            shown: Some(candidates.find(separates).unwrap_or(most)),
            is_duration,
        }
    }

    pub(super) fn show(self, value: Fraction) -> RowValue {
        let Some(shown) = self.shown else {
            let text = self
                .is_duration
                .then(|| duration::format(value.numerator, self.own));
            return RowValue {
                decimals: self.own,
                text,
                ..RowValue::whole(value.numerator)
            };
        };

        let format = if self.is_duration {
            duration::format
        } else {
            decimal::format
        };
        RowValue {
            units: value.round(AVERAGE_DECIMALS),
            decimals: self.own + AVERAGE_DECIMALS,
            count: Some(value.count.unsigned_abs()),
            text: Some(format(value.round(shown - self.own), shown)),
        }
    }
}

/// A row's key with something that is known about the row.
pub(super) struct Keyed<'c, T> {
    /// Result of [`identify_key`].
    pub(super) id: Cow<'c, str>,
    /// One of the spellings under which it was counted.
    pub(super) key: &'c str,
    pub(super) value: T,
}

/// The rows of one tally, without removed choices.
pub(super) struct TallyValues<'c> {
    /// Rows by id. A row has no value if none of its ballots has one.
    pub(super) rows: Vec<Keyed<'c, Option<Fraction>>>,
    /// Amount of the keys beyond the tally's limit.
    pub(super) others: Option<i64>,
    /// Value of any other key: 0 in a count, unless its ballots may be among the others.
    pub(super) default: Option<Fraction>,
}

impl<'c> TallyValues<'c> {
    pub(super) fn read(
        definition: &Definition,
        tally: &Tally,
        fields: &[&BallotField],
        counters: &'c BTreeMap<String, i64>,
    ) -> Self {
        let read = |name: &str| read_counters(name, fields, counters);
        let others = counters
            .get(&format!("{}{KEY_SEPARATOR}{OTHERS_KEY}", tally.name))
            .copied();
        let further: Vec<_> = list_value_counters(tally)
            .iter()
            .map(|one| (one.sign, read(&one.name)))
            .collect();
        let missing = read(&format!("{MISSING_PREFIX}{}", tally.name));
        let non_positive = read(&format!("{NON_POSITIVE_PREFIX}{}", tally.name));
        let is_shortest_time = tally.ranks_shortest_time(&definition.fields);

        let mut rows = Vec::new();
        for Keyed { id, key, value } in read(&tally.name) {
            // A large entry reaches the counters in parts, so a value may be missing for a moment.
            let amounts = further
                .iter()
                .map(|(sign, all)| Some(sign * find_keyed(all, &id)?.value));
            let Some(further) = amounts.collect() else {
                continue;
            };

            let counters = RowCounters {
                own: value,
                further,
                missing: find_keyed(&missing, &id).map_or(0, |row| row.value),
                non_positive: find_keyed(&non_positive, &id).map_or(0, |row| row.value),
            };
            let value = Fraction::compute(tally, &counters, is_shortest_time);
            rows.push(Keyed { id, key, value });
        }
        rows.extend(missing.into_iter().map(|Keyed { id, key, .. }| Keyed {
            id,
            key,
            value: None,
        }));
        // The sort is stable, so the row with a value stays.
        rows.sort_by(|one, other| one.id.cmp(&other.id));
        rows.dedup_by(|next, kept| next.id == kept.id);
        let default =
            (tally.measure == Measure::Count && others.is_none()).then_some(Fraction::ZERO);
        Self {
            rows,
            others,
            default,
        }
    }

    pub(super) fn find_value(&self, id: &str) -> Option<Fraction> {
        find_keyed(&self.rows, id).map_or(self.default, |row| row.value)
    }
}

fn find_keyed<'r, 'c, T>(sorted: &'r [Keyed<'c, T>], id: &str) -> Option<&'r Keyed<'c, T>> {
    sorted
        .binary_search_by(|row| (*row.id).cmp(id))
        .ok()
        .map(|position| &sorted[position])
}

/// Returns the text that all keys of one row share, whatever their spellings and earlier names.
pub(super) fn identify_key<'k>(key: &'k str, fields: &[&BallotField]) -> Cow<'k, str> {
    if fields
        .iter()
        .all(|field| field.renamed.is_empty() && !field.merges_spellings())
    {
        return key.into();
    }
    let mut id = String::with_capacity(key.len());
    for (position, (part, field)) in key.split(KEY_SEPARATOR).zip(fields).enumerate() {
        id.extend((position > 0).then_some(KEY_SEPARATOR));
        id += &field.to_comparable(field.find_current_name(part).unwrap_or(part));
    }
    id.into()
}

/// Returns the counters of one name by id, with those of one row combined.
fn read_counters<'c>(
    name: &str,
    fields: &[&BallotField],
    counters: &'c BTreeMap<String, i64>,
) -> Vec<Keyed<'c, i64>> {
    let is_removed = |key: &str| {
        key.split(KEY_SEPARATOR)
            .zip(fields)
            .any(|(part, field)| field.is_removed(part))
    };
    let own =
        list_counters(counters, name).filter(|(key, _)| *key != OTHERS_KEY && !is_removed(key));
    let mut rows: Vec<_> = own
        .map(|(key, value)| Keyed {
            id: identify_key(key, fields),
            key,
            value,
        })
        .collect();
    rows.sort_by(|one, other| one.id.cmp(&other.id));
    rows.dedup_by(|next, kept| {
        let is_same = next.id == kept.id;
        if is_same {
            kept.value = combine_amounts(name, kept.value, next.value);
        }
        is_same
    });
    rows
}
