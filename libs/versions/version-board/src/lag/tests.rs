use jiff::{SignedDuration, Timestamp};

use super::{Lag, find_lag};
use crate::{
    Name, Release, ServiceHistory, ServiceSummary,
    clock::BoardClock,
    history::{HistoryEntry, ReportSource},
};

fn day(day: i64) -> Timestamp {
    Timestamp::from_second(1_700_000_000 + 86_400 * day).unwrap()
}

/// Summarizes deployments of a version to an environment, one a day.
fn summary(deployments: &[(&str, &str)]) -> ServiceSummary {
    let repository = Some("https://github.com/shop/checkout".to_owned());
    let mut history = ServiceHistory {
        repository,
        ..ServiceHistory::default()
    };
    for (n, (environment, version)) in (0..).zip(deployments) {
        let release = Some(Release {
            version: Some((*version).to_owned()),
            ..Release::default()
        });
        let entry = HistoryEntry {
            at: day(n),
            release,
            by: None,
            link: None,
            source: ReportSource::Pipeline,
        };
        history.insert(environment.parse().unwrap(), entry);
    }
    ServiceSummary::new(&history)
}

fn lag_of_pro(summary: &ServiceSummary) -> Option<Lag> {
    let names = ["dev", "pro"].map(|name| name.parse::<Name>().unwrap());
    let places = names.each_ref().map(|name| {
        summary
            .find_release(summary.last_deployment(name).unwrap().1.unwrap())
            .unwrap()
    });
    let mut clock = BoardClock::new(day(10) + SignedDuration::from_hours(1));
    find_lag(
        summary,
        (&names[1], places[1]),
        &[(&names[0], places[0])],
        &mut clock,
    )
}

#[test]
fn missing_releases_are_counted_since_the_first_one() {
    let lag = lag_of_pro(&summary(&[
        ("dev", "1"),
        ("pro", "1"),
        ("dev", "2"),
        ("dev", "3"),
    ]))
    .unwrap();
    assert_eq!((lag.releases, lag.days, lag.since), (2, 8, day(2)));
    assert_eq!(
        lag.changes.as_deref(),
        Some("https://github.com/shop/checkout/compare/1...3")
    );
}

#[test]
fn an_environment_with_the_newest_release_is_not_behind() {
    assert_eq!(lag_of_pro(&summary(&[("dev", "1"), ("pro", "1")])), None);
    assert_eq!(
        lag_of_pro(&summary(&[
            ("dev", "1"),
            ("dev", "2"),
            ("pro", "2"),
            ("dev", "1")
        ])),
        None
    );
}

#[test]
fn a_fix_in_one_environment_does_not_hide_what_it_lacks() {
    let all = [
        ("dev", "1.3.4"),
        ("pro", "1.3.4"),
        ("dev", "1.4.0"),
        ("pro", "1.3.5"),
    ];
    let lag = lag_of_pro(&summary(&all)).unwrap();
    assert_eq!((lag.releases, lag.since), (1, day(2)));
}

#[test]
fn an_earlier_fix_in_one_environment_is_not_missing_there() {
    let all = [
        ("dev", "1.3.4"),
        ("pro", "1.3.4"),
        ("pro", "1.3.5"),
        ("dev", "1.4.0"),
    ];
    let lag = lag_of_pro(&summary(&all)).unwrap();
    assert_eq!((lag.releases, lag.since), (1, day(3)));
}

#[test]
fn many_releases_do_not_shorten_the_time_behind() {
    let versions: Vec<_> = (2..=80).map(|version| version.to_string()).collect();
    let newer = versions.iter().map(|version| ("dev", version.as_str()));
    let all: Vec<_> = [("dev", "1"), ("pro", "1")]
        .into_iter()
        .chain(newer)
        .collect();
    let lag = lag_of_pro(&summary(&all)).unwrap();
    assert_eq!((lag.releases, lag.since), (50, day(2)));
}

#[test]
fn a_lag_of_hours_names_only_the_releases() {
    let mut lag = lag_of_pro(&summary(&[
        ("dev", "1"),
        ("pro", "1"),
        ("dev", "2"),
        ("dev", "3"),
    ]))
    .unwrap();
    lag.days = 0;
    assert_eq!(lag.to_string(), "2 releases behind dev");
    (lag.releases, lag.days) = (1, 1);
    assert_eq!(lag.to_string(), "1 release and 1 day behind dev");
}

#[test]
fn a_fix_that_passes_through_both_environments_does_not_hide_a_higher_version() {
    let all = [
        ("dev", "6.0"),
        ("pro", "6.0"),
        ("dev", "6.1"),
        ("dev", "6.0.1"),
        ("pro", "6.0.1"),
        ("dev", "6.1"),
    ];
    let lag = lag_of_pro(&summary(&all)).unwrap();
    assert_eq!((lag.releases, lag.since), (1, day(2)));
}

#[test]
fn a_lower_version_is_not_newer_because_it_was_deployed_later() {
    assert_eq!(
        lag_of_pro(&summary(&[
            ("dev", "6.10"),
            ("pro", "6.10"),
            ("dev", "6.9")
        ])),
        None
    );
}

#[test]
fn versions_without_numbers_are_ordered_by_their_first_deployment() {
    let all = [
        ("dev", "9f1c3ab"),
        ("pro", "9f1c3ab"),
        ("dev", "7be20d1"),
        ("pro", "urgent"),
        ("dev", "3ac91f0"),
    ];
    let lag = lag_of_pro(&summary(&all)).unwrap();
    assert_eq!((lag.releases, lag.since), (2, day(2)));
}
