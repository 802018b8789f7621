use jiff::Timestamp;

use crate::{
    Release, ServiceHistory, ServiceSummary,
    history::{HistoryEntry, ReportSource},
};

fn insert(
    history: &mut ServiceHistory,
    environment: &str,
    second: i64,
    tag: &str,
    source: ReportSource,
) {
    let release = Some(Release::of_image(&format!("shop/checkout:{tag}")));
    let at = Timestamp::from_second(1_700_000_000 + second).unwrap();
    history.insert(
        environment.parse().unwrap(),
        HistoryEntry {
            at,
            release,
            by: None,
            link: None,
            source,
        },
    );
}

#[test]
fn what_the_cluster_runs_is_not_what_should_run() {
    let mut history = ServiceHistory::default();
    insert(&mut history, "pro", 1, "1.4.2", ReportSource::Pipeline);
    insert(&mut history, "pro", 2, "1.4.3", ReportSource::Cluster);
    let summary = ServiceSummary::new(&history);
    let pro = "pro".parse().unwrap();
    assert_eq!(
        summary
            .wanted(&pro)
            .unwrap()
            .release
            .as_ref()
            .unwrap()
            .label(),
        "1.4.2"
    );
    assert_eq!(
        summary.last_deployment(&pro).unwrap().1.unwrap().label(),
        "1.4.3"
    );
    assert_eq!(
        summary.image_repositories().collect::<Vec<_>>(),
        ["shop/checkout"]
    );
}

#[test]
fn releases_are_sorted_by_their_first_deployment_anywhere() {
    let mut history = ServiceHistory::default();
    for (environment, second, tag) in [
        ("dev", 1, "1"),
        ("dev", 2, "2"),
        ("pro", 3, "1"),
        ("dev", 4, "3"),
        ("pro", 5, "2"),
    ] {
        insert(
            &mut history,
            environment,
            second,
            tag,
            ReportSource::Pipeline,
        );
    }
    let summary = ServiceSummary::new(&history);
    let labels: Vec<_> = summary
        .releases()
        .iter()
        .map(|known| known.release.label())
        .collect();
    assert_eq!(labels, ["1", "2", "3"]);
    assert_eq!(summary.releases()[0].environments.len(), 2);
}

#[test]
fn an_old_release_is_kept_while_an_environment_has_it() {
    let mut history = ServiceHistory::default();
    insert(&mut history, "pro", 0, "0", ReportSource::Pipeline);
    for second in 0..150 {
        insert(
            &mut history,
            "dev",
            second,
            &second.to_string(),
            ReportSource::Pipeline,
        );
    }
    let summary = ServiceSummary::new(&history);
    // The newest 50, the old one, and the one after it.
    assert_eq!(summary.releases().len(), 52);
    assert_eq!(
        summary.find_release(&Release::of_image("checkout:0")),
        Some(0)
    );
}

#[test]
fn a_release_with_two_names_counts_once() {
    let mut history = ServiceHistory::default();
    insert(
        &mut history,
        "dev",
        1,
        "1.4.2-9f1c3ab",
        ReportSource::Cluster,
    );
    let release = Some(Release {
        version: Some("1.4.2".to_owned()),
        ..Release::default()
    });
    let at = Timestamp::from_second(1_700_000_002).unwrap();
    let entry = HistoryEntry {
        at,
        release,
        by: None,
        link: None,
        source: ReportSource::Pipeline,
    };
    history.insert("pro".parse().unwrap(), entry);
    let summary = ServiceSummary::new(&history);
    assert_eq!(summary.releases().len(), 1);
    assert_eq!(
        (
            summary.releases()[0].release.label(),
            summary.releases()[0].environments.len()
        ),
        ("1.4.2", 2)
    );
}
