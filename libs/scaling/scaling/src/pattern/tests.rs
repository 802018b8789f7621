use super::*;

fn time(text: &str) -> Timestamp {
    text.parse().expect("a time")
}

/// Adds `hours` of values every five minutes.
fn learn(pattern: &mut WeeklyPattern, from: &str, hours: i64, value: impl Fn(i64) -> f64) {
    for step in 0..hours * 12 {
        let at = time(from) + Duration::from_secs(u64::try_from(step * 300).expect("positive"));
        pattern.add(at, value(at.as_second().rem_euclid(86_400) / 3_600));
    }
}

#[test]
fn growth_follows_the_same_hour_of_earlier_days_and_weeks() {
    let mut pattern = WeeklyPattern::default();
    assert_eq!(
        pattern.expected_growth(time("2026-07-01T07:50:00Z"), Duration::from_secs(600)),
        None
    );
    learn(&mut pattern, "2026-07-01T00:00:00Z", 48, |hour| {
        if hour >= 8 { 200.0 } else { 100.0 }
    });
    let growth = |at, minutes: u64| {
        pattern
            .expected_growth(time(at), Duration::from_secs(minutes * 60))
            .expect("known")
    };
    assert!((growth("2026-07-03T07:45:00Z", 30) - 2.0).abs() < 0.01);
    assert!((growth("2026-07-03T12:00:00Z", 30) - 1.0).abs() < 0.01);
}

#[test]
fn one_unusual_week_does_not_change_the_pattern() {
    let mut pattern = WeeklyPattern::default();
    for (week, value) in [
        ("2026-06-01", 10.0),
        ("2026-06-08", 9_000.0),
        ("2026-06-15", 10.0),
    ] {
        learn(&mut pattern, &format!("{week}T00:00:00Z"), 24, |hour| {
            if hour >= 12 { value * 3.0 } else { 10.0 }
        });
    }
    let growth = pattern
        .expected_growth(time("2026-06-22T11:45:00Z"), Duration::from_secs(1_800))
        .expect("known");
    assert!((growth - 3.0).abs() < 0.01, "{growth}");
}
