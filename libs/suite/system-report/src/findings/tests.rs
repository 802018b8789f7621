use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;

use super::*;
use crate::{
    Installation, build_report,
    parts::{BALLOTS, CONSUMERS, MONGODB, list_services},
    wording::describe_store,
};

const VOTES: &str = "marea.ballots.votes";

/// Returns a reading of an idle installation, with these changes.
fn measure(second: i64, changes: &[(Measure, &str, f64)]) -> Reading {
    let mut reading = Reading::new(
        Timestamp::from_second(second).expect("a time"),
        Duration::from_secs(5),
    );
    for service in list_services() {
        reading.set(Measure::Replicas, service, 1.0);
        reading.set(Measure::Requests, service, 0.0);
    }
    CONSUMERS
        .into_iter()
        .for_each(|service| reading.set(Measure::Depth, service, 0.0));
    reading.set(Measure::Depth, VOTES, 0.0);
    changes
        .iter()
        .for_each(|(measure, part, value)| reading.set(*measure, part, *value));
    reading
}

fn fill_queue(second: i64, depth: f64, handled: f64) -> Reading {
    let published = [
        (Measure::Batches, BALLOTS, 30.0),
        (Measure::BatchedBallots, BALLOTS, 3_000.0),
    ];
    let queue = [
        (Measure::Depth, "tally", depth),
        (Measure::Handled, VOTES, handled),
    ];
    measure(second, &[published, queue].concat())
}

fn describe(readings: &[Reading]) -> Vec<String> {
    build_report(readings, Installation::default())
        .findings
        .into_iter()
        .map(|finding| finding.text)
        .collect()
}

#[test]
fn a_backlog_is_reported_in_ballots_and_seconds() {
    let findings = build_report(&[fill_queue(0, 120.0, 15.0)], Installation::default()).findings;
    assert_eq!(
        findings,
        [warn(
            "tally",
            "tally is 12,000 ballots behind, about 8 s".to_owned(),
            "queue-age"
        )]
    );
    assert_eq!(
        describe(&[fill_queue(0, 120.0, 0.5)]),
        ["tally is 12,000 ballots behind, about 4 min"]
    );
}

#[test]
fn a_consumer_that_keeps_up_is_not_reported() {
    assert_eq!(describe(&[measure(0, &[])]), [""; 0]);
    assert_eq!(describe(&[fill_queue(0, 120.0, 100.0)]), [""; 0]);
    assert_eq!(
        describe(&[fill_queue(0, 1.0, 0.2), fill_queue(5, 1.0, 0.2)]),
        [""; 0]
    );
    assert_eq!(
        describe(&[measure(0, &[]), fill_queue(5, 1.0, 0.0)]),
        [""; 0],
        "it has just arrived"
    );
}

#[test]
fn an_outage_comes_before_the_queue_that_it_stops() {
    let mut now = fill_queue(5, 3.0, 0.0);
    now.set(Measure::Reachable, MONGODB, 0.0);
    now.set(Measure::Depth, DEAD_LETTERS, 2.0);
    let expected = [
        "MongoDB does not answer, so ballots wait in their queues",
        "tally is 300 ballots behind, and has stalled",
        "2 dead letters wait for your decision",
    ];
    assert_eq!(describe(&[fill_queue(0, 3.0, 0.0), now]), expected);
    let mut slowing = fill_queue(0, 120.0, 6.0);
    slowing.set(Measure::Reachable, MONGODB, 0.0);
    assert_eq!(describe(&[slowing])[1], "tally is 12,000 ballots behind");
}

#[test]
fn a_store_that_answers_some_replicas_has_no_outage() {
    let mut now = measure(0, &[(Measure::Reachable, BROKER, 0.9)]);
    let flow = build_report(std::slice::from_ref(&now), Installation::default());
    let text = "Some replicas get no answer from RabbitMQ".to_owned();
    assert_eq!(flow.findings, [warn(BROKER, text, "pods-unavailable")]);
    assert_eq!(flow.stores[0].answers, Some(false));
    assert_eq!(describe_store(&flow.stores[0], &flow), "partly reachable");

    now.set(Measure::Refusing, BROKER, 1.0);
    assert_eq!(
        describe(&[now]),
        ["RabbitMQ refuses writes, so new tasks and ballots are refused"]
    );
}

