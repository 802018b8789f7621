//! Effects of idle ballot consumers on a broker, and how consumers find queues.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use lapin::options::{ExchangeDeleteOptions, QueueBindOptions, QueueDeclareOptions, QueueDeleteOptions};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{Channel, Connection, ConnectionProperties};
use messaging::rabbitmq::Config;
use messaging::topology::{BALLOTS_EXCHANGE, DISCOVERY_PAUSE, REGISTER_EXCHANGE, VOTES, ballot_groups};
use messaging::{Bus, Handler};

use crate::ballots::{ballot_route, batch};
use crate::support::{Consumer, ScriptedHandler, connect_bus, connect_without_tasks, expect_confirms, wait_until};

/// The pauses between searches double from 30 s, and a busy machine may have reached the third one.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(180);

fn read_errors(broker: &testkit::RabbitMq) -> Vec<String> {
    broker.log(0).lines().filter(|line| line.contains("[error]")).map(str::to_owned).collect()
}

async fn wait_for_consumers(bus: &Arc<dyn Bus>, queue: &str, consumers: u64) {
    wait_until(&format!("{consumers} consumers of {queue}"), async || {
        bus.queue_depth(queue).await.is_ok_and(|depth| depth.consumers == consumers)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn idle_consumers_of_ballots_leave_no_errors_in_the_brokers_log() {
    let Some(broker) = testkit::RabbitMq::start(1).await else { return };
    let bus = connect_bus(Config::new(broker.url(0))).await;
    let handler: Arc<dyn Handler> = ScriptedHandler::accepting();
    let consumers: Vec<_> = ballot_groups().map(|group| Consumer::start(&bus, group, handler.clone())).collect();
    for group in ballot_groups() {
        bus.declare_queues(group, 1).await.unwrap();
        wait_for_consumers(&bus, &group.member_name(0), 1).await;
    }
    // The first check also searches for queues of an older version, which logs errors.
    let before = read_errors(&broker);
    tokio::time::sleep(2 * DISCOVERY_PAUSE + Duration::from_secs(1)).await;
    for group in ballot_groups() {
        bus.queue_depth(group.name).await.unwrap();
    }
    let after = read_errors(&broker);
    assert_eq!(after.len(), before.len(), "{after:#?}");
    for consumer in consumers {
        consumer.stop().await;
    }
}

async fn channel(url: &str) -> (Connection, Channel) {
    let connection = Connection::connect(url, ConnectionProperties::default()).await.unwrap();
    let channel = connection.create_channel().await.unwrap();
    (connection, channel)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn consumers_find_queues_of_an_older_version_and_notice_deleted_ones() {
    let Some(broker) = testkit::RabbitMq::shared().await else { return };
    let url = broker.create_vhost("messaging-discovery").await;
    let older = connect_without_tasks(Config::new(&url)).await;
    older.declare_queues(&VOTES, 4).await.unwrap();
    expect_confirms([older.publish(&ballot_route(&VOTES, 3), batch("waits")).await]);
    // Older versions have no register.
    let (_connection, channel) = channel(&url).await;
    channel.exchange_delete(REGISTER_EXCHANGE.into(), ExchangeDeleteOptions::default()).await.unwrap();
    drop(older);

    let bus = connect_without_tasks(Config::new(&url)).await;
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &VOTES, handler.clone());
    handler.wait_for_deliveries("waits", 1).await;
    wait_for_consumers(&bus, VOTES.name, 4).await;

    channel.queue_delete(VOTES.member_name(3).into(), QueueDeleteOptions::default()).await.unwrap();
    wait_for_consumers(&bus, VOTES.name, 3).await;
    // Publishing to the deleted queue declares it again.
    let newer = connect_without_tasks(Config::new(&url)).await;
    expect_confirms([newer.publish(&ballot_route(&VOTES, 3), batch("again")).await]);
    handler.wait_for_deliveries("again", 1).await;
    wait_for_consumers(&bus, VOTES.name, 4).await;

    // An older version adds a queue while this one runs.
    let (name, mut quorum) = (VOTES.member_name(4), FieldTable::default());
    quorum.insert("x-queue-type".into(), AMQPValue::LongString("quorum".into()));
    channel.queue_declare(name.as_str().into(), QueueDeclareOptions::durable(), quorum).await.unwrap();
    let (options, key) = (QueueBindOptions::default(), "#.votes.4".into());
    channel.queue_bind(name.into(), BALLOTS_EXCHANGE.into(), key, options, FieldTable::default()).await.unwrap();
    let is_found = async || match bus.queue_depth(VOTES.name).await {
        Ok(depth) if depth.consumers == 5 => Ok(()),
        other => Err(format!("{other:?}")),
    };
    testkit::until("the next search for queues", SEARCH_TIMEOUT, is_found).await.unwrap();
    consumer.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn processes_that_declare_a_queue_together_can_publish_to_it_at_once() {
    let Some(broker) = testkit::RabbitMq::shared().await else { return };
    // The race is rare, so this test is run in loops. The cleanup after one run must not delete the next one's vhost.
    let url = broker.create_vhost(&format!("messaging-together-{}", std::process::id())).await;
    let buses = join_all((0..3).map(|_| connect_without_tasks(Config::new(&url)))).await;
    for index in 0..4 {
        let routes: Vec<_> = ballot_groups().map(|group| ballot_route(group, index)).collect();
        let publishes = buses.iter().flat_map(|bus| routes.iter().map(|route| bus.publish(route, batch("first"))));
        expect_confirms(join_all(publishes).await);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_batch_that_the_broker_returns_reaches_its_queue_once() {
    let Some(broker) = testkit::RabbitMq::shared().await else { return };
    let url = broker.create_vhost("messaging-returned").await;
    let bus = connect_without_tasks(Config::new(&url)).await;
    bus.declare_queues(&VOTES, 1).await.unwrap();
    let (_connection, channel) = channel(&url).await;
    let queue = VOTES.member_name(0).into();
    channel.queue_unbind(queue, BALLOTS_EXCHANGE.into(), "#.votes.0".into(), FieldTable::default()).await.unwrap();

    expect_confirms([bus.publish(&ballot_route(&VOTES, 0), batch("returned")).await]);
    let count_ready = async || bus.queue_depth(VOTES.name).await.unwrap().ready;
    wait_until("a batch in the queue", async || count_ready().await > 0).await;
    assert_eq!(count_ready().await, 1);
}
