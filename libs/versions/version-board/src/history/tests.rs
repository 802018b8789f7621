use jiff::Timestamp;

use super::{HistoryEntry, ReportEffect, ReportSource, ServiceHistory};
use crate::{Name, Release};

fn entry(second: i64, version: &str) -> HistoryEntry {
    let release = Release {
        version: Some(version.to_owned()),
        ..Release::default()
    };
    let at = Timestamp::from_second(1_700_000_000 + second).unwrap();
    HistoryEntry {
        at,
        release: Some(release),
        by: None,
        link: None,
        source: ReportSource::Pipeline,
    }
}

fn pro() -> Name {
    "pro".parse().unwrap()
}

fn versions(history: &ServiceHistory) -> Vec<String> {
    let all = history
        .deployments()
        .flat_map(|(_, deployments)| deployments);
    all.map(|entry| {
        entry
            .release
            .map_or("-".to_owned(), |release| release.label().to_owned())
    })
    .collect()
}

#[test]
fn repeated_reports_change_nothing() {
    let mut history = ServiceHistory::default();
    assert_eq!(history.insert(pro(), entry(1, "1")), ReportEffect::Current);
    let before = history.clone();
    assert_eq!(history.insert(pro(), entry(1, "1")), ReportEffect::Repeated);
    assert_eq!(history.insert(pro(), entry(2, "1")), ReportEffect::Repeated);
    assert_eq!(versions(&history), versions(&before));
    for second in 3..1_000 {
        history.insert(pro(), entry(second, "1"));
    }
    assert!(serde_json::to_string(&history).unwrap().len() < 500);
}

#[test]
fn a_late_report_only_completes_the_history() {
    let mut history = ServiceHistory::default();
    history.insert(pro(), entry(1, "1"));
    history.insert(pro(), entry(3, "3"));
    assert_eq!(history.insert(pro(), entry(2, "2")), ReportEffect::Late);
    assert_eq!(versions(&history), ["1", "2", "3"]);
}

#[test]
fn every_order_of_arrival_gives_the_same_deployments() {
    let sent = [(1, "1"), (2, "2"), (3, "1"), (4, "1"), (4, "3")];
    let in_order = |order: &[usize]| {
        let mut history = ServiceHistory::default();
        for n in order {
            history.insert(pro(), entry(sent[*n].0, sent[*n].1));
        }
        versions(&history)
    };
    let expected = in_order(&[0, 1, 2, 3, 4]);
    assert_eq!(expected, ["1", "2", "1", "3"]);
    for order in [
        [4, 3, 2, 1, 0],
        [0, 2, 3, 1, 4],
        [0, 3, 4, 2, 1],
        [3, 0, 2, 4, 1],
    ] {
        assert_eq!(in_order(&order), expected, "{order:?}");
    }
}

#[test]
fn a_later_deployment_of_an_unknown_release_is_a_new_one() {
    let mut history = ServiceHistory::default();
    let mut insert = |second| {
        let unknown = HistoryEntry {
            release: Some(Release::default()),
            ..entry(second, "")
        };
        history.insert(pro(), unknown)
    };
    assert_eq!([1, 2].map(&mut insert), [ReportEffect::Current; 2]);
    assert_eq!([1, 2].map(&mut insert), [ReportEffect::Repeated; 2]);
    assert_eq!(versions(&history), ["unknown", "unknown"]);
}

#[test]
fn details_of_a_second_report_are_added() {
    let mut history = ServiceHistory::default();
    let image = Release {
        version: Some("1.4.2".to_owned()),
        image: Some("checkout@sha256:0b31".to_owned()),
        ..Release::default()
    };
    history.insert(
        pro(),
        HistoryEntry {
            release: Some(image),
            by: Some("Ada".to_owned()),
            ..entry(1, "")
        },
    );
    // A CDEvent names only the digest.
    let event = Release::of_image("checkout@sha256:0b31");
    history.insert(
        "dev".parse().unwrap(),
        HistoryEntry {
            release: Some(event.clone()),
            ..entry(2, "")
        },
    );
    assert_eq!(versions(&history), ["1.4.2", "1.4.2"]);
    let link = Some("https://ci.example/1".to_owned());
    history.insert(
        pro(),
        HistoryEntry {
            release: Some(event),
            link,
            ..entry(3, "")
        },
    );
    let (_, deployments) = history
        .deployments()
        .find(|(name, _)| name.as_str() == "pro")
        .unwrap();
    assert_eq!(
        (deployments.len(), deployments[0].by.as_deref()),
        (1, Some("Ada"))
    );
    assert_eq!(deployments[0].link.as_deref(), Some("https://ci.example/1"));
}

#[test]
fn a_removal_ends_a_deployment() {
    let mut history = ServiceHistory::default();
    history.insert(pro(), entry(1, "1"));
    history.insert(
        pro(),
        HistoryEntry {
            release: None,
            ..entry(2, "")
        },
    );
    history.insert(pro(), entry(3, "1"));
    assert_eq!(versions(&history), ["1", "-", "1"]);
}

#[test]
fn old_entries_are_dropped() {
    let mut history = ServiceHistory::default();
    for second in 0..1_000 {
        history.insert(pro(), entry(second, &second.to_string()));
    }
    assert_eq!(versions(&history).len(), 200);
    assert_eq!(versions(&history).last().map(String::as_str), Some("999"));
}

#[test]
fn environments_that_the_service_left_long_ago_are_dropped() {
    let mut history = ServiceHistory::default();
    history.insert(pro(), entry(0, "1"));
    for number in 1..=300 {
        let preview: Name = format!("pr-{number}").parse().unwrap();
        history.insert(preview.clone(), entry(2 * number, "1"));
        history.insert(
            preview,
            HistoryEntry {
                release: None,
                ..entry(2 * number + 1, "")
            },
        );
    }
    let names: Vec<_> = history
        .deployments()
        .map(|(name, _)| name.as_str())
        .collect();
    assert_eq!(names.len(), 100);
    assert!(names.contains(&"pro") && names.contains(&"pr-300") && !names.contains(&"pr-1"));
}
