//! Dead letters: behavior of all buses, and interrupted or concurrent scans of a broker.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::join_all;
use lapin::options::{BasicGetOptions, BasicPublishOptions, ConfirmSelectOptions};
use lapin::{Connection, ConnectionProperties};
use messaging::rabbitmq::Config;
use messaging::topology::{DEAD_LETTER_QUEUE, QueueSet, YAML_MANAGER};
use messaging::{Bus, DeadLetterError, Route};

use crate::support::{
    Consumer, ScriptedHandler, connect_without_tasks, expect_confirms, message, wait_until,
    wait_until_empty,
};

type SharedBus = Arc<dyn Bus>;

/// More than the deliveries after which RabbitMQ 4 deletes a message by default.
const SCANS: usize = 25;

async fn publish_dead_letters(bus: &SharedBus, ids: impl Iterator<Item = usize>) {
    let route = Route::Dead(&YAML_MANAGER, "on purpose".to_owned());
    expect_confirms(join_all(ids.map(|n| bus.publish(&route, message(n.to_string())))).await);
}

/// Returns the ids of all dead letters, and fails if one is listed twice.
async fn list_ids(bus: &SharedBus) -> BTreeSet<usize> {
    let letters = bus.list_dead_letters(usize::MAX).await.unwrap();
    let ids: BTreeSet<usize> = letters
        .iter()
        .map(|letter| letter.id.parse().unwrap())
        .collect();
    assert_eq!(ids.len(), letters.len(), "a letter is listed twice");
    ids
}

pub(crate) async fn listing_dead_letters_removes_none_and_shows_each_once(bus: SharedBus) {
    let count = 100 + SCANS;
    publish_dead_letters(&bus, 0..count).await;
    for _ in 0..SCANS {
        assert_eq!(list_ids(&bus).await.len(), count);
    }
    // From the last one down, so that each scan passes all others.
    for id in (100..count).rev() {
        assert!(
            bus.delete_dead_letter(&id.to_string()).await.unwrap(),
            "{id}"
        );
    }
    assert!(!bus.delete_dead_letter("absent").await.unwrap());
    assert_eq!(list_ids(&bus).await, (0..100).collect());
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
    let requeued =
        join_all((0..100).map(async |n: usize| bus.requeue_dead_letter(&n.to_string()).await))
            .await;
    assert!(requeued.into_iter().all(Result::unwrap));
    handler.wait_for_messages(100).await;
    consumer.stop().await;
    wait_until_empty(&bus).await;
}

pub(crate) async fn every_listing_starts_with_the_oldest_dead_letters(bus: SharedBus) {
    for n in 0..9 {
        publish_dead_letters(&bus, n..n + 1).await;
    }
    for _ in 0..5 {
        let letters = bus.list_dead_letters(3).await.unwrap();
        assert_eq!(
            letters
                .iter()
                .map(|letter| letter.id.as_str())
                .collect::<Vec<_>>(),
            ["0", "1", "2"]
        );
        // On RabbitMQ, this scan may leave another letter at the head of the queue.
        assert!(!bus.delete_dead_letter("absent").await.unwrap());
    }
    assert!(bus.delete_dead_letter("4").await.unwrap());
    assert_eq!(list_ids(&bus).await, [0, 1, 2, 3, 5, 6, 7, 8].into());
    for id in list_ids(&bus).await {
        assert!(bus.delete_dead_letter(&id.to_string()).await.unwrap());
    }
    wait_until_empty(&bus).await;
}

pub(crate) async fn a_message_of_a_removed_queue_stays_a_dead_letter(bus: SharedBus) {
    static REMOVED: QueueSet = QueueSet {
        name: "marea.ballots.removed",
        facts: &[],
        prefetch: 1,
        is_group: true,
    };
    expect_confirms([bus
        .publish(
            &Route::Dead(&REMOVED, "on purpose".to_owned()),
            message("1"),
        )
        .await]);
    let requeued = bus.requeue_dead_letter("1").await;
    assert!(
        matches!(&requeued, Err(DeadLetterError::UnknownQueue(queue)) if queue == REMOVED.name),
        "{requeued:?}"
    );
    assert_eq!(list_ids(&bus).await, [1].into());
    assert!(bus.delete_dead_letter("1").await.unwrap());
    wait_until_empty(&bus).await;
}

async fn vhost(test: &str) -> Option<String> {
    Some(
        testkit::RabbitMq::shared()
            .await?
            .create_vhost(&format!("messaging-dead-{test}"))
            .await,
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn two_processes_that_list_dead_letters_concurrently_both_see_all() {
    let Some(url) = vhost("processes").await else {
        return;
    };
    let buses = [
        connect_without_tasks(Config::new(&url)).await,
        connect_without_tasks(Config::new(&url)).await,
    ];
    publish_dead_letters(&buses[0], 0..300).await;
    for _ in 0..3 {
        let both = join_all(buses.iter().map(list_ids)).await;
        assert_eq!((both[0].len(), both[1].len()), (300, 300));
    }
}

/// Leaves the state of a process that was killed after a letter's copy was confirmed and before the original was
/// acknowledged.
async fn copy_head(url: &str) {
    let connection = Connection::connect(url, ConnectionProperties::default())
        .await
        .unwrap();
    let channel = connection.create_channel().await.unwrap();
    channel
        .confirm_select(ConfirmSelectOptions::default())
        .await
        .unwrap();
    let got = channel
        .basic_get(DEAD_LETTER_QUEUE.into(), BasicGetOptions::default())
        .await
        .unwrap()
        .unwrap()
        .delivery;
    let (options, to) = (BasicPublishOptions::default(), DEAD_LETTER_QUEUE.into());
    channel
        .basic_publish("".into(), to, options, &got.data, got.properties)
        .await
        .unwrap()
        .await
        .unwrap();
    connection.close(200, "killed".into()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_listing_removes_the_duplicates_of_an_interrupted_one() {
    let Some(url) = vhost("interrupted").await else {
        return;
    };
    let bus = connect_without_tasks(Config::new(&url)).await;
    publish_dead_letters(&bus, 0..10).await;
    copy_head(&url).await;
    let depth = async || bus.queue_depth(DEAD_LETTER_QUEUE).await.unwrap().ready;
    wait_until("both copies", async || depth().await == 11).await;
    assert_eq!(list_ids(&bus).await, (0..10).collect());
    wait_until("one copy", async || depth().await == 10).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn thousands_of_dead_letters_are_deleted_within_seconds() {
    let Some(url) = vhost("thousands").await else {
        return;
    };
    let bus = connect_without_tasks(Config::new(&url)).await;
    for part in 0..15 {
        publish_dead_letters(&bus, part * 200..(part + 1) * 200).await;
    }
    let began = std::time::Instant::now();
    assert_eq!(list_ids(&bus).await.len(), 3_000);
    println!("listed 3,000 letters in {:?}", began.elapsed());
    let began = std::time::Instant::now();
    // Not in queue order.
    let dropped = join_all(
        (0..500).map(async |n: usize| bus.delete_dead_letter(&(n * 7 % 3_000).to_string()).await),
    )
    .await;
    assert!(dropped.into_iter().all(Result::unwrap));
    testkit::compare_speed(
        "dropping 500 of 3,000 letters",
        began.elapsed(),
        std::time::Duration::from_secs(60),
    );
    assert_eq!(list_ids(&bus).await.len(), 2_500);
}
