use super::*;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).expect("small")
}

/// Three batches of 10 ballots and a beat, all confirmed and in the ledger.
fn idle_producer() -> ProducerSummary {
    ProducerSummary {
        producer: Uuid::from_u128(1),
        entries: 4,
        highest: 4,
        confirmed: 3,
        entries_confirmed: 3,
        cumulative: 30,
        ballots: 30,
        last: false,
        beat: true,
        newest: at(100),
    }
}

fn audit(summary: &ProducerSummary, now: i64, complete: bool) -> Audit {
    let totals = Totals {
        batches: summary.entries,
        counted: summary.ballots,
        ..Totals::default()
    };
    Audit::from_summaries(
        "c",
        std::slice::from_ref(summary),
        totals,
        AuditContext {
            now: at(now),
            complete,
            ..AuditContext::default()
        },
    )
}

#[test]
fn a_producer_with_a_beat_and_no_missing_batch_is_settled() {
    let audit = audit(&idle_producer(), 101, true);
    assert!(audit.settled);
    assert_eq!(
        (audit.accepted, audit.received, audit.in_flight.at_most),
        (30, 30, Some(0))
    );
}

/// Votes accepted after the beat may still wait in their queue.
#[test]
fn a_beat_alone_does_not_settle_an_audit() {
    for summary in [
        idle_producer(),
        ProducerSummary {
            last: true,
            beat: false,
            ..idle_producer()
        },
    ] {
        let audit = audit(&summary, 101, false);
        assert!(!audit.settled && !audit.producers[0].settled);
        assert_eq!(
            audit.in_flight,
            Interval {
                at_least: 0,
                at_most: None
            }
        );
    }
}

#[test]
fn an_empty_ledger_without_proof_is_not_settled() {
    let context = AuditContext {
        now: at(1),
        complete: false,
        ..AuditContext::default()
    };
    let audit = Audit::from_summaries("c", &[], Totals::default(), context);
    assert!(!audit.settled);
    assert_eq!(audit.in_flight.at_most, None);
}

#[test]
fn ballots_in_flight_have_a_lower_bound_under_load() {
    let audit = audit(
        &ProducerSummary {
            beat: false,
            ballots: 20,
            entries: 3,
            ..idle_producer()
        },
        101,
        false,
    );
    assert!(!audit.settled);
    assert_eq!(
        (audit.accepted, audit.in_flight),
        (
            30,
            Interval {
                at_least: 10,
                at_most: None
            }
        )
    );
}

#[test]
fn a_killed_producer_settles_when_it_is_silent_and_the_ledger_is_complete() {
    let killed = ProducerSummary {
        beat: false,
        ..idle_producer()
    };
    assert!(!audit(&killed, 110, true).settled && !audit(&killed, 140, false).settled);
    assert!(audit(&killed, 140, true).settled);
}

#[test]
fn unconfirmed_ballots_of_a_killed_producer_are_abandoned() {
    let killed = ProducerSummary {
        beat: false,
        entries: 3,
        ballots: 20,
        confirmed: 1,
        entries_confirmed: 1,
        ..idle_producer()
    };
    let audit = audit(&killed, 140, true);
    assert!(audit.settled);
    assert_eq!((audit.accepted, audit.abandoned, audit.lost), (20, 10, 0));
}

#[test]
fn a_missing_confirmed_batch_is_lost_and_prevents_settling() {
    let incomplete = ProducerSummary {
        entries: 3,
        ballots: 20,
        entries_confirmed: 2,
        ..idle_producer()
    };
    let audit = audit(&incomplete, 140, true);
    assert!(!audit.settled);
    assert_eq!((audit.lost, audit.abandoned), (10, 0));
}

#[test]
fn a_contest_without_ballots_is_settled() {
    let context = AuditContext {
        now: at(1),
        complete: true,
        ..AuditContext::default()
    };
    let audit = Audit::from_summaries("c", &[], Totals::default(), context);
    assert!(audit.settled);
    assert_eq!((audit.accepted, audit.in_flight.at_most), (0, Some(0)));
}

