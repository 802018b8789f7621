//! Sorts the rows of a tally and gives them their places.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, HashMap},
    iter,
    sync::OnceLock,
};

use super::rows::{Fraction, Keyed, TallyValues, ValueFormat, identify_key};
use crate::{
    Definition,
    definition::{BallotField, Order, Tally},
    ledger::KEY_SEPARATOR,
    spelling::normalized,
};

/// Parts of a ranking, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RowGroup {
    /// Rows with a value.
    Ranked,
    /// Rows with fewer values than `min_ballots`, and rows that a missing result would improve.
    TooFew,
    /// The row of the ballots that lack all fields of the key. It cannot win.
    WithoutKey,
    /// Listed values without a value, by their position in the list.
    OnlyListed(usize),
    /// Other rows without a value.
    WithoutValue,
}

/// One row of a [`SortedTally`].
#[derive(Debug)]
pub(super) struct SortedRow {
    /// One of the spellings under which it was counted.
    pub(super) key: Box<str>,
    pub(super) group: RowGroup,
    pub(super) place: Option<u64>,
    pub(super) value: Option<Fraction>,
    /// Values in the tallies that break ties.
    pub(super) then: Box<[Option<Fraction>]>,
}

/// All rows of a tally, best first.
#[derive(Debug)]
pub(super) struct SortedTally {
    pub(super) rows: Vec<SortedRow>,
    pub(super) others: Option<i64>,
    /// Formats of the tally's own values, and then of those that break ties.
    pub(super) formats: Vec<ValueFormat>,
    /// Positions of the rows by id. Built when the first key is looked up.
    positions: OnceLock<HashMap<Box<str>, usize>>,
}

impl SortedTally {
    pub(super) fn new(
        definition: &Definition,
        tally: &Tally,
        counters: &BTreeMap<String, i64>,
    ) -> Self {
        let fields = definition.list_key_fields(tally);
        let tallies: Vec<&Tally> = iter::once(tally)
            .chain(definition.list_tie_breakers(tally))
            .collect();
        let columns: Vec<_> = tallies
            .iter()
            .map(|one| TallyValues::read(definition, one, &fields, counters))
            .collect();
        let mut rows = list_rows(definition, tally, &fields, &columns);
        let count_stages = |row: &SortedRow| row.value?.count_stages(tally);
        let compare = |one: &SortedRow, other: &SortedRow| {
            let then = tallies[1..].iter().zip(one.then.iter().zip(&other.then));
            let mut orders =
                then.map(|(tally, (one, other))| compare_values(*one, *other, tally.order));
            let own = one
                .group
                .cmp(&other.group)
                .then_with(|| count_stages(other).cmp(&count_stages(one)))
                .then_with(|| compare_values(one.value, other.value, tally.order));
            own.then_with(|| {
                orders
                    .find(|order| order.is_ne())
                    .unwrap_or(Ordering::Equal)
            })
        };
        // The sort is stable, so equal rows stay ordered by id.
        rows.sort_by(compare);
        let ranked = rows.partition_point(|row| row.group == RowGroup::Ranked);
        for position in 0..rows.len() {
            rows[position].place = match rows[position].group {
                RowGroup::Ranked
                    if position > 0 && compare(&rows[position - 1], &rows[position]).is_eq() =>
                {
                    rows[position - 1].place
                }
                RowGroup::Ranked => Some(position as u64 + 1),
                RowGroup::OnlyListed(_) => rows[position].value.map(|_| ranked as u64 + 1),
                RowGroup::TooFew | RowGroup::WithoutKey | RowGroup::WithoutValue => None,
            };
        }
        let choose_format = |(tally, column): (&&Tally, &TallyValues<'_>)| {
            ValueFormat::choose(
                definition,
                tally,
                column.rows.iter().filter_map(|row| row.value),
            )
        };
        let formats = tallies.iter().zip(&columns).map(choose_format).collect();
        Self {
            rows,
            others: columns[0].others,
            formats,
            positions: OnceLock::new(),
        }
    }

    /// Returns the position of the row with this key, in any spelling and under any earlier name.
    pub(super) fn find_position(&self, key: &str, fields: &[&BallotField]) -> Option<usize> {
        let index = || {
            self.rows
                .iter()
                .map(|row| identify_key(&row.key, fields).into())
                .zip(0..)
                .collect()
        };
        self.positions
            .get_or_init(index)
            .get(&*identify_key(&normalized(key), fields))
            .copied()
    }
}

/// Orders two values, the better one first. Any value is better than none.
fn compare_values(one: Option<Fraction>, other: Option<Fraction>, order: Order) -> Ordering {
    match (one, other, order) {
        (Some(one), Some(other), Order::Descending) => other.compare(one),
        (Some(one), Some(other), Order::Ascending) => one.compare(other),
        _ => other.is_some().cmp(&one.is_some()),
    }
}

/// Returns one row for each key of any column and for each listed value, ordered by id.
fn list_rows(
    definition: &Definition,
    tally: &Tally,
    fields: &[&BallotField],
    columns: &[TallyValues<'_>],
) -> Vec<SortedRow> {
    // Beyond the limit of keys, a choice may have ballots but no row.
    let choices = if columns[0].others.is_none() {
        definition.list_choices(tally)
    } else {
        vec![]
    };
    let choices: Vec<_> = choices.into_iter().map(normalized).collect();
    let listed = choices.iter().enumerate().map(|(at, key)| Keyed {
        id: (&**key).into(),
        key,
        value: Some(at),
    });
    let counted = columns.iter().flat_map(|column| &column.rows);
    let counted = counted.map(|row| Keyed {
        id: (&*row.id).into(),
        key: row.key,
        value: None,
    });
    let mut keys: Vec<Keyed<'_, Option<usize>>> = listed.chain(counted).collect();
    keys.sort_by(|one, other| one.id.cmp(&other.id));
    keys.dedup_by(|next, kept| next.id == kept.id);
    // Otherwise a count of 0 need not be the last place.
    let is_zero_last = tally.then.is_empty() && tally.order.is_descending();
    let to_row = |Keyed {
                      id,
                      key,
                      value: listed,
                  }: Keyed<'_, Option<usize>>| {
        let value = columns[0].find_value(&id);
        let is_blank =
            !fields.is_empty() && key.chars().all(|character| character == KEY_SEPARATOR);
        let is_zero = columns[0]
            .default
            .zip(value)
            .is_some_and(|(zero, value)| value.compare(zero).is_eq());
        let group = match (value, listed) {
            (None, _) if is_blank => return None,
            (Some(_), _) if is_blank => RowGroup::WithoutKey,
            (Some(_), Some(position)) if is_zero && is_zero_last => RowGroup::OnlyListed(position),
            (Some(value), _) if value.has_too_few(tally) => RowGroup::TooFew,
            (Some(_), _) => RowGroup::Ranked,
            (None, Some(position)) if tally.then.is_empty() => RowGroup::OnlyListed(position),
            (None, _) => RowGroup::WithoutValue,
        };
        let then = columns[1..]
            .iter()
            .map(|column| column.find_value(&id).filter(|value| !value.is_incomplete))
            .collect();
        Some(SortedRow {
            key: key.into(),
            group,
            place: None,
            value,
            then,
        })
    };
    keys.into_iter().filter_map(to_row).collect()
}
