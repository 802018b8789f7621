//! Follows the rows of one part of a combined tally, and says what each of them yields.

use std::collections::BTreeMap;

use num_rational::BigRational;
use num_traits::{ToPrimitive as _, Zero as _};

use super::divide;
use crate::{
    Definition, decimal,
    definition::{BallotField, Measure, Part, PartYield, Tally, WEIGHT_DECIMALS},
    standings::{
        part_tally::{PartTally, Ratio},
        sorted::{extract_id, extract_tie},
    },
    text_map::TextMap,
};

/// A part, and the fields whose keys it must give the names of the combined tally.
pub(super) struct PartSource<'a> {
    pub(super) part: &'a Part,
    pub(super) source: &'a PartTally<'a>,
    /// The fields of both keys, those of the part second.
    fields: Vec<(&'a BallotField, &'a BallotField)>,
}

impl<'a> PartSource<'a> {
    pub(super) fn new(
        (definition, tally): (&'a Definition, &'a Tally),
        part: &'a Part,
        source: &'a PartTally<'a>,
    ) -> Self {
        let others = source.definition.list_key_fields(source.tally);
        let fields = definition.list_key_fields(tally).into_iter().zip(others);
        Self {
            part,
            source,
            fields: fields.collect(),
        }
    }

    /// Returns true if a row of the part may become another combined row when most people spell it differently.
    pub(super) fn depends_on_spelling(&self) -> bool {
        let mut fields = self.fields.iter();
        fields.any(|(own, other)| other.merges_spellings() && !own.merges_spellings())
    }

    /// Returns the decimals of its values.
    pub(super) fn count_decimals(&self) -> u8 {
        let field = self.source.tally.measure.field();
        field.map_or(0, |field| self.source.definition.fields[field].decimals)
    }
}

/// The rows of a part. Each row of the combined tally has a number, its slot.
#[derive(Debug, Default)]
pub(super) struct FollowedPart {
    /// State that it describes.
    sort_keys: TextMap<()>,
    /// The slot and the value of each row that the combined tally keeps, by sort key.
    rows: TextMap<(usize, Option<Ratio>)>,
    /// By slot.
    pub(super) cells: Vec<Cell>,
    /// What a row gets for each unit of its value, or for each point.
    factor: BigRational,
    rounded_factor: f64,
}

/// What a combined row has in one part.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cell {
    /// Position among the rows of the part, if it is one of them.
    pub(super) position: Option<u32>,
    /// The highest number if it has no place.
    pub(super) place: u32,
    /// Its value or its points.
    pub(super) earned: Option<Ratio>,
}

impl Cell {
    const EMPTY: Self = Self {
        position: None,
        place: u32::MAX,
        earned: None,
    };
}

impl FollowedPart {
    /// Reads the rows that have changed. `find_slot` takes a key with the names of the combined tally.
    pub(super) fn follow(
        &mut self,
        part: &PartSource<'_>,
        mut find_slot: impl FnMut(&[String]) -> usize,
    ) {
        part.source.rows.read_rows(&mut |sort_keys, read_row| {
            for (sort_key, _, new) in self.sort_keys.list_changes(sort_keys) {
                if new.is_some()
                    && let Some(mut row) = read_row(extract_id(sort_key))
                    && translate_key(&mut row.key, &part.fields)
                {
                    self.rows.insert(sort_key, (find_slot(&row.key), row.value));
                } else {
                    self.rows.remove(sort_key);
                }
            }
            self.sort_keys = sort_keys.clone();
        });
    }

