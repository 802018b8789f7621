use super::*;

fn define(keys: &str) -> Definition {
    let file = format!(
        "name: c\ntitle: C\nkind: votes\nfields: {{a: {{type: string}}}}\ntallies: {{t: {{by: [a]}}}}\n{keys}"
    );
    Definition::parse(&file).unwrap()
}

fn find(zone: &str, length: PeriodLength, date: &str) -> String {
    let contest = define(&format!("time_zone: {zone}"));
    let period = contest.find_period(length, contest.resolve_date(date.parse().unwrap()));
    format!("{}: {} to {}", period.label, period.from, period.to)
}

#[test]
fn periods_follow_the_clock_of_the_time_zone() {
    use PeriodLength::{Day, Hour, Month, Week};
    let cases = [
        (
            "Europe/Madrid",
            Day,
            "2027-03-28",
            "2027-03-28: 2027-03-27T23:00:00Z to 2027-03-28T22:00:00Z",
        ),
        (
            "Europe/Madrid",
            Day,
            "2027-10-31T23:59",
            "2027-10-31: 2027-10-30T22:00:00Z to 2027-10-31T23:00:00Z",
        ),
        (
            "Europe/Madrid",
            Hour,
            "2027-10-31T02",
            "2027-10-31 02:00: 2027-10-31T00:00:00Z to 2027-10-31T01:00:00Z",
        ),
        (
            "Europe/Madrid",
            Hour,
            "2027-10-31T02:30+01:00",
            "2027-10-31 02:00: 2027-10-31T01:00:00Z to 2027-10-31T02:00:00Z",
        ),
        (
            "Europe/Madrid",
            Week,
            "2027-01-03",
            "2026-12-28 – 2027-01-03: 2026-12-27T23:00:00Z to 2027-01-03T23:00:00Z",
        ),
        (
            "America/Guatemala",
            Month,
            "2028-02",
            "2028-02: 2028-02-01T06:00:00Z to 2028-03-01T06:00:00Z",
        ),
        (
            "Asia/Kathmandu",
            Hour,
            "2027-01-08 14:59",
            "2027-01-08 14:00: 2027-01-08T08:15:00Z to 2027-01-08T09:15:00Z",
        ),
        // This day has no midnight.
        (
            "America/Havana",
            Day,
            "2024-03-10",
            "2024-03-10: 2024-03-10T05:00:00Z to 2024-03-11T04:00:00Z",
        ),
    ];
    for (zone, length, date, expected) in cases {
        assert_eq!(find(zone, length, date), expected);
    }
}

#[test]
fn periods_leave_no_gap_and_do_not_overlap_when_clocks_change() {
    for zone in [
        "Europe/Madrid",
        "America/Havana",
        "America/Santiago",
        "Australia/Lord_Howe",
        "Pacific/Chatham",
    ] {
        let contest = define(&format!("time_zone: {zone}"));
        let start: Timestamp = "2024-01-01T00:00:00Z".parse().unwrap();

        for change in contest.find_time_zone().following(start).take(2) {
            for length in PeriodLength::ALL {
                let mut last = contest.find_period(length, change.timestamp() - 30.hours());
                for minutes in (-30 * 60..30 * 60).step_by(5) {
                    let time = change.timestamp() + minutes.minutes();
                    let period = contest.find_period(length, time);
                    assert!(
                        period.contains(time) && (period == last || period.from == last.to),
                        "{last:?}, {period:?}"
                    );
                    last = period;
                }
            }
        }
    }
}

#[test]
fn the_limit_per_voter_begins_again_with_each_period_of_a_ranking() {
    let start: Timestamp = "2027-10-24T00:00:00Z".parse().unwrap();
    for (every, length) in [
        ("1h", PeriodLength::Hour),
        ("24h", PeriodLength::Day),
        ("7d", PeriodLength::Week),
    ] {
        for zone in ["Europe/Madrid", "Asia/Kathmandu", "America/New_York"] {
            let contest = define(&format!(
                "time_zone: {zone}\nvoters: {{max_ballots: 1, every: {every}}}"
            ));
            for quarter in 0..16 * 96 {
                let [one, next] =
                    [quarter, quarter + 1].map(|quarter| start + (15 * quarter).minutes());
                let [number, next_number] =
                    [one, next].map(|time| contest.find_voting_period(time).unwrap().0);
                assert_eq!(
                    number == next_number,
                    contest.find_period(length, one).contains(next),
                    "{every} in {zone} at {next}"
                );
            }
        }
    }
}

#[test]
fn a_contest_without_a_time_zone_keeps_the_periods_of_its_limit() {
    let contest = define("voters: {max_ballots: 1, every: 7d}");
    let thursday: Timestamp = "2027-01-07T00:00:00Z".parse().unwrap();
    assert_eq!(
        contest.find_voting_period(thursday - 1.second()),
        Some((2_974, thursday.as_millisecond()))
    );

    let moved = define("time_zone: UTC\nvoters: {max_ballots: 1, every: 7d}");
    assert_eq!(moved.list_harm_to_round(&contest)[0].field, "time_zone");

    let [daily, in_utc] = ["", "time_zone: UTC"]
        .map(|zone| define(&format!("{zone}\nvoters: {{max_ballots: 1, every: 24h}}")));
    assert_eq!(in_utc.list_harm_to_round(&daily), []);
}

#[test]
fn a_day_or_a_month_names_all_its_hours() {
    let file = "name: c\ntitle: C\nkind: votes\nfields: {a: {type: string}}\ntallies: {t: {by: [a], period: hour}}";
    let contest = Definition::parse(file).unwrap();

    for (date, label) in [
        ("2027-01-08T14", "2027-01-08 14:00"),
        ("2027-01-08T14:30Z", "2027-01-08 14:00"),
        ("2027-01-08", "2027-01-08"),
        ("2027-01", "2027-01"),
    ] {
        let period = contest.find_named_period(date.parse().unwrap()).unwrap();
        assert_eq!(period.label, label);
    }
}

#[test]
fn other_texts_are_no_dates() {
    for text in [
        "",
        "yesterday",
        "2027",
        "2027-13",
        "08/01/2027",
        "1969-12-31",
        "9999-12-31",
        "-009999-01-01T00:00Z",
    ] {
        assert!(text.parse::<PeriodDate>().is_err(), "{text}");
    }
}
