use std::collections::BTreeMap;

use ballots::InFlightReport;

use super::*;

#[test]
fn a_queue_that_does_not_deliver_markers_gets_no_more_for_a_while() {
    let (markers, sender) = (Markers::default(), Uuid::from_u128(1));
    let reports = |highest| {
        let seen = BTreeMap::from([(marker_key(sender, "votes-0"), highest)]);
        let report = InFlightReport {
            markers: seen,
            ..InFlightReport::default()
        };
        Reports::from([(report.process, report)])
    };
    markers.undelivered.lock().insert(
        "votes-0".to_owned(),
        SentMarkers {
            first: 5,
            sent: Instant::now(),
        },
    );
    assert!(!markers.has_delivered_all(sender, &reports(4)));
    assert!(markers.has_delivered_all(sender, &reports(6)));
    let long_ago = Instant::now() - MAX_UNDELIVERED_TIME;
    markers.undelivered.lock().insert(
        "votes-0".to_owned(),
        SentMarkers {
            first: 7,
            sent: long_ago,
        },
    );
    assert!(markers.has_delivered_all(sender, &reports(6)));
}
