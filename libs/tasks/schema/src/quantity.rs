//! Kubernetes quantities such as `100m`, `1.5Gi` or `2e3`.

use std::{cmp::Ordering, iter::Sum, ops::Add};

/// A quantity in billionths of its unit (nano), the smallest fraction that Kubernetes keeps.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Quantity(i128);

/// Accepted exponents. No others are needed: Kubernetes reduces larger quantities to 2^63 - 1, and rounds smaller ones
/// up to a nano.
const EXPONENTS: std::ops::RangeInclusive<i32> = -40..=40;
/// Suffixes for the powers of 1024, in ascending order from 1024^1.
const BINARY_SUFFIXES: [&str; 6] = ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
/// Suffixes with the power of ten that converts them to nano, in ascending order.
const DECIMAL_SUFFIXES: [(&str, u32); 10] = [
    ("n", 0),
    ("u", 3),
    ("m", 6),
    ("", 9),
    ("k", 12),
    ("M", 15),
    ("G", 18),
    ("T", 21),
    ("P", 24),
    ("E", 27),
];
/// Power of ten that converts a unit to nano.
const UNIT_POWER: i32 = 9;
/// Number of nanos in a thousandth of a unit.
const NANOS_PER_MILLI: i128 = 1_000_000;

impl Quantity {
    /// Parses a quantity; `None` if the text is not one.
    pub fn parse(text: &str) -> Option<Self> {
        let (negative, rest) = match text.as_bytes().first()? {
            b'-' => (true, &text[1..]),
            b'+' => (false, &text[1..]),
            _ => (false, text),
        };

        let end = rest
            .find(|c: char| !c.is_ascii_digit() && c != '.')
            .unwrap_or(rest.len());
        let (number, suffix) = rest.split_at(end);
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        if (whole.is_empty() && fraction.is_empty()) || fraction.contains('.') || number.len() > 40
        {
            return None;
        }

        let (factor, power) = parse_suffix(suffix)?;
        let digits = format!("{whole}{fraction}").parse::<i128>().ok()?;
        let places = i32::try_from(fraction.len()).ok()?;
        let value = multiply_by_power_of_ten(digits.checked_mul(factor)?, power - places);
        Some(Self(if negative { -value } else { value }))
    }

    /// Returns true if the quantity is negative.
    pub fn is_negative(self) -> bool {
        self.0.cmp(&0) == Ordering::Less
    }

    /// Returns true if the quantity is a whole number of its unit.
    pub fn is_whole(self) -> bool {
        self.0 % 1_000_000_000 == 0
    }

    /// Returns true if the quantity is zero.
    pub fn is_zero(self) -> bool {
        self.0 == 0
    }

    /// Returns the quantity in its unit, for example in cores or bytes.
    pub fn to_f64(self) -> f64 {
        self.0 as f64 / 1e9
    }

    /// Rounds the quantity away from zero to a thousandth of its unit.
    pub fn round_up_to_milli(self) -> Self {
        let millis = self.0 / NANOS_PER_MILLI + (self.0 % NANOS_PER_MILLI).signum();
        Self(millis.saturating_mul(NANOS_PER_MILLI))
    }
}

impl Add for Quantity {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
}

impl Sum for Quantity {
    fn sum<I: Iterator<Item = Self>>(quantities: I) -> Self {
        quantities.fold(Self::default(), Add::add)
    }
}

/// Writes a quantity as the API server does, for example `1000m` as `1` and `1024Mi` as `1Gi`. Returns `None` if the
/// text is not a quantity, or if its value in nano does not fit into an `i128`.
pub fn canonical_text(text: &str) -> Option<String> {
    let Quantity(nano) = Quantity::parse(text).filter(|quantity| quantity.0.abs() != i128::MAX)?;
    if nano == 0 {
        return Some("0".to_owned());
    }
    if let Some(power) = BINARY_SUFFIXES
        .iter()
        .position(|suffix| text.ends_with(suffix))
    {
        let number = &text[..text.len() - BINARY_SUFFIXES[power].len()];
        return Some(canonical_binary(number, power).unwrap_or_else(|| text.to_owned()));
    }
    let mut largest_first = DECIMAL_SUFFIXES.iter().rev();
    let (suffix, power) = largest_first.find(|(_, power)| nano % 10_i128.pow(*power) == 0)?;
    Some(format!("{}{suffix}", nano / 10_i128.pow(*power)))
}

/// Writes a number of a binary unit in the largest unit that divides it. `power` is an index of [`BINARY_SUFFIXES`].
/// Returns `None` if the number has a fraction.
fn canonical_binary(number: &str, mut power: usize) -> Option<String> {
    let mut number: i128 = number.parse().ok()?;
    while number % 1024 == 0 && power + 1 < BINARY_SUFFIXES.len() {
        (number, power) = (number / 1024, power + 1);
    }
    Some(format!("{number}{}", BINARY_SUFFIXES[power]))
}

/// Returns the factor and the power of ten that convert a number with this suffix to nano.
fn parse_suffix(suffix: &str) -> Option<(i128, i32)> {
    if let Some(power) = BINARY_SUFFIXES.iter().position(|s| *s == suffix) {
        return Some((1 << (10 * (power + 1)), UNIT_POWER));
    }
    if let Some((_, power)) = DECIMAL_SUFFIXES.iter().find(|(s, _)| *s == suffix) {
        return Some((1, i32::try_from(*power).ok()?));
    }
    let exponent = suffix.strip_prefix(['e', 'E'])?.parse::<i32>().ok()?;
    EXPONENTS
        .contains(&exponent)
        .then_some((1, exponent + UNIT_POWER))
}

/// Multiplies by a power of ten. The result saturates, and fractions below a nano are rounded up as in Kubernetes.
fn multiply_by_power_of_ten(value: i128, power: i32) -> i128 {
    match 10i128.checked_pow(power.unsigned_abs()) {
        Some(factor) if power >= 0 => value.saturating_mul(factor),
        Some(factor) => value / factor + i128::from(value % factor != 0),
        None if power >= 0 && value != 0 => i128::MAX,
        None => i128::from(value != 0),
    }
}

#[cfg(test)]
mod tests;
