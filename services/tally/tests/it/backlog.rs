//! A backlog of large batches with a slow log: batches are counted steadily, and memory is limited.

use std::sync::Arc;

use contests::batch::EVENT_TYPE;
use futures::future::join_all;
use jiff::Timestamp;
use messaging::{Delivery, Handler, Message};
use uuid::Uuid;

use crate::{
    flaky_log::FlakyLog,
    harness::{Harness, LONG},
};

fn delivery(harness: &Harness, ballots: usize) -> Delivery {
    let ids: Vec<String> = (0..ballots).map(|_| Uuid::now_v7().to_string()).collect();
    let casts: Vec<_> = ids.iter().map(|id| (id.as_str(), "x", None)).collect();
    let subject = format!("contests/{}", harness.contest.name);
    let body = harness.batch(&casts).body;
    let message = Message::binary(
        EVENT_TYPE,
        Uuid::now_v7().to_string(),
        &subject,
        Timestamp::now(),
        body,
    );
    Delivery {
        message,
        redeliveries: 0,
        maybe_repeated: false,
    }
}

/// While the log is slow, handlers time out. Their batches must not be logged before those whose handlers still wait.
#[tokio::test(flavor = "multi_thread")]
async fn batches_that_timed_out_are_not_logged_before_awaited_ones() {
    let mut harness = Harness::embedded("").await;
    let log = FlakyLog::new(harness.stores.ballots.clone());
    harness = harness.with_log(log.clone());
    let (handlers, counting) = tally::create_batch_handlers(&harness.tally);
    let counting = tokio::spawn(counting);
    let handler = Arc::new(handlers.into_iter().next().expect("one a group"));
    log.block_calls("log_batches");
    let given_up: Vec<_> = (0..300).map(|_| delivery(&harness, 50)).collect();
    let handling = join_all(
        given_up
            .into_iter()
            .map(|delivery| handler.handle(delivery)),
    );
    let started_rounds = 2;
    let count = || async {
        if log.count_calls("log_batches") < started_rounds {
            Err("fewer")
        } else {
            Ok(())
        }
    };
    tokio::select! {
        _ = handling => panic!("the log does not answer"),
        started = testkit::until("as many rounds as run at the same time", LONG, count) => started.expect("they start"),
    }
    log.answer_again();
    let awaited = handler.handle(delivery(&harness, 1));
    testkit::await_within("counting the batch", LONG, awaited)
        .await
        .expect("counted");
    // Of the batches that timed out, only those in rounds that had already started are logged.
    assert!(
        log.count_calls("log_batches") <= started_rounds + 1,
        "{} rounds",
        log.count_calls("log_batches") - started_rounds
    );
    assert!(harness.count_votes("x").await < 150 * 50);
    drop(handler);
    counting.await.expect("it ends");
}
