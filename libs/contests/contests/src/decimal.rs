//! Numbers with a fixed number of decimals. They are kept as whole *units* of their last decimal, so sums are exact.

mod notation;
#[cfg(test)]
mod tests;
mod unit;

pub use notation::{Rounded, find_separator, remove_separators, round, to_float};
pub use unit::{MAX_UNIT_LENGTH, is_currency, is_same_unit, is_unit, remove_unit, split_unit};

/// Highest number of decimals of a field.
pub const MAX_DECIMALS: u8 = 6;
/// Largest exponent of a 64-bit integer in scientific notation.
const MAX_EXPONENT: usize = 18;
/// Number of digits between two thousands separators.
const GROUP_DIGITS: usize = 3;
/// Marks for a missing number, in any letter case.
const MISSING_MARKS: &str = "NA N/A #N/A n.a. k.A. <NA> NaN null None \\N #DIV/0! #VALUE! ? - -- – — DNF DNS DNQ DSQ DQ NC Ret WD";

/// Returns the number of units in 1.
pub fn scale(decimals: u8) -> i64 {
    10_i64.pow(decimals.into())
}

/// Parses `-12.5` or `12,5` into units. Returns `None` for other texts, and if a further decimal is not zero.
pub fn parse(text: &str, decimals: u8) -> Option<i64> {
    let (sign, digits) = text
        .strip_prefix('-')
        .map_or((1, text), |digits| (-1, digits));
    let (whole, fraction) = digits.split_once(['.', ',']).unwrap_or((digits, ""));
    let are_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let kept = fraction.trim_end_matches('0');
    let width = usize::from(decimals);
    let is_number = are_digits(whole) && are_digits(fraction) && whole.len() + fraction.len() > 0;
    // `12,000` is more likely twelve thousand, unless the field has that many decimals.
    let is_ambiguous =
        fraction.len() == 3 && width < 3 && !whole.trim_start_matches('0').is_empty();
    if !is_number || kept.len() > width || is_ambiguous {
        return None;
    }
    format!("0{whole}{kept:0<width$}")
        .parse::<i64>()
        .ok()
        .map(|units| sign * units)
}

/// Parses a trimmed number as people and spreadsheets write it into units: like [`parse`], also with a plus sign, an
/// exponent, `½`, or [certain separators of thousands](remove_separators). A whole number may have the notations `4.0`, `4,0`
/// and `1.989E+03`, but no exponent that may hide rounded digits.
pub fn parse_typed(text: &str, decimals: u8) -> Option<i64> {
    let plain = match decimals {
        0 => parse_whole(text),
        _ => parse(text.strip_prefix('+').unwrap_or(text), decimals),
    };
    if plain.is_some() || !has_other_notation(text, decimals) {
        return plain;
    }
    round(text, decimals)
        .filter(|rounded| rounded.is_exact)
        .map(|rounded| rounded.units)
}

/// Returns whether `text` has thousands separators, a fraction or an exponent.
fn has_other_notation(text: &str, decimals: u8) -> bool {
    remove_separators(text).is_some()
        || notation::expand_fraction(text).is_some()
        || (decimals > 0 && text.contains(['e', 'E']))
}

/// Parses like [`round`], but refuses `1,200` if the units are too large for its last digit.
pub fn parse_rounded(text: &str, decimals: u8) -> Option<i64> {
    let is_ambiguous = usize::from(decimals) < GROUP_DIGITS && parse_grouped(text, ',').is_some();
    if is_ambiguous && find_separator(text).is_none() {
        return None;
    }
    round(text, decimals).map(|rounded| rounded.units)
}

/// Returns true if a trimmed text is one of the marks that programs and lists of results write for a missing number.
pub fn is_missing_mark(text: &str) -> bool {
    MISSING_MARKS
        .split(' ')
        .any(|mark| mark.eq_ignore_ascii_case(text))
}

/// Returns `None` if digits may have been rounded away, and for `12.000`, which may be twelve thousand.
fn parse_whole(text: &str) -> Option<i64> {
    if let Ok(number) = text.parse() {
        return Some(number);
    }
    if has_thousands_separators(text) {
        return None;
    }

    let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let exponent: usize = exponent
        .strip_prefix('+')
        .unwrap_or(exponent)
        .parse()
        .ok()?;
    let (whole, fraction) = digits.split_once(['.', ',']).unwrap_or((digits, ""));

    let sign_only = whole.trim_start_matches(['+', '-']).is_empty();
    if sign_only || exponent > MAX_EXPONENT || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }

    let (moved, rest) = fraction.split_at_checked(exponent)?;
    rest.bytes()
        .all(|byte| byte == b'0')
        .then(|| format!("{whole}{moved}").parse().ok())?
}

/// Parses a text such as `12.000` with `separator` as the thousands separator.
pub fn parse_grouped(text: &str, separator: char) -> Option<i64> {
    let (first, rest) = text.trim_start_matches(['+', '-']).split_once(separator)?;
    let is_grouped = (1..=GROUP_DIGITS).contains(&first.len())
        && !first.starts_with('0')
        && rest
            .split(separator)
            .all(|group| group.len() == GROUP_DIGITS);
    is_grouped.then(|| text.replace(separator, "").parse().ok())?
}

/// Returns true if a text could be a number with points or commas between its thousands.
pub fn has_thousands_separators(text: &str) -> bool {
    ['.', ',']
        .into_iter()
        .any(|separator| parse_grouped(text, separator).is_some())
}

/// Converts a number from JSON or YAML into units. Exact for up to 15 digits, because it uses the shortest text that
/// reads as this number.
pub fn from_float(number: f64, decimals: u8) -> Option<i64> {
    parse(&number.to_string(), decimals)
}

/// Formats units with all decimals, such as `12.50`.
pub fn format(units: i64, decimals: u8) -> String {
    let whole = units / scale(decimals);
    let fraction = (units % scale(decimals)).abs();
    match (decimals, units < 0) {
        (0, _) => units.to_string(),
        (_, is_negative) => {
            format!(
                "{}{}.{fraction:0width$}",
                if is_negative { "-" } else { "" },
                whole.abs(),
                width = decimals.into()
            )
        }
    }
}

/// Returns units as a JSON number: a whole one without decimals.
pub fn to_json(units: i64, decimals: u8) -> serde_json::Number {
    format(units, decimals)
        .parse()
        .expect("digits with a point are a number")
}
