//! Amounts as people read them, for the command line and the web page.

pub use document::amounts::{format_bytes, format_count, format_number};
use task_model::api::Reserved;

/// Returns a duration in at most two units: `0.4 s`, `42 s`, `3 min 20 s`, `5 h 2 min`, `4 days 6 h`.
pub fn format_seconds(seconds: f64) -> String {
    match seconds.round() as u64 {
        ..10 => format!("{seconds:.1} s"),
        whole @ ..120 => format!("{whole} s"),
        whole @ ..3_600 => format!("{} min {} s", whole / 60, whole % 60),
        whole @ ..259_200 => format!("{} h {} min", whole / 3_600, whole % 3_600 / 60),
        whole => format!("{} days {} h", whole / 86_400, whole % 86_400 / 3_600),
    }
}

/// Returns the first items of a list that has `total` of them: `a, b and 3 more`.
pub fn format_examples(examples: impl Iterator<Item = impl ToString>, total: usize) -> String {
    let examples = Vec::from_iter(examples.map(|example| example.to_string()));
    match total.saturating_sub(examples.len()) {
        0 => examples.join(", "),
        more => format!("{} and {more} more", examples.join(", ")),
    }
}

/// Returns a time in milliseconds since 1970 as `2026-03-01 14:05:09`, in UTC.
pub fn format_time(millis: u64) -> String {
    jiff::Timestamp::from_millisecond(millis as i64)
        .unwrap_or_default()
        .strftime("%Y-%m-%d %H:%M:%S")
        .to_string()
}

/// Returns a number of pieces per second in a unit that fits: `1,450/s`, `2.5/s`, `12/min`, `3.0/h`.
pub fn format_rate(per_second: f64) -> String {
    let units = [(per_second, "s"), (per_second * 60.0, "min")];
    let (amount, unit) = units
        .into_iter()
        .find(|(amount, _)| *amount >= 1.0)
        .unwrap_or((per_second * 3_600.0, "h"));
    if amount < 10.0 {
        format!("{amount:.1}/{unit}")
    } else {
        format!("{}/{unit}", format_number(amount as u64))
    }
}

/// Returns a number with two decimals, or with four if it is small: `1,204.50`, `0.0031`.
pub fn format_decimal(amount: f64) -> String {
    if amount > 0.0 && amount < 0.1 {
        return format!("{amount:.4}");
    }
    let hundredths = (amount * 100.0).round() as u64;
    format!(
        "{}.{:02}",
        format_number(hundredths / 100),
        hundredths % 100
    )
}

/// Returns an amount of money: `12.40 USD`.
pub fn format_cost(amount: f64, currency: &str) -> String {
    format!("{} {currency}", format_decimal(amount))
}

/// Returns for example `3.10 CPU hours and 6.20 GiB hours`, with GPU hours if there are any.
pub fn format_reserved_hours(hours: Reserved) -> String {
    let cpu = format_decimal(hours.cpu);
    let gib = format_decimal(hours.gib);
    if hours.gpu > 0.0 {
        format!(
            "{cpu} CPU hours, {gib} GiB hours and {} GPU hours",
            format_decimal(hours.gpu)
        )
    } else {
        format!("{cpu} CPU hours and {gib} GiB hours")
    }
}
