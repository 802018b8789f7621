//! Numbers, counts and sizes as people read them.

/// Returns a number with commas between thousands.
pub fn format_number(number: impl TryInto<i128>) -> String {
    let number = number.try_into().unwrap_or(i128::MAX);
    let sign = if number < 0 { "−" } else { "" };
    let digits = number.unsigned_abs().to_string();
    let groups = digits
        .as_bytes()
        .rchunks(3)
        .rev()
        .map(String::from_utf8_lossy);
    format!("{sign}{}", groups.collect::<Vec<_>>().join(","))
}

/// Returns a number with its noun: `1 piece`, `2,000 pieces`.
pub fn format_count(number: impl TryInto<i128>, noun: &str) -> String {
    format_phrase(number, noun, &format!("{noun}s"))
}

/// Returns a number with the words that agree with it: `1 task needs`, `2,000 tasks need`.
pub fn format_phrase(number: impl TryInto<i128>, singular: &str, plural: &str) -> String {
    let number = number.try_into().unwrap_or(i128::MAX);
    format!(
        "{} {}",
        format_number(number),
        choose_form(number, singular, plural)
    )
}

/// Returns the words that agree with a number.
pub fn choose_form<'a>(number: impl TryInto<i128>, singular: &'a str, plural: &'a str) -> &'a str {
    if matches!(number.try_into(), Ok(1)) {
        singular
    } else {
        plural
    }
}

/// Returns a size in the largest binary unit: `12 bytes`, `1.5 MiB`.
pub fn format_bytes(bytes: impl TryInto<u64>) -> String {
    let bytes = bytes.try_into().unwrap_or(u64::MAX);
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    let Some((shift, unit)) = units.into_iter().find(|(shift, _)| bytes >> shift > 0) else {
        return format_count(bytes, "byte");
    };
    let amount = bytes as f64 / (1u64 << shift) as f64;
    let decimals = usize::from(amount < 10.0 && amount.fract() != 0.0);
    format!("{amount:.decimals$} {unit}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_have_separators_plurals_and_units() {
        assert_eq!(format_number(-1_234_567), "−1,234,567");
        assert_eq!(
            [0, 1, 2_000].map(|count| format_count(count, "piece")),
            ["0 pieces", "1 piece", "2,000 pieces"]
        );
        assert_eq!(
            [1, 1_000].map(|count| format_phrase(count, "is", "are")),
            ["1 is", "1,000 are"]
        );
        assert_eq!(
            [1, 1_536, 20 << 20].map(format_bytes),
            ["1 byte", "1.5 KiB", "20 MiB"]
        );
    }
}
