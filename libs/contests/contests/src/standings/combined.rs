//! Combines the rankings of several tallies into one.
//!
//! A change of one row changes all shares, so all totals are estimated and sorted again, in floating point. Exact fractions
//! order the rows whose estimates are too close to tell, once somebody reads them.

use num_rational::BigRational;
use num_traits::ToPrimitive as _;

use self::part::{FollowedPart, PartSource};
use super::{Counters, RankingRow, RowValue, part_tally::PartTally};
use crate::{
    ContestRevision, Definition,
    decimal::{self, MAX_DECIMALS},
    definition::{Combination, PartYield, Tally},
    duration,
    text_map::TextMap,
};

mod part;
#[cfg(test)]
mod tests;

/// Decimals with which people see fractions, if that is precise enough.
const SHOWN_DECIMALS: u8 = 2;
/// Largest error of the difference of two estimates, relative to their amounts. Each has up to twelve roundings.
const MAX_ERROR: f64 = 16.0 * f64::EPSILON;
/// Number of slots that are kept besides twice the number of rows. Beyond it, the parts are read again.
const SPARE_SLOTS: usize = 1_000;

/// A combined tally with the sources of its parts.
pub(super) struct CombinedSource<'a> {
    definition: &'a Definition,
    tally: &'a Tally,
    /// Positions of the parts that break ties.
    then: &'a [usize],
    parts: Vec<PartSource<'a>>,
}

/// All rows of a combined tally.
#[derive(Debug, Default)]
pub(super) struct CombinedTally {
    /// States of the parts that it describes.
    inputs: Vec<(ContestRevision, Counters)>,
    /// The number of each row, by the text that all spellings and earlier names of its key share.
    slots: TextMap<usize>,
    /// For each slot, its position in the order of the ids, which equal rows have.
    by_id: Vec<usize>,
    /// The listed values, which have the first slots.
    choices: Vec<String>,
    parts: Vec<FollowedPart>,
    /// Best first.
    estimates: Vec<Estimate>,
    /// Estimates that differ by more have the order of their totals.
    margin: f64,
    decimals: u8,
    pub(super) is_duration: bool,
}

#[derive(Debug, Clone, Copy)]
struct Estimate {
    /// The total, with the sign that makes the lowest one win. Infinite if the row has none.
    cost: f64,
    slot: usize,
}

fn divide(numerator: i64, denominator: i64) -> BigRational {
    BigRational::new(numerator.into(), denominator.into())
}

impl<'a> CombinedSource<'a> {
    /// Takes one source per part.
    pub(super) fn new(
        definition: &'a Definition,
        tally: &'a Tally,
        combination: &'a Combination,
        sources: &'a [PartTally<'a>],
    ) -> Self {
        let parts = combination.parts.iter().zip(sources);
        let parts = parts.map(|(part, source)| PartSource::new((definition, tally), part, source));
        Self {
            definition,
            tally,
            then: &combination.then,
            parts: parts.collect(),
        }
    }
}

impl CombinedTally {
    /// Moves to the present state of the parts. The combined tally's own definition must be the same in all calls.
    pub(super) fn update(&mut self, source: &CombinedSource<'_>) {
        let parts = source.parts.iter().map(|part| part.source);
        let inputs =
            Vec::from_iter(parts.map(|part| (part.definition.revision(), part.counters.clone())));
        if inputs == self.inputs {
            return;
        }

        let [old, new] =
            [&self.inputs, &inputs].map(|inputs| inputs.iter().map(|(revision, _)| revision));
        if old.ne(new)
            || source.parts.iter().any(PartSource::depends_on_spelling)
            || self.slots.len() > 2 * self.estimates.len() + SPARE_SLOTS
        {
            *self = Self::default();
        }
        self.inputs = inputs;

        self.follow_parts(source);
        self.estimate_totals(source.tally);
        self.choose_format(source);
    }