/// The broker may still hold batches of a producer that has been silent for long.
#[test]
fn waiting_ballots_are_never_reported_as_lost_or_abandoned() {
    let waiting = ProducerSummary {
        beat: false,
        entries: 3,
        ballots: 20,
        ..idle_producer()
    };
    let confirmed = ProducerSummary {
        entries_confirmed: 2,
        ..waiting.clone()
    };
    let unconfirmed = ProducerSummary {
        confirmed: 1,
        entries_confirmed: 1,
        ..waiting
    };
    for summary in [confirmed, unconfirmed] {
        let audit = audit(&summary, 100_000, false);
        assert!(!audit.settled);
        assert_eq!((audit.accepted, audit.lost, audit.abandoned), (30, 0, 0));
        assert_eq!(
            audit.in_flight,
            Interval {
                at_least: 10,
                at_most: None
            }
        );
    }
}

/// Count of the idle producer after further batches of 10 ballots, of which the ledger has `found`.
fn stored_count(confirmed: u64, ballots: u64, found: u64) -> ComparedCount {
    let producer = idle_producer().producer;
    ComparedCount {
        count: AcceptedCount {
            producer,
            ballots,
            confirmed,
            ballots_up_to_confirmed: ballots,
            time: at(100),
        },
        found,
    }
}

fn audit_with(summaries: &[ProducerSummary], context: AuditContext<'_>) -> Audit {
    Audit::from_summaries(
        "c",
        summaries,
        Totals {
            counted: summaries.iter().map(|summary| summary.ballots).sum(),
            ..Totals::default()
        },
        AuditContext {
            now: at(101),
            ..context
        },
    )
}

#[test]
fn a_ledger_that_was_restored_or_emptied_has_lost_the_stored_ballots() {
    for (summaries, found, lost) in [(vec![idle_producer()], 30, 20), (vec![], 0, 50)] {
        let counts = [stored_count(6, 50, found)];
        let context = AuditContext {
            complete: true,
            counts: &counts,
            ..AuditContext::default()
        };
        let audit = audit_with(&summaries, context);
        assert_eq!(
            (audit.accepted, audit.lost, audit.in_flight.at_most),
            (50, lost, Some(0))
        );
        assert!(!audit.settled && !audit.loss_accepted && !audit.producers[0].settled);
        let accepted = audit_with(
            &summaries,
            AuditContext {
                accepted_loss: lost,
                ..context
            },
        );
        assert!(accepted.settled && accepted.loss_accepted && accepted.lost == lost);
        for other in [lost - 1, lost + 1] {
            assert!(
                !audit_with(
                    &summaries,
                    AuditContext {
                        accepted_loss: other,
                        ..context
                    }
                )
                .settled
            );
        }
    }
}

#[test]
fn later_ballots_do_not_hide_a_loss() {
    let busy = ProducerSummary {
        entries: 8,
        highest: 9,
        cumulative: 90,
        ballots: 80,
        beat: false,
        ..idle_producer()
    };
    let counts = [stored_count(5, 50, 40)];
    let audit = audit_with(
        &[busy],
        AuditContext {
            complete: true,
            counts: &counts,
            ..AuditContext::default()
        },
    );
    assert_eq!(
        (audit.accepted, audit.lost, audit.in_flight.at_least),
        (90, 10, 0)
    );
}

#[test]
fn without_proof_missing_ballots_are_in_flight_unless_they_were_lost_before() {
    let counts = [stored_count(6, 50, 30)];
    for (earlier_loss, lost) in [(0, 0), (15, 15), (99, 20)] {
        let context = AuditContext {
            counts: &counts,
            earlier_loss,
            ..AuditContext::default()
        };
        let audit = audit_with(&[idle_producer()], context);
        assert_eq!(
            (audit.lost, audit.in_flight.at_least, audit.settled),
            (lost, 20 - lost, false)
        );
    }
}

#[test]
fn a_count_that_lags_behind_the_ledger_is_no_loss() {
    let counts = [stored_count(2, 20, 30)];
    let context = AuditContext {
        complete: true,
        counts: &counts,
        ..AuditContext::default()
    };
    let audit = audit_with(&[idle_producer()], context);
    assert_eq!((audit.accepted, audit.lost, audit.settled), (30, 0, true));
}
