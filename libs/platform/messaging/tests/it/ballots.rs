//! Behaviour of groups of ballot queues, for all buses.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use futures::future::join_all;
use jiff::Timestamp;
use messaging::topology::{MAX_GROUP_QUEUES, QueueSet, SCORES, STATUS_WORKER, VOTES, find_group};
use messaging::{Bus, HandlerError, Message, PublishError, Route};

use crate::support::{
    Consumer, ScriptedHandler, expect_confirms, message, wait_until, wait_until_empty,
};

type SharedBus = Arc<dyn Bus>;

/// Invalid UTF-8.
const BODY: &[u8] = &[0, 159, 146, 150];
const KIND: &str = "dev.marea.test.v1";

pub(crate) fn batch(id: impl Into<String>) -> Message {
    let time = "2026-11-01T10:00:00Z".parse().unwrap();
    Message::binary(KIND, id.into(), "contests/bands", time, BODY.into())
}

fn group(name: &str) -> &'static QueueSet {
    find_group(name).unwrap()
}

pub(crate) fn ballot_route(group: &'static QueueSet, index: usize) -> Route {
    Route::Ballots {
        key: format!("{}.bands", group.short_name()).into(),
        group,
        index,
    }
}

pub(crate) async fn a_batch_reaches_its_group_with_body_and_headers(bus: SharedBus) {
    let (votes, winners) = (ScriptedHandler::accepting(), ScriptedHandler::accepting());
    let consumers = [
        Consumer::start(&bus, &VOTES, votes.clone()),
        Consumer::start(&bus, group("winners"), winners.clone()),
    ];
    expect_confirms([bus.publish(&ballot_route(&VOTES, 0), batch("one")).await]);
    votes.wait_for_deliveries("one", 1).await;
    join_all(consumers.map(Consumer::stop)).await;
    let delivered = votes.last_delivery().unwrap().message;
    assert_eq!(
        (delivered.clone(), winners.count_messages()),
        (batch("one"), 0)
    );
    let headers: Vec<_> = delivered
        .headers
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .collect();
    let expected = [
        ("ce-id", "one"),
        ("ce-source", "/marea"),
        ("ce-specversion", "1.0"),
        ("ce-subject", "contests/bands"),
        ("ce-time", "2026-11-01T10:00:00Z"),
        ("ce-type", KIND),
    ];
    assert_eq!(headers, expected);
    let beyond = bus
        .publish(&ballot_route(&VOTES, MAX_GROUP_QUEUES), batch("beyond"))
        .await;
    assert!(
        matches!(beyond, Err(PublishError::Refused(_))),
        "{beyond:?}"
    );
    wait_until_empty(&bus).await;
}

pub(crate) async fn a_group_is_consumed_including_queues_added_later(bus: SharedBus) {
    let handler = ScriptedHandler::accepting();
    for index in [2, 0] {
        expect_confirms([bus
            .publish(&ballot_route(&SCORES, index), batch(index.to_string()))
            .await]);
    }
    let consumers: Vec<_> = (0..2)
        .map(|_| Consumer::start(&bus, &SCORES, handler.clone()))
        .collect();
    handler.wait_for_messages(2).await;
    let publish = (0..400).map(|n| {
        let bus = bus.clone();
        async move {
            bus.publish(&ballot_route(&SCORES, n % 6), batch(n.to_string()))
                .await
        }
    });
    expect_confirms(join_all(publish).await);
    handler.wait_for_messages(400).await;
    for consumer in consumers {
        consumer.stop().await;
    }
    wait_until_empty(&bus).await;
}

pub(crate) async fn a_batch_that_fails_temporarily_is_delivered_again(bus: SharedBus) {
    let handler = ScriptedHandler::new(|_, times| {
        if times <= 6 {
            Err(HandlerError::retry("out"))
        } else {
            Ok(())
        }
    });
    let consumer = Consumer::start(&bus, group("winners"), handler.clone());
    expect_confirms([bus
        .publish(&ballot_route(group("winners"), 1), batch("again"))
        .await]);
    handler.wait_for_deliveries("again", 7).await;
    assert_eq!(handler.last_delivery().unwrap().message, batch("again"));
    consumer.stop().await;
    wait_until_empty(&bus).await;
}

