//! Conditions for contests to be settled.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::InFlightReport;
use contests::{Gate, batch::EVENT_TYPE, standings::StandingsStatus};
use futures::future::join_all;
use jiff::Timestamp;
use messaging::{
    Message, Route,
    topology::{Delay, VOTES},
};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::{
    flaky_log::FlakyLog,
    harness::{FIRST_AUDIT_TIMEOUT, Harness, Kind, LONG, expect_counted, mark_if_late},
    on_both,
};

on_both! {
    "":
    a_beat_does_not_settle_while_batches_wait_or_are_delayed,
    standings_are_not_settled_while_the_counters_lag_behind_the_ledger,
}

pub async fn is_settled(harness: &Harness) -> bool {
    harness
        .tally
        .audit(&harness.contest.name)
        .await
        .expect("an audit")
        .settled
}

/// Waits until the contest is settled, or no longer settled.
async fn wait_until_settled_is(harness: &Harness, wanted: bool) {
    testkit::until(
        "the contest is settled, or not any more",
        LONG,
        async || {
            if is_settled(harness).await == wanted {
                Ok(())
            } else {
                Err(format!("settled is not {wanted}"))
            }
        },
    )
    .await
    .expect("it becomes so in time");
}

fn message(harness: &Harness, body: bytes::Bytes) -> Message {
    let subject = format!("contests/{}", harness.contest.name);
    Message::binary(
        EVENT_TYPE,
        Uuid::now_v7().to_string(),
        &subject,
        Timestamp::now(),
        body,
    )
}

async fn a_beat_does_not_settle_while_batches_wait_or_are_delayed(harness: Harness) {
    for batch in [harness.batch(&[("a", "x", None)]), harness.batch(&[])] {
        expect_counted(&harness.new_counter().count_batches(&[batch]).await);
    }
    assert!(is_settled(&harness).await);
    // The next batch is accepted, but no process consumes it yet.
    let message = message(&harness, harness.batch(&[("b", "x", None)]).body);
    harness
        .context
        .bus
        .publish(&Route::Delayed(Delay::S1, &VOTES), message)
        .await
        .expect("confirmed");
    testkit::until("its delay is over", LONG, async || {
        let audit = harness
            .tally
            .audit(&harness.contest.name)
            .await
            .map_err(|e| e.to_string())?;
        assert!(
            !audit.settled && audit.in_flight.at_most.is_none(),
            "{audit:?}"
        );
        let waiting = harness
            .context
            .bus
            .queue_depth(VOTES.name)
            .await
            .map_err(|e| e.to_string())?
            .ready;
        if waiting == 1 {
            Ok(())
        } else {
            Err("it is delayed".to_owned())
        }
    })
    .await
    .expect("its delay is over");
    let gate = Gate::default();
    let state = harness
        .tally
        .read_standings_data(Arc::new(harness.contest.clone()), &gate)
        .await
        .expect("standings");
    assert!(!state.status.settled);
    let stop = CancellationToken::new();
    let counting = {
        let (tally, config, stop) = (harness.tally.clone(), harness.config.clone(), stop.clone());
        tokio::spawn(async move { tally::run_counting(&tally, &config, stop).await })
    };
    testkit::until("it is counted", LONG, async || {
        if harness.count_votes("x").await == 2 {
            Ok(())
        } else {
            Err("not yet")
        }
    })
    .await
    .expect("it is counted");
    assert!(
        !is_settled(&harness).await,
        "its producer's next beat is missing"
    );
    expect_counted(
        &harness
            .new_counter()
            .count_batches(&[harness.batch(&[])])
            .await,
    );
    wait_until_settled_is(&harness, true).await;
    stop.cancel();
    counting.await.expect("no panic");
}

