use std::cmp::Ordering;

use super::VersionNumber;

fn order(one: &str, other: &str) -> Option<Ordering> {
    VersionNumber::parse(one)?.order(&VersionNumber::parse(other)?)
}

#[test]
fn versions_are_ordered_by_their_numbers() {
    for (older, newer) in [
        ("1.9.0", "1.10.0"),
        ("v1.9", "1.9.1"),
        ("hotfix-6.0.1", "release-6.1"),
        ("6.0.1-prod", "6.1.0-9f1c3ab"),
        ("2.0.0-beta.3", "2.0.0-rc.1"),
        ("2.0.0rc9", "2.0.0-rc.10"),
        ("2.0.0-rc.10", "2.0.0"),
        ("2.0.0-9", "2.0.0-10"),
        ("build-9", "build-10"),
        ("20261130", "20261201"),
        ("2026-11-30", "2026-12-01"),
    ] {
        assert_eq!(order(older, newer), Some(Ordering::Less), "{older} {newer}");
        assert_eq!(
            order(newer, older),
            Some(Ordering::Greater),
            "{older} {newer}"
        );
    }
}

#[test]
fn commits_and_unrelated_numbers_have_no_order() {
    for (one, other) in [
        ("3ac91f0", "7be20d1"),
        ("sha-3914720", "sha-7120458"),
        ("a391472", "a712045"),
        ("main-7", "test-9"),
        ("pr-7", "pr-9"),
        ("7", "1.4.2"),
        ("1.4", "1.4.0"),
        ("1.4.2-3ac91f0", "1.4.2-7be20d1"),
        ("1.4.2-prod", "1.4.2"),
        ("latest", "1.4.2"),
        ("1.99999999999999999999999", "1.2"),
    ] {
        assert_eq!(order(one, other), None, "{one} {other}");
    }
}
