use jiff::Timestamp;

use super::DeployedRelease;
use crate::{
    Release, ServiceHistory,
    history::{HistoryEntry, ReportSource},
};

/// Deploys releases one after another. Returns their versions and whether each is a rollback, newest first.
fn deploy(releases: impl IntoIterator<Item = Option<Release>>) -> Vec<(String, bool)> {
    let mut history = ServiceHistory::default();
    for (second, release) in (1_700_000_000..).zip(releases) {
        let at = Timestamp::from_second(second).unwrap();
        let entry = HistoryEntry {
            at,
            release,
            by: None,
            link: None,
            source: ReportSource::Pipeline,
        };
        history.insert("pro".parse().unwrap(), entry);
    }
    let all = DeployedRelease::list(&history).into_iter();
    all.map(|one| (one.version.unwrap_or_else(|| "-".to_owned()), one.rollback))
        .collect()
}

fn image(tag: &str) -> Option<Release> {
    Some(Release::of_image(&format!("checkout:{tag}")))
}

#[test]
fn a_release_that_returns_is_a_rollback() {
    let expected = [("-", false), ("1", true), ("2", false), ("1", false)];
    let expected = expected.map(|(version, rollback)| (version.to_owned(), rollback));
    assert_eq!(deploy([image("1"), image("2"), image("1"), None]), expected);
}

#[test]
fn an_unknown_release_is_no_rollback() {
    let deployed = deploy([
        Some(Release::default()),
        image("1"),
        Some(Release::default()),
    ]);
    assert!(
        deployed.iter().all(|(_, rollback)| !rollback),
        "{deployed:?}"
    );
}

#[test]
fn every_new_tag_or_digest_is_a_deployment_and_only_a_known_one_is_a_rollback() {
    let list = |tags: &[&str]| {
        let deployed = deploy(tags.iter().copied().map(image)).into_iter().rev();
        deployed
            .map(|(version, rollback)| {
                if rollback {
                    format!("back to {version}")
                } else {
                    version
                }
            })
            .collect::<Vec<_>>()
    };
    assert_eq!(
        list(&["7@sha256:0a", "7@sha256:0b", "7@sha256:0a"]),
        ["7", "7", "back to 7"]
    );
    assert_eq!(list(&["7", "7@sha256:0a", "7@sha256:0b"]), ["7", "7"]);
    assert_eq!(
        list(&["7.0-rc.1@sha256:0a", "7.0@sha256:0a"]),
        ["7.0-rc.1", "7.0"]
    );
}
