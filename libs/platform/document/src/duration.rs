//! The one parser of durations, for files, options, settings and query parameters. `docs/reference/durations.md` has the
//! grammar.

use std::time::Duration;

use jiff::{SignedDuration, Span, SpanRelativeTo, Timestamp};

#[cfg(test)]
mod tests;

const UNITS: [(char, u64); 4] = [('d', 86_400), ('h', 3_600), ('m', 60), ('s', 1)];
/// A hundred years. A longer duration is a typing error, and could overflow a timestamp.
const MAX_SECONDS: u64 = 100 * 366 * 86_400;

/// Parses a duration, which may be zero. A number without a unit counts seconds.
pub fn parse(text: &str) -> Option<Duration> {
    if let Some(duration) = parse_single_amount(text) {
        return Some(duration);
    }

    // Only a `Span` has days and weeks, and only a `SignedDuration` has no limit per unit.
    let span = text
        .parse::<Span>()
        .and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()));
    span.or_else(|_| text.parse::<SignedDuration>())
        .ok()?
        .try_into()
        .ok()
}

/// Parses the header `Retry-After` of HTTP, which has seconds or a date. Returns `None` for a date before `now`.
pub fn parse_retry_after(header: &str, now: Timestamp) -> Option<Duration> {
    if let Ok(seconds) = header.trim().parse() {
        return Some(Duration::from_secs(seconds));
    }

    let date = jiff::fmt::rfc2822::parse(header.trim()).ok()?.timestamp();
    Duration::try_from(date.duration_since(now)).ok()
}

/// Like [`parse`], but rounds up to whole seconds, and refuses zero and more than a hundred years.
pub fn parse_positive(text: &str) -> Option<Duration> {
    let seconds = u64::try_from(parse(text)?.as_nanos().div_ceil(1_000_000_000)).ok()?;
    (1..=MAX_SECONDS)
        .contains(&seconds)
        .then(|| Duration::from_secs(seconds))
}

/// Returns `None` for a number without a unit. For places where `30` must not be mistaken for 30 seconds.
pub fn require_unit(text: &str) -> Option<&str> {
    (!text.chars().all(is_part_of_number)).then_some(text)
}

/// Parses one number with at most a short unit. jiff refuses some of these: `90`, `.5s`, `1.5d`.
fn parse_single_amount(text: &str) -> Option<Duration> {
    let (number, unit) = text.split_at(text.find(|c| !is_part_of_number(c)).unwrap_or(text.len()));
    let milliseconds: u32 = match unit {
        "ms" => 1,
        "" | "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return None,
    };

    match number.parse::<u64>() {
        Ok(whole) => Duration::from_millis(whole).checked_mul(milliseconds),
        Err(_) => Duration::try_from_secs_f64(
            number.parse::<f64>().ok()? * f64::from(milliseconds) / 1_000.0,
        )
        .ok(),
    }
}

fn is_part_of_number(c: char) -> bool {
    c.is_ascii_digit() || c == '.'
}

/// Formats whole seconds in the largest unit that divides them, so that [`parse`] reads them back.
pub fn format(duration: Duration) -> String {
    let seconds = duration.as_secs();
    let largest = UNITS
        .iter()
        .find(|(_, factor)| seconds > 0 && seconds.is_multiple_of(*factor));
    largest.map_or_else(
        || format!("{seconds}s"),
        |(unit, factor)| format!("{}{unit}", seconds / factor),
    )
}
