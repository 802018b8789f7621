//! Chooses the decimals with which the values of a tally are shown.

use super::{RowValue, rows::Fraction};
use crate::{
    Definition, decimal,
    definition::{Measure, Order, Tally},
    duration,
    text_map::TextMap,
};

/// Decimals that an average has in addition to those of its field.
pub const AVERAGE_DECIMALS: u8 = 2;
/// Decimals with which people see an average, if that is precise enough.
const SHOWN_DECIMALS: u8 = 2;
/// Number of decimals that looks like a group of thousands.
const AMBIGUOUS_DECIMALS: u8 = 3;
/// Most decimals that a shown average has in addition to those of its field.
const MAX_ADDED_DECIMALS: u8 = 4;

/// Format of the values of one tally. An average has the fewest decimals with which different values look different.
#[derive(Debug)]
pub(super) struct ValueFormat {
    /// Decimals of the measured field.
    own: u8,
    is_duration: bool,
    is_average: bool,
    /// The different averages in order, each with its number of rows.
    averages: TextMap<(Fraction, usize)>,
    /// For each number of added decimals, how many of them look like the one before.
    lookalikes: [isize; MAX_ADDED_DECIMALS as usize],
}

impl ValueFormat {
    pub(super) fn new(definition: &Definition, tally: &Tally) -> Self {
        let field = tally.measure.field();
        Self {
            own: field.map_or(0, |field| definition.fields[field].decimals),
            is_duration: tally.measures_time(&definition.fields),
            is_average: matches!(tally.measure, Measure::Average(_)),
            averages: TextMap::default(),
            lookalikes: Default::default(),
        }
    }

    /// Notes that one row more (1) or less (-1) has a value.
    pub(super) fn count_value(&mut self, value: Fraction, change: isize) {
        if !self.is_average {
            return;
        }

        let mut key = String::new();
        value.push_sort_key(&mut key, Order::Ascending);
        let before = self.averages.get(&key).map_or(0, |(_, rows)| *rows);
        let after = before.saturating_add_signed(change);

        if before == 0 || after == 0 {
            let position = self.averages.count_before(&key);
            let nearby = self.averages.iter_from(position.saturating_sub(1)).take(3);
            let neighbors = Vec::from_iter(nearby.filter(|(other, _)| *other != key));
            for (added, lookalikes) in (0..).zip(&mut self.lookalikes) {
                let mut rounded = neighbors.iter().map(|(_, (other, _))| other.round(added));
                if rounded.any(|other| other == value.round(added)) {
                    *lookalikes += change;
                }
            }
        }

        if after == 0 {
            self.averages.remove(&key);
        } else {
            self.averages.insert(&key, (value, after));
        }
    }

    pub(super) fn show(&self, value: Fraction) -> RowValue {
        if !self.is_average {
            let text = self
                .is_duration
                .then(|| duration::format(value.numerator, self.own));
            return RowValue {
                decimals: self.own,
                text,
                ..RowValue::whole(value.numerator)
            };
        }

        let most = self.own + MAX_ADDED_DECIMALS;
        let shown = (SHOWN_DECIMALS.max(self.own)..most)
            .filter(|shown| self.is_duration || *shown != AMBIGUOUS_DECIMALS)
            .find(|shown| self.lookalikes[usize::from(shown - self.own)] == 0)
            .unwrap_or(most);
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
