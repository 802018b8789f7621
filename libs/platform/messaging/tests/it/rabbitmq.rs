//! Contract of the bus over RabbitMQ, and errors that only a broker reports.

use std::sync::Arc;

use embedded::Database;
use lapin::options::{
    BasicPublishOptions, ConfirmSelectOptions, QueueDeclareOptions, QueueDeleteOptions,
};
use lapin::types::FieldTable;
use lapin::{BasicProperties, Channel, Connection, ConnectionProperties};
use messaging::embedded::{EmbeddedBus, move_messages};
use messaging::rabbitmq::{Config, ConnectError, RabbitMqBus};
use messaging::topology::{CLUSTER_APPLIER, Delay, VOTES, YAML_MANAGER};
use messaging::{Bus, Route};

use crate::ballots::{ballot_route, batch};
use crate::support::{
    Consumer, ScriptedHandler, connect_bus, expect_confirms, message, wait_until, wait_until_empty,
};

/// Returns a new virtual host. The next run of the same test deletes it.
async fn vhost(test: &str) -> Option<String> {
    Some(
        testkit::RabbitMq::shared()
            .await?
            .create_vhost(&format!("messaging-{test}"))
            .await,
    )
}

async fn open(test: &str) -> Option<(Arc<dyn Bus>, ())> {
    Some((connect_bus(Config::new(vhost(test).await?)).await, ()))
}

crate::whole_contract!(open, has_server: true);

