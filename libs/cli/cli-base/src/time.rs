//! Formats and parses times for people.

use jiff::Timestamp;

/// Returns the time since `then` in its largest units: `12s`, `3m20s`, `5h`, `4d`.
pub fn format_age(then: Timestamp, now: Timestamp) -> String {
    let seconds = now.duration_since(then).as_secs().max(0);
    let minutes = seconds / 60;
    let hours = seconds / 3_600;
    let days = seconds / 86_400;
    match seconds {
        0..120 => format!("{seconds}s"),
        120..600 => format!("{minutes}m{}s", seconds % 60),
        600..7_200 => format!("{minutes}m"),
        7_200..172_800 => format!("{hours}h"),
        _ => format!("{days}d"),
    }
}

/// Returns a time in UTC, to the second: `2026-12-01T18:00:00Z`.
pub fn format_time(time: Timestamp) -> String {
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// Parses a time with its zone, as in RFC 3339.
pub fn parse_time(text: &str) -> Result<Timestamp, &'static str> {
    text.parse()
        .map_err(|_| "expected a time with its zone, for example 2026-12-01T18:00:00Z or 2026-12-01T18:00:00-06:00")
}

/// Parses the duration in an option.
pub fn parse_duration(text: &str) -> Result<std::time::Duration, String> {
    document::duration::parse(text).ok_or_else(|| {
        format!("`{text}` is not a duration; expected for example 90s, 10m, 2h or 30d")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_have_at_most_two_units() {
        let at = |seconds| {
            format_age(
                Timestamp::UNIX_EPOCH,
                Timestamp::from_second(seconds).expect("small"),
            )
        };
        assert_eq!(
            [at(0), at(119), at(200), at(700), at(10_000), at(400_000)],
            ["0s", "119s", "3m20s", "11m", "2h", "4d"]
        );
    }

    #[test]
    fn times_need_a_zone() {
        assert_eq!(
            parse_time("2026-12-01T18:00:00-06:00").map(|time| time.to_string()),
            Ok("2026-12-02T00:00:00Z".into())
        );
        assert!(parse_time("2026-12-01T18:00:00").is_err() && parse_time("yesterday").is_err());
    }
}
