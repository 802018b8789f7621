//! Batches that are lost after they were logged, as in a backup that was made while they were being counted.

use std::time::Duration;

use ballots::LogQuery;
use contests::{Batch, LedgerEntry};
use futures::future::join_all;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::{
    harness::{Harness, Kind, LONG},
    http::Served,
    seals::store_count,
};

/// A contest that has counted `kept`, and whose organizer has accepted the loss of a batch. The buckets of 300 ballots fill
/// more than one read, and one is shared.
struct AcceptedLoss {
    served: Served,
    ids: Vec<String>,
    batch: tally::DeliveredBatch,
    /// The entry that was not written.
    entry: LedgerEntry,
    audit: Value,
}

async fn lose_batch(kind: Kind) -> Option<AcceptedLoss> {
    lose_batch_of(kind, 300, Timestamp::now() - Duration::from_secs(5)).await
}

async fn lose_batch_of(kind: Kind, ballots: u16, time: Timestamp) -> Option<AcceptedLoss> {
    let served = Served::new(Harness::new(kind, "voters: {max_ballots: 1}\n").await?).await;
    let harness = &served.harness;
    count(harness, harness.batch(&[("kept", "x", None)])).await;

    let own_ids = (0..250).map(|number| format!("id-{number}"));
    let shared_ids = (0..50).map(|number| uuid::Uuid::from_u128(number + 1).to_string());
    let ids = Vec::from_iter(shared_ids.chain(own_ids).take(ballots.into()));
    let (counter, lost) = (
        harness.new_counter(),
        [create_batch_of(harness, &ids, time)],
    );
    let logged = testkit::until("an answer", LONG, || counter.log_ballots(&lost)).await;
    let entry = logged.expect("success").remove(0).expect("an entry");
    store_count(harness, (ballots + 1).into(), 2).await;

    let accept = async || {
        let request = served.http.put(served.path("/loss"));
        let answer = request.json(&json!({"lost": ballots})).send().await?;
        answer.error_for_status()?.json().await
    };
    let audit = testkit::until("the loss is accepted", LONG, accept).await;

    let [batch] = lost;
    Some(AcceptedLoss {
        audit: audit.expect("success"),
        served,
        ids,
        batch,
        entry,
    })
}

fn create_batch(harness: &Harness, ids: &[String]) -> tally::DeliveredBatch {
    create_batch_of(harness, ids, Timestamp::now() - Duration::from_secs(5))
}

fn create_batch_of(harness: &Harness, ids: &[String], time: Timestamp) -> tally::DeliveredBatch {
    let casts = Vec::from_iter(ids.iter().map(|id| (&**id, "x", None)));
    harness.batch_with_header(&casts, |header| header.time = time)
}

async fn count(harness: &Harness, batch: tally::DeliveredBatch) {
    let batches = [batch];
    let try_counting = async || {
        harness
            .new_counter()
            .count_batches(&batches)
            .await
            .remove(0)
    };
    testkit::until("it is counted", LONG, try_counting)
        .await
        .expect("success");
}