#[test]
fn a_backlog_has_no_estimate_while_its_consumer_has_no_replica() {
    let mut now = fill_queue(0, 120.0, 15.0);
    now.set(Measure::Replicas, "tally", 0.0);
    assert_eq!(
        describe(&[now]),
        [
            "tally has no replica that answers",
            "tally is 12,000 ballots behind"
        ]
    );
}

#[test]
fn a_full_store_and_lost_ballots_are_critical() {
    let now = measure(
        0,
        &[
            (Measure::Refusing, MONGODB, 1.0),
            (Measure::Lost, "bands~2", 20.0),
            (Measure::Lost, "gala", 0.0),
        ],
    );
    let expected = [
        alert(
            MONGODB,
            "MongoDB refuses writes, so ballots wait in their queues".to_owned(),
            "store-refuses-writes",
        ),
        alert(
            BALLOTS,
            "The contest bands, round 2 has lost 20 accepted ballots".to_owned(),
            "ballots-lost",
        ),
    ];
    assert_eq!(
        build_report(&[now], Installation::default()).findings,
        expected
    );
}

#[test]
fn missing_replicas_and_errors_are_reported() {
    let changes = [
        (Measure::Replicas, "yaml-manager", 0.0),
        (Measure::Replicas, "versions", 0.0),
        (Measure::Requests, "ingest", 9_000.0),
        (Measure::Errors, "ingest", 450.0),
        (Measure::Requests, "entrypoint", 1_000.0),
        (Measure::Errors, "entrypoint", 1.0),
    ];
    let scaling = BTreeMap::from([(
        "ingest",
        ServiceScaling::Load {
            target: 4_000.0,
            requests_target: None,
            min: 1,
            max: 1,
        },
    )]);
    let flow = build_report(
        &[measure(0, &changes)],
        Installation {
            scaling,
            ..Installation::default()
        },
    );
    let expected = [
        "yaml-manager has no replica that answers",
        "ingest fails 5 % of its requests",
        "ingest needs more than its maximum of 1 replica",
    ];
    assert_eq!(
        flow.findings
            .iter()
            .map(|finding| &finding.text)
            .collect::<Vec<_>>(),
        expected
    );
}

#[test]
fn a_queue_that_cannot_be_seen_does_not_pass_for_an_empty_one() {
    let mut blind = Reading::new(Timestamp::UNIX_EPOCH, Duration::from_secs(5));
    CONSUMERS[..3]
        .iter()
        .for_each(|service| blind.set(Measure::Depth, service, 0.0));
    assert_eq!(
        describe(&[blind]),
        ["The depth of the queues is unknown for tally"]
    );
}

#[test]
fn a_consumer_needs_more_replicas_for_a_lasting_backlog_or_for_requests() {
    for (load, needs_more) in [
        (Measure::Depth, false),
        (Measure::Backlog, true),
        (Measure::Requests, true),
    ] {
        let scaling = ServiceScaling::Load {
            target: 64.0,
            requests_target: Some(1_000.0),
            min: 1,
            max: 1,
        };
        let installation = Installation {
            scaling: BTreeMap::from([("tally", scaling)]),
            ..Installation::default()
        };
        let flow = build_report(&[measure(0, &[(load, "tally", 2_000.0)])], installation);

        assert_eq!(
            flow.findings
                .iter()
                .any(|finding| finding.text.contains("its maximum")),
            needs_more,
            "{load:?}"
        );
    }
}

#[test]
fn a_single_error_at_a_low_rate_is_no_problem() {
    let fail = |errors: f64| {
        let rates = [
            (Measure::Requests, "ingest", 2.0 * errors / 60.0),
            (Measure::Errors, "ingest", errors / 60.0),
        ];
        describe(&[measure(0, &rates)])
    };

    assert_eq!(fail(1.0), [""; 0]);
    assert_eq!(fail(3.0), ["ingest fails 50 % of its requests"]);
}

#[test]
fn a_store_that_answers_its_check_but_takes_seconds_per_call_is_slow() {
    let reading = measure(
        0,
        &[
            (Measure::Reachable, MONGODB, 1.0),
            (Measure::P99, MONGODB, 8.0),
        ],
    );
    let flow = build_report(std::slice::from_ref(&reading), Installation::default());
    let store = flow
        .stores
        .iter()
        .find(|store| store.name == MONGODB)
        .expect("listed");

    assert_eq!(describe_store(store, &flow), "slow");
    assert_eq!(
        describe(&[reading]),
        ["MongoDB is slow: some calls take 8 s"]
    );
}
