//! Effects of idle ballot consumers on a broker, and how consumers find queues.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

use futures::future::join_all;
use lapin::options::{ExchangeDeleteOptions, QueueDeleteOptions};
use lapin::types::FieldTable;
use lapin::{Channel, Connection, ConnectionProperties};
use messaging::rabbitmq::Config;
use messaging::topology::{
    BALLOTS_EXCHANGE, DISCOVERY_PAUSE, REGISTER_EXCHANGE, REGISTERED_EXCHANGE, VOTES, ballot_groups,
};
use messaging::{Bus, Handler};
use serde_json::Value;

use crate::ballots::{ballot_route, batch};
use crate::support::{
    Consumer, ScriptedHandler, connect_bus, connect_without_tasks, expect_confirms, wait_until,
};

fn read_errors(broker: &testkit::RabbitMq) -> Vec<String> {
    broker
        .log(0)
        .lines()
        .filter(|line| line.contains("[error]"))
        .map(str::to_owned)
        .collect()
}

async fn count_publishes(broker: &testkit::RabbitMq) -> u64 {
    let page = testkit::http()
        .get(format!("{}/metrics", broker.metrics(0)))
        .send()
        .await
        .unwrap();
    let page = page.text().await.unwrap();
    let counters = page
        .lines()
        .filter(|line| line.starts_with("rabbitmq_global_messages_received_total"));
    counters
        .map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap())
        .sum()
}

/// Asks for all groups at once, like an audit.
async fn list_group_sizes(bus: &Arc<dyn Bus>) -> Vec<usize> {
    let depths = join_all(ballot_groups().map(|group| bus.group_depths(group))).await;
    depths
        .into_iter()
        .map(|depths| depths.unwrap().unwrap().len())
        .collect()
}