pub(crate) async fn channel(url: &str) -> (Connection, Channel) {
    let connection = Connection::connect(url, ConnectionProperties::default())
        .await
        .unwrap();
    let channel = connection.create_channel().await.unwrap();
    (connection, channel)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_queue_with_other_properties_is_reported_at_start() {
    let Some(url) = vhost("differs").await else {
        return;
    };
    let (_connection, channel) = channel(&url).await;
    let classic = QueueDeclareOptions::durable();
    channel
        .queue_declare(YAML_MANAGER.name.into(), classic, FieldTable::default())
        .await
        .unwrap();
    let error = RabbitMqBus::connect(Config::new(url)).await.err().unwrap();
    assert!(
        matches!(&error, ConnectError::Mismatch(why) if why.contains(YAML_MANAGER.name)),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_ballot_queue_with_other_properties_is_reported_until_it_is_deleted() {
    let Some(url) = vhost("ballots-differ").await else {
        return;
    };
    let (_connection, channel) = channel(&url).await;
    let (name, classic) = (VOTES.member_name(0), QueueDeclareOptions::durable());
    channel
        .queue_declare(name.as_str().into(), classic, FieldTable::default())
        .await
        .unwrap();
    let bus = connect_bus(Config::new(url)).await;
    let error = bus.declare_queues(&VOTES, 1).await.unwrap_err().to_string();
    assert!(
        error.contains("differs from this version's topology") && error.contains(&name),
        "{error}"
    );
    channel
        .queue_delete(name.into(), QueueDeleteOptions::default())
        .await
        .unwrap();
    bus.declare_queues(&VOTES, 1).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_wrong_password_or_url_is_reported_at_start() {
    let Some(url) = vhost("password").await else {
        return;
    };
    let wrong = Config::new(url.replacen("://", "://nobody:wrong@", 1).replacen(
        "guest:guest@",
        "",
        1,
    ));
    let error = RabbitMqBus::connect(wrong).await.err().unwrap();
    assert!(matches!(error, ConnectError::Access(_)), "{error}");
    let error = RabbitMqBus::connect(Config::new("http://nowhere"))
        .await
        .err()
        .unwrap();
    assert!(matches!(error, ConnectError::Url(_)), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_full_queue_refuses_ballots_and_tasks_and_keeps_those_that_it_confirmed() {
    let Some(broker) = testkit::RabbitMq::shared().await else {
        return;
    };
    let url = broker.create_vhost("messaging-full").await;
    broker
        .operate("messaging-full")
        .set_limit("max-length", 3)
        .await
        .unwrap();
    let bus = connect_bus(Config::new(url)).await;
    for (route, queue) in [
        (ballot_route(&VOTES, 0), &VOTES),
        (Route::Queue(&YAML_MANAGER), &YAML_MANAGER),
    ] {
        let mut confirmed = 0;
        loop {
            match bus.publish(&route, batch(confirmed.to_string())).await {
                Err(_) if bus.find_write_refusal().is_some() && confirmed >= 3 => break,
                published => expect_confirms([published]),
            }
            confirmed += 1;
            assert!(confirmed < 100, "{} takes every message", queue.name);
        }
        let handler = ScriptedHandler::accepting();
        let consumer = Consumer::start(&bus, queue, handler.clone());
        for id in 0..confirmed {
            handler.wait_for_deliveries(&id.to_string(), 1).await;
        }
        consumer.stop().await;
    }
}

async fn prefixed(url: &str, prefix: &str) -> Arc<dyn Bus> {
    let config = Config {
        prefix: prefix.to_owned(),
        ..Config::new(url)
    };
    connect_bus(config).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn prefixes_separate_installations_on_one_virtual_host() {
    let Some(url) = vhost("prefixes").await else {
        return;
    };
    let (one, two) = (prefixed(&url, "one.").await, prefixed(&url, "two.").await);
    expect_confirms([one
        .publish(&Route::Fact("task.submitted"), message("of one"))
        .await]);
    assert_eq!(one.queue_depth(YAML_MANAGER.name).await.unwrap().ready, 1);
    wait_until_empty(&two).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_foreign_message_becomes_a_dead_letter() {
    let Some(url) = vhost("foreign").await else {
        return;
    };
    let bus = connect_bus(Config::new(url.clone())).await;
    let handler = ScriptedHandler::accepting();
    let consumer = Consumer::start(&bus, &YAML_MANAGER, handler.clone());
    let (_connection, channel) = channel(&url).await;
    channel
        .confirm_select(ConfirmSelectOptions::default())
        .await
        .unwrap();
    let (options, properties) = (BasicPublishOptions::default(), BasicProperties::default());
    let publish = channel
        .basic_publish(
            "".into(),
            YAML_MANAGER.name.into(),
            options,
            b"?",
            properties,
        )
        .await;
    publish.unwrap().await.unwrap();
    wait_until("a dead letter", async || {
        bus.list_dead_letters(2).await.unwrap().len() == 1
    })
    .await;
    let letter = bus.list_dead_letters(2).await.unwrap().remove(0);
    assert!(letter.reason.contains("no message id"), "{}", letter.reason);
    assert!(bus.delete_dead_letter(&letter.id).await.unwrap());
    consumer.stop().await;
    assert_eq!(handler.count_messages(), 0);
    wait_until_empty(&bus).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn messages_of_the_embedded_database_can_be_moved_to_a_broker() {
    let Some(url) = vhost("moved").await else {
        return;
    };
    let database = Database::open_temporary().unwrap();
    let old = EmbeddedBus::open(database.clone()).await.unwrap();
    old.publish(
        &Route::Delayed(Delay::S15, &CLUSTER_APPLIER),
        message("step"),
    )
    .await
    .unwrap();
    old.publish(&ballot_route(&VOTES, 0), batch("votes"))
        .await
        .unwrap();
    old.publish(&Route::Dead(&VOTES, "rank is 9".to_owned()), batch("dead"))
        .await
        .unwrap();
    old.close().await;
    let bus = connect_bus(Config::new(url)).await;
    assert_eq!(move_messages(&database, &*bus).await.unwrap(), 3);
    assert_eq!(
        move_messages(&database, &*bus).await.unwrap(),
        0,
        "each message moves once"
    );
    let (steps, votes) = (ScriptedHandler::accepting(), ScriptedHandler::accepting());
    let consumers = [
        Consumer::start(&bus, &CLUSTER_APPLIER, steps.clone()),
        Consumer::start(&bus, &VOTES, votes.clone()),
    ];
    steps.wait_for_deliveries("step", 1).await;
    votes.wait_for_deliveries("votes", 1).await;
    assert_eq!(votes.last_delivery().unwrap().message, batch("votes"));
    let letters = bus.list_dead_letters(9).await.unwrap();
    let shown: Vec<_> = letters
        .iter()
        .map(|l| (l.id.as_str(), l.reason.as_str(), l.queue.as_str()))
        .collect();
    assert_eq!(shown, [("dead", "rank is 9", VOTES.name)]);
    assert!(bus.delete_dead_letter("dead").await.unwrap());
    for consumer in consumers {
        consumer.stop().await;
    }
    wait_until_empty(&bus).await;
}
