//! Finds the numeric type that fits the values of a column.

use contests::{
    decimal::{self, MAX_DECIMALS},
    definition::{MAX_INTEGER, MAX_SUMMED},
    duration,
};

/// Fewest decimals of a decimal field. Their number cannot change after the first ballot.
const MIN_DECIMALS: u8 = 2;
/// Factor by which the limits of a number exceed the values in the file, if the type allows.
const ROOM: i64 = 100;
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
    /// Number of values that look like a telephone number, such as `612 345 678`.
    grouped_codes: u64,
    /// For each of [`MARKS`]: true if it may separate thousands in some value.
    may_group: [bool; 2],
    /// For each of [`MARKS`]: true if it is certainly the decimal mark in some value.
    marks_decimals: [bool; 2],
}

impl NumberSurvey {
    /// Returns false if the text is no number. `007` and `+502…` are none, because they would lose characters.
    pub fn add_number(&mut self, text: &str, is_json_number: bool) -> bool {
        let has_prefix = matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..] | [b'+', ..]);
        let Some(rounded) = decimal::round(text, MAX_DECIMALS).filter(|_| !has_prefix) else {
            return false;
        };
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

        let is_enough = |decimals: &u8| units % decimal::scale(MAX_DECIMALS - decimals) == 0;
        self.decimals = (self.decimals..=MAX_DECIMALS)
            .find(is_enough)
            .unwrap_or(MAX_DECIMALS);
    }

    /// Returns the greatest absolute value, rounded up.
    fn find_largest(&self) -> Option<i64> {
        let (low, high) = self.range?;
        let units = low.unsigned_abs().max(high.unsigned_abs());
        i64::try_from(units.div_ceil(decimal::scale(MAX_DECIMALS).unsigned_abs())).ok()
    }

    /// Returns the type for numbers. Gives up decimals that no field can hold, or that would not fit into the sum of a
    /// column that `is_summed`.
    pub fn fit_number(&self, is_summed: bool) -> Option<NumberType> {
        let is_ambiguous = self
            .may_group
            .iter()
            .zip(self.marks_decimals)
            .any(|(groups, marks)| *groups && !marks);
        if is_ambiguous || (self.grouped_codes == self.count && !is_summed) {
            return None;
        }

        let largest = self.find_largest()?;
        let fits_sum = |decimals: &u8| largest <= MAX_SUMMED / decimal::scale(*decimals);
        let wanted = if self.decimals == 0 && !self.has_long_fraction {
            0
        } else {
            self.decimals.max(MIN_DECIMALS)
        };
        let fewest = match (is_summed, self.has_long_fraction) {
            (true, _) => 1,
            (false, true) => MIN_DECIMALS,
            (false, false) => wanted,
        };
        let decimals = (fewest..=wanted).rev().find(fits_sum).unwrap_or(wanted);

        let limits = [MAX_SUMMED, MAX_INTEGER].map(|units| units / decimal::scale(decimals));
        let limit = limits.into_iter().find(|limit| largest <= *limit)?;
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
