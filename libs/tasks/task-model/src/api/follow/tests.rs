use super::*;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).expect("in range")
}

/// Returns the status after checks at these seconds, each of which could read the repository or not.
fn play(every_seconds: u32, checks: &[(i64, bool)]) -> FollowStatus {
    let mut status = None;
    for (second, is_readable) in checks {
        let (commit, problem) = if *is_readable {
            ("a", "")
        } else {
            ("", "no answer")
        };
        let report = FollowReport {
            commit: commit.into(),
            problem: problem.into(),
            every_seconds,
            ..Default::default()
        };
        status = Some(FollowStatus::after_report(
            status.as_ref(),
            report,
            at(*second),
        ));
    }
    status.expect("a check")
}

#[test]
fn a_repository_is_unreadable_after_three_failed_checks_in_half_a_minute_or_more() {
    let find_stall = |checks: &[(i64, bool)]| play(60, checks).describe_stall(at(130));

    assert_eq!(
        find_stall(&[(0, false), (60, false), (120, false)]).as_deref(),
        Some("no answer")
    );
    assert_eq!(find_stall(&[(0, true), (60, false), (120, false)]), None);
    assert_eq!(
        find_stall(&[(118, false), (119, false), (120, false)]),
        None
    );
    assert_eq!(
        find_stall(&[
            (0, false),
            (30, false),
            (60, false),
            (90, true),
            (120, false)
        ]),
        None
    );
}

#[test]
fn only_a_follower_that_has_announced_checks_can_go_silent() {
    assert_eq!(play(60, &[(0, true)]).describe_stall(at(180)), None);
    assert_eq!(
        play(60, &[(0, true)]).describe_stall(at(181)).as_deref(),
        Some("`marea follow` has not reported since 1970-01-01 00:00 UTC")
    );
    assert_eq!(play(0, &[(0, true)]).describe_stall(at(1_000_000)), None);
}