pub(crate) async fn a_dead_batch_is_shown_in_base64_and_can_be_requeued(bus: SharedBus) {
    let handler = ScriptedHandler::new(|_, times| {
        if times == 1 {
            Err(HandlerError::fail("no batch"))
        } else {
            Ok(())
        }
    });
    let consumer = Consumer::start(&bus, group("losers"), handler.clone());
    expect_confirms([bus
        .publish(&ballot_route(group("losers"), 1), batch("poison"))
        .await]);
    wait_until("a dead letter", async || {
        bus.list_dead_letters(9).await.unwrap().len() == 1
    })
    .await;
    let letter = bus.list_dead_letters(9).await.unwrap().remove(0);
    assert_eq!(
        (letter.reason.as_str(), letter.queue.as_str()),
        ("no batch", group("losers").name)
    );
    assert_eq!(
        (letter.kind.as_str(), letter.body),
        (KIND, BASE64_STANDARD.encode(BODY))
    );
    assert!(bus.requeue_dead_letter("poison").await.unwrap());
    handler.wait_for_deliveries("poison", 2).await;
    assert_eq!(handler.last_delivery().unwrap().message, batch("poison"));
    consumer.stop().await;
    wait_until_empty(&bus).await;
}

pub(crate) async fn a_single_ballot_can_become_a_dead_letter_with_its_reason(bus: SharedBus) {
    let dead = |reason: &str| Route::Dead(&VOTES, reason.to_owned());
    expect_confirms([bus.publish(&dead("rank is 9"), batch("batch.3")).await]);
    expect_confirms([bus.publish(&dead("rank is 8"), batch("batch.4")).await]);
    let letters = bus.list_dead_letters(9).await.unwrap();
    let shown: Vec<_> = letters
        .iter()
        .map(|l| (l.id.as_str(), l.reason.as_str(), l.queue.as_str()))
        .collect();
    assert_eq!(
        shown,
        [
            ("batch.3", "rank is 9", VOTES.name),
            ("batch.4", "rank is 8", VOTES.name)
        ]
    );
    assert!(Timestamp::now().duration_since(letters[0].time).as_secs() < 60);
    assert!(bus.delete_dead_letter("batch.4").await.unwrap());
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &VOTES, handler.clone());
    assert!(bus.requeue_dead_letter("batch.3").await.unwrap());
    handler.wait_for_deliveries("batch.3", 1).await;
    assert_eq!(handler.last_delivery().unwrap().message, batch("batch.3"));
    consumer.stop().await;
    wait_until_empty(&bus).await;
}

pub(crate) async fn tasks_and_ballots_reach_only_their_own_consumers(bus: SharedBus) {
    let (status, votes) = (
        ScriptedHandler::accepting(),
        ScriptedHandler::slow(Duration::from_millis(100), |_, _| Ok(())),
    );
    let consumers = [
        Consumer::start(&bus, &STATUS_WORKER, status.clone()),
        Consumer::start(&bus, &VOTES, votes.clone()),
    ];
    let ballots = (0..100).map(|n| {
        let bus = bus.clone();
        async move {
            bus.publish(&ballot_route(&VOTES, n % 4), batch(n.to_string()))
                .await
        }
    });
    let (ballots, task) = tokio::join!(
        join_all(ballots),
        bus.publish(&Route::Fact("task.progress"), message("task"))
    );
    expect_confirms(ballots.into_iter().chain([task]));
    status.wait_for_deliveries("task", 1).await;
    votes.wait_for_messages(100).await;
    join_all(consumers.map(Consumer::stop)).await;
    assert_eq!((status.count_messages(), votes.count_messages()), (1, 100));
    wait_until_empty(&bus).await;
}
