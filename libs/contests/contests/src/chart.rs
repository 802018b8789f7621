//! How a ranking looks, in every view: its kind of chart, the lengths of its bars and the colors of its choices.

use sha2::{Digest as _, Sha256};

use crate::{
    Definition,
    definition::{BallotField, FieldType, Measure, Method, Order, Tally},
    standings::RankingRow,
};

#[cfg(test)]
mod tests;

/// Hues of choices. Each can be seen on a light and on a dark ground, also in its lighter and its darker tone.
const HUES: [u32; 12] = [
    0x2f7de1, 0xf0a020, 0x17a673, 0xe8559b, 0x8b63e6, 0x19b5d1, 0xe5484d, 0x8bbf26, 0xb0703c,
    0xd9c21c, 0xcf5fe0, 0x2b8a8f,
];
/// Number of colors: all hues, then their lighter and their darker tones. The color with this index is silver.
const COLOR_COUNT: usize = 3 * HUES.len();
/// Colors for the listed values of a field that are all among these words.
const NAMED_COLORS: [(&str, usize); 10] = [
    ("blue", 0),
    ("orange", 1),
    ("green", 2),
    ("pink", 3),
    ("purple", 4),
    ("red", 6),
    ("yellow", 9),
    ("gold", 9),
    ("silver", COLOR_COUNT),
    ("bronze", 8),
];
/// Maximum number of slices of a ring.
const MAX_SHARES: usize = 6;

/// Chart that fits a tally.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChartKind {
    /// One large number.
    Figure,
    /// One bar per row.
    Bars,
    /// A ranking with further columns: the tallies that break its ties, its rounds, or its parts.
    Table,
    /// A ring with one slice per row.
    Shares,
    /// One column per number that this part of the key can have, such as stars.
    Distribution(usize),
    /// One bar per value of the other part of the key, with one segment per value of this part.
    Stacked(usize),
}

impl BallotField {
    /// Returns all possible values as keys show them, if each can have a color of its own.
    pub fn list_few_values(&self) -> Option<Vec<String>> {
        let values: Vec<String> = match &self.field_type {
            FieldType::Text { values, .. } => values.clone(),
            FieldType::Integer { min, max } if max.abs_diff(*min) < HUES.len() as u64 => (*min
                ..=*max)
                .map(|units| self.format_units(units))
                .collect(),
            FieldType::Integer { .. } => return None,
        };
        (1..=HUES.len()).contains(&values.len()).then_some(values)
    }

    /// Returns true for a whole number from 1 to at most 10, which forms show as stars.
    pub fn has_stars(&self) -> bool {
        self.decimals == 0
            && !self.is_duration
            && matches!(
                self.field_type,
                FieldType::Integer {
                    min: 1,
                    max: 2..=10
                }
            )
    }
}

impl Definition {
    /// Returns the board and then the other tallies, except for those that are columns of an earlier one.
    pub fn list_charted_tallies(&self) -> Vec<&Tally> {
        let mut positions: Vec<usize> = (0..self.tallies.len()).collect();
        // Tallies with columns choose first.
        positions.sort_by_key(|position| {
            (
                *position != self.board,
                self.tallies[*position].then.is_empty(),
            )
        });

        let mut charted: Vec<usize> = Vec::new();
        for position in positions {
            if charted
                .iter()
                .all(|other| !self.tallies[*other].then.contains(&position))
            {
                charted.push(position);
            }
        }

        charted.sort_by_key(|position| (*position != self.board, *position));
        charted
            .into_iter()
            .map(|position| &self.tallies[position])
            .collect()
    }

    /// Chooses the chart of a tally. The board is always a ranking.
    pub fn choose_chart(&self, tally: &Tally) -> ChartKind {
        let fields: Vec<&BallotField> = tally.by.iter().map(|field| &self.fields[*field]).collect();
        let has_parts = tally.order.is_descending()
            && match tally.measure {
                Measure::Count => true,
                Measure::Sum(field) => matches!(
                    self.fields[field].field_type,
                    FieldType::Integer { min: 0.., .. }
                ),
                Measure::Average(_) | Measure::Best(_) => false,
            };

        let few = fields
            .iter()
            .rposition(|field| field.list_few_values().is_some());
        let is_number = |part: usize| matches!(fields[part].field_type, FieldType::Integer { .. });

        match (fields.as_slice(), few) {
            _ if !tally.then.is_empty()
                || tally.method == Method::Runoff
                || tally.is_combined() =>
            {
                ChartKind::Table
            }
            ([], _) => ChartKind::Figure,
            _ if tally.name == self.tallies[self.board].name || !has_parts => ChartKind::Bars,
            ([_] | [_, _], Some(part)) if is_number(part) && tally.measure == Measure::Count => {
                ChartKind::Distribution(part)
            }
            ([_, _], Some(part)) => ChartKind::Stacked(part),
            ([field], Some(_)) if field.max_choices.is_none() && !is_number(0) => {
                if field.field_type.values().len() <= MAX_SHARES {
                    ChartKind::Shares
                } else {
                    ChartKind::Bars
                }
            }
            _ => ChartKind::Bars,
        }
    }