async fn wait_for_consumers(bus: &Arc<dyn Bus>, queue: &str, consumers: u64) {
    wait_until(&format!("{consumers} consumers of {queue}"), async || {
        bus.queue_depth(queue)
            .await
            .is_ok_and(|depth| depth.consumers == consumers)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn idle_processes_publish_little_and_leave_no_errors_in_the_brokers_log() {
    let Some(broker) = testkit::RabbitMq::start(1).await else {
        return;
    };
    let bus = connect_bus(Config::new(broker.url(0))).await;
    let handler: Arc<dyn Handler> = ScriptedHandler::accepting();
    let consumers: Vec<_> = ballot_groups()
        .map(|group| Consumer::start(&bus, group, handler.clone()))
        .collect();
    for group in ballot_groups() {
        bus.declare_queues(group, 1).await.unwrap();
        bus.keep_queues(group, 1, || batch("probe"));
        wait_for_consumers(&bus, &group.member_name(0), 1).await;
    }
    // The first check also searches for unregistered queues, which logs errors.
    list_group_sizes(&bus).await;
    let before = read_errors(&broker);
    let began = Instant::now();
    let earlier_publishes = count_publishes(&broker).await;
    tokio::time::sleep(2 * DISCOVERY_PAUSE + Duration::from_secs(1)).await;

    // A round takes two messages, and a third one each minute. The read of an audit takes three.
    list_group_sizes(&bus).await;
    let publishes = count_publishes(&broker).await - earlier_publishes;
    let rounds = began.elapsed().as_secs() / DISCOVERY_PAUSE.as_secs() + 1;
    assert!(
        (3..=3 * rounds + 3).contains(&publishes),
        "{publishes} publishes in {rounds} rounds"
    );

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
    let connection = Connection::connect(url, ConnectionProperties::default())
        .await
        .unwrap();
    let channel = connection.create_channel().await.unwrap();
    (connection, channel)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn consumers_find_unregistered_queues_and_notice_deleted_ones() {
    let Some(broker) = testkit::RabbitMq::shared().await else {
        return;
    };
    let url = broker.create_vhost("messaging-discovery").await;
    let older = connect_without_tasks(Config::new(&url)).await;
    older.declare_queues(&VOTES, 4).await.unwrap();
    expect_confirms([older
        .publish(&ballot_route(&VOTES, 3), batch("waits"))
        .await]);
    // The first release stored no register.
    let (_connection, channel) = channel(&url).await;
    channel
        .exchange_delete(REGISTER_EXCHANGE.into(), ExchangeDeleteOptions::default())
        .await
        .unwrap();
    drop(older);

    let bus = connect_without_tasks(Config::new(&url)).await;
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &VOTES, handler.clone());
    handler.wait_for_deliveries("waits", 1).await;
    wait_for_consumers(&bus, VOTES.name, 4).await;

    channel
        .queue_delete(VOTES.member_name(3).into(), QueueDeleteOptions::default())
        .await
        .unwrap();
    wait_for_consumers(&bus, VOTES.name, 3).await;
    // Publishing to the deleted queue declares it again.
    let newer = connect_without_tasks(Config::new(&url)).await;
    expect_confirms([newer
        .publish(&ballot_route(&VOTES, 3), batch("again"))
        .await]);
    handler.wait_for_deliveries("again", 1).await;
    wait_for_consumers(&bus, VOTES.name, 4).await;
    consumer.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn processes_that_declare_a_queue_together_can_publish_to_it_at_once() {
    let Some(broker) = testkit::RabbitMq::shared().await else {
        return;
    };
    // The race is rare, so this test is run in loops. The cleanup after one run must not delete the next one's vhost.
    let url = broker
        .create_vhost(&format!("messaging-together-{}", std::process::id()))
        .await;
    let buses = join_all((0..3).map(|_| connect_without_tasks(Config::new(&url)))).await;
    for index in 0..4 {
        let routes: Vec<_> = ballot_groups()
            .map(|group| ballot_route(group, index))
            .collect();
        let publishes = buses.iter().flat_map(|bus| {
            routes
                .iter()
                .map(|route| bus.publish(route, batch("first")))
        });
        expect_confirms(join_all(publishes).await);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_batch_that_the_broker_returns_reaches_its_queue_once() {
    let Some(broker) = testkit::RabbitMq::shared().await else {
        return;
    };
    let url = broker.create_vhost("messaging-returned").await;
    let bus = connect_without_tasks(Config::new(&url)).await;
    bus.declare_queues(&VOTES, 1).await.unwrap();
    let (_connection, channel) = channel(&url).await;
    let queue = VOTES.member_name(0).into();
    channel
        .queue_unbind(
            queue,
            BALLOTS_EXCHANGE.into(),
            "#.votes.0".into(),
            FieldTable::default(),
        )
        .await
        .unwrap();

    expect_confirms([bus
        .publish(&ballot_route(&VOTES, 0), batch("returned"))
        .await]);
    let count_ready = async || bus.queue_depth(VOTES.name).await.unwrap().ready;
    wait_until("a batch in the queue", async || count_ready().await > 0).await;
    assert_eq!(count_ready().await, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn an_audit_sees_exactly_the_existing_queues_whatever_was_added_or_deleted() {
    let Some(broker) = testkit::RabbitMq::shared().await else {
        return;
    };
    let url = broker.create_vhost("messaging-register").await;
    let (_connection, channel) = channel(&url).await;
    let auditors = join_all((0..2).map(|_| connect_without_tasks(Config::new(&url)))).await;
    let groups: Vec<_> = ballot_groups().collect();
    let mut sizes = vec![0; groups.len()];

    // The periods have no common divisor, so that each act meets different ones.
    for step in 0..20 {
        if let Some(exchange) = [
            None,
            None,
            None,
            Some(REGISTERED_EXCHANGE),
            None,
            None,
            Some(REGISTER_EXCHANGE),
        ][step % 7]
        {
            channel
                .exchange_delete(exchange.into(), ExchangeDeleteOptions::default())
                .await
                .unwrap();
        }

        let group = step % 2;
        let size = [1, 2, 3, 1, 4][step % 5];
        for index in (size..sizes[group]).rev() {
            let queue = groups[group].member_name(index);
            channel
                .queue_delete(queue.into(), QueueDeleteOptions::default())
                .await
                .unwrap();
        }
        connect_without_tasks(Config::new(&url))
            .await
            .declare_queues(groups[group], size)
            .await
            .unwrap();
        sizes[group] = size;

        assert_eq!(list_group_sizes(&auditors[0]).await, sizes, "step {step}");
        if step % 3 == 0 {
            assert_eq!(
                list_group_sizes(&auditors[1]).await,
                sizes,
                "step {step}, with an older memory"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn an_audit_that_is_cut_short_leaves_no_queue_in_which_answers_pile_up() {
    let Some(broker) = testkit::RabbitMq::shared().await else {
        return;
    };
    let vhost = "messaging-cut-short";
    let url = broker.create_vhost(vhost).await;
    let bus = connect_without_tasks(Config::new(&url)).await;
    bus.declare_queues(&VOTES, 1).await.unwrap();

    // Each answer of the broker wakes the audit. So these attempts end one step later each, until one is complete.
    for wakes in 1.. {
        let mut audit = bus.group_depths(&VOTES);
        let mut polls = 0;
        let attempt = poll_fn(|context| {
            polls += 1;
            if polls > wakes {
                Poll::Ready(None)
            } else {
                audit.as_mut().poll(context).map(Some)
            }
        });
        if let Some(depths) = attempt.await {
            assert_eq!(depths.unwrap().unwrap().len(), 1);
            break;
        }
    }

    let prefix = format!("{REGISTER_EXCHANGE}.");
    let has_one_reader = async || {
        let url = format!(
            "{}/api/exchanges/{vhost}/{REGISTERED_EXCHANGE}/bindings/source",
            broker.management(0)
        );
        let bindings: Vec<Value> = testkit::http()
            .get(url)
            .send()
            .await
            .unwrap()
            .json()
            .await
            .unwrap();
        let readers: Vec<_> = bindings
            .iter()
            .filter_map(|binding| binding["destination"].as_str())
            .collect();
        if matches!(readers[..], [only] if only.starts_with(&prefix)) {
            Ok(())
        } else {
            Err(format!("{readers:?}"))
        }
    };
    testkit::until(
        "only the last reader gets answers",
        Duration::from_secs(60),
        has_one_reader,
    )
    .await
    .unwrap();
}