    /// Fills the cells of this many slots. Rows move up to the places of those that were left out.
    pub(super) fn fill_cells(&mut self, part: &PartSource<'_>, slots: usize) {
        let (tally, yields) = (part.source.tally, &part.part.yields);
        let can_add_rows = matches!(tally.measure, Measure::Count | Measure::Sum(_))
            && !matches!(yields, PartYield::Points(_));
        let most_votes_win = tally.measure == Measure::Count && tally.order.is_descending();
        self.cells.clear();
        self.cells.resize(slots, Cell::EMPTY);

        let (mut placed, mut place, mut last_tie) = (0, 0, None);
        for ((sort_key, &(slot, value)), position) in self.rows.iter_from(0).zip(0..) {
            let cell = &mut self.cells[slot];
            cell.position.get_or_insert(position);
            let Some(value) = value else {
                continue;
            };

            // A choice without a vote earns nothing. Until any choice has one, the part has no result.
            let has_no_vote = most_votes_win && value.0 == 0;
            if has_no_vote && placed == 0 {
                continue;
            }

            placed += 1;
            let tie = Some(extract_tie(sort_key));
            if tie != last_tie {
                (place, last_tie) = (placed, tie);
            }

            let earned = match yields {
                PartYield::Points(_) if has_no_vote => (0, 1),
                PartYield::Points(points) => {
                    (points.get(place as usize - 1).copied().unwrap_or(0), 1)
                }
                PartYield::Value | PartYield::Share => value,
            };
            match &mut cell.earned {
                None => (cell.place, cell.earned) = (place, Some(earned)),
                // This contest takes two rows of the other one for the same.
                Some((sum, _)) if can_add_rows => *sum = sum.saturating_add(earned.0),
                Some(_) => {}
            }
        }

        self.factor = self.find_factor(part);
        self.rounded_factor = self.factor.to_f64().unwrap_or_default();
    }

    fn find_factor(&self, part: &PartSource<'_>) -> BigRational {
        let weight = divide(part.part.weight, decimal::scale(WEIGHT_DECIMALS));
        match part.part.yields {
            PartYield::Points(_) => weight,
            PartYield::Value => weight / divide(decimal::scale(part.count_decimals()), 1),
            PartYield::Share => {
                let mut by_denominator = BTreeMap::<i64, i128>::new();
                for (numerator, denominator) in self.cells.iter().filter_map(|cell| cell.earned) {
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

    /// Returns what a row gets from this part.
    pub(super) fn compute_amount(&self, slot: usize) -> Option<BigRational> {
        let (numerator, denominator) = self.cells[slot].earned?;
        Some(&self.factor * divide(numerator, denominator))
    }

    /// Returns that amount in floating point.
    pub(super) fn estimate_amount(&self, slot: usize) -> Option<f64> {
        let (numerator, denominator) = self.cells[slot].earned?;
        Some(self.rounded_factor * numerator as f64 / denominator as f64)
    }

    /// Returns true if no amount has more decimals than these.
    pub(super) fn fits_decimals(&self, decimals: u8) -> bool {
        let factor = &self.factor * divide(decimal::scale(decimals), 1);
        let is_whole = factor.is_integer();

        let mut all = self.cells.iter().filter_map(|cell| cell.earned);
        all.all(|(numerator, denominator)| {
            numerator == 0
                || (is_whole && denominator == 1)
                || (&factor * divide(numerator, denominator)).is_integer()
        })
    }

    /// Gives the rows in these slots the keys that they have in this part, unless they have one.
    pub(super) fn add_keys(
        &self,
        part: &PartSource<'_>,
        keys: &mut [(usize, Option<Vec<String>>)],
    ) {
        part.source.rows.read_rows(&mut |_, read_row| {
            for (slot, key) in keys.iter_mut().filter(|(_, key)| key.is_none()) {
                if let Some(position) = self.cells[*slot].position
                    && let Some((sort_key, _)) = self.rows.iter_from(position as usize).next()
                    && let Some(mut row) = read_row(extract_id(sort_key))
                    && translate_key(&mut row.key, &part.fields)
                {
                    *key = Some(row.key);
                }
            }
        });
    }
}

/// Gives a key of a part the names of the combined tally. Returns false if the combined tally leaves the row out.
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
        } else if (own.decimals > 0 || own.is_duration)
            && let Some(units) = own.parse_units(text)
        {
            *text = own.format_units(units);
        }
    }
    true
}
