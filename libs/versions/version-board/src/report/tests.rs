use jiff::{SignedDuration, Timestamp};

use super::ReportBody;
use crate::{ReportEffect, ServiceHistory};

fn now() -> Timestamp {
    "2026-12-01T09:00:00Z".parse().unwrap()
}

fn body() -> ReportBody {
    let version = Some("1.4.2".to_owned());
    ReportBody {
        service: "checkout".to_owned(),
        environment: "PRO".to_owned(),
        version,
        ..ReportBody::default()
    }
}

/// Returns the fields with problems.
fn refused(body: ReportBody) -> Vec<String> {
    body.check(now())
        .unwrap_err()
        .into_iter()
        .map(|problem| problem.field)
        .collect()
}

#[test]
fn three_fields_are_enough() {
    let report = body().check(now()).unwrap();
    assert_eq!(
        (report.environment.as_str(), report.entry.at),
        ("pro", now())
    );
    assert_eq!(
        report.entry.release.unwrap().version.as_deref(),
        Some("1.4.2")
    );
}

#[test]
fn every_problem_is_reported_with_its_field() {
    let version = Some("<b>1</b>".to_owned());
    let link = Some("javascript:alert(1)".to_owned());
    let commit = Some("main".to_owned());
    let by = Some("a".repeat(1_000_000));
    let all = ReportBody {
        service: "a b".to_owned(),
        environment: String::new(),
        version,
        link,
        commit,
        by,
        ..body()
    };
    assert_eq!(
        refused(all),
        ["service", "environment", "version", "commit", "by", "link"]
    );
}

#[test]
fn times_in_the_future_are_refused_but_clocks_may_differ() {
    let at = |difference| ReportBody {
        at: Some(now() + difference),
        ..body()
    };
    assert_eq!(refused(at(SignedDuration::from_mins(6))), ["at"]);
    assert_eq!(
        at(SignedDuration::from_mins(4))
            .check(now())
            .unwrap()
            .entry
            .at,
        now()
    );
    assert_eq!(
        refused(ReportBody {
            at: Some(Timestamp::UNIX_EPOCH),
            ..body()
        }),
        ["at"]
    );
}

#[test]
fn a_removal_has_no_version() {
    assert_eq!(
        refused(ReportBody {
            removed: true,
            ..body()
        }),
        ["version"]
    );
    assert_eq!(
        refused(ReportBody {
            version: None,
            ..body()
        }),
        ["version"]
    );
    let report = ReportBody {
        removed: true,
        version: None,
        ..body()
    }
    .check(now())
    .unwrap();
    assert_eq!(report.entry.release, None);
}

#[test]
fn names_of_people_may_have_any_visible_character() {
    let by = Some("Zoë <zoe@shop.example>".to_owned());
    assert_eq!(
        ReportBody {
            by: by.clone(),
            ..body()
        }
        .check(now())
        .unwrap()
        .entry
        .by,
        by
    );
    let joined = Some("علی\u{200c}رضا".to_owned());
    assert_eq!(
        ReportBody {
            by: joined.clone(),
            ..body()
        }
        .check(now())
        .unwrap()
        .entry
        .by,
        joined
    );
    assert_eq!(
        refused(ReportBody {
            by: Some("a\u{202e}b".to_owned()),
            ..body()
        }),
        ["by"]
    );
}

#[test]
fn credentials_in_links_are_refused() {
    let link = Some("https://ada:secret@ci.example/1".to_owned());
    assert_eq!(refused(ReportBody { link, ..body() }), ["link"]);
}

#[test]
fn a_late_report_does_not_bring_back_an_old_repository() {
    let mut history = ServiceHistory::default();
    let mut send = |version: &str, hours_ago, repository: &str| {
        let (version, repository) = (Some(version.to_owned()), Some(repository.to_owned()));
        let at = Some(now() - SignedDuration::from_hours(hours_ago));
        let report = ReportBody {
            version,
            at,
            repository,
            ..body()
        }
        .check(now())
        .unwrap();
        (
            report.add_to(&mut history),
            history.repository.clone().unwrap(),
        )
    };
    let (old, new) = ("https://git.example/old", "https://git.example/new");
    assert_eq!(send("1", 3, old), (ReportEffect::Current, old.to_owned()));
    assert_eq!(send("3", 1, new), (ReportEffect::Current, new.to_owned()));
    assert_eq!(send("2", 2, old), (ReportEffect::Late, new.to_owned()));
    assert_eq!(send("1", 3, old), (ReportEffect::Repeated, new.to_owned()));
}

