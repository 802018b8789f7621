//! Computes the value of each row of a tally from its counters.

use std::{borrow::Cow, cmp::Ordering, collections::BTreeMap};

use crate::{
    definition::{BallotField, Measure, Order, Tally},
    ledger::{KEY_SEPARATOR, OTHERS_KEY, combine_amounts, list_value_counters},
    spelling::normalized,
};

/// Decimals that an average has in addition to those of its field.
pub(super) const AVERAGE_DECIMALS: u8 = 2;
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
    numerator: i128,
    /// Positive; 1 unless the value is an average.
    denominator: i128,
}

impl Fraction {
    pub(super) fn compare(self, other: Self) -> Ordering {
        (self.numerator * other.denominator).cmp(&(other.numerator * self.denominator))
    }

    /// Returns the value with further decimals. A half is rounded away from zero.
    pub(super) fn round(self, decimals: u8) -> i64 {
        let doubled = 2 * self.numerator * 10_i128.pow(decimals.into()) / self.denominator;
        i64::try_from((doubled + doubled.signum()) / 2).unwrap_or(i64::MAX)
    }
}

/// A key of a tally with its value.
pub(super) struct KeyValue<'c> {
    pub(super) key: Cow<'c, str>,
    pub(super) value: Fraction,
    /// Amount of the tally's own counter: in an average, the number of values.
    pub(super) amount: i64,
}

/// Returns the fewest decimals with which sorted averages of different ranks look different.
pub(super) fn choose_shown_decimals(sorted: &[KeyValue<'_>], own_decimals: u8) -> u8 {
    let most = own_decimals + MAX_ADDED_DECIMALS;
    let separates = |shown: &u8| {
        let round = |row: &KeyValue<'_>| row.value.round(shown - own_decimals);
        sorted.windows(2).all(|pair| pair[0].value.compare(pair[1].value).is_eq() || round(&pair[0]) != round(&pair[1]))
    };
    let candidates = SHOWN_DECIMALS.max(own_decimals)..most;
    candidates.filter(|shown| *shown != AMBIGUOUS_DECIMALS).find(separates).unwrap_or(most)
}

/// Returns the keys of a tally in order, without removed choices, and the amount of the tally's other keys.
pub(super) fn list_rows<'c>(
    tally: &Tally,
    fields: &[&BallotField],
    counters: &'c BTreeMap<String, i64>,
) -> (Vec<KeyValue<'c>>, Option<i64>) {
    let mut main = read_counters(&tally.name, fields, counters);
    let others = main.iter().position(|(key, _)| key == OTHERS_KEY).map(|position| main.remove(position).1);
    if let ([field], Measure::Count, Order::Ascending) = (fields, tally.measure, tally.order) {
        // A choice without ballots has the fewest.
        let listed = field.field_type.values().iter().map(|value| (Cow::Owned(normalized(value).into_owned()), 0));
        main = listed.chain(main).collect::<BTreeMap<_, _>>().into_iter().collect();
    }
    main.retain(|(key, _)| !key.split(KEY_SEPARATOR).zip(fields).any(|(part, field)| field.is_removed(part)));
    let further: Vec<(i64, BTreeMap<_, _>)> = list_value_counters(tally)
        .iter()
        .map(|counter| (counter.sign, read_counters(&counter.name, fields, counters).into_iter().collect()))
        .collect();
    let rows = main.into_iter().filter_map(|(key, amount)| {
        // A large entry reaches the counters in parts, so a value may be missing for a moment.
        let values: Vec<i64> = further.iter().map(|(sign, all)| Some(sign * all.get(&key)?)).collect::<Option<_>>()?;
        let (numerator, denominator) = match (tally.measure, values.as_slice()) {
            (Measure::Average(_), [sum, highest, lowest]) if amount >= MIN_VALUES_TO_DROP => {
                (sum - highest - lowest, amount - 2)
            }
            (Measure::Average(_), [sum, ..]) => (*sum, amount.max(1)),
            (_, [best]) => (*best, 1),
            _ => (amount, 1),
        };
        Some(KeyValue { key, value: Fraction { numerator: numerator.into(), denominator: denominator.into() }, amount })
    });
    (rows.collect(), others)
}

/// Returns the counters of one name by key, in order. Those of a renamed choice are combined under its current name.
fn read_counters<'c>(
    name: &str,
    fields: &[&BallotField],
    counters: &'c BTreeMap<String, i64>,
) -> Vec<(Cow<'c, str>, i64)> {
    let prefix = format!("{name}{KEY_SEPARATOR}");
    let own = counters.range(prefix.clone()..);
    let own = own.map_while(|(counter, amount)| Some((counter.strip_prefix(&prefix)?, *amount)));
    if fields.iter().all(|field| field.renamed.is_empty()) {
        return own.map(|(key, amount)| (key.into(), amount)).collect();
    }
    let mut combined = BTreeMap::<Cow<'c, str>, i64>::new();
    for (key, amount) in own {
        let parts = key.split(KEY_SEPARATOR).zip(fields);
        let parts: Vec<_> = parts.map(|(part, field)| normalized(field.find_choice(part).unwrap_or(part))).collect();
        let key = parts.join(&*KEY_SEPARATOR.to_string());
        combined.entry(key.into()).and_modify(|sum| *sum = combine_amounts(name, *sum, amount)).or_insert(amount);
    }
    combined.into_iter().collect()
}
