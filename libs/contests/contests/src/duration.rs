//! Times such as `24:43`, `1:07:45` and `58.31`. They are kept as [units](crate::decimal) of seconds.

use crate::decimal;

#[cfg(test)]
mod tests;

/// Default `decimals` of a duration: thousandths of a second, as in motor races.
pub const DEFAULT_DECIMALS: u8 = 3;
/// Decimals that a fraction shows at least, because stopwatches count hundredths.
const MIN_SHOWN_DECIMALS: usize = 2;
/// Seconds per minute, and minutes per hour.
const BASE: i64 = 60;

/// Parses `[[hours:]minutes:]seconds[.fraction]` into units. Returns `None` for other texts, and if a further decimal is
/// not zero.
pub fn parse(text: &str, decimals: u8) -> Option<i64> {
    let (clock, fraction) = text.split_once(['.', ',']).unwrap_or((text, "0"));
    let parts: Vec<&str> = clock.split(':').collect();
    if parts.len() > 3 || fraction.is_empty() {
        return None;
    }

    let mut seconds = 0_i64;
    for (position, part) in parts.into_iter().enumerate() {
        let number: i64 = part.parse().ok()?;
        let has_only_digits = part.bytes().all(|byte| byte.is_ascii_digit());
        if !has_only_digits || (position > 0 && (part.len() != 2 || number >= BASE)) {
            return None;
        }
        seconds = seconds.checked_mul(BASE)?.checked_add(number)?;
    }

    let fraction = decimal::parse(&format!("0.{fraction}"), decimals)?;
    seconds
        .checked_mul(decimal::scale(decimals))?
        .checked_add(fraction)
}

/// Formats units as a stopwatch shows them, without leading hours or minutes of zero.
pub fn format(units: i64, decimals: u8) -> String {
    let sign = if units < 0 { "-" } else { "" };
    let number = decimal::format(units.saturating_abs(), decimals);
    let fraction = number.split_once('.').map_or("", |(_, fraction)| fraction);
    let significant = fraction.trim_end_matches('0').len();
    let shown = &fraction[..significant.max(MIN_SHOWN_DECIMALS).min(fraction.len())];

    let total = units.saturating_abs() / decimal::scale(decimals);
    let (hours, minutes, seconds) = (total / BASE / BASE, total / BASE % BASE, total % BASE);
    if total < BASE && decimals > 0 {
        return format!("{sign}{seconds}.{shown}");
    }

    let clock = if hours > 0 {
        format!("{hours}:{minutes:02}:{seconds:02}")
    } else {
        format!("{minutes}:{seconds:02}")
    };
    if significant > 0 {
        format!("{sign}{clock}.{shown}")
    } else {
        format!("{sign}{clock}")
    }
}
