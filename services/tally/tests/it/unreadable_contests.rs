//! A contest whose definition this version cannot read.

use bytes::Bytes;
use contests::Definition;
use messaging::{
    Bus,
    topology::{Delay, VOTES, delay_queue_name},
};
use serde_json::Value;
use tally::CountError;
use tokio_util::sync::CancellationToken;

use crate::{
    harness::{Harness, LONG, definition},
    http::Served,
    on_both,
    queues::{publish, start_counting},
};

on_both! {
    "":
    batches_of_other_contests_count,
    other_contests_are_listed,
}

/// Stores a contest with a key that this version does not know.
pub async fn store_unreadable_contest(harness: &Harness) -> Definition {
    let contest = definition("newer", "");
    let records = &harness.context.records;
    harness
        .context
        .contest_records()
        .put_definition(&contest)
        .await
        .expect("stored");
    let newer = contest.canonical_json().replacen('{', "{\"novelty\":1,", 1);
    records
        .blobs()
        .put(&record_key(&contest), Bytes::from(newer))
        .await
        .expect("stored");
    contest
}

fn record_key(contest: &Definition) -> String {
    format!("_contests/{}/{}", contest.name, contest.revision())
}

/// Waits until one batch is in the longest delay.
pub async fn wait_until_postponed(bus: &dyn Bus) {
    let delay_queue = delay_queue_name(Delay::S15, VOTES.name);
    let postponed = testkit::until("the batch is postponed", LONG, || async {
        let depth = bus
            .queue_depth(&delay_queue)
            .await
            .map_err(|e| e.to_string())?;
        if depth.ready == 1 {
            Ok(())
        } else {
            Err(format!("{depth:?}"))
        }
    });
    postponed.await.expect("the batch is postponed");
}

async fn batches_of_other_contests_count(harness: Harness) {
    let newer = store_unreadable_contest(&harness).await;
    let unreadable = harness.batch_with_header(&[("a", "x", None)], |header| {
        (header.contest, header.revision) = (newer.name.clone(), newer.revision());
    });
    let done = harness
        .new_counter()
        .count_batches(&[unreadable, harness.batch(&[("b", "x", None)])])
        .await;
    assert!(
        matches!(done[..], [Err(CountError::UnreadableContest(_)), Ok(())]),
        "{done:?}"
    );
    assert_eq!(harness.count_votes("x").await, 1);
}

async fn other_contests_are_listed(harness: Harness) {
    store_unreadable_contest(&harness).await;
    let served = Served::new(harness).await;
    let answer = served
        .http
        .get(format!("{}/contests", served.url))
        .send()
        .await
        .expect("an answer");
    let list: Value = answer.json().await.expect("JSON");
    let names: Vec<&str> = list
        .as_array()
        .expect("a list")
        .iter()
        .filter_map(|one| one["name"].as_str())
        .collect();
    assert_eq!(names, [served.harness.contest.name.as_str()]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_is_postponed_at_once_and_counts_when_its_contest_is_readable() {
    let mut harness = Harness::embedded("").await;
    harness.contest = store_unreadable_contest(&harness).await;
    let stop = CancellationToken::new();
    let counting = start_counting(&harness, &stop);
    publish(&harness, &VOTES, harness.batch(&[("a", "x", None)]).body).await;
    wait_until_postponed(&*harness.context.bus).await;
    let readable = Bytes::from(harness.contest.canonical_json().to_owned());
    harness
        .context
        .records
        .blobs()
        .put(&record_key(&harness.contest), readable)
        .await
        .expect("stored");
    let counted = testkit::until("the batch is counted", LONG, || async {
        let votes = harness.count_votes("x").await;
        if votes == 1 { Ok(()) } else { Err(votes) }
    });
    counted.await.expect("the batch is counted");
    stop.cancel();
    testkit::await_within("draining", LONG, counting)
        .await
        .expect("no panic");
}

#[tokio::test(flavor = "multi_thread")]
async fn other_contests_settle_while_a_batch_is_postponed_again_and_again() {
    let mut harness = Harness::embedded("").await;
    harness.contest = store_unreadable_contest(&harness).await;
    let stop = CancellationToken::new();
    let counting = start_counting(&harness, &stop);
    publish(&harness, &VOTES, harness.batch(&[("a", "x", None)]).body).await;
    wait_until_postponed(&*harness.context.bus).await;
    let settled = testkit::until("another contest settles", LONG, || async {
        let audit = harness
            .tally
            .audit("other")
            .await
            .map_err(|e| e.to_string())?;
        if audit.settled {
            Ok(())
        } else {
            Err(format!("{audit:?}"))
        }
    });
    settled.await.expect("another contest settles");
    let audit = harness
        .tally
        .audit(&harness.contest.name)
        .await
        .expect("an audit");
    assert!(!audit.settled, "its ballot is not counted: {audit:?}");
    stop.cancel();
    testkit::await_within("draining", LONG, counting)
        .await
        .expect("no panic");
}
