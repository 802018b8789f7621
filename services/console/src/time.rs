//! Times for people.

use std::time::Duration;

use document::amounts::format_count;
use jiff::{SignedDuration, Timestamp, tz::TimeZone};
use maud::{Html, html};

#[cfg(test)]
mod tests;

/// Renders how long ago a time was, with the exact time as a tooltip.
pub fn render_age(then: Timestamp, now: Timestamp) -> Html {
    let exact = format_exact(then);
    html! { time datetime=(then) title=(exact) data-relative="past" { (format_length(now.duration_since(then))) " ago" } }
}

/// Renders how long it is until a time, with the exact time as a tooltip.
pub fn render_time_left(then: Timestamp, now: Timestamp) -> Html {
    let exact = format_exact(then);
    html! { time datetime=(then) title=(exact) data-relative="future" { "in " (format_length(then.duration_since(now))) } }
}

/// Renders a time that the script shows in the reader's zone.
pub fn render_local_time(time: Timestamp) -> Html {
    html! { time datetime=(time) data-time=(time.as_second()) data-precision="zone" { (format_exact(time)) } }
}

/// Formats a time to the second, in UTC.
pub fn format_exact(then: Timestamp) -> String {
    then.to_zoned_datetime(TimeZone::UTC)
        .strftime("%Y-%m-%d %H:%M:%S UTC")
        .to_string()
}

/// Formats a duration in its largest unit. `assets/ages.js` does the same while the page is open.
fn format_length(duration: SignedDuration) -> String {
    let seconds = duration.as_secs().max(0);
    let (number, unit) = match seconds {
        0..60 => (seconds, "s"),
        60..3_600 => (seconds / 60, "min"),
        3_600..86_400 => (seconds / 3_600, "h"),
        86_400..172_800 => (1, "day"),
        _ => (seconds / 86_400, "days"),
    };
    format!("{number}\u{a0}{unit}")
}

/// Formats a period of whole seconds, for example `every 7 days`.
pub fn format_period(period: Duration) -> String {
    const LARGER_UNITS: [(u64, &str); 3] = [(86_400, "day"), (3_600, "hour"), (60, "minute")];
    let seconds = period.as_secs();
    let unit = LARGER_UNITS
        .into_iter()
        .find(|(length, _)| seconds.is_multiple_of(*length));
    let (length, unit) = unit.unwrap_or((1, "second"));
    match seconds / length {
        1 => format!("every {unit}"),
        number => format!("every {}", format_count(number, unit)),
    }
}
