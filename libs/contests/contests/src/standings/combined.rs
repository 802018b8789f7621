//! Combines the rankings of several tallies into one. Totals are exact fractions until they are shown.

use std::{cmp::Ordering, collections::HashMap};

use num_rational::BigRational;
use num_traits::{ToPrimitive as _, Zero as _};

use super::{
    Counters, RankingRow, RowValue,
    source::{PartRow, TallySource},
};
use crate::{
    ContestRevision, Definition,
    decimal::{self, MAX_DECIMALS},
    definition::{BallotField, Combination, Measure, Part, PartYield, Tally, WEIGHT_DECIMALS},
    duration,
};

#[cfg(test)]
mod tests;

/// Decimals with which people see fractions, if that is precise enough.
const SHOWN_DECIMALS: u8 = 2;

/// All rows of a combined tally.
#[derive(Debug)]
pub(super) struct CombinedTally {
    /// States of the parts that it describes.
    inputs: Vec<(ContestRevision, Counters)>,
    /// Best first.
    rows: Vec<CombinedRow>,
    /// What the parts yield, each value once.
    amounts: Vec<BigRational>,
    decimals: u8,
    pub(super) is_duration: bool,
}

#[derive(Debug)]
struct CombinedRow {
    /// Text that all spellings and earlier names of its key share.
    id: String,
    key: Vec<String>,
    /// One per part.
    cells: Vec<Option<Cell>>,
    total: Option<Total>,
    place: Option<u64>,
}

/// What a row has in one part.
#[derive(Debug, Clone, Copy)]
struct Cell {
    /// Position in [`CombinedTally::amounts`].
    amount: usize,
    place: u64,
}

/// Sum of what a row gets. Comparing the rounded number first saves time, and keeps the order.
#[derive(Debug, PartialEq, PartialOrd)]
struct Total {
    rounded: f64,
    exact: BigRational,
}

fn divide(numerator: i64, denominator: i64) -> BigRational {
    BigRational::new(numerator.into(), denominator.into())
}

