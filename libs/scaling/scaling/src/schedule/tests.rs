use jiff::civil::time;

use super::*;

fn window(days: [bool; 7], from: (i8, i8), to: (i8, i8), zone: &str) -> Window {
    let time_zone = document::time_zone::find_time_zone(zone).expect("a time zone");
    Window {
        days,
        from: time(from.0, from.1, 0, 0),
        to: time(to.0, to.1, 0, 0),
        time_zone,
        min: Some(1),
        max: None,
    }
}

const DAILY: [bool; 7] = [true; 7];
const WEEKDAYS: [bool; 7] = [true, true, true, true, true, false, false];

fn is_open(window: &Window, at: &str) -> bool {
    window.is_open(at.parse().expect("a time"))
}

#[test]
fn a_window_is_open_from_its_start_to_just_before_its_end() {
    let office = window(WEEKDAYS, (8, 0), (20, 0), "Europe/Madrid");
    // 2026-07-03 is a Friday; Madrid is two hours ahead of UTC.
    for (at, expected) in [
        ("2026-07-03T05:59:59Z", false),
        ("2026-07-03T06:00:00Z", true),
        ("2026-07-03T17:59:59Z", true),
        ("2026-07-03T18:00:00Z", false),
        ("2026-07-04T10:00:00Z", false),
    ] {
        assert_eq!(is_open(&office, at), expected, "{at}");
    }
    assert_eq!(office.to_string(), "mon–fri 08:00–20:00 Europe/Madrid");
}

#[test]
fn a_window_over_midnight_belongs_to_the_day_on_which_it_starts() {
    let friday_night = window(
        [false, false, false, false, true, false, false],
        (22, 0),
        (6, 0),
        "UTC",
    );
    for (at, expected) in [
        ("2026-07-03T05:00:00Z", false),
        ("2026-07-03T23:00:00Z", true),
        ("2026-07-04T05:59:00Z", true),
        ("2026-07-04T06:00:00Z", false),
        ("2026-07-04T23:00:00Z", false),
    ] {
        assert_eq!(is_open(&friday_night, at), expected, "{at}");
    }
}

#[test]
fn windows_follow_the_local_clock_on_the_days_it_changes() {
    let night = window(DAILY, (22, 0), (6, 0), "Europe/Madrid");
    // Spring: 02:00 becomes 03:00 on 2026-03-29. Autumn: 03:00 becomes 02:00 on 2026-10-25.
    for (at, expected) in [
        ("2026-03-28T20:59:59Z", false),
        ("2026-03-28T21:00:00Z", true),
        ("2026-03-29T03:59:59Z", true),
        ("2026-03-29T04:00:00Z", false),
        ("2026-03-29T20:00:00Z", true),
        ("2026-10-24T20:00:00Z", true),
        ("2026-10-25T04:59:59Z", true),
        ("2026-10-25T05:00:00Z", false),
        ("2026-10-25T20:59:59Z", false),
        ("2026-10-25T21:00:00Z", true),
    ] {
        assert_eq!(is_open(&night, at), expected, "{at}");
    }
}

#[test]
fn a_window_that_ends_at_a_skipped_or_repeated_time_ends_once() {
    let evening = window(DAILY, (20, 0), (2, 30), "Europe/Madrid");
    for (at, expected) in [
        ("2026-03-29T00:59:59Z", true),
        ("2026-03-29T01:00:00Z", false),
        ("2026-10-25T00:29:59Z", true),
        ("2026-10-25T00:30:00Z", false),
        ("2026-10-25T01:15:00Z", false),
    ] {
        assert_eq!(is_open(&evening, at), expected, "{at}");
    }
}

#[test]
fn windows_may_start_and_end_at_the_first_time_that_the_clock_skips() {
    // Madrid skips 02:00 to 03:00 on 2026-03-29, and Santiago 00:00 to 01:00 on 2026-09-06.
    let (evening, morning) = (
        window(DAILY, (20, 0), (2, 0), "Europe/Madrid"),
        window(DAILY, (2, 0), (6, 0), "Europe/Madrid"),
    );
    let santiago = window(DAILY, (0, 0), (6, 0), "America/Santiago");
    for (window, at, expected) in [
        (&evening, "2026-03-28T19:00:00Z", true),
        (&evening, "2026-03-29T00:59:59Z", true),
        (&evening, "2026-03-29T01:00:00Z", false),
        (&morning, "2026-03-28T23:30:00Z", false),
        (&morning, "2026-03-29T00:59:59Z", false),
        (&morning, "2026-03-29T01:00:00Z", true),
        (&morning, "2026-03-29T04:00:00Z", false),
        (&santiago, "2026-09-06T03:59:59Z", false),
        (&santiago, "2026-09-06T04:00:00Z", true),
        (&santiago, "2026-09-06T09:00:00Z", false),
    ] {
        assert_eq!(is_open(window, at), expected, "{window} at {at}");
    }
    let sunday = [false, false, false, false, false, false, true];
    let wednesday = [false, false, true, false, false, false, false];
    let windows = [
        window(sunday, (2, 0), (6, 0), "Europe/Madrid"),
        window(wednesday, (12, 0), (13, 0), "UTC"),
    ];
    assert_eq!(find_overlap(&windows), None);
}

#[test]
fn overlaps_are_found_across_midnight_weeks_and_time_zones() {
    let sunday = [false, false, false, false, false, false, true];
    let monday = [true, false, false, false, false, false, false];
    let day = window(DAILY, (8, 0), (20, 0), "Europe/Madrid");
    let night = window(DAILY, (20, 0), (8, 0), "Europe/Madrid");
    assert_eq!(find_overlap(&[day.clone(), night.clone()]), None);
    assert_eq!(
        find_overlap(&[
            day.clone(),
            window(monday, (19, 59), (21, 0), "Europe/Madrid")
        ]),
        Some(Overlap {
            first: 0,
            second: 1
        })
    );
    let early = window(monday, (0, 0), (1, 0), "UTC");
    assert_eq!(
        find_overlap(&[early, window(sunday, (23, 0), (0, 30), "UTC")]),
        Some(Overlap {
            first: 0,
            second: 1
        })
    );
    // New York is six hours behind Madrid, but only five for a few weeks.
    let new_york = window(DAILY, (14, 0), (15, 0), "America/New_York");
    assert_eq!(
        find_overlap(&[day.clone(), new_york]),
        Some(Overlap {
            first: 0,
            second: 1
        })
    );
    assert_eq!(
        find_overlap(&[day, window(DAILY, (15, 0), (16, 0), "America/New_York")]),
        None
    );
}

#[test]
fn equal_start_and_end_mean_a_whole_day() {
    let saturday = window(
        [false, false, false, false, false, true, false],
        (0, 0),
        (0, 0),
        "UTC",
    );
    assert!(
        is_open(&saturday, "2026-07-04T00:00:00Z") && is_open(&saturday, "2026-07-04T23:59:59Z")
    );
    assert!(!is_open(&saturday, "2026-07-05T00:00:00Z"));
}