async fn standings_are_not_settled_while_the_counters_lag_behind_the_ledger(harness: Harness) {
    // New counters would be compared with the ledger before they are read.
    expect_counted(
        &harness
            .new_counter()
            .count_batches(&[harness.batch(&[])])
            .await,
    );
    harness.tally.sweep(false).await.expect("swept");

    let batch = [harness.batch(&[("a", "x", None)])];
    let entry = harness
        .new_counter()
        .log_ballots(&batch)
        .await
        .expect("logged")
        .remove(0)
        .expect("it fits");
    let stored = harness
        .new_counter()
        .write_entries(&[entry])
        .await
        .expect("written");
    expect_counted(
        &harness
            .new_counter()
            .count_batches(&[harness.batch(&[])])
            .await,
    );
    assert!(is_settled(&harness).await, "the ledger has all");
    let standing = async || {
        let definition = Arc::new(harness.contest.clone());
        let state = harness
            .tally
            .read_standings_data(definition, &Gate::default())
            .await
            .expect("standings");
        (state.status, state.counts().totals.counted)
    };
    // Simulates a crash between ledger and counters.
    let (StandingsStatus { settled, .. }, counted) = standing().await;
    assert_eq!((settled, counted), (false, 0));
    harness
        .new_counter()
        .update_counters(stored)
        .await
        .expect("counted");
    testkit::until("it is settled", LONG, async || {
        let (StandingsStatus { settled, .. }, counted) = standing().await;
        if (settled, counted) == (true, 1) {
            Ok(())
        } else {
            Err(format!("{settled} {counted}"))
        }
    })
    .await
    .expect("it is settled");
}

