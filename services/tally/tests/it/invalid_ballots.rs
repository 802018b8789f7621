//! Invalid ballots and batches become dead letters.

use std::sync::Arc;

use async_trait::async_trait;
use contests::{Ballot, Batch, FieldValue, batch::Segment};
use messaging::{Delivery, Handler, HandlerError, topology::VOTES};
use tally::CountError;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::harness::{Cast, Harness, expect_counted};

const GOOD: Cast<'static> = ("a", "x", None);

#[tokio::test(flavor = "multi_thread")]
async fn invalid_ballots_become_dead_letters_and_the_rest_counts() {
    let harness = Harness::embedded("").await;
    let long = "x".repeat(300);
    let batch = [harness.batch(&[
        GOOD,
        ("b", &long, None),
        ("c", "x", None),
        ("d", " x", None),
    ])];
    for _ in 0..2 {
        expect_counted(&harness.new_counter().count_batches(&batch).await);
    }
    let totals = harness.read_counts().await.totals;
    assert_eq!((totals.counted, totals.dead, totals.received()), (2, 2, 2));
    let letters = harness
        .context
        .bus
        .list_dead_letters(10)
        .await
        .expect("an answer");
    // Only once, although the batch was delivered twice.
    assert_eq!(letters.len(), 1, "{letters:?}");
    assert!(
        letters[0].reason.contains("2 of 4 ballots do not fit"),
        "{}",
        letters[0].reason
    );
    harness.expect_agreement().await;
    // A requeued letter has the same subject as batches from ingest, so that it is tracked like those.
    assert!(
        harness
            .context
            .bus
            .requeue_dead_letter(&letters[0].id)
            .await
            .expect("an answer")
    );
    let (sender, mut subjects) = mpsc::unbounded_channel();
    let stop = CancellationToken::new();
    let _stop = stop.clone().drop_guard();
    let bus = harness.context.bus.clone();
    tokio::spawn(async move { bus.consume(&VOTES, Arc::new(Subjects(sender)), stop).await });
    assert_eq!(
        subjects.recv().await,
        Some(format!("contests/{}", harness.contest.name))
    );
}

struct Subjects(mpsc::UnboundedSender<String>);

#[async_trait]
impl Handler for Subjects {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        self.0
            .send(delivery.message.subject().unwrap_or_default().to_owned())
            .map_err(HandlerError::fail)
    }
}

/// Dead letters contain full ids instead of request ids with positions, and may therefore be larger than the original
/// batch.
#[tokio::test(flavor = "multi_thread")]
async fn many_invalid_ballots_become_several_dead_letters() {
    let harness = Harness::embedded("").await;
    let mut segment = Segment::default();
    let bad = Ballot {
        id: None,
        voter: None,
        values: vec![FieldValue::Text(" x".into()), FieldValue::Integer(3)],
    };
    (0..8_000).for_each(|index| segment.push(index, &bad));
    let mut segments = vec![];
    segment.finish(&mut segments, "", Uuid::now_v7());
    let batch = harness.batch_of_segments(8_000, &segments, |_| {});
    let done = harness.new_counter().count_batches(&[batch]).await;
    expect_counted(&done);
    assert_eq!(harness.read_counts().await.totals.dead, 8_000);
    let letters = harness
        .context
        .bus
        .list_dead_letters(10)
        .await
        .expect("an answer");
    assert_eq!(letters.len(), 2, "{letters:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_malformed_batch_fails_without_affecting_others() {
    let harness = Harness::embedded("").await;
    let mut broken = harness.batch(&[GOOD]);
    broken.body = broken.body.slice(..broken.body.len() - 1);
    assert!(Batch::decode(&broken.body).is_err());
    let mut empty = broken.clone();
    empty.body = bytes::Bytes::new();
    let done = harness
        .new_counter()
        .count_batches(&[broken, harness.batch(&[("b", "x", None)]), empty])
        .await;
    assert!(
        matches!(
            done[..],
            [Err(CountError::Fail(_)), Ok(()), Err(CountError::Fail(_))]
        ),
        "{done:?}"
    );
    assert_eq!(harness.count_votes("x").await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_with_an_unknown_revision_is_recorded_as_dead() {
    let harness = Harness::embedded("").await;
    let batch = [harness.batch_with_header(&[GOOD], |header| header.revision.0 ^= 1)];
    expect_counted(&harness.new_counter().count_batches(&batch).await);
    let totals = harness.read_counts().await.totals;
    assert_eq!((totals.counted, totals.dead), (0, 1));
    assert_eq!(
        harness
            .context
            .bus
            .list_dead_letters(10)
            .await
            .expect("an answer")
            .len(),
        1
    );
}