/// Returns for each logged ballot of this voter whether it is late, newest first.
async fn list_lateness(harness: &Harness, voter: &str) -> Vec<bool> {
    let query = LogQuery {
        voter: Some(voter.to_owned()),
        limit: 10,
        ..LogQuery::default()
    };
    let ballots = &harness.stores.ballots;
    let page = ballots.query_log(&harness.contest.name, &query).await;
    Vec::from_iter(page.expect("an answer").rows.iter().map(|row| row.is_late))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn lost_ballots_count_when_they_are_sent_again_and_not_twice_if_their_batch_returns() {
    let Some(loss) = lose_batch(Kind::Real).await else {
        return;
    };
    let (harness, ids) = (&loss.served.harness, &loss.ids);

    count(harness, create_batch(harness, &ids[..200])).await;
    count(harness, harness.batch(&[("kept", "x", Some("other"))])).await;
    count(harness, harness.batch(&[("other", "x", Some("kept"))])).await;
    assert_eq!(harness.count_votes("x").await, 201);
    assert_eq!(list_lateness(harness, &ids[0]).await, [false, true]);

    join_all([(); 2].map(|()| count(harness, loss.batch.clone()))).await;
    count(harness, loss.batch.clone()).await;
    assert_eq!(harness.count_votes("x").await, 301);
    let mut lateness = list_lateness(harness, &ids[299]).await;
    lateness.sort_unstable();
    assert_eq!(lateness, [false, true]);
    harness.expect_agreement().await;

    let audit = testkit::until("an audit", LONG, || {
        harness.tally.audit(&harness.contest.name)
    });
    let audit = audit.await.expect("success");
    assert_eq!((audit.lost, audit.late, audit.accepted), (0, 0, 503));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_batch_that_was_being_counted_while_its_ids_were_freed_gets_no_entry() {
    let Some(loss) = lose_batch(Kind::Real).await else {
        return;
    };
    let harness = &loss.served.harness;
    assert_eq!(loss.audit["lost"], 300);
    assert_eq!(loss.audit["loss_accepted"], true);
    assert_eq!(list_lateness(harness, &loss.ids[0]).await, [true]);
    harness.expect_agreement().await;

    let (counter, entries) = (harness.new_counter(), [loss.entry]);
    let finish = async || {
        let stored = counter.write_entries(&entries).await?;
        counter.update_counters(stored).await
    };
    testkit::until("an answer", LONG, finish)
        .await
        .expect("success");

    count(harness, create_batch(harness, &loss.ids)).await;
    assert_eq!(harness.count_votes("x").await, 301);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_returning_batch_counts_although_a_slow_copy_has_claimed_its_ids_and_places_again() {
    let old = Timestamp::now() - Duration::from_secs(5);
    let Some(loss) = lose_batch_of(Kind::Real, 3, old).await else {
        return;
    };
    let harness = &loss.served.harness;
    let body = Batch::renew_id(&loss.batch.body).expect("a header").into();
    let renewed = tally::DeliveredBatch {
        body,
        ..loss.batch.clone()
    };

    let (counter, slow) = (harness.new_counter(), [loss.batch.clone()]);
    let logged = testkit::until("an answer", LONG, || counter.log_ballots(&slow)).await;
    assert_eq!(
        logged
            .expect("success")
            .remove(0)
            .expect("an entry")
            .counted,
        3
    );
    count(harness, renewed).await;
    assert_eq!(harness.count_votes("x").await, 4);

    count(harness, loss.batch.clone()).await;
    count(harness, create_batch(harness, &loss.ids)).await;
    assert_eq!(harness.count_votes("x").await, 4);
    harness.expect_agreement().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_copy_that_finds_its_batch_given_up_leaves_nothing_counted_in_the_log() {
    // So young that it is not looked up before it is logged.
    let young = Timestamp::now() + Duration::from_mins(10);
    let Some(loss) = lose_batch_of(Kind::Real, 3, young).await else {
        return;
    };
    let (harness, batches) = (&loss.served.harness, [loss.batch.clone()]);

    let find_given_up = async || match harness
        .new_counter()
        .count_batches(&batches)
        .await
        .remove(0)
    {
        Err(error) if error.to_string().contains("given up") => Ok(()),
        other => Err(format!("{other:?}")),
    };
    testkit::until("its refusal", LONG, find_given_up)
        .await
        .expect("success");
    assert_eq!(list_lateness(harness, &loss.ids[0]).await, [true]);
    harness.expect_agreement().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_embedded_log_has_the_whole_batch_and_so_loses_nothing() {
    let loss = lose_batch(Kind::Embedded).await.expect("needs no server");
    let harness = &loss.served.harness;
    assert_eq!(loss.audit["lost"], 0);
    assert_eq!(loss.audit["counted"], 301);

    count(harness, loss.batch).await;
    count(harness, create_batch(harness, &loss.ids)).await;
    assert_eq!(harness.count_votes("x").await, 301);
    harness.expect_agreement().await;
}
