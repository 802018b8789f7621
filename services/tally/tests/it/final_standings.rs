//! Conditions for standings to be final.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use contests::{
    Gate,
    audit::Signal,
    batch::EVENT_TYPE,
    gate::{GateStep, WARNING_TIME},
};
use jiff::{SignedDuration, Timestamp};
use messaging::{Message, Route, topology::VOTES};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::{
    flaky_log::FlakyLog,
    harness::{FIRST_AUDIT_TIMEOUT, Harness, Kind, LONG, definition, expect_counted, mark_if_late},
    http::Served,
    queues::start_counting,
    seals::{await_standings, close_with_a_ballot, read, start_replica},
    settled::is_settled,
};

/// Ballots accepted just before the close may still be in transit to the broker.
#[tokio::test(flavor = "multi_thread")]
async fn standings_become_final_some_seconds_after_the_close() {
    let harness = Harness::embedded("").await;
    for batch in [harness.batch(&[("a", "x", None)]), harness.batch(&[])] {
        expect_counted(&harness.new_counter().count_batches(&[batch]).await);
    }
    let (began, closed) = (Instant::now(), Timestamp::now());
    let gate = Gate {
        steps: vec![GateStep {
            open: false,
            at: closed,
        }],
        ..Gate::default()
    };
    let standing = async || {
        harness
            .tally
            .read_standings_data(Arc::new(harness.contest.clone()), &gate)
            .await
            .expect("standings")
    };
    let state = standing().await;
    assert!(
        !state.is_final,
        "{}final already",
        mark_if_late(began, Duration::from_secs(5))
    );
    assert!(
        state.status.settled,
        "{}not settled",
        mark_if_late(began, FIRST_AUDIT_TIMEOUT)
    );
    testkit::until("they are final", LONG, async || {
        if standing().await.is_final {
            Ok(())
        } else {
            Err("not yet")
        }
    })
    .await
    .expect("they are final");
    assert!(Timestamp::now().duration_since(closed) >= SignedDuration::from_secs(5));
    // The standings stay final while the queues have messages of other contests.
    let message = Message::binary(
        EVENT_TYPE,
        "1".to_owned(),
        "contests/other",
        Timestamp::now(),
        bytes::Bytes::new(),
    );
    harness
        .context
        .bus
        .publish(&Route::Queue(&VOTES), message)
        .await
        .expect("confirmed");
    testkit::until("an audit sees it", LONG, async || {
        if is_settled(&harness).await {
            Err("not yet")
        } else {
            Ok(())
        }
    })
    .await
    .expect("an audit sees it");
    let state = standing().await;
    assert!(state.status.settled && state.is_final);
    // Only an ingest that cannot read gates builds a batch after the seal. It has answered 202, so the ballot counts.
    expect_counted(
        &harness
            .new_counter()
            .count_batches(&[harness.batch(&[("b", "x", None)])])
            .await,
    );
    testkit::until("it is counted", LONG, async || {
        let state = standing().await;
        if state.status.version == 3 && !state.is_final {
            Ok(())
        } else {
            Err(format!("{:?}", state.status))
        }
    })
    .await
    .expect("it is counted, and not final");
}

/// Warns like an ingest that cannot read gates. That one does not know of a close, and still accepts ballots.
async fn report_stale_gates(harness: &Harness) {
    let signal = Signal::StaleGates {
        sender: Uuid::from_u128(5),
        read_at: Timestamp::now() - SignedDuration::from_mins(1),
    };
    let message = Message::binary(
        Signal::EVENT_TYPE,
        Uuid::now_v7().to_string(),
        &signal.to_subject(),
        Timestamp::now(),
        bytes::Bytes::new(),
    );
    let bus = &harness.context.bus;
    let published = bus.publish(&Route::Queue(&VOTES), message).await;
    published.expect("confirmed");
}

