use super::*;
use crate::gate::GateStep;

const ALWAYS: OpenPeriod = OpenPeriod {
    from: None,
    to: None,
};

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

#[test]
fn a_round_keeps_its_close_after_the_votes_are_cleared() {
    let (first, second) = (Round::FIRST, Round::FIRST.next());
    let mut gate = Gate::default();
    let close = GateStep {
        open: false,
        at: at(10),
    };
    gate.add_command(close, at(10)).unwrap();
    assert_eq!(gate.find_close(first, &ALWAYS, at(15)), Some(at(10)));

    gate.start_round(second, &ALWAYS, at(20));
    assert_eq!(gate.find_close(second, &ALWAYS, at(25)), None);
    let earlier = gate.clone().select_round(first, &ALWAYS).unwrap();
    assert_eq!(earlier.find_close(first, &ALWAYS, at(25)), Some(at(10)));

    // A round that is not closed ends when it is cleared.
    gate.start_round(second.next(), &ALWAYS, at(30));
    assert_eq!(gate.find_close(second, &ALWAYS, at(35)), Some(at(30)));

    for later in 40..60 {
        gate.start_round(gate.round.next(), &ALWAYS, at(later));
    }
    assert_eq!(gate.ended_rounds.len(), 16);
    let earlier = gate.select_round(first, &ALWAYS).unwrap();
    assert_eq!(earlier.find_close(first, &ALWAYS, at(70)), None);
}
