//! Numbers with a unit of measurement, a percent sign or a currency sign. Units are never converted.

use std::borrow::Cow;

use super::notation::FRACTIONS;

/// Maximum number of characters of a unit.
pub const MAX_UNIT_LENGTH: usize = 12;

/// Splits a trimmed text such as `6.01 m`, `45%` or `-$950` into its number and its unit. Does not check the number.
pub fn split_unit(text: &str) -> Option<(String, &str)> {
    let (sign, rest) = text.split_at(usize::from(text.starts_with(['+', '-'])));
    let is_digit = |character: char| {
        character.is_ascii_digit() || FRACTIONS.iter().any(|(sign, _)| *sign == character)
    };
    let before = rest[..rest.find(is_digit)?].trim_end_matches(['-', '.', ',']);
    let end = rest
        .trim_end_matches(|character| !is_digit(character))
        .len();
    let number = &rest[before.len()..end];

    let unit = match (before.trim(), rest[end..].trim()) {
        ("", after) => after,
        (before, "") if is_currency(before) => before,
        _ => return None,
    };
    is_unit(unit).then(|| (format!("{sign}{number}"), unit))
}

/// Returns a trimmed number without this unit. A text with another unit, or with none, stays as it is.
pub fn remove_unit<'t>(text: &'t str, unit: Option<&str>) -> Cow<'t, str> {
    if let Some(unit) = unit
        && let Some((number, own)) = split_unit(text)
        && is_same_unit(own, unit)
    {
        return number.into();
    }
    text.into()
}

/// Returns true for a text that can be a unit, such as `km/h`, `%` or `R$`.
pub fn is_unit(text: &str) -> bool {
    let may_begin = |character: char| {
        character.is_alphabetic() || matches!(character, '%' | '°') || is_currency_sign(character)
    };
    text.starts_with(may_begin)
        && text.chars().count() <= MAX_UNIT_LENGTH
        && text
            .chars()
            .all(|character| may_begin(character) || "/.²³".contains(character))
}

/// Returns true if two units differ at most in letter case, a final point or a plural, as `pt` and `Pts.` do.
pub fn is_same_unit(one: &str, other: &str) -> bool {
    to_singular(one).eq_ignore_ascii_case(to_singular(other))
}

fn to_singular(unit: &str) -> &str {
    let unit = unit.trim_end_matches('.');
    match unit.strip_suffix(['s', 'S']) {
        // `ms` is not the plural of `m`.
        Some(singular) if singular.chars().count() > 1 => singular,
        _ => unit,
    }
}

/// Returns true for a unit with a currency sign.
pub fn is_currency(unit: &str) -> bool {
    unit.contains(is_currency_sign)
}

fn is_currency_sign(character: char) -> bool {
    matches!(character, '$' | '¢'..='¥' | '฿' | '\u{20a0}'..='\u{20c0}')
}
