//! Numbers with separators of thousands, exponents, `½` or long fractions.

use super::GROUP_DIGITS;

/// Separators of thousands that are never a decimal mark.
const GROUP_MARKS: [char; 6] = [' ', '\u{a0}', '\u{202f}', '\u{2009}', '\'', '’'];
/// Decimal marks, each of which separates thousands where the other is used.
const DECIMAL_MARKS: [char; 2] = ['.', ','];
/// Signs for fractions, each with its decimals.
pub(super) const FRACTIONS: [(char, &str); 3] = [('¼', "25"), ('½', "5"), ('¾', "75")];
/// Largest exponent of a 64-bit floating-point number.
const MAX_EXPONENT: u16 = 324;

/// A number in units.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rounded {
    /// The nearest number of units. A half is rounded away from zero.
    pub units: i64,
    /// True if no digit was lost.
    pub is_exact: bool,
}

/// Returns the separator of thousands in a number, if it can mean nothing else: as in `1,200.5`, `1.200.300` and
/// `1 200`, but not in `1,200`.
pub fn find_separator(text: &str) -> Option<char> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let separator = digits
        .chars()
        .find(|character| !character.is_ascii_digit())?;
    let (whole, fraction) = digits
        .split_once(|character| character != separator && DECIMAL_MARKS.contains(&character))
        .unwrap_or((digits, ""));

    let are_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let groups: Vec<&str> = whole.split(separator).collect();
    let is_grouped = (1..=GROUP_DIGITS).contains(&groups[0].len())
        && !whole.starts_with('0')
        && groups[1..]
            .iter()
            .all(|group| group.len() == GROUP_DIGITS && are_digits(group))
        && are_digits(fraction);

    let is_certain = GROUP_MARKS.contains(&separator)
        || (DECIMAL_MARKS.contains(&separator) && (groups.len() > 2 || !fraction.is_empty()));
    (is_grouped && is_certain).then_some(separator)
}

/// Returns a number without its [separators of thousands](find_separator); `None` if it has none.
pub fn remove_separators(text: &str) -> Option<String> {
    Some(text.replace(find_separator(text)?, ""))
}

/// Returns `4.5` for `4½` or `4 ½`; `None` if the text does not end with such a sign.
pub(super) fn expand_fraction(text: &str) -> Option<String> {
    FRACTIONS.iter().find_map(|(sign, decimals)| {
        let whole = text.strip_suffix(*sign)?.trim_end();
        Some(format!("{whole}.{decimals}"))
    })
}

/// Returns a trimmed number without its separators of thousands and signs for fractions.
fn to_plain(text: &str) -> String {
    let expanded = expand_fraction(text).unwrap_or_else(|| text.to_owned());
    remove_separators(&expanded).unwrap_or(expanded)
}

/// Parses a number that [`round`] accepts, with all its decimals.
pub fn to_float(text: &str) -> Option<f64> {
    to_plain(text).replace(',', ".").parse().ok()
}

/// Parses a trimmed number with any number of decimals. A single point or comma is its decimal mark.
pub fn round(text: &str, decimals: u8) -> Option<Rounded> {
    let text = &*to_plain(text);
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let text = text.strip_prefix(['+', '-']).unwrap_or(text);

    let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let exponent = exponent
        .parse::<i16>()
        .ok()
        .filter(|exponent| exponent.unsigned_abs() <= MAX_EXPONENT)?;
    let (whole, fraction) = number.split_once(DECIMAL_MARKS).unwrap_or((number, ""));
    let digits = format!("{whole}{fraction}");
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }

    // Zeros on both sides put the end of the units within the digits.
    let end = whole.len() as isize + isize::from(exponent) + isize::from(decimals);
    let (leading, end) = (end.min(0).unsigned_abs(), end.max(0).unsigned_abs());
    let padded = "0".repeat(leading) + &digits + &"0".repeat(end.saturating_sub(digits.len()));
    let (kept, dropped) = padded.split_at(end);

    let mut units: i64 = format!("0{kept}").parse().ok()?;
    if dropped.starts_with(['5', '6', '7', '8', '9']) {
        units = units.checked_add(1)?;
    }
    Some(Rounded {
        units: sign * units,
        is_exact: dropped.bytes().all(|byte| byte == b'0'),
    })
}
