use super::*;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn count(closed: Option<i64>, records: u64) -> UnreadCount {
    UnreadCount {
        closed: closed.map(at),
        records,
    }
}

#[test]
fn reopening_drops_the_reports_of_the_earlier_close_but_not_deleted_records() {
    let counts = UnreadCounts {
        reported: vec![count(Some(10), 5), count(Some(10), 2), count(None, 30)],
        accepted: None,
    };
    assert_eq!(counts.sum_for_close(Some(at(10))).records, 37);
    assert_eq!(counts.sum_for_close(Some(at(20))).records, 30);
    assert_eq!(counts.sum_for_close(None).records, 37);
}

#[test]
fn an_accepted_loss_covers_neither_more_records_nor_another_close() {
    let needs_decision = |closed, records| {
        let counts = UnreadCounts {
            reported: vec![count(Some(closed), records)],
            accepted: Some(count(Some(10), 7)),
        };
        counts.sum_for_close(Some(at(closed))).need_decision()
    };
    assert!(!needs_decision(10, 7) && !needs_decision(10, 3) && !needs_decision(20, 0));
    assert!(needs_decision(10, 8) && needs_decision(20, 7));
}
