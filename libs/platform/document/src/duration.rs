//! Durations in files, options and query parameters: `30m`, `1h30m`, `365d`.

use std::time::Duration;

const UNITS: [(char, u64); 4] = [('d', 86_400), ('h', 3_600), ('m', 60), ('s', 1)];
/// A hundred years. A longer duration is a typing error, and could overflow a timestamp.
const MAX_SECONDS: u64 = 100 * 366 * 86_400;

/// Parses a positive length: numbers with their units, from the largest unit to the smallest.
pub fn parse(text: &str) -> Option<Duration> {
    let mut rest = text;
    let mut seconds = 0_u64;
    for (unit, factor) in UNITS {
        let Some((digits, later)) = rest.split_once(unit) else { continue };
        let number = digits.parse::<u64>().ok().filter(|_| !digits.starts_with('+'))?;
        (rest, seconds) = (later, seconds.checked_add(number.checked_mul(factor)?)?);
    }
    (rest.is_empty() && (1..=MAX_SECONDS).contains(&seconds)).then(|| Duration::from_secs(seconds))
}

/// Formats whole seconds in the largest unit that divides them, so that [`parse`] reads them back.
pub fn format(duration: Duration) -> String {
    let seconds = duration.as_secs();
    let largest = UNITS.iter().find(|(_, factor)| seconds > 0 && seconds.is_multiple_of(*factor));
    largest.map_or_else(|| format!("{seconds}s"), |(unit, factor)| format!("{}{unit}", seconds / factor))
}
