//! Amounts as people read them, for the command line and the web page.

use domain::api::Reserved;

/// Returns a number with commas between thousands.
pub fn format_number(number: impl Into<u64>) -> String {
    let digits = number.into().to_string();
    let groups = digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy);
    groups.collect::<Vec<_>>().join(",")
}

/// Returns a number with its noun: `1 piece`, `2,000 pieces`.
pub fn format_count(number: impl Into<u64>, noun: &str) -> String {
    let number = number.into();
    format!("{} {noun}{}", format_number(number), if number == 1 { "" } else { "s" })
}

/// Returns a size in the largest binary unit: `12 bytes`, `1.5 MiB`.
pub fn format_bytes(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    let Some((shift, unit)) = units.into_iter().find(|(shift, _)| bytes >> shift > 0) else {
        return format_count(bytes, "byte");
    };
    let amount = bytes as f64 / (1u64 << shift) as f64;
    let decimals = usize::from(amount < 10.0 && amount.fract() != 0.0);
    format!("{amount:.decimals$} {unit}")
}

/// Returns a duration in at most two units: `0.4 s`, `42 s`, `3 min 20 s`, `5 h 2 min`.
pub fn format_seconds(seconds: f64) -> String {
    match seconds.round() as u64 {
        ..10 => format!("{seconds:.1} s"),
        whole @ ..120 => format!("{whole} s"),
        whole @ ..3_600 => format!("{} min {} s", whole / 60, whole % 60),
        whole => format!("{} h {} min", whole / 3_600, whole % 3_600 / 60),
    }
}

/// Returns a number of pieces per second in a unit that fits: `1,450/s`, `2.5/s`, `12/min`, `3.0/h`.
pub fn format_rate(per_second: f64) -> String {
    let units = [(per_second, "s"), (per_second * 60.0, "min")];
    let (amount, unit) = units.into_iter().find(|(amount, _)| *amount >= 1.0).unwrap_or((per_second * 3_600.0, "h"));
    if amount < 10.0 { format!("{amount:.1}/{unit}") } else { format!("{}/{unit}", format_number(amount as u64)) }
}

/// Returns a number with two decimals, or with four if it is small: `1,204.50`, `0.0031`.
pub fn format_decimal(amount: f64) -> String {
    if amount > 0.0 && amount < 0.1 {
        return format!("{amount:.4}");
    }
    let hundredths = (amount * 100.0).round() as u64;
    format!("{}.{:02}", format_number(hundredths / 100), hundredths % 100)
}

/// Returns an amount of money: `12.40 USD`.
pub fn format_cost(amount: f64, currency: &str) -> String {
    format!("{} {currency}", format_decimal(amount))
}

/// Returns for example `3.10 CPU hours and 6.20 GiB hours`, with GPU hours if there are any.
pub fn format_reserved_hours(hours: Reserved) -> String {
    let (cpu, gib) = (format_decimal(hours.cpu), format_decimal(hours.gib));
    match hours.gpu > 0.0 {
        true => format!("{cpu} CPU hours, {gib} GiB hours and {} GPU hours", format_decimal(hours.gpu)),
        false => format!("{cpu} CPU hours and {gib} GiB hours"),
    }
}
