use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};

use super::{EnvironmentView, RowInput, build_row, list_unreported};
use crate::{
    CellState, HistoryEntry, Name, PodCounts, PodFailure, Release, ReportSource, RunningTrial,
    RunningWorkload, ServiceHistory, ServiceRow, ServiceSummary, clock::BoardClock,
};

fn time(minute: i64) -> Timestamp {
    Timestamp::from_second(1_700_000_000 + 60 * minute).unwrap()
}

/// A report of a version for an environment at a minute.
type Sent = (&'static str, i64, Option<&'static str>);

fn summary(reports: &[Sent]) -> ServiceSummary {
    let mut history = ServiceHistory::default();
    for (environment, minute, version) in reports {
        let release = version.map(|version| Release {
            version: Some(version.to_owned()),
            ..Release::default()
        });
        let by = Some("Ada".to_owned());
        let entry = HistoryEntry {
            at: time(*minute),
            release,
            by,
            link: None,
            source: ReportSource::Pipeline,
        };
        history.insert(environment.parse().unwrap(), entry);
    }
    ServiceSummary::new(&history)
}

/// Three ready pods whose template changed at a minute.
fn workload(tag: &str, minute: i64) -> RunningWorkload {
    RunningWorkload {
        labeled_service: None,
        own_name: None,
        part_of: None,
        component: None,
        images: [format!("shop/checkout:{tag}").into()].into(),
        is_main_image_known: true,
        has_images_of_pods: false,
        pods: PodCounts {
            desired: 3,
            desired_updated: 3,
            total: 3,
            updated: 3,
            ready: 3,
        },
        is_observed: true,
        stall: None,
        is_progressing: false,
        template_changed: Some(time(minute)),
        images_changed: Some(time(minute)),
        incomplete_since: None,
        trial: None,
    }
}

type Running<'a> = (&'a str, Option<&'a RunningWorkload>);

