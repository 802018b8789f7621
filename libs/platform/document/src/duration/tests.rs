use super::*;

#[test]
fn every_spelling_that_users_may_have_stored_keeps_its_meaning() {
    let spellings: [(u64, &[&str]); 8] = [
        (0, &["0", "0s", "0d", "-0s", "PT0S"]),
        (
            500,
            &[
                "500ms",
                "0.5s",
                ".5s",
                "0,5s",
                "500000us",
                "500000µs",
                "500000000ns",
                "PT0.5S",
            ],
        ),
        (
            90_000,
            &[
                "90",
                "090",
                "90s",
                "90.s",
                "+90s",
                "1m30s",
                "1.5m",
                "90 secs",
                "0d0h0m90s",
            ],
        ),
        (
            5_400_000,
            &[
                "90m",
                "1h30m",
                "1h 30m",
                "1.5h",
                "1 hour, 30 minutes",
                "01:30:00",
                "PT1H30M",
                "pt90m",
            ],
        ),
        (93_784_000, &["1d2h3m4s", "1d 02:03:04", "P1DT2H3M4S"]),
        (
            1_209_600_000,
            &[
                "14d", "336h", "2w", "1w7d", "2 weeks", "14 days", "P2W", "P14D",
            ],
        ),
        (3_162_240_000_000, &["36600d", "0d3162240000s"]),
        (864_000_000_000_000, &["10000000d", "240000000 hours"]),
    ];

    for (milliseconds, texts) in spellings {
        for text in texts {
            assert_eq!(
                parse(text),
                Some(Duration::from_millis(milliseconds)),
                "{text}"
            );
        }
    }
    assert_eq!(
        parse(&u64::MAX.to_string()),
        Some(Duration::from_secs(u64::MAX))
    );
}

#[test]
fn negative_ambiguous_and_malformed_durations_are_refused() {
    let malformed = [
        "",
        ".",
        "h",
        "soon",
        "1h30",
        "30m1h",
        "1.2.3s",
        "1e3",
        "inf",
        "99999999999999999999d",
    ];
    for text in ["-1", "-1h", "1h ago", "1mo", "1y", "P1M", "18:00"]
        .into_iter()
        .chain(malformed)
    {
        assert_eq!(parse(text), None, "{text}");
    }
}

#[test]
fn a_positive_duration_is_formatted_without_loss() {
    for (text, formatted) in [
        ("90m", "90m"),
        ("48h", "2d"),
        ("1ms", "1s"),
        ("1.5s", "2s"),
        ("1.1h", "66m"),
    ] {
        assert_eq!(parse_positive(text).map(format).as_deref(), Some(formatted));
    }
    assert_eq!(["0s", "36601d"].map(parse_positive), [None; 2]);
}

#[test]
fn only_a_plain_number_lacks_a_unit() {
    assert_eq!(
        ["30", "1.5", "30d", "01:30:00"].map(require_unit),
        [None, None, Some("30d"), Some("01:30:00")]
    );
}
