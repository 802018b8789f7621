//! From the queue to the counters.

use std::sync::Arc;

use contests::{LedgerEntry, batch::EVENT_TYPE};
use jiff::Timestamp;
use messaging::{
    Handler, Message, Route,
    topology::{QueueSet, VOTES, ballot_groups},
};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::{
    flaky_log::FlakyLog,
    harness::{Harness, LONG},
};

pub async fn publish(harness: &Harness, group: &'static QueueSet, body: bytes::Bytes) {
    let key: Arc<str> = format!("votes.{}", harness.contest.name).into();
    let id = uuid::Uuid::now_v7().to_string();
    let message = Message::binary(
        EVENT_TYPE,
        id,
        &format!("contests/{}", harness.contest.name),
        Timestamp::now(),
        body,
    );
    harness
        .context
        .bus
        .publish(
            &Route::Ballots {
                key,
                group,
                index: 0,
            },
            message,
        )
        .await
        .expect("confirmed");
}

pub fn start_counting(harness: &Harness, stop: &CancellationToken) -> JoinHandle<()> {
    let (tally, config, stop) = (harness.tally.clone(), harness.config.clone(), stop.clone());
    tokio::spawn(async move { tally::run_counting(&tally, &config, stop).await })
}

#[tokio::test(flavor = "multi_thread")]
async fn batches_of_all_groups_are_counted_and_malformed_ones_become_dead_letters() {
    let harness = Harness::embedded("").await;
    let stop = CancellationToken::new();
    let counting = start_counting(&harness, &stop);
    for (n, group) in (0..60).zip(ballot_groups().cycle()) {
        publish(
            &harness,
            group,
            harness.batch(&[(&n.to_string(), "x", None)]).body,
        )
        .await;
    }
    publish(&harness, &VOTES, bytes::Bytes::from_static(b"no batch")).await;
    testkit::until("all are counted", LONG, || async {
        let votes = harness.count_votes("x").await;
        if votes == 60 { Ok(()) } else { Err(votes) }
    })
    .await
    .expect("all are counted");
    testkit::until(
        "the malformed batch becomes a dead letter",
        LONG,
        || async {
            let letters = harness
                .context
                .bus
                .list_dead_letters(10)
                .await
                .map_err(|e| e.to_string())?;
            if letters.len() == 1 {
                Ok(())
            } else {
                Err(format!("{letters:?}"))
            }
        },
    )
    .await
    .expect("the malformed batch becomes a dead letter");
    stop.cancel();
    testkit::await_within("draining", LONG, counting)
        .await
        .expect("no panic");
    harness.expect_agreement().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_letter_explains_a_panic_in_words() {
    let harness = Harness::embedded("").await;
    let log = FlakyLog::new(harness.stores.ballots.clone());
    log.panic_in_calls("log_batches");
    let harness = harness.with_log(log);
    let stop = CancellationToken::new();
    let counting = start_counting(&harness, &stop);
    publish(&harness, &VOTES, harness.batch(&[("a", "x", None)]).body).await;
    let letter = testkit::until("the batch becomes a dead letter", LONG, || async {
        let letters = harness
            .context
            .bus
            .list_dead_letters(10)
            .await
            .map_err(|e| e.to_string())?;
        letters
            .into_iter()
            .next()
            .ok_or_else(|| "none yet".to_owned())
    });
    let reason = letter
        .await
        .expect("the batch becomes a dead letter")
        .reason;
    assert!(
        reason
            .ends_with("because of a bug in Marea: counting stopped; the log of tally shows where"),
        "{reason}"
    );
    stop.cancel();
    testkit::await_within("draining", LONG, counting)
        .await
        .expect("no panic");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ballot_that_is_being_counted_explains_a_difference_between_log_and_ledger() {
    let harness = Harness::embedded("").await;
    let log = FlakyLog::new(harness.stores.ballots.clone());
    log.block_calls("write_entries");
    let harness = harness.with_log(log.clone());
    let (name, stop) = (harness.contest.name.as_str(), CancellationToken::new());
    let counting = start_counting(&harness, &stop);
    publish(&harness, &VOTES, harness.batch(&[("a", "x", None)]).body).await;
    testkit::until("the ballot is in the log", LONG, || async {
        let logged = harness
            .stores
            .ballots
            .count_ballots(name)
            .await
            .map_err(|e| e.to_string())?;
        if logged.counted == 1 {
            Ok(())
        } else {
            Err(format!("{logged:?}"))
        }
    })
    .await
    .expect("the ballot is in the log");
    let verified = harness.tally.verify(name, false).await.expect("an answer");
    assert_eq!(
        (verified.agrees, verified.moving),
        (false, true),
        "{verified:?}"
    );
    log.answer_again();
    harness.expect_agreement().await;
    stop.cancel();
    testkit::await_within("draining", LONG, counting)
        .await
        .expect("no panic");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ballot_in_flight_does_not_explain_a_difference_between_ledger_and_counters() {
    let mut harness = Harness::embedded("").await;
    // A sweep would repair the counters.
    harness.config.sweep_seconds = 0;
    let (name, stop) = (harness.contest.name.as_str(), CancellationToken::new());
    let counting = start_counting(&harness, &stop);
    let counter = harness.new_counter();
    let logged = counter
        .log_ballots(&[harness.batch(&[("a", "x", None)])])
        .await
        .expect("logged");
    let entries: Vec<LedgerEntry> = logged
        .into_iter()
        .map(|logged| logged.expect("it fits"))
        .collect();
    counter.write_entries(&entries).await.expect("written");
    let (handlers, _rounds) = tally::create_batch_handlers(&harness.tally);
    let body = harness.batch(&[("b", "x", None)]).body;
    let message = Message::binary(
        EVENT_TYPE,
        "b".to_owned(),
        &format!("contests/{name}"),
        Timestamp::now(),
        body,
    );
    let in_flight = handlers[0]
        .on_delivery(&message)
        .expect("a batch of this contest");
    let verified = harness.tally.verify(name, false).await.expect("an answer");
    assert_eq!(
        (verified.agrees, verified.moving),
        (false, false),
        "{verified:?}"
    );
    drop(in_flight);
    stop.cancel();
    testkit::await_within("draining", LONG, counting)
        .await
        .expect("no panic");
}