    fn follow_parts(&mut self, source: &CombinedSource<'_>) {
        let &CombinedSource {
            definition, tally, ..
        } = source;
        let mut find_slot = |key: &[String]| {
            let id = definition.identify_row(tally, key);
            let slot = self.slots.get(&id).copied().unwrap_or(self.slots.len());
            self.slots.insert(&id, slot);
            slot
        };

        self.choices = Vec::from_iter(
            definition
                .list_choices(tally)
                .into_iter()
                .map(str::to_owned),
        );
        for choice in self.choices.chunks(1) {
            find_slot(choice);
        }

        self.parts
            .resize_with(source.parts.len(), FollowedPart::default);
        for (followed, part) in self.parts.iter_mut().zip(&source.parts) {
            followed.follow(part, &mut find_slot);
        }
        for (followed, part) in self.parts.iter_mut().zip(&source.parts) {
            followed.fill_cells(part, self.slots.len());
        }

        if self.by_id.len() < self.slots.len() {
            self.by_id.resize(self.slots.len(), 0);
            for (position, (_, slot)) in self.slots.iter_from(0).enumerate() {
                self.by_id[*slot] = position;
            }
        }
    }

    /// Where the lowest total wins, a row needs all parts, because a missing one would improve it.
    fn estimate_totals(&mut self, tally: &Tally) {
        let (sign, needed) = if tally.order.is_descending() {
            (-1.0, 1)
        } else {
            (1.0, self.parts.len())
        };
        self.estimates.clear();
        self.margin = 0.0;

        for slot in 0..self.slots.len() {
            let has_left = self
                .parts
                .iter()
                .all(|part| part.cells[slot].position.is_none());
            if has_left && slot >= self.choices.len() {
                continue;
            }

            let (mut total, mut size, mut amounts) = (0.0, 0.0, 0);
            for amount in self
                .parts
                .iter()
                .filter_map(|part| part.estimate_amount(slot))
            {
                total += amount;
                size += amount.abs();
                amounts += 1;
            }

            let cost = if amounts >= needed {
                sign * total
            } else {
                f64::INFINITY
            };
            self.estimates.push(Estimate { cost, slot });
            self.margin = self.margin.max(MAX_ERROR * size);
        }
        self.estimates
            .sort_unstable_by(|one, other| one.cost.total_cmp(&other.cost));
    }

    /// Shows whole numbers as such, and others with as many decimals as tell different totals apart.
    fn choose_format(&mut self, source: &CombinedSource<'_>) {
        self.decimals = 0;
        for part in source
            .parts
            .iter()
            .filter(|part| part.part.yields == PartYield::Value)
        {
            self.decimals = self.decimals.max(part.count_decimals());
            self.is_duration = part
                .source
                .tally
                .measures_time(&part.source.definition.fields);
        }
        if self
            .parts
            .iter()
            .all(|part| part.fits_decimals(self.decimals))
        {
            return;
        }

        let placed = &self.estimates[..self.count_placed()];
        self.decimals = (self.decimals.max(SHOWN_DECIMALS)..MAX_DECIMALS)
            .find(|decimals| {
                let round = |row: &Estimate| (row.cost * decimal::scale(*decimals) as f64).round();
                let mut pairs = placed.array_windows();
                pairs.all(|[one, next]| self.are_close(one, next) || round(one) != round(next))
            })
            .unwrap_or(MAX_DECIMALS);
    }

    fn are_close(&self, one: &Estimate, next: &Estimate) -> bool {
        next.cost <= one.cost + self.margin
    }

    pub(super) fn count_rows(&self) -> usize {
        self.estimates.len()
    }

    pub(super) fn count_placed(&self) -> usize {
        self.estimates.partition_point(|row| row.cost.is_finite())
    }

    /// Returns the position of the row with this id.
    pub(super) fn find_position(&self, source: &CombinedSource<'_>, id: &str) -> Option<usize> {
        let slot = *self.slots.get(id)?;
        let estimated = self.estimates.iter().position(|row| row.slot == slot)?;

        let start = self.find_first_close(estimated);
        Some(
            start
                + self
                    .list_places(source, start)
                    .position(|(other, _)| other == slot)?,
        )
    }