/// Brokers do not report messages that consumers have, so each process reports its own. The embedded store has a
/// single process.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn batches_of_other_processes_keep_a_contest_from_settling() {
    let Some(harness) = Harness::new(Kind::Real, "").await else {
        return;
    };
    expect_counted(
        &harness
            .new_counter()
            .count_batches(&[harness.batch(&[])])
            .await,
    );
    wait_until_settled_is(&harness, true).await;
    let name = harness.contest.name.clone();
    let report_of = |number: u64, last: Option<u64>| InFlightReport {
        process: Uuid::from_u128(99),
        check: number,
        busy_contests: last
            .map(|last| BTreeMap::from([(name.clone(), last)]))
            .unwrap_or_default(),
        busy_since: last
            .map(|last| {
                BTreeMap::from([(name.clone(), if last == number { 0 } else { number + 1 })])
            })
            .unwrap_or_default(),
        ..InFlightReport::default()
    };
    let log = &harness.stores.ballots;
    log.publish_report(&report_of(1, None))
        .await
        .expect("an answer");
    assert!(
        !is_settled(&harness).await,
        "a silent process may have batches in flight"
    );
    let expect_with_reports = async |is_busy: bool, wanted: bool| {
        let finished = CancellationToken::new();
        let reporting = async {
            let mut number = log.list_reports().await.expect("an answer")[0].check;
            while !finished.is_cancelled() {
                number += 1;
                log.publish_report(&report_of(number, Some(if is_busy { number } else { 3 })))
                    .await
                    .expect("an answer");
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        let auditing = async {
            if wanted {
                wait_until_settled_is(&harness, true).await;
            } else {
                for _ in 0..3 {
                    assert!(!is_settled(&harness).await);
                }
            }
            finished.cancel();
        };
        futures::future::join(reporting, auditing).await;
    };
    expect_with_reports(true, false).await;
    expect_with_reports(false, true).await;
    log.withdraw_report(Uuid::from_u128(99))
        .await
        .expect("an answer");
    wait_until_settled_is(&harness, true).await;
}

/// Standings need only the counters. Without the log they are shown as not settled.
#[tokio::test(flavor = "multi_thread")]
async fn standings_are_served_while_the_log_does_not_answer() {
    let mut harness = Harness::embedded("").await;
    let log = FlakyLog::new(harness.stores.ballots.clone());
    harness = harness.with_log(log.clone());
    for batch in [harness.batch(&[("a", "x", None)]), harness.batch(&[])] {
        expect_counted(&harness.new_counter().count_batches(&[batch]).await);
    }
    let standing = async || {
        let definition = Arc::new(harness.contest.clone());
        harness
            .tally
            .read_standings_data(definition, &Gate::default())
            .await
    };
    let began = Instant::now();
    let status = standing().await.expect("standings").status;
    assert!(
        status.settled,
        "{}not settled",
        mark_if_late(began, FIRST_AUDIT_TIMEOUT)
    );
    for call in ["sum_ledger", "list_contests"] {
        log.refuse_calls(call, "");
    }
    testkit::until(
        "it is not known any more whether it is settled",
        LONG,
        async || {
            let state = standing().await.expect("standings are served");
            if state.status.settled {
                Err("settled")
            } else {
                Ok(())
            }
        },
    )
    .await
    .expect("standings are served");
    assert_eq!(
        standing().await.expect("standings").counts().totals.counted,
        1
    );
    log.answer_again();
    testkit::until("it is settled again", LONG, async || {
        let state = standing().await.expect("standings");
        if state.status.settled {
            Ok(())
        } else {
            Err("not settled")
        }
    })
    .await
    .expect("it is settled again");
}

/// The number of callers does not matter.
#[tokio::test(flavor = "multi_thread")]
async fn concurrent_callers_share_one_reading_of_the_ledger() {
    let mut harness = Harness::embedded("").await;
    let log = FlakyLog::new(harness.stores.ballots.clone());
    harness = harness.with_log(log.clone());
    expect_counted(
        &harness
            .new_counter()
            .count_batches(&[harness.batch(&[("a", "x", None)])])
            .await,
    );
    let began = Instant::now();
    let gate = Gate::default();
    let standing = || {
        harness
            .tally
            .read_standings_data(Arc::new(harness.contest.clone()), &gate)
    };
    join_all((0..200).map(|_| standing())).await;
    join_all((0..200).map(|_| harness.tally.audit(&harness.contest.name))).await;
    let seconds = usize::try_from(began.elapsed().as_secs()).expect("few");
    // Far fewer than the 400 callers: those that wait while an audit runs share the next one, and standings start at
    // most one audit per second.
    let calls = log.count_calls("sum_ledger");
    assert!(calls <= 60 + seconds, "{calls} times in {seconds} s");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contest_that_cannot_be_swept_does_not_affect_others() {
    let mut harness = Harness::embedded("").await;
    let log = FlakyLog::new(harness.stores.ballots.clone());
    harness = harness.with_log(log.clone());
    let batch = [harness.batch(&[("a", "x", None)])];
    let entry = harness
        .new_counter()
        .log_ballots(&batch)
        .await
        .expect("logged")
        .remove(0)
        .expect("it fits");
    // Sorted before the other contest.
    let bad = contests::LedgerEntry {
        batch: Uuid::now_v7(),
        contest: "a".to_owned(),
        ..entry.clone()
    };
    harness
        .new_counter()
        .write_entries(&[bad, entry])
        .await
        .expect("written");
    log.refuse_calls("list_numbers", "a");
    assert!(harness.tally.sweep(true).await.is_err());
    assert_eq!(harness.count_votes("x").await, 1);
}

#[tokio::test]
async fn contests_are_audited_without_requests() {
    let harness = Harness::embedded("").await;
    let flaky = FlakyLog::new(harness.stores.ballots.clone());
    let harness = harness.with_log(flaky.clone());
    expect_counted(
        &harness
            .new_counter()
            .count_batches(&[harness.batch(&[("a", "x", None)])])
            .await,
    );
    let stop = CancellationToken::new();
    let (tally, config, ended) = (harness.tally.clone(), harness.config.clone(), stop.clone());
    let running = tokio::spawn(async move { tally::run_counting(&tally, &config, ended).await });
    let audited = || async {
        if flaky.count_calls("sum_ledger") > 0 {
            Ok(())
        } else {
            Err("not yet")
        }
    };
    testkit::until("an audit", LONG, audited)
        .await
        .expect("it is made");
    stop.cancel();
    running.await.expect("it ends");
}
