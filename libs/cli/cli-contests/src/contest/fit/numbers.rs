//! Finds the numeric type that fits the values of a column.

use contests::{
    decimal::{self, MAX_DECIMALS},
    definition::{MAX_INTEGER, MAX_SUMMED},
    duration,
};

use super::column_use::ColumnUse;

/// Fewest decimals of a decimal field. Their number cannot change after the first ballot.
const MIN_DECIMALS: u8 = 2;
/// Factor by which the limits of a number exceed the values in the file, if the type allows.
const ROOM: i64 = 100;
/// Least such factor for which decimals are given up, if the values must be rounded anyway.
const MIN_ROUNDED_ROOM: i64 = 10;
/// Least such factor for which decimals of exact values are given up.
const MIN_EXACT_ROOM: i64 = 2;
/// Length of three groups of three digits.
const CODE_LENGTH: usize = 11;
/// Marks before decimals, or between thousands.
const MARKS: [char; 2] = ['.', ','];

/// Type of a numeric field. Limits are whole numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NumberType {
    pub decimals: u8,
    pub min: i64,
    pub max: i64,
    /// True if some values have more decimals.
    pub rounds: bool,
}

impl NumberType {
    /// Returns true if a tally may add up its values.
    pub fn is_summable(self) -> bool {
        self.max * decimal::scale(self.decimals) <= MAX_SUMMED
    }
}

/// What the numbers of a column have in common.
#[derive(Default)]
pub struct NumberSurvey {
    /// Number of values.
    pub count: u64,
    /// Lowest and highest number, in units of [`MAX_DECIMALS`].
    range: Option<(i64, i64)>,
    /// Most decimals that a value needs, up to [`MAX_DECIMALS`].
    decimals: u8,
    has_long_fraction: bool,
    /// True if a value would lose a leading zero or plus sign.
    has_prefix: bool,
    /// Number of values that look like a telephone number, such as `612 345 678`.
    grouped_codes: u64,
    /// For each of [`MARKS`]: true if it may separate thousands in some value.
    may_group: [bool; 2],
    /// For each of [`MARKS`]: true if it is certainly the decimal mark in some value.
    marks_decimals: [bool; 2],
}

impl NumberSurvey {
    /// Returns false if the text is no number. `007` and `+502…` count, but they are codes unless they are ranked.
    pub fn add_number(&mut self, text: &str, is_json_number: bool) -> bool {
        let Some(rounded) = decimal::round(text, MAX_DECIMALS) else {
            return false;
        };
        self.has_prefix |= matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..] | [b'+', ..]);
        self.add_units(rounded.units);
        self.has_long_fraction |= !rounded.is_exact;

        // `8.0` is a rating that happens to be whole.
        let plain = decimal::remove_separators(text);
        if text.len() == CODE_LENGTH
            && matches!(decimal::find_separator(text), Some(' ' | '.'))
            && !text.contains(',')
        {
            self.grouped_codes += 1;
        }
        let has_mark =
            plain.as_deref().unwrap_or(text).contains(MARKS) && !text.contains(['e', 'E']);
        if has_mark || decimal::parse_typed(text, 0).is_none() {
            self.decimals = self.decimals.max(1);
        }

        for (position, mark) in MARKS
            .into_iter()
            .enumerate()
            .filter(|(_, mark)| text.contains(*mark))
        {
            let may_group = !is_json_number && decimal::parse_grouped(text, mark).is_some();
            if decimal::find_separator(text) != Some(mark) {
                self.may_group[position] |= may_group;
                self.marks_decimals[position] |= !may_group;
            }
        }
        true
    }

    /// Returns false if the text is no time.
    pub fn add_time(&mut self, text: &str) -> bool {
        duration::parse(text, MAX_DECIMALS)
            .inspect(|units| self.add_units(*units))
            .is_some()
    }

    fn add_units(&mut self, units: i64) {
        let (low, high) = self.range.unwrap_or((units, units));
        self.range = Some((low.min(units), high.max(units)));
        self.count += 1;

        self.decimals = (self.decimals..=MAX_DECIMALS)
            .find(|decimals| units % decimal::scale(MAX_DECIMALS - decimals) == 0)
            .unwrap_or(MAX_DECIMALS);
    }

    /// Returns the greatest absolute value, rounded up.
    fn find_largest(&self) -> Option<i64> {
        let (low, high) = self.range?;
        let units = low.unsigned_abs().max(high.unsigned_abs());
        i64::try_from(units.div_ceil(decimal::scale(MAX_DECIMALS).unsigned_abs())).ok()
    }

    /// Returns true if a value such as `1,200` may have thousands or decimals.
    pub fn is_ambiguous(&self) -> bool {
        self.may_group
            .iter()
            .zip(self.marks_decimals)
            .any(|(groups, marks)| *groups && !marks)
    }

    /// Returns true if the values are codes such as `007` or `612 345 678`, which must keep their characters.
    pub fn has_codes(&self) -> bool {
        self.has_prefix || self.grouped_codes == self.count
    }

    /// Returns the type for numbers. Gives up decimals that no field can hold, or that would leave no room for higher
    /// values.
    pub fn fit_number(&self, usage: ColumnUse) -> Option<NumberType> {
        if self.is_ambiguous() || (self.has_codes() && usage == ColumnUse::Other) {
            return None;
        }

        let largest = self.find_largest()?;
        let (wanted, room) = match self.decimals {
            _ if self.has_long_fraction => (MAX_DECIMALS, MIN_ROUNDED_ROOM),
            0 => (0, MIN_EXACT_ROOM),
            decimals => (decimals.max(MIN_DECIMALS), MIN_EXACT_ROOM),
        };
        let needed = largest.saturating_mul(room);
        let most_units = if usage == ColumnUse::Summed {
            MAX_SUMMED
        } else {
            MAX_INTEGER
        };
        let decimals = (1..=wanted)
            .rev()
            .find(|decimals| needed <= most_units / decimal::scale(*decimals))
            .unwrap_or(wanted.min(1));

        // The lower limit lets a later tally add up the values.
        let [low, high] = [MAX_SUMMED, MAX_INTEGER].map(|units| units / decimal::scale(decimals));
        let limit = if needed <= low || (usage == ColumnUse::Summed && largest <= low) {
            low
        } else {
            high
        };
        if largest > limit {
            return None;
        }

        let max = (10_i64.pow(largest.max(1).ilog10() + 1) * ROOM).min(limit);
        let min = if self.range?.0 < 0 { -max } else { 0 };
        Some(NumberType {
            decimals,
            min,
            max,
            rounds: self.has_long_fraction || decimals < self.decimals,
        })
    }

    /// Returns the decimals for times, which have the default limits.
    pub fn fit_time(&self) -> Option<u8> {
        let largest = self.find_largest()?;
        let mut candidates = (self.decimals..=self.decimals.max(duration::DEFAULT_DECIMALS)).rev();
        candidates.find(|decimals| largest <= MAX_SUMMED / decimal::scale(*decimals))
    }

    /// Returns the lowest and the highest value, in the notation of `format`.
    pub fn format_range(&self, format: fn(i64, u8) -> String) -> String {
        let (low, high) = self.range.unwrap_or_default();
        let [low, high] = [low, high].map(|units| {
            format(
                units / decimal::scale(MAX_DECIMALS - self.decimals),
                self.decimals,
            )
        });
        format!("{low} to {high}")
    }
}