    /// Returns some rows, after skipping others.
    pub(super) fn list_rows(
        &self,
        source: &CombinedSource<'_>,
        offset: usize,
        length: usize,
    ) -> Vec<RankingRow> {
        let start = self.find_first_close(offset);
        let places = Vec::from_iter(
            self.list_places(source, start)
                .skip(offset - start)
                .take(length),
        );

        let mut keys = Vec::from_iter(places.iter().map(|&(slot, _)| {
            let choice = self.choices.get(slot);
            (slot, choice.map(|choice| vec![choice.clone()]))
        }));
        for (followed, part) in self.parts.iter().zip(&source.parts) {
            followed.add_keys(part, &mut keys);
        }

        let rows = places
            .into_iter()
            .zip(keys)
            .map(|((slot, place), (_, key))| {
                let amounts = self.parts.iter().map(|part| part.compute_amount(slot));
                RankingRow {
                    key: key.unwrap_or_default(),
                    place,
                    value: place.map(|_| self.show(&self.compute_total(slot))),
                    columns: amounts.map(|amount| Some(self.show(&amount?))).collect(),
                    is_only_listed: false,
                }
            });
        rows.collect()
    }

    /// Returns the position at which the close estimates around another position begin.
    fn find_first_close(&self, position: usize) -> usize {
        let Some(estimates) = self.estimates.get(..=position) else {
            return self.estimates.len();
        };
        let mut pairs = estimates.array_windows();
        pairs
            .rposition(|[one, next]| !self.are_close(one, next))
            .map_or(0, |before| before + 1)
    }

    /// Returns the slots with their places, from the beginning of some close estimates on.
    fn list_places(
        &self,
        source: &CombinedSource<'_>,
        start: usize,
    ) -> impl Iterator<Item = (usize, Option<u64>)> {
        let mut better = start;
        let groups = self.estimates[start..].chunk_by(|one, next| self.are_close(one, next));
        groups.flat_map(move |close| {
            let places = self.sort_exactly(source, close.to_vec(), better);
            better += close.len();
            places
        })
    }

    /// Returns the slots of close estimates with their places, which follow those of some better rows.
    fn sort_exactly(
        &self,
        source: &CombinedSource<'_>,
        mut rows: Vec<Estimate>,
        better: usize,
    ) -> Vec<(usize, Option<u64>)> {
        if rows[0].cost.is_infinite() {
            rows.sort_unstable_by_key(|row| self.by_id[row.slot]);
            return rows.iter().map(|row| (row.slot, None)).collect();
        }

        // Most of these rows have earned the same, so they need only one total.
        let earned = |slot: usize| self.parts.iter().map(move |part| part.cells[slot].earned);
        rows.sort_unstable_by(|one, other| earned(one.slot).cmp(earned(other.slot)));
        let alike = rows.chunk_by(|one, other| earned(one.slot).eq(earned(other.slot)));
        let mut totals = Vec::from_iter(alike.map(|rows| (self.compute_total(rows[0].slot), rows)));
        totals.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
        if source.tally.order.is_descending() {
            totals.reverse();
        }

        let then = |slot: usize| {
            source
                .then
                .iter()
                .map(move |part| self.parts[*part].cells[slot].place)
        };
        let mut places = Vec::new();
        for equal in totals.chunk_by(|(one, _), (other, _)| one == other) {
            let mut rows = Vec::from_iter(equal.iter().flat_map(|(_, rows)| *rows));
            rows.sort_unstable_by(|one, other| {
                then(one.slot)
                    .cmp(then(other.slot))
                    .then(self.by_id[one.slot].cmp(&self.by_id[other.slot]))
            });

            for tied in rows.chunk_by(|one, other| then(one.slot).eq(then(other.slot))) {
                let place = (better + places.len()) as u64 + 1;
                places.extend(tied.iter().map(|row| (row.slot, Some(place))));
            }
        }
        places
    }

    fn compute_total(&self, slot: usize) -> BigRational {
        self.parts
            .iter()
            .filter_map(|part| part.compute_amount(slot))
            .sum()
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