    /// Returns the [color](format_color) for a value of the field at this position. It does not depend on the standings.
    /// Listed values get the colors in turn, and other values one that follows from their text.
    pub fn choose_color(&self, position: usize, value: &str) -> usize {
        let field = &self.fields[position];
        let find_named = |text: &str| {
            NAMED_COLORS
                .iter()
                .find(|(name, _)| name.eq_ignore_ascii_case(text))
        };

        if let Some((_, color)) = find_named(value)
            && !field.is_typed()
            && field
                .field_type
                .values()
                .iter()
                .all(|own| find_named(own).is_some())
        {
            return *color;
        }

        let earlier: usize = self.fields[..position]
            .iter()
            .map(|field| field.field_type.values().len())
            .sum();
        let values = field.field_type.values().iter().cloned();
        let listed = field
            .list_few_values()
            .unwrap_or_else(|| values.collect())
            .iter()
            .position(|own| own == value);

        let number = listed.map_or_else(
            || usize::from(Sha256::digest(&*field.to_comparable(value))[31]),
            |listed| earlier + listed,
        );
        number % COLOR_COUNT
    }

    /// Returns the [color](format_color) for a row: that of the first part of its key.
    pub fn choose_row_color(&self, tally: &Tally, key: &[String]) -> usize {
        tally
            .by
            .first()
            .zip(key.first())
            .map_or(0, |(field, value)| self.choose_color(*field, value))
    }
}

/// Returns the color with an index, such as `#2f7de1`.
pub fn format_color(index: usize) -> String {
    let [_, channels @ ..] = HUES[index % HUES.len()].to_be_bytes();
    let [red, green, blue] = match index / HUES.len() {
        0 => channels,
        1 => channels.map(|channel| channel + (255 - channel) / 3),
        2 => channels.map(|channel| channel - channel / 4),
        _ => [0x9a, 0xa5, 0xb1],
    };
    format!("#{red:02x}{green:02x}{blue:02x}")
}

/// Returns true if two colors are the same one, or tones of it.
pub fn share_hue(one: usize, other: usize) -> bool {
    one % HUES.len() == other % HUES.len()
}

/// Returns a style sheet in which the class `k0`, `k1`, … sets the variable `--choice` to a color.
pub fn format_color_classes() -> String {
    (0..=COLOR_COUNT)
        .map(|index| format!(".k{index}{{--choice:{}}}", format_color(index)))
        .collect()
}

/// Axis of bars, on which better values are further to the right.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct BarScale {
    /// Value at the left end.
    pub start: f64,
    /// Value at the right end.
    pub end: f64,
    /// Order of the ranking.
    pub order: Order,
}

impl BarScale {
    /// Returns the axis for these rows. If the highest value wins, it includes zero, and negative bars point to the
    /// left. If the lowest wins, it runs backwards from beyond the worst value, so that the winner's bar is the longest.
    pub fn fit<'r>(rows: impl IntoIterator<Item = &'r RankingRow>, order: Order) -> Self {
        let values = rows
            .into_iter()
            .filter(|row| row.place.is_some())
            .filter_map(|row| row.value.as_ref());
        let bounds = values
            .map(|value| value.to_float())
            .map(|value| (value, value));
        let (low, high) = bounds
            .reduce(|all, one| (all.0.min(one.0), all.1.max(one.1)))
            .unwrap_or_default();

        match order {
            Order::Descending if low == 0.0 && high == 0.0 => Self {
                start: 0.0,
                end: 1.0,
                order,
            },
            Order::Descending => Self {
                start: low.min(0.0),
                end: high.max(0.0),
                order,
            },
            Order::Ascending => Self {
                start: high + if high > low { (high - low) / 2.0 } else { 1.0 },
                end: low,
                order,
            },
        }
    }

    /// Returns the position of a value, from 0 at the left end to 1 at the right one.
    pub fn locate(&self, value: f64) -> f64 {
        // Adding zero removes the sign of a negative zero.
        ((value - self.start) / (self.end - self.start)).clamp(0.0, 1.0) + 0.0
    }

    /// Returns the left and the right end of a row's bar. A row without a place has none.
    pub fn locate_bar(&self, row: &RankingRow) -> Option<[f64; 2]> {
        let tip = self.locate(row.place.and(row.value.as_ref())?.to_float());
        let base = if self.order.is_descending() {
            self.locate(0.0)
        } else {
            0.0
        };
        Some([base.min(tip), base.max(tip)])
    }
}
