//! Processes that crash repeatedly: only the message that crashes them becomes a dead letter.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use messaging::rabbitmq::Config;
use messaging::topology::{MAX_CRASHES, YAML_MANAGER};
use messaging::{Bus, Route};

use crate::embedded::{open_in, reopen};
use crate::support::{
    Consumer, STEP_TIMEOUT, ScriptedHandler, connect_bus, expect_confirms, message, wait_until,
    wait_until_empty,
};

const BACKLOG: usize = 200;
const CRASHES: usize = 12;
/// The message whose handler kills its process.
const POISON: &str = "poison";

type SharedBus = Arc<dyn Bus>;

async fn publish(bus: &SharedBus, ids: impl Iterator<Item = String>) {
    let route = Route::Queue(&YAML_MANAGER);
    let published = join_all(ids.map(|id| bus.publish(&route, message(id)))).await;
    expect_confirms(published);
}

/// Crashes repeatedly while messages are being handled. `open` starts the next process.
async fn check_that_a_harmless_backlog_is_handled(
    bus: SharedBus,
    open: impl AsyncFn(SharedBus) -> SharedBus,
) {
    publish(&bus, (0..BACKLOG).map(|n| n.to_string())).await;
    let mut bus = bus;
    for _ in 0..CRASHES {
        // No message is finished before the crash.
        let slow = ScriptedHandler::slow(STEP_TIMEOUT, |_, _| Ok(()));
        let consumer = Consumer::start(&bus, &YAML_MANAGER, slow.clone());
        slow.wait_for_messages(1).await;
        consumer.crash().await;
        bus = open(bus).await;
    }
    let handler = ScriptedHandler::slow(Duration::from_millis(5), |_, _| Ok(()));
    let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
    handler.wait_for_messages(BACKLOG).await;
    wait_until_empty(&bus).await;
    consumer.stop().await;
}

/// Crashes whenever the poison is being handled.
async fn check_that_poison_becomes_a_dead_letter(
    bus: SharedBus,
    open: impl AsyncFn(SharedBus) -> SharedBus,
) {
    publish(
        &bus,
        (0..9).map(|n| n.to_string()).chain([POISON.to_owned()]),
    )
    .await;
    let (mut bus, mut crashes) = (bus, 0);
    loop {
        let handler = ScriptedHandler::never_finishing(POISON);
        let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
        let dead = async || !bus.list_dead_letters(9).await.unwrap().is_empty();
        wait_until("the poison, or its end", async || {
            handler.count_deliveries(POISON) > 0 || dead().await
        })
        .await;
        if dead().await {
            consumer.stop().await;
            break;
        }
        consumer.crash().await;
        crashes += 1;
        assert!(crashes < 3 * MAX_CRASHES, "{crashes} crashes");
        bus = open(bus).await;
    }
    assert!(crashes > MAX_CRASHES, "{crashes} crashes");
    let letters = bus.list_dead_letters(9).await.unwrap();
    assert_eq!((letters.len(), letters[0].id.as_str()), (1, POISON));
    assert!(
        letters[0].reason.contains("crashed 5 times"),
        "{}",
        letters[0].reason
    );
    assert!(bus.delete_dead_letter(POISON).await.unwrap());
    let consumer = Consumer::start(&bus, &YAML_MANAGER, ScriptedHandler::accepting());
    wait_until_empty(&bus).await;
    consumer.stop().await;
}

async fn embedded(folder: &Path) -> (SharedBus, impl AsyncFn(SharedBus) -> SharedBus) {
    (open_in(folder).await, async |bus| reopen(bus, folder).await)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn embedded_a_harmless_backlog_survives_twelve_crashes() {
    let folder = tempfile::tempdir().unwrap();
    let (bus, open) = embedded(folder.path()).await;
    check_that_a_harmless_backlog_is_handled(bus, open).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn embedded_a_message_that_keeps_crashing_its_consumer_becomes_a_dead_letter() {
    let folder = tempfile::tempdir().unwrap();
    let (bus, open) = embedded(folder.path()).await;
    check_that_poison_becomes_a_dead_letter(bus, open).await;
}

/// Returns a bus, and a function that replaces it by one with new connections, as the next process would have.
async fn rabbitmq(test: &str) -> Option<(SharedBus, impl AsyncFn(SharedBus) -> SharedBus)> {
    let url = testkit::RabbitMq::shared()
        .await?
        .create_vhost(&format!("messaging-{test}"))
        .await;
    let bus = connect_bus(Config::new(&url)).await;
    Some((bus, async move |bus| {
        drop(bus);
        connect_bus(Config::new(&url)).await
    }))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn rabbitmq_a_harmless_backlog_survives_twelve_crashes() {
    let Some((bus, open)) = rabbitmq("innocent").await else {
        return;
    };
    check_that_a_harmless_backlog_is_handled(bus, open).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn rabbitmq_a_message_that_keeps_crashing_its_consumer_becomes_a_dead_letter() {
    let Some((bus, open)) = rabbitmq("poison").await else {
        return;
    };
    check_that_poison_becomes_a_dead_letter(bus, open).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn rabbitmq_a_consumer_dropped_at_any_moment_leaves_no_subscription() {
    let Some((bus, _)) = rabbitmq("dropped").await else {
        return;
    };
    publish(&bus, (0..BACKLOG).map(|n| n.to_string())).await;
    let slow = ScriptedHandler::slow(STEP_TIMEOUT, |_, _| Ok(()));
    let began = Instant::now();
    let consumer = Consumer::start(&bus, &YAML_MANAGER, slow.clone());
    slow.wait_for_messages(1).await;
    let takes = began.elapsed();
    consumer.crash().await;
    for _ in 0..60 {
        let consumer = Consumer::start(&bus, &YAML_MANAGER, slow.clone());
        tokio::time::sleep(takes.mul_f64(rand::random_range(0.3..1.3))).await;
        consumer.crash().await;
    }
    wait_until("no consumer to be left", async || {
        let depth = bus.queue_depth(YAML_MANAGER.name).await;
        depth.is_ok_and(|depth| depth.consumers == 0)
    })
    .await;
}
