//! Dedicated brokers that are killed or paused.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use messaging::rabbitmq::Config;
use messaging::topology::{CONFIRM_TIMEOUT, STATUS_WORKER, VOTES, YAML_MANAGER};
use messaging::{Bus, PublishError, Route};

use crate::support::{
    Consumer, ScriptedHandler, connect_bus, expect_confirms, expect_ready, message, wait_until,
    wait_until_empty,
};

async fn connect(broker: &testkit::RabbitMq) -> Arc<dyn Bus> {
    let urls = (0..broker.nodes()).map(|node| broker.url(node)).collect();
    connect_bus(Config {
        urls,
        ..Config::new("")
    })
    .await
}

/// Publishes `count` messages, and repeats each until it is confirmed.
async fn publish_all(
    bus: Arc<dyn Bus>,
    confirmed: Arc<AtomicUsize>,
    publisher: usize,
    count: usize,
) {
    for n in 0..count {
        let id = format!("{publisher}-{n}");
        while bus
            .publish(&Route::Fact("task.progress"), message(&id))
            .await
            .is_err()
        {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        confirmed.fetch_add(1, Ordering::SeqCst);
    }
}

/// Publishes and consumes, runs `disturb` once a third is confirmed, and checks that all confirmed messages arrive.
async fn check_that_confirmed_messages_arrive(
    bus: Arc<dyn Bus>,
    disturb: impl Future<Output = ()>,
) {
    const PUBLISHERS: usize = 40;
    const EACH: usize = 75;
    let (handler, confirmed) = (ScriptedHandler::accepting(), Arc::new(AtomicUsize::new(0)));
    let consumer = Consumer::start(&bus, &STATUS_WORKER, handler.clone());
    let publishers =
        (0..PUBLISHERS).map(|p| tokio::spawn(publish_all(bus.clone(), confirmed.clone(), p, EACH)));
    let publishers: Vec<_> = publishers.collect();
    let third = PUBLISHERS * EACH / 3;
    wait_until("a third", async || confirmed.load(Ordering::SeqCst) > third).await;
    disturb.await;
    for publisher in publishers {
        testkit::await_within("publishing", Duration::from_secs(120), publisher)
            .await
            .unwrap();
    }
    handler.wait_for_messages(PUBLISHERS * EACH).await;
    wait_until_empty(&bus).await;
    consumer.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn confirmed_messages_arrive_although_the_broker_is_killed() {
    let Some(broker) = testkit::RabbitMq::start(1).await else {
        return;
    };
    let bus = connect(&broker).await;
    check_that_confirmed_messages_arrive(bus, async {
        broker.kill(0);
        broker.restart(0);
        broker.await_ready(0).await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn confirmed_messages_arrive_although_one_of_three_nodes_is_killed() {
    let Some(broker) = testkit::RabbitMq::start(3).await else {
        return;
    };
    let bus = connect(&broker).await;
    check_that_confirmed_messages_arrive(bus.clone(), async { broker.kill(0) }).await;
    expect_ready(&bus).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn publishing_continues_within_half_a_minute_when_one_of_three_nodes_hangs() {
    let Some(broker) = testkit::RabbitMq::start(3).await else {
        return;
    };
    let bus = connect(&broker).await;
    expect_confirms([bus
        .publish(&Route::Queue(&YAML_MANAGER), message("before"))
        .await]);
    broker.pause(0);
    let paused = Instant::now();
    wait_until("publishing", async || {
        bus.publish(&Route::Queue(&YAML_MANAGER), message("after"))
            .await
            .is_ok()
    })
    .await;
    testkit::assert_in_time("publishing", paused.elapsed(), Duration::from_secs(30));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn publishing_to_a_paused_broker_fails_and_recovers() {
    let Some(broker) = testkit::RabbitMq::start(1).await else {
        return;
    };
    let bus = connect(&broker).await;
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
    expect_confirms([bus
        .publish(&Route::Queue(&YAML_MANAGER), message("before"))
        .await]);
    handler.wait_for_deliveries("before", 1).await;
    let _ballots = Consumer::start(&bus, &VOTES, ScriptedHandler::accepting());
    wait_until("the subscription to ballots", async || {
        bus.count_subscriptions() > 0
    })
    .await;
    broker.pause(0);

    let began = Instant::now();
    let unknown = bus
        .publish(&Route::Queue(&YAML_MANAGER), message("paused"))
        .await;
    assert!(matches!(unknown, Err(PublishError::Unknown)), "{unknown:?}");
    testkit::assert_in_time("the failure", began.elapsed(), 3 * CONFIRM_TIMEOUT);
    bus.check_ready().await.unwrap_err();
    wait_until("the silent connection to be given up", async || {
        let publish = bus
            .publish(&Route::Queue(&YAML_MANAGER), message("paused"))
            .await;
        matches!(publish, Err(PublishError::Unreachable(_)))
    })
    .await;

    broker.resume(0);
    wait_until("the broker", async || {
        bus.publish(&Route::Queue(&YAML_MANAGER), message("after"))
            .await
            .is_ok()
    })
    .await;
    handler.wait_for_deliveries("after", 1).await;
    wait_until("readiness", async || bus.check_ready().await.is_ok()).await;
    wait_until_empty(&bus).await;
    consumer.stop().await;
}