/// Calls `visit` with the input of a row.
fn with_input<T>(
    summary: &ServiceSummary,
    running: &[Running<'_>],
    problem: Option<PodFailure>,
    visit: impl FnOnce(&RowInput<'_>) -> T,
) -> T {
    let names: Vec<Name> = running
        .iter()
        .map(|(name, _)| name.parse().unwrap())
        .collect();
    let views = names.iter().zip(running).map(|(name, (_, workload))| {
        let workloads = workload
            .iter()
            .map(|workload| (*workload, problem))
            .collect();
        EnvironmentView {
            name,
            is_watched: true,
            workloads,
        }
    });
    let (service, environments) = ("checkout".parse().unwrap(), views.collect());
    visit(&RowInput {
        name: &service,
        summary,
        environments,
        deadline: SignedDuration::from_mins(10),
    })
}

fn row_with(
    summary: &ServiceSummary,
    running: &[Running<'_>],
    problem: Option<PodFailure>,
    minute: i64,
) -> Option<ServiceRow> {
    with_input(summary, running, problem, |input| {
        build_row(input, &mut BoardClock::new(time(minute)))
    })
}

fn row(summary: &ServiceSummary, running: &[Running<'_>], minute: i64) -> ServiceRow {
    row_with(summary, running, None, minute).unwrap()
}

fn describe(row: &ServiceRow, environment: &str) -> (CellState, String, char) {
    let cell = &row.cells[environment];
    (
        cell.state,
        if cell.text.is_empty() {
            cell.version.clone()
        } else {
            cell.text.clone()
        },
        cell.letter,
    )
}

#[test]
fn equal_versions_share_a_letter() {
    let reports = summary(&[("dev", 0, Some("2")), ("pre", 0, Some("1"))]);
    let (new, old) = (workload("2", 0), workload("1", 0));
    let row = row(
        &reports,
        &[
            ("dev", Some(&new)),
            ("pre", Some(&old)),
            ("pro", Some(&old)),
        ],
        1,
    );
    assert_eq!(
        describe(&row, "dev"),
        (CellState::Ready, "2".to_owned(), 'A')
    );
    assert_eq!(
        describe(&row, "pre"),
        (CellState::Ready, "1".to_owned(), 'B')
    );
    assert_eq!(
        describe(&row, "pro"),
        (CellState::Ready, "1".to_owned(), 'B')
    );
    assert_eq!(
        (
            row.cells["dev"].by.as_deref(),
            row.cells["pro"].by.as_deref()
        ),
        (Some("Ada"), None)
    );
}

#[test]
fn fifty_different_versions_have_different_letters() {
    let name_and_workload = |number: i64| {
        (
            format!("preview-{number}"),
            workload(&format!("1.{number}"), 0),
        )
    };
    let previews: Vec<_> = (0..50).map(name_and_workload).collect();
    let running: Vec<Running<'_>> = previews
        .iter()
        .map(|(name, workload)| (name.as_str(), Some(workload)))
        .collect();
    let row = row(&ServiceSummary::default(), &running, 1);
    let letters: BTreeSet<char> = row.cells.values().map(|cell| cell.letter).collect();
    assert_eq!(letters.len(), 50);
}

#[test]
fn a_change_by_hand_is_drift_at_once() {
    let reports = summary(&[("pro", 0, Some("1"))]);
    let changed = workload("2", 5);
    let row = row(&reports, &[("pro", Some(&changed))], 6);
    assert_eq!(
        describe(&row, "pro"),
        (CellState::Drifted, "runs 2 instead of 1".to_owned(), 'A')
    );
    let cell = &row.cells["pro"];
    assert_eq!(
        (
            cell.version.as_str(),
            cell.wanted.as_deref(),
            cell.by.as_deref()
        ),
        ("2", Some("1"), None)
    );
}

#[test]
fn drift_between_images_with_the_same_tag_names_their_digests() {
    let release = Some(Release::of_image("shop/checkout:1.4.2@sha256:0b31"));
    let entry = HistoryEntry {
        at: time(0),
        release,
        by: None,
        link: None,
        source: ReportSource::Pipeline,
    };
    let mut history = ServiceHistory::default();
    history.insert("pro".parse().unwrap(), entry);
    let summary = ServiceSummary::new(&history);
    let run_since = |minute| {
        let rebuilt = workload("1.4.2@sha256:9f1c", minute);
        describe(&row(&summary, &[("pro", Some(&rebuilt))], 6), "pro")
    };
    let expected = "runs 1.4.2 (digest 9f1c) instead of 1.4.2 (digest 0b31)";
    assert_eq!(run_since(5), (CellState::Drifted, expected.to_owned(), 'A'));
    assert_eq!(
        run_since(-5),
        (
            CellState::RollingOut,
            "waiting for 1.4.2 (digest 0b31)".to_owned(),
            'A'
        )
    );
}

#[test]
fn the_cluster_has_time_to_follow_a_report() {
    let reports = summary(&[("pro", 0, Some("1")), ("pro", 20, Some("2"))]);
    let old = workload("1", 0);
    let at = |minute| describe(&row(&reports, &[("pro", Some(&old))], minute), "pro");
    assert_eq!(
        at(21),
        (CellState::RollingOut, "waiting for 2".to_owned(), 'A')
    );
    assert_eq!(
        at(30),
        (CellState::Drifted, "runs 1 instead of 2".to_owned(), 'A')
    );
}

#[test]
fn a_failure_explains_itself() {
    let reports = summary(&[("pro", 0, Some("2"))]);
    let mut broken = workload("2", 0);
    broken.pods = PodCounts {
        total: 3,
        ready: 2,
        ..broken.pods
    };
    let row = row_with(
        &reports,
        &[("pro", Some(&broken))],
        Some(PodFailure::ImagePull),
        1,
    )
    .unwrap();
    let expected = "2 of 3 ready: the image cannot be pulled";
    assert_eq!(
        describe(&row, "pro"),
        (CellState::Failed, expected.to_owned(), 'A')
    );
    assert_eq!(
        (row.cells["pro"].ready, row.cells["pro"].desired),
        (Some(2), Some(3))
    );
}

#[test]
fn a_failed_change_by_hand_names_both_versions() {
    let reports = summary(&[("pro", 0, Some("1"))]);
    let mut broken = workload("2", 5);
    broken.pods = PodCounts {
        total: 4,
        updated: 1,
        ..broken.pods
    };
    let row = row_with(
        &reports,
        &[("pro", Some(&broken))],
        Some(PodFailure::ImagePull),
        6,
    )
    .unwrap();
    let expected = "0 of 3 updated: the image cannot be pulled; 2 instead of 1";
    assert_eq!(
        describe(&row, "pro"),
        (CellState::Failed, expected.to_owned(), 'A')
    );
}

#[test]
fn a_reported_service_must_run_in_every_watched_cluster() {
    let reports = summary(&[("dev", 0, Some("1")), ("pro", 0, Some("1"))]);
    let nowhere = |minute| {
        describe(
            &row(&reports, &[("dev", None), ("pro", None)], minute),
            "pro",
        )
    };
    assert_eq!(
        nowhere(1),
        (CellState::RollingOut, "waiting for 1".to_owned(), 'A')
    );
    assert_eq!(
        nowhere(60),
        (CellState::Drifted, "wanted 1, nothing runs".to_owned(), 'A')
    );
    let running = workload("1", 0);
    let missing = row(&reports, &[("dev", Some(&running)), ("pro", None)], 60);
    assert_eq!(
        describe(&missing, "pro"),
        (CellState::Drifted, "wanted 1, nothing runs".to_owned(), 'A')
    );
}

/// Describes `checkout` in `pro` an hour after a report, if these workloads belong to it.
fn describe_group(reported: Release, workloads: &[&RunningWorkload]) -> (CellState, String, char) {
    let entry = HistoryEntry {
        at: time(0),
        release: Some(reported),
        by: None,
        link: None,
        source: ReportSource::Pipeline,
    };
    let (service, pro, mut history) = (
        "checkout".parse().unwrap(),
        "pro".parse::<Name>().unwrap(),
        ServiceHistory::default(),
    );
    history.insert(pro.clone(), entry);
    let workloads = workloads.iter().map(|workload| (*workload, None)).collect();
    let environments = vec![EnvironmentView {
        name: &pro,
        is_watched: true,
        workloads,
    }];
    let (summary, deadline) = (ServiceSummary::new(&history), SignedDuration::from_mins(10));
    let input = RowInput {
        name: &service,
        summary: &summary,
        environments,
        deadline,
    };
    describe(
        &build_row(&input, &mut BoardClock::new(time(60))).unwrap(),
        "pro",
    )
}

#[test]
fn a_report_without_an_image_is_compared_with_the_workload_that_it_means() {
    let cache = RunningWorkload {
        images: ["redis:7.2".into()].into(),
        ..workload("", 0)
    };
    let show = |version: &str, name: &str| {
        let web = RunningWorkload {
            own_name: name.parse().ok(),
            ..workload("1.4.2", 0)
        };
        describe_group(
            Release {
                version: Some(version.to_owned()),
                ..Release::default()
            },
            &[&cache, &web],
        )
    };
    assert_eq!(
        show("1.4.2", "web"),
        (CellState::Ready, "1.4.2".to_owned(), 'A')
    );
    assert_eq!(
        show("1.4.3", "checkout"),
        (
            CellState::Drifted,
            "runs 1.4.2 instead of 1.4.3".to_owned(),
            'A'
        )
    );
}

#[test]
fn a_workload_that_is_scaled_to_0_is_not_compared_while_another_one_runs() {
    let (blue, green) = (
        RunningWorkload {
            pods: PodCounts::default(),
            ..workload("1", 0)
        },
        workload("2", 0),
    );
    let reported = Release::of_image("shop/checkout:2");
    assert_eq!(
        describe_group(reported, &[&blue, &green]),
        (CellState::Ready, "2".to_owned(), 'A')
    );
}

#[test]
fn a_later_report_of_the_same_image_adds_the_version() {
    let image = Release::of_image("shop/checkout@sha256:0b31");
    let named = Release {
        version: Some("1.4.2".to_owned()),
        ..image.clone()
    };
    let mut history = ServiceHistory::default();
    for (environment, minute, release) in [("dev", 0, image), ("pro", 1, named)] {
        let (at, release) = (time(minute), Some(release));
        let entry = HistoryEntry {
            at,
            release,
            by: None,
            link: None,
            source: ReportSource::Pipeline,
        };
        history.insert(environment.parse().unwrap(), entry);
    }
    let row = row(
        &ServiceSummary::new(&history),
        &[("dev", None), ("pro", None)],
        2,
    );
    assert_eq!(
        ["dev", "pro"].map(|name| row.cells[name].version.as_str()),
        ["1.4.2"; 2]
    );
}

#[test]
fn a_removed_service_leaves_the_board() {
    let reports = summary(&[("pro", 0, Some("1")), ("pro", 1, None)]);
    assert_eq!(row_with(&reports, &[("pro", None)], None, 2), None);
    let still = workload("1", 0);
    let row = row(&reports, &[("pro", Some(&still))], 20);
    assert_eq!(
        describe(&row, "pro"),
        (
            CellState::Drifted,
            "runs 1 instead of nothing".to_owned(),
            'A'
        )
    );
}

#[test]
fn workloads_without_reports_are_shown() {
    let running = workload("1", 0);
    let row = row(
        &ServiceSummary::default(),
        &[("dev", None), ("pro", Some(&running))],
        1,
    );
    assert_eq!(
        describe(&row, "pro"),
        (CellState::Ready, "1".to_owned(), 'A')
    );
    assert!(!row.cells.contains_key("dev"));
}

#[test]
fn an_unfinished_rollout_does_not_hide_that_others_are_behind() {
    let reports = summary(&[
        ("dev", 0, Some("1")),
        ("pro", 0, Some("1")),
        ("dev", 10, Some("2")),
    ]);
    let (mut rolling, old) = (workload("3", 20), workload("1", 0));
    rolling.pods.ready = 2;
    let row = row(
        &reports,
        &[("dev", Some(&rolling)), ("pro", Some(&old))],
        21,
    );
    assert_eq!(
        (row.cells["dev"].version.as_str(), &row.cells["dev"].behind),
        ("3", &None)
    );
    assert_eq!(
        row.cells["pro"].behind.as_ref().map(|lag| lag.releases),
        Some(1)
    );
}

#[test]
fn a_restart_does_not_change_the_time_of_a_deployment() {
    let mut history = ServiceHistory::default();
    let release = Some(Release::of_image("shop/checkout:1"));
    let entry = HistoryEntry {
        at: time(0),
        release,
        by: None,
        link: None,
        source: ReportSource::Cluster,
    };
    history.insert("pro".parse().unwrap(), entry);
    let restarted = workload("1", 30);
    let row = row(
        &ServiceSummary::new(&history),
        &[("pro", Some(&restarted))],
        31,
    );
    assert_eq!(row.cells["pro"].at, Some(time(0)));
}

#[test]
fn only_a_finished_rollout_without_a_report_enters_the_history() {
    let unreported = |summary: &ServiceSummary, workload: &RunningWorkload| {
        let listed = with_input(summary, &[("pro", Some(workload))], None, list_unreported);
        listed
            .into_iter()
            .map(|(_, entry)| (entry.at, entry.release.unwrap().label().to_owned()))
            .collect::<Vec<_>>()
    };
    let reports = summary(&[("pro", 1, Some("1"))]);
    assert_eq!(
        unreported(&reports, &workload("2", 5)),
        [(time(5), "2".to_owned())]
    );
    assert_eq!(
        unreported(&ServiceSummary::default(), &workload("1", 0)),
        [(time(0), "1".to_owned())]
    );
    assert!(unreported(&reports, &workload("1", 5)).is_empty());
    // The cluster has not followed the report yet.
    assert!(unreported(&reports, &workload("0", 0)).is_empty());
    let mut rolling = workload("2", 5);
    rolling.pods.ready = 2;
    assert!(unreported(&reports, &rolling).is_empty());
}

fn version(text: &str) -> Release {
    Release {
        version: Some(text.to_owned()),
        ..Release::default()
    }
}

#[test]
fn the_container_with_the_reported_version_is_the_service_unless_the_main_one_is_known() {
    let images = ["tunnel:0.9".into(), "shop/web:7.0".into()].into();
    let unsure = RunningWorkload {
        images,
        is_main_image_known: false,
        ..workload("", 0)
    };
    assert_eq!(
        describe_group(version("7.0"), &[&unsure]),
        (CellState::Ready, "7.0".to_owned(), 'A')
    );
    let reports = summary(&[("pro", 0, Some("7.0")), ("pro", 5, Some("7.1"))]);
    assert_eq!(
        row(&reports, &[("pro", Some(&unsure))], 60).cells["pro"].text,
        "runs 7.0 instead of 7.1"
    );
    let sure = RunningWorkload {
        is_main_image_known: true,
        ..unsure
    };
    assert_eq!(
        describe_group(version("7.0"), &[&sure]).1,
        "runs 0.9 instead of 7.0"
    );
}

#[test]
fn a_tag_with_an_unknown_addition_asks_for_the_image() {
    let explain = |tag| describe_group(version("7.1"), &[&workload(tag, 0)]).1;
    assert_eq!(
        explain("7.1-jdk21"),
        "runs 7.1-jdk21 instead of 7.1; if they are one release, also report the image (--image)"
    );
    assert_eq!(explain("7.10"), "runs 7.10 instead of 7.1");
}

/// Summarizes reports of version 7.0 with these images, one per minute.
fn summarize_builds(reports: &[(&str, &str)]) -> ServiceSummary {
    let mut history = ServiceHistory::default();
    for (minute, (environment, tag)) in (0..).zip(reports) {
        let release = Some(Release {
            image: Some(format!("shop/checkout:{tag}")),
            ..version("7.0")
        });
        let entry = HistoryEntry {
            at: time(minute),
            release,
            by: None,
            link: None,
            source: ReportSource::Pipeline,
        };
        history.insert(environment.parse().unwrap(), entry);
    }
    ServiceSummary::new(&history)
}

#[test]
fn an_environment_with_an_earlier_build_of_a_tag_is_behind() {
    let (first, second, third) = ("7.0@sha256:0c", "7.0@sha256:0b", "7.0@sha256:0a");
    let reports = summarize_builds(&[
        ("dev", first),
        ("pro", first),
        ("dev", second),
        ("dev", third),
    ]);
    let row = row(&reports, &[("dev", None), ("pro", None)], 5);
    assert_eq!(
        (
            row.cells["pro"].letter,
            row.cells["pro"].behind.as_ref().map(|lag| lag.releases)
        ),
        ('B', Some(2))
    );
}

#[test]
fn a_new_tag_of_the_same_version_must_run() {
    let reports = summarize_builds(&[("pro", "build-41"), ("pro", "build-42")]);
    let show = |tag| {
        describe(
            &row(&reports, &[("pro", Some(&workload(tag, 0)))], 60),
            "pro",
        )
        .1
    };
    assert_eq!(
        show("build-41"),
        "runs 7.0 (tag build-41) instead of 7.0 (tag build-42)"
    );
    assert_eq!(show("build-42"), "7.0");
}

#[test]
fn a_long_trial_is_no_drift_and_hides_no_failure() {
    let reports = summary(&[("pro", 0, Some("1")), ("pro", 5, Some("2"))]);
    let trial = RunningTrial {
        step: "canary",
        images: ["envoy:9".into(), "shop/checkout:2".into()].into(),
    };
    let mut original = RunningWorkload {
        trial: Some(trial),
        ..workload("1", 0)
    };
    let waiting = row(&reports, &[("pro", Some(&original))], 600);
    assert_eq!(
        describe(&waiting, "pro"),
        (CellState::RollingOut, "trial of 2: canary".to_owned(), 'A')
    );
    assert_eq!(waiting.cells["pro"].version, "1");
    original.pods.ready = 0;
    original.incomplete_since = Some(time(500));
    let (state, text, _) = describe(&row(&reports, &[("pro", Some(&original))], 600), "pro");
    assert!(
        state == CellState::Failed && text.ends_with("; trial of 2: canary"),
        "{text}"
    );
}