impl CombinedTally {
    /// Takes one source per part.
    pub(super) fn new(
        definition: &Definition,
        tally: &Tally,
        combination: &Combination,
        sources: &[TallySource<'_>],
    ) -> Self {
        let mut combined = Self {
            inputs: sources
                .iter()
                .map(|source| (source.definition.revision(), source.counters.clone()))
                .collect(),
            rows: vec![],
            amounts: vec![],
            decimals: 0,
            is_duration: false,
        };

        let mut positions = HashMap::new();
        for choice in definition.list_choices(tally) {
            combined.find_row(&mut positions, definition, tally, vec![choice.to_owned()]);
        }
        for (column, (part, source)) in combination.parts.iter().zip(sources).enumerate() {
            combined.add_part(&mut positions, (definition, tally), column, part, source);
        }

        combined.add_up(tally);
        combined.sort(tally, combination);
        combined.choose_decimals();
        combined
    }

    /// Returns true if the parts are still as they were.
    pub(super) fn describes(&self, sources: &[TallySource<'_>]) -> bool {
        let mut pairs = self.inputs.iter().zip(sources);
        pairs.all(|((revision, counters), source)| {
            *revision == source.definition.revision() && counters == source.counters
        })
    }

    /// Returns the position of the row with a key, and adds that row if it is new.
    fn find_row(
        &mut self,
        positions: &mut HashMap<String, usize>,
        definition: &Definition,
        tally: &Tally,
        key: Vec<String>,
    ) -> usize {
        let id = definition.identify_row(tally, &key);
        *positions.entry(id).or_insert_with_key(|id| {
            self.rows.push(CombinedRow {
                id: id.clone(),
                key,
                cells: vec![None; tally.parts().len()],
                total: None,
                place: None,
            });
            self.rows.len() - 1
        })
    }

    fn add_part(
        &mut self,
        positions: &mut HashMap<String, usize>,
        (definition, tally): (&Definition, &Tally),
        column: usize,
        part: &Part,
        source: &TallySource<'_>,
    ) {
        let rules = source.tally();
        let fields = Vec::from_iter(
            definition
                .list_key_fields(tally)
                .into_iter()
                .zip(source.definition.list_key_fields(rules)),
        );
        let mut rows = source.list_part_rows();
        rows.retain_mut(|row| translate_key(&mut row.key, &fields));
        close_gaps(&mut rows);

        let decimals = rules
            .measure
            .field()
            .map_or(0, |field| source.definition.fields[field].decimals);
        if part.yields == PartYield::Value {
            self.decimals = self.decimals.max(decimals);
            self.is_duration = rules.measures_time(&source.definition.fields);
        }
        let factor = find_factor(part, decimals, &rows);
        let can_add_rows = matches!(rules.measure, Measure::Count | Measure::Sum(_))
            && !matches!(part.yields, PartYield::Points(_));

        // Rows are sorted, so those that get the same follow each other.
        let mut last = None;
        for row in rows {
            let position = self.find_row(positions, definition, tally, row.key);
            let Some((place, value)) = row.result else {
                continue;
            };
            let earned = match &part.yields {
                PartYield::Points(points) => {
                    (points.get(place as usize - 1).copied().unwrap_or(0), 1)
                }
                PartYield::Value | PartYield::Share => value,
            };
            if last.replace(earned) != Some(earned) {
                self.amounts.push(&factor * divide(earned.0, earned.1));
            }

            let mut amount = self.amounts.len() - 1;
            match &mut self.rows[position].cells[column] {
                cell @ None => *cell = Some(Cell { amount, place }),
                // This contest takes two rows of the other one for the same.
                Some(cell) if can_add_rows => {
                    self.amounts
                        .push(&self.amounts[amount] + &self.amounts[cell.amount]);
                    amount += 1;
                    cell.amount = amount;
                    last = None;
                }
                Some(_) => {}
            }
        }
    }

    /// Where the lowest total wins, a row needs all parts, because a missing one would improve it.
    fn add_up(&mut self, tally: &Tally) {
        for row in &mut self.rows {
            if !tally.order.is_descending() && row.cells.iter().any(Option::is_none) {
                continue;
            }
            let amounts = row
                .cells
                .iter()
                .flatten()
                .map(|cell| &self.amounts[cell.amount]);
            let exact = amounts.cloned().reduce(|sum, amount| sum + amount);
            row.total = exact.map(|exact| Total {
                rounded: exact.to_f64().unwrap_or_default(),
                exact,
            });
        }
    }

    fn sort(&mut self, tally: &Tally, combination: &Combination) {
        let compare = |one: &CombinedRow, other: &CombinedRow| {
            let (Some(own), Some(others)) = (&one.total, &other.total) else {
                return one.total.is_none().cmp(&other.total.is_none());
            };
            let order = own.partial_cmp(others).unwrap_or(Ordering::Equal);
            let order = if tally.order.is_descending() {
                order.reverse()
            } else {
                order
            };

            let [own, others] = [one, other].map(|row| {
                combination
                    .then
                    .iter()
                    .map(|part| row.cells[*part].map_or(u64::MAX, |cell| cell.place))
            });
            order.then_with(|| own.cmp(others))
        };
        self.rows
            .sort_unstable_by(|one, other| compare(one, other).then_with(|| one.id.cmp(&other.id)));

        for position in 0..self.count_placed() {
            let before = position.checked_sub(1).map(|before| &self.rows[before]);
            let shared = before.filter(|before| compare(before, &self.rows[position]).is_eq());
            self.rows[position].place =
                shared.map_or(Some(position as u64 + 1), |before| before.place);
        }
    }

    /// Shows whole numbers as such, and others with as many decimals as tell different totals apart.
    fn choose_decimals(&mut self) {
        let scale = divide(decimal::scale(self.decimals), 1);
        if self
            .amounts
            .iter()
            .all(|amount| (amount * &scale).is_integer())
        {
            return;
        }

        let mut totals = Vec::from_iter(
            self.rows
                .iter()
                .filter_map(|row| Some(row.total.as_ref()?.rounded)),
        );
        totals.dedup();
        let tells_apart = |decimals: &u8| {
            let scale = decimal::scale(*decimals) as f64;
            totals
                .windows(2)
                .all(|pair| (pair[0] * scale).round() != (pair[1] * scale).round())
        };
        self.decimals = (self.decimals.max(SHOWN_DECIMALS)..MAX_DECIMALS)
            .find(tells_apart)
            .unwrap_or(MAX_DECIMALS);
    }

    pub(super) fn count_rows(&self) -> usize {
        self.rows.len()
    }

    pub(super) fn count_placed(&self) -> usize {
        self.rows.partition_point(|row| row.total.is_some())
    }

    /// Returns the position of the row with this id.
    pub(super) fn find_position(&self, id: &str) -> Option<usize> {
        self.rows.iter().position(|row| row.id == id)
    }

    /// Returns the rows, after skipping some.
    pub(super) fn list_rows(&self, offset: usize) -> impl Iterator<Item = RankingRow> {
        self.rows.iter().skip(offset).map(|row| RankingRow {
            key: row.key.clone(),
            place: row.place,
            value: row.total.as_ref().map(|total| self.show(&total.exact)),
            columns: row
                .cells
                .iter()
                .map(|cell| cell.map(|cell| self.show(&self.amounts[cell.amount])))
                .collect(),
            is_only_listed: false,
        })
    }

    fn show(&self, value: &BigRational) -> RowValue {
        let units = (value * divide(decimal::scale(self.decimals), 1)).round();
        let units = units.to_integer().to_i64().unwrap_or(i64::MAX);
        RowValue {
            decimals: self.decimals,
            text: self
                .is_duration
                .then(|| duration::format(units, self.decimals)),
            ..RowValue::whole(units)
        }
    }
}

/// Moves rows up to the places of those that were left out.
fn close_gaps(rows: &mut [PartRow]) {
    let (mut old_place, mut new_place) = (0, 0);
    for ((place, _), position) in rows
        .iter_mut()
        .filter_map(|row| row.result.as_mut())
        .zip(1..)
    {
        if *place != old_place {
            (old_place, new_place) = (*place, position);
        }
        *place = new_place;
    }
}

/// Returns what a row gets for each unit of its value, or for each point.
fn find_factor(part: &Part, decimals: u8, rows: &[PartRow]) -> BigRational {
    let weight = divide(part.weight, decimal::scale(WEIGHT_DECIMALS));
    match part.yields {
        PartYield::Points(_) => weight,
        PartYield::Value => weight / divide(decimal::scale(decimals), 1),
        PartYield::Share => {
            let mut by_denominator = HashMap::<i64, i128>::new();
            for (_, (numerator, denominator)) in rows.iter().filter_map(|row| row.result) {
                *by_denominator.entry(denominator).or_default() += i128::from(numerator);
            }
            let sums = by_denominator.into_iter();
            let total: BigRational = sums
                .map(|(denominator, sum)| BigRational::new(sum.into(), denominator.into()))
                .sum();
            if total.is_zero() {
                total
            } else {
                weight / total
            }
        }
    }
}

/// Gives a key of a part the names of the combined tally. `fields` has the fields of both, those of the part second.
/// Returns false if the combined tally leaves the row out.
fn translate_key(key: &mut [String], fields: &[(&BallotField, &BallotField)]) -> bool {
    if !key.is_empty() && key.iter().all(String::is_empty) {
        return false;
    }

    for (text, (own, other)) in key.iter_mut().zip(fields) {
        // Either contest may have renamed a choice.
        let earlier = other
            .renamed
            .iter()
            .filter(|(_, new)| new == text)
            .map(|(old, _)| old.as_str());
        let mut names = std::iter::once(text.as_str()).chain(earlier);
        if names.clone().any(|name| own.is_removed(name)) {
            return false;
        }

        let known = names.find_map(|name| {
            own.find_current_name(name)
                .or_else(|| own.guess_choice(name))
        });
        if let Some(known) = known.map(str::to_owned) {
            *text = known;
        } else if let Some(units) = own
            .parse_units(text)
            .filter(|_| own.decimals > 0 || own.is_duration)
        {
            *text = own.format_units(units);
        }
    }
    true
}