#[test]
fn a_retry_with_the_same_link_is_no_new_deployment() {
    let mut history = ServiceHistory::default();
    let mut send = |version: &str, minute, link: Option<&str>| {
        let (version, link) = (Some(version.to_owned()), link.map(str::to_owned));
        // The clock of the pipeline is ahead.
        let at = Some(now() + SignedDuration::from_mins(minute + 4));
        let report = ReportBody {
            version,
            link,
            at,
            ..body()
        }
        .check(now() + SignedDuration::from_mins(minute));
        report.unwrap().add_to(&mut history)
    };
    let (one, two) = (Some("https://ci.example/1"), Some("https://ci.example/2"));
    assert_eq!(send("1", 0, one), ReportEffect::Current);
    assert_eq!(send("2", 1, two), ReportEffect::Current);
    assert_eq!(send("1", 2, one), ReportEffect::Repeated);
    assert_eq!(
        send("1", 3, Some("https://ci.example/3")),
        ReportEffect::Current
    );
    assert_eq!(send("2", 4, None), ReportEffect::Current);
    assert_eq!(send("1", 20, one), ReportEffect::Current);
}

#[test]
fn a_second_removal_by_the_same_pipeline_run_needs_a_different_link() {
    let mut history = ServiceHistory::default();
    let mut send = |version: Option<&str>, minute, link: &str| {
        let (version, link) = (version.map(str::to_owned), Some(link.to_owned()));
        let report = ReportBody {
            removed: version.is_none(),
            version,
            link,
            ..body()
        };
        report
            .check(now() + SignedDuration::from_mins(minute))
            .unwrap()
            .add_to(&mut history)
    };
    assert_eq!(send(None, 0, "https://ci.example/1"), ReportEffect::Current);
    assert_eq!(
        send(Some("1"), 1, "https://ci.example/1"),
        ReportEffect::Current
    );
    assert_eq!(
        send(None, 2, "https://ci.example/1"),
        ReportEffect::Repeated
    );
    assert_eq!(
        send(None, 2, "https://ci.example/1#2"),
        ReportEffect::Current
    );
}

#[test]
fn a_retry_adds_forgotten_details_but_does_not_undo_a_newer_report() {
    let mut history = ServiceHistory::default();
    let mut send = |body: &ReportBody, minute| {
        let report = body
            .clone()
            .check(now() + SignedDuration::from_mins(minute))
            .unwrap();
        report.add_to(&mut history)
    };
    let first = ReportBody {
        link: Some("https://ci.example/1".to_owned()),
        ..body()
    };
    let with_person = ReportBody {
        by: Some("Ada".to_owned()),
        ..first.clone()
    };
    let with_commit = ReportBody {
        commit: Some("9f1c3ab".to_owned()),
        ..first.clone()
    };
    let newer = ReportBody {
        version: Some("1.4.3".to_owned()),
        ..body()
    };
    assert_eq!(send(&first, 0), ReportEffect::Current);
    assert_eq!(send(&with_person, 1), ReportEffect::Current);
    assert_eq!(send(&newer, 2), ReportEffect::Current);
    assert_eq!(send(&with_commit, 3), ReportEffect::Late);
    assert_eq!(send(&with_commit, 4), ReportEffect::Repeated);

    let (_, deployments) = history.deployments().next().unwrap();
    let releases: Vec<_> = deployments
        .iter()
        .map(|entry| entry.release.as_ref().unwrap())
        .collect();
    assert_eq!(
        releases
            .iter()
            .map(|release| release.label())
            .collect::<Vec<_>>(),
        ["1.4.2", "1.4.3"]
    );
    assert_eq!(
        (deployments[0].by.as_deref(), releases[0].commit.as_deref()),
        (Some("Ada"), Some("9f1c3ab"))
    );
}

#[test]
fn a_retry_of_an_event_without_a_release_is_no_new_deployment() {
    let mut history = ServiceHistory::default();
    let mut send = |minute, link: &str| {
        let event = ReportBody {
            version: None,
            link: Some(link.to_owned()),
            ..body()
        };
        event
            .check_fields(now() + SignedDuration::from_mins(minute))
            .unwrap()
            .add_to(&mut history)
    };
    assert_eq!(send(0, "https://ci.example/1"), ReportEffect::Current);
    assert_eq!(send(1, "https://ci.example/1"), ReportEffect::Repeated);
    assert_eq!(send(2, "https://ci.example/2"), ReportEffect::Current);
}
