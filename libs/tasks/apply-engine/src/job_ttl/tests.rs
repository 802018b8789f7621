use jiff::{SignedDuration, Timestamp};

use super::{ends::parse_event_reason, intents::may_have_run};

#[test]
fn a_missing_job_may_have_run_only_after_its_ttl_can_be_over() {
    let began: Timestamp = "2026-01-02T03:04:05Z".parse().expect("a time");
    let after = |seconds: i64| began + SignedDuration::from_secs(seconds);
    assert!(
        may_have_run(began, 0, began),
        "it may have ended immediately"
    );
    assert!(!may_have_run(began, 60, after(40)));
    assert!(may_have_run(began, 60, after(60)));
    assert!(!may_have_run(began, u64::MAX, after(86_400)));
}

#[test]
fn the_events_of_a_deleted_job_show_whether_it_completed() {
    assert_eq!(parse_event_reason("Completed"), Some(true));
    let failures = [
        "BackoffLimitExceeded",
        "DeadlineExceeded",
        "FailedIndexes",
        "MaxFailedIndexesExceeded",
        "PodFailurePolicy",
    ];
    assert_eq!(failures.map(parse_event_reason), [Some(false); 5]);
    assert_eq!(parse_event_reason("SuccessfulCreate"), None);
}