#[tokio::test(flavor = "multi_thread")]
async fn standings_are_not_final_while_an_ingest_does_not_know_of_the_close() {
    let harness = Harness::embedded("").await;
    let stop = CancellationToken::new();
    let counting = start_counting(&harness, &stop);
    let (gate, _) = close_with_a_ballot(&harness).await;

    for _ in 0..8 {
        report_stale_gates(&harness).await;
        assert!(!read(&harness, &harness.tally, &gate).await.r#final);
        tokio::time::sleep(Duration::from_secs(1)).await;
    }

    // The ingest reads gates again, or is gone.
    await_standings(&harness, &gate, |standings| standings.r#final).await;
    stop.cancel();
    counting.await.expect("no panic");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_warning_of_an_ingest_outlasts_the_process_that_has_received_it() {
    let Some(harness) = Harness::new(Kind::Real, "").await else {
        return;
    };
    let stop = CancellationToken::new();
    let counting = start_counting(&harness, &stop);
    let (gate, _) = close_with_a_ballot(&harness).await;

    let is_warned = async || {
        report_stale_gates(&harness).await;
        let reports = harness.stores.ballots.list_reports().await;
        let found = reports.iter().flatten().find_map(|one| one.stale_gates);
        found.ok_or("not yet")
    };
    testkit::until("it has the warning", LONG, is_warned)
        .await
        .expect("success");
    stop.cancel();
    counting.await.expect("no panic");

    let successor = start_replica(&harness);
    let stopped = Instant::now();
    while stopped.elapsed() < WARNING_TIME {
        assert!(!read(&harness, &successor, &gate).await.r#final);
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

/// A restarted process must prove again that the ledger is complete, while other contests keep the queues busy.
#[tokio::test(flavor = "multi_thread")]
async fn standings_are_final_after_a_restart_while_another_contest_is_busy() {
    let harness = Harness::embedded("").await;
    for batch in [harness.batch(&[("a", "x", None)]), harness.batch(&[])] {
        expect_counted(&harness.new_counter().count_batches(&[batch]).await);
    }
    let log = FlakyLog::new(harness.stores.ballots.clone());
    let restarted = harness.with_log(log.clone());
    let (stop, other) = (CancellationToken::new(), definition("other", ""));
    restarted
        .context
        .contest_records()
        .put_definition(&other)
        .await
        .expect("stored");
    let (tally, config, ended) = (
        restarted.tally.clone(),
        restarted.config.clone(),
        stop.clone(),
    );
    let counting = tokio::spawn(async move { tally::run_counting(&tally, &config, ended).await });
    // The other contest's batch stays in flight.
    log.block_calls("log_batches");
    let batch = restarted.batch_with_header(&[("b", "x", None)], |header| {
        (header.contest, header.revision) = (other.name.clone(), other.revision());
    });
    let id = Uuid::now_v7().to_string();
    let message = Message::binary(
        EVENT_TYPE,
        id,
        "contests/other",
        Timestamp::now(),
        batch.body,
    );
    restarted
        .context
        .bus
        .publish(&Route::Queue(&VOTES), message)
        .await
        .expect("confirmed");
    let is_in_flight = async || {
        if log.count_calls("log_batches") > 0 {
            Ok(())
        } else {
            Err("not yet")
        }
    };
    testkit::until("the batch is in flight", LONG, is_in_flight)
        .await
        .expect("it is in flight");
    let closed = Timestamp::now() - SignedDuration::from_mins(1);
    let gate = Gate {
        steps: vec![GateStep {
            open: false,
            at: closed,
        }],
        ..Gate::default()
    };
    testkit::until("they are final", Duration::from_secs(10), async || {
        let contest = Arc::new(restarted.contest.clone());
        let state = restarted
            .tally
            .read_standings_data(contest, &gate)
            .await
            .expect("standings");
        if state.is_final {
            Ok(())
        } else {
            Err(format!("{:?}", state.status))
        }
    })
    .await
    .expect("they are final");
    log.answer_again();
    stop.cancel();
    counting.await.expect("no panic");
}

/// Some batches count even after the standings became final, for example rulings.
#[tokio::test(flavor = "multi_thread")]
async fn standings_become_final_again_after_a_batch_that_counts() {
    let harness = Harness::embedded("").await;
    let gate = Gate {
        steps: vec![GateStep {
            open: false,
            at: Timestamp::now() - SignedDuration::from_mins(1),
        }],
        ..Gate::default()
    };
    let become_final = async |version| {
        testkit::until("they are final", LONG, async || {
            let state = harness
                .tally
                .read_standings_data(Arc::new(harness.contest.clone()), &gate)
                .await
                .expect("standings");
            let right = state.is_final && state.status.settled && state.status.version == version;
            if right {
                Ok(())
            } else {
                Err(format!("{:?}, final: {}", state.status, state.is_final))
            }
        })
        .await
        .expect("they are final");
    };
    // Audits use the gate in the records.
    let close = |stored: &mut Gate| {
        *stored = gate.clone();
        Ok::<_, String>(())
    };
    harness
        .context
        .contest_records()
        .change_gate(&harness.contest.name, close)
        .await
        .expect("changed");
    // Each pass counts two batches: one with a ballot, and a beat. The second beat is late.
    for version in [2, 3] {
        for batch in [harness.batch(&[("a", "x", None)]), harness.batch(&[])] {
            expect_counted(&harness.new_counter().count_batches(&[batch]).await);
        }
        become_final(version).await;
    }
}

/// Regular audits have to find this contest in the records, because a contest without ballots is not in the ledger.
#[tokio::test(flavor = "multi_thread")]
async fn a_closed_contest_without_ballots_is_shown_as_final() {
    let served = Served::new(Harness::embedded("open: {to: 2020-01-01T00:00:00Z}\n").await).await;
    let stop = CancellationToken::new();
    let counting = start_counting(&served.harness, &stop);
    // If the first regular audit is not settled, the next one follows a minute later.
    testkit::until("it is final", LONG * 2, async || {
        let (_, shown) = served.get("").await;
        if shown["final"] == true {
            Ok(())
        } else {
            Err(shown.to_string())
        }
    })
    .await
    .expect("it is final");
    stop.cancel();
    counting.await.expect("no panic");
}
