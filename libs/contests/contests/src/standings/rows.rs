//! Computes the value of each row of a tally from its counters.

use std::borrow::Cow;

use super::{Counters, sort_key::push_fraction};
use crate::{
    Definition,
    catch_up::Cut,
    definition::{BallotField, Measure, Order, Tally},
    ledger::{
        KEY_SEPARATOR, MISSING_PREFIX, Moment, NON_POSITIVE_PREFIX, combine_amounts,
        list_value_counters,
    },
    text_map::TextMap,
};

/// Smallest number of values from which an average drops the highest and the lowest.
const MIN_VALUES_TO_DROP: i64 = 3;

/// Exact value of a row, in units of its field.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fraction {
    pub(super) numerator: i64,
    /// Positive; 1 unless the value is an average.
    pub(super) denominator: i64,
    /// In an average or a sum with `min_ballots`, the number of values, including dropped ones.
    pub(super) count: i64,
    /// True if a missing result makes the value better than it should be.
    pub(super) is_incomplete: bool,
}

impl Fraction {
    const ZERO: Self = Self {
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

    /// Appends a text that sorts before those of worse values.
    pub(super) fn push_sort_key(self, key: &mut String, order: Order) {
        let sign = if order.is_descending() { -1 } else { 1 };
        push_fraction(
            key,
            sign * i128::from(self.numerator),
            self.denominator.into(),
        );
    }

    /// Returns the value with further decimals. A half is rounded away from zero.
    pub(super) fn round(self, decimals: u8) -> i64 {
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

/// What one tally has for a row.
#[derive(Clone, Copy)]
pub(super) struct Cell<'k> {
    /// One of the spellings under which it was counted.
    pub(super) key: &'k str,
    /// `None` if none of its ballots has a value.
    pub(super) value: Option<Fraction>,
    /// When it has reached that value, if that breaks ties.
    pub(super) reached: Option<Moment>,
}

/// The counters with one name.
struct NamedCounters<'c> {
    name: String,
    amounts: &'c TextMap<i64>,
}

impl NamedCounters<'_> {
    /// Combines the amounts of the keys of one row. Also returns the first key that has one.
    fn combine<'k>(&self, keys: &[&'k str]) -> Option<(&'k str, i64)> {
        keys.iter()
            .filter_map(|key| Some((*key, *self.amounts.get(key)?)))
            .reduce(|(first, sum), (_, amount)| (first, combine_amounts(&self.name, sum, amount)))
    }
}

/// The counters of one tally.
pub(super) struct Column<'c> {
    pub(super) tally: &'c Tally,
    own: NamedCounters<'c>,
    /// Those of [`list_value_counters`], with their signs.
    further: Vec<(i64, NamedCounters<'c>)>,
    missing: NamedCounters<'c>,
    non_positive: NamedCounters<'c>,
    moments: &'c TextMap<Moment>,
    is_shortest_time: bool,
    /// Amount of the keys beyond the tally's limit.
    pub(super) others: Option<i64>,
    /// Value of any other key: 0 in a count, unless its ballots may be among the others.
    pub(super) default: Option<Fraction>,
}

impl<'c> Column<'c> {
    pub(super) fn new(definition: &Definition, tally: &'c Tally, counters: &'c Counters) -> Self {
        let select = |name: String| NamedCounters {
            amounts: counters.select(&name),
            name,
        };
        let further = list_value_counters(tally).into_iter();
        let others = Cut::new(tally, counters).find_others();

        Self {
            tally,
            own: select(tally.name.clone()),
            further: further.map(|one| (one.sign, select(one.name))).collect(),
            missing: select(format!("{MISSING_PREFIX}{}", tally.name)),
            non_positive: select(format!("{NON_POSITIVE_PREFIX}{}", tally.name)),
            moments: counters.select_moments(&tally.name),
            is_shortest_time: tally.ranks_shortest_time(&definition.fields),
            others,
            default: (tally.measure == Measure::Count && others.is_none())
                .then_some(Fraction::ZERO),
        }
    }

    /// Reads the row that has these keys. `None` if no ballot has any of them.
    pub(super) fn read_cell<'k>(&self, keys: &[&'k str]) -> Option<Cell<'k>> {
        let missing = self.missing.combine(keys);
        let further = self.further.iter();
        let further = further.map(|(sign, all)| Some(sign * all.combine(keys)?.1));

        // A value is missing while the search for the next best one has no result.
        let (Some((key, own)), Some(further)) = (self.own.combine(keys), further.collect()) else {
            return missing.map(|(key, _)| Cell {
                key,
                value: None,
                reached: None,
            });
        };

        let counters = RowCounters {
            own,
            further,
            missing: missing.map_or(0, |(_, amount)| amount),
            non_positive: self
                .non_positive
                .combine(keys)
                .map_or(0, |(_, amount)| amount),
        };
        let value = Fraction::compute(self.tally, &counters, self.is_shortest_time);
        let moments = keys.iter().filter_map(|key| self.moments.get(key).copied());
        Some(Cell {
            key,
            value,
            reached: moments.reduce(Moment::combine),
        })
    }

    /// Returns the keys whose counters differ in another state of this tally, some of them repeatedly.
    pub(super) fn list_changed_keys(&self, other: &Self) -> impl Iterator<Item = &'c str> {
        let pairs = self.list_amounts().zip(other.list_amounts());
        let moments = self
            .moments
            .list_changes(other.moments)
            .map(|(key, ..)| key);
        pairs
            .flat_map(|(old, new)| old.list_changes(new).map(|(key, ..)| key))
            .chain(moments)
    }

    fn list_amounts(&self) -> impl Iterator<Item = &'c TextMap<i64>> {
        let further = self.further.iter().map(|(_, counters)| counters);
        let all = further.chain([&self.own, &self.missing, &self.non_positive]);
        all.map(|counters| counters.amounts)
    }
}

impl Definition {
    /// Returns the text that all spellings and earlier names of a shown key share.
    pub(super) fn identify_row(&self, tally: &Tally, key: &[String]) -> String {
        identify_key(
            &key.join(&KEY_SEPARATOR.to_string()),
            &self.list_key_fields(tally),
        )
        .into_owned()
    }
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
