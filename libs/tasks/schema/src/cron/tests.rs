use super::*;

fn next_time(schedule: &str, after: &str) -> String {
    let after: Timestamp = after.parse().expect("a time");
    let schedule = Schedule::parse(schedule).expect("a schedule");
    schedule
        .next_time(after, &TimeZone::UTC)
        .map(|t| t.to_string())
        .unwrap_or_default()
}

#[test]
fn schedules_match_the_times_of_cron() {
    for (schedule, after, due) in [
        (
            "*/5 * * * *",
            "2026-01-01T00:00:00Z",
            "2026-01-01T00:05:00Z",
        ),
        ("0 3 * * *", "2026-01-01T03:00:00Z", "2026-01-02T03:00:00Z"),
        (
            "30 4 1,15 * 5",
            "2026-01-01T05:00:00Z",
            "2026-01-02T04:30:00Z",
        ),
        (
            "0 0 * jan-mar mon",
            "2026-03-30T00:00:00Z",
            "2027-01-04T00:00:00Z",
        ),
        // Odd days, or Mondays.
        (
            "0 0 */2 * mon",
            "2026-01-03T00:00:00Z",
            "2026-01-05T00:00:00Z",
        ),
        (
            "0 0 */2 * mon",
            "2026-01-11T00:00:00Z",
            "2026-01-12T00:00:00Z",
        ),
        (
            "0 0 */1 * mon",
            "2026-01-01T00:00:00Z",
            "2026-01-05T00:00:00Z",
        ),
        (
            "0 0 1,* * mon",
            "2026-01-01T00:00:00Z",
            "2026-01-05T00:00:00Z",
        ),
        ("@hourly", "2026-01-01T00:59:59Z", "2026-01-01T01:00:00Z"),
        ("0 0 29 2 *", "2026-01-01T00:00:00Z", "2028-02-29T00:00:00Z"),
        // Monday, 29 February, is more than five years away.
        ("0 0 29 2 *", "2096-03-01T00:00:00Z", ""),
        ("0 0 30 2 *", "2026-01-01T00:00:00Z", ""),
    ] {
        assert_eq!(next_time(schedule, after), due, "{schedule}");
    }
}

#[test]
fn invalid_schedules_are_refused() {
    for schedule in [
        "",
        "* * * *",
        "60 * * * *",
        "* * 0 * *",
        "a * * * *",
        "*/0 * * * *",
        "5-1 * * * *",
        "* * * * 7",
    ] {
        assert!(Schedule::parse(schedule).is_err(), "{schedule}");
    }
}

#[test]
fn intervals_are_valid_and_time_zones_are_not() {
    for schedule in ["@every 1h30m", "@every 1.5h", "@daily", "*/5 * * * *"] {
        assert_eq!(check_schedule(schedule), Ok(()), "{schedule}");
    }
    for schedule in [
        "@every hour",
        "@every 1d",
        "@every 10",
        "@every 5 minutes",
        "@never",
        "TZ=UTC 0 0 * * *",
    ] {
        assert!(check_schedule(schedule).is_err(), "{schedule}");
    }
}
