use contests::{ContestKind, ContestRevision, batch::BatchHeader};
use jiff::Timestamp;

use super::*;
use crate::completeness::signals::marker_key;

const PROCESS: Uuid = Uuid::from_u128(1);
const BATCH: Uuid = Uuid::from_u128(7);

fn message() -> Message {
    let header = BatchHeader {
        batch: BATCH,
        contest: "c".to_owned(),
        kind: ContestKind::Votes,
        revision: ContestRevision(1),
        words: vec![],
        producer: Uuid::from_u128(2),
        number: 1,
        ballots: 0,
        cumulative: 0,
        confirmed: 0,
        last: false,
        time: Timestamp::UNIX_EPOCH,
        fields: vec![],
    };
    let body = header.encode(&[]).into();
    Message::binary(
        contests::batch::EVENT_TYPE,
        "m".to_owned(),
        "contests/c",
        Timestamp::UNIX_EPOCH,
        body,
    )
}

fn is_busy(tracker: &InFlightTracker) -> bool {
    // The first report may still cover a batch that was counted since the previous one.
    tracker.create_report(PROCESS);
    let report = tracker.create_report(PROCESS);
    let is_busy = report.was_busy("c", report.check);
    assert_eq!(report.busy_since["c"] <= report.check, is_busy);
    is_busy
}

#[test]
fn under_load_a_report_shows_that_earlier_batches_are_counted() {
    let tracker = Arc::new(InFlightTracker::default());
    let earlier = tracker.note_delivery(&message()).expect("a batch");
    let check = tracker.create_report(PROCESS).check;
    let _later = tracker.note_delivery(&message());
    assert!(tracker.create_report(PROCESS).busy_since["c"] <= check);
    tracker.note_handled("m");
    earlier.complete();
    assert!(tracker.create_report(PROCESS).busy_since["c"] > check);
}

#[test]
fn a_contest_is_busy_while_ingest_cannot_store_its_count() {
    let tracker = Arc::new(InFlightTracker::default());
    let subject = Signal::UnstoredCount {
        sender: PROCESS,
        contest: "c".to_owned(),
    }
    .to_subject();
    let signal = Message::binary(
        Signal::EVENT_TYPE,
        "s".to_owned(),
        &subject,
        Timestamp::UNIX_EPOCH,
        Bytes::new(),
    );
    assert!(tracker.note_delivery(&signal).is_none() && is_busy(&tracker));
}

#[test]
fn a_contest_is_busy_until_its_batch_is_counted() {
    let tracker = Arc::new(InFlightTracker::default());
    let delivery = tracker.note_delivery(&message()).expect("a batch");
    assert!(is_busy(&tracker));
    tracker.note_handled("m");
    assert!(is_busy(&tracker), "not acknowledged yet");
    delivery.complete();
    assert!(!is_busy(&tracker));
    assert!(tracker.list_postponed().is_empty() && tracker.state.lock().messages.is_empty());
}

#[test]
fn a_postponed_batch_keeps_its_contest_busy_until_the_ledger_has_it() {
    let tracker = Arc::new(InFlightTracker::default());
    tracker
        .note_delivery(&message())
        .expect("a batch")
        .complete();
    assert!(is_busy(&tracker));
    assert_eq!(
        tracker.list_postponed(),
        BTreeMap::from([("c".to_owned(), vec![BATCH])])
    );
    tracker.forget_postponed(BATCH);
    assert!(!is_busy(&tracker));
}

#[test]
fn a_contest_is_busy_after_its_batch_returned_to_the_broker() {
    let tracker = Arc::new(InFlightTracker::default());
    drop(tracker.note_delivery(&message()));
    assert!(is_busy(&tracker) && tracker.list_postponed().is_empty());
}

#[test]
fn signals_are_reported_and_not_treated_as_batches() {
    let (tracker, sender) = (Arc::new(InFlightTracker::default()), Uuid::from_u128(3));
    let read_at = |second| Timestamp::from_second(second).expect("a time");
    let marker = |number| Signal::Marker {
        sender,
        queue: "votes-1".to_owned(),
        number,
    };
    let stale = |of, second| Signal::StaleGates {
        sender: Uuid::from_u128(of),
        read_at: read_at(second),
    };
    for signal in [
        marker(4),
        marker(6),
        marker(5),
        stale(8, 20),
        stale(9, 30),
        stale(8, 40),
    ] {
        let message = Message::binary(
            Signal::EVENT_TYPE,
            "s".to_owned(),
            &signal.to_subject(),
            Timestamp::UNIX_EPOCH,
            Bytes::new(),
        );
        assert!(tracker.note_delivery(&message).is_none());
    }
    let report = tracker.create_report(PROCESS);
    assert_eq!(
        report.markers,
        BTreeMap::from([(marker_key(sender, "votes-1"), 6)])
    );
    // Process 8 has read its gates again, but may have accepted ballots by the old ones until then.
    assert_eq!(
        (report.stale_gates, report.busy_contests.len()),
        (Some(read_at(20)), 0)
    );
}
