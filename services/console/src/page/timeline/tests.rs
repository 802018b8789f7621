use serde_json::{Value, json};

use super::{ServiceTime::*, *};

fn at(millis: i64) -> Timestamp {
    Timestamp::from_millisecond(millis).expect("a time")
}

fn took(millis: i64) -> ServiceTime {
    Took(SignedDuration::from_millis(millis))
}

fn list(command: &str, transitions: &[&Value]) -> [ServiceTime; 4] {
    let revision = json!({
        "revision": 1, "command": command, "state": "DONE", "transitions": transitions, "problems": [], "added": [], "files": 1,
    });
    list_times(&serde_json::from_value(revision).expect("a revision")).map(|(_, time)| time)
}

#[test]
fn each_service_gets_the_time_until_the_next_one_could_start() {
    let submitted =
        json!({ "event": "task.submitted", "state": "PENDING", "time": at(0), "published": at(3) });
    let validated = json!({ "event": "task.validated", "state": "PENDING", "time": at(10) });
    let applied =
        json!({ "event": "task.applied", "state": "DONE", "time": at(510), "stored": at(512) });
    let rejected =
        json!({ "event": "task.rejected", "state": "REJECTED", "time": at(10), "stored": at(11) });
    assert_eq!(
        list("apply", &[&submitted]),
        [took(3), Since(at(3)), NotYet, NotYet]
    );
    assert_eq!(
        list("apply", &[&submitted, &validated]),
        [took(3), took(7), Since(at(10)), NotYet]
    );
    assert_eq!(
        list("apply", &[&submitted, &validated, &applied]),
        [took(3), took(7), took(500), took(2)]
    );
    assert_eq!(
        list("apply", &[&submitted, &rejected]),
        [took(3), took(7), Skipped, took(1)]
    );
}

#[test]
fn a_deletion_from_an_earlier_version_has_only_the_time_of_the_applier() {
    let requested =
        json!({ "event": "task.rollback_requested", "state": "ROLLING_BACK", "time": at(0) });
    let deleted = json!({ "event": "task.rolled_back", "state": "ROLLED_BACK", "time": at(40) });
    assert_eq!(
        list("roll_back", &[&requested, &deleted]),
        [Unknown, Skipped, took(40), Unknown]
    );
}

#[test]
fn a_state_that_was_computed_from_the_records_has_no_times() {
    let submitted = json!({ "event": "task.submitted", "state": "PENDING", "time": at(0) });
    let validated = json!({ "event": "task.validated", "state": "PENDING", "time": at(0) });
    let applied = json!({ "event": "task.applied", "state": "DONE", "time": at(510) });
    assert_eq!(
        list("apply", &[&submitted, &validated, &applied]),
        [Unknown; 4]
    );
}
