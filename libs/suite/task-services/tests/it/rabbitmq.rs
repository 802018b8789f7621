use std::collections::{BTreeMap, BTreeSet};

use lapin::{
    BasicProperties, Channel, Confirmation, Connection, ConnectionProperties,
    options::{BasicGetOptions, BasicPublishOptions, ConfirmSelectOptions, QueueDeclareOptions},
    types::FieldTable,
};
use serde_json::Value;
use task_model::TaskServer;
use task_services::{RabbitMqSettings, Settings, TaskServers};
use testkit::{Gateway, RabbitMq, http};

use crate::world::{LIMITS, Task, connect, provide, rabbitmq_settings};

async fn start() -> Option<(&'static RabbitMq, TaskServers)> {
    let broker = RabbitMq::shared().await?;
    Some((
        broker,
        connect(Settings {
            rabbitmq: Some(rabbitmq_settings(broker)),
            ..Settings::default()
        }),
    ))
}

async fn open_channel(url: &str) -> lapin::Result<(Connection, Channel)> {
    let connection = Connection::connect(url, ConnectionProperties::default()).await?;
    let channel = connection.create_channel().await?;
    channel
        .confirm_select(ConfirmSelectOptions::default())
        .await?;
    Ok((connection, channel))
}

async fn declare(channel: &Channel, queue: &str) -> lapin::Result<()> {
    channel
        .queue_declare(
            queue.into(),
            QueueDeclareOptions::durable(),
            FieldTable::default(),
        )
        .await
        .map(drop)
}

async fn publish(channel: &Channel, queue: &str, body: &[u8]) -> Confirmation {
    let (options, properties) = (BasicPublishOptions::default(), BasicProperties::default());
    let sent = channel
        .basic_publish("".into(), queue.into(), options, body, properties)
        .await
        .unwrap();
    sent.await.unwrap()
}

#[tokio::test]
#[ignore = "servers"]
async fn a_task_uses_its_own_queues_and_no_others() {
    let Some((_, services)) = start().await else {
        return;
    };
    let own = Task::create(&services, TaskServer::Rabbitmq).await;
    let other = Task::create(&services, TaskServer::Rabbitmq).await;
    let (_connection, channel) = open_channel(own.get("AMQP_URL")).await.unwrap();
    declare(&channel, "work").await.unwrap();
    assert!(publish(&channel, "work", b"chunk").await.is_ack());
    let message = channel
        .basic_get("work".into(), BasicGetOptions::default())
        .await
        .unwrap()
        .unwrap();
    assert_eq!(message.delivery.data, b"chunk");

    let (server, _vhost) = own.get("AMQP_URL").rsplit_once('/').unwrap();
    assert!(
        open_channel(&format!("{server}/{}", other.get("RABBITMQ_VHOST")))
            .await
            .is_err()
    );
    for task in [own, other] {
        services.remove(task.id).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn a_task_reads_only_its_own_queues_through_the_management_api() {
    let Some((_, services)) = start().await else {
        return;
    };
    let own = Task::create(&services, TaskServer::Rabbitmq).await;
    let other = Task::create(&services, TaskServer::Rabbitmq).await;
    let read_status = async |vhost: &str| {
        let request = http().get(format!(
            "{}/api/queues/{vhost}",
            own.get("RABBITMQ_MANAGEMENT_URL")
        ));
        let request = request.basic_auth(
            own.get("RABBITMQ_USERNAME"),
            Some(own.get("RABBITMQ_PASSWORD")),
        );
        request.send().await.unwrap().status().as_u16()
    };
    assert_eq!(read_status(own.get("RABBITMQ_VHOST")).await, 200);
    assert_eq!(read_status(other.get("RABBITMQ_VHOST")).await, 401);
    for task in [&own, &other] {
        services.remove(task.id).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn a_task_has_limited_queues_and_a_full_one_rejects_messages() {
    let Some((_, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Rabbitmq).await;
    let (_connection, channel) = open_channel(task.get("AMQP_URL")).await.unwrap();
    for queue in ["work", "done"] {
        declare(&channel, queue).await.unwrap();
    }
    let mut confirmations = vec![];
    for _ in 0..4 {
        confirmations.push(publish(&channel, "work", &[0; 600]).await.is_ack());
    }
    assert!(confirmations[0] && !confirmations[3], "{confirmations:?}");
    assert!(declare(&channel, "one-too-many").await.is_err());
    services.remove(task.id).await.unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn a_worker_may_hold_a_message_for_a_week_unless_the_broker_is_too_old() {
    let Some((broker, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Rabbitmq).await;
    let read = async |path: &str| -> Value {
        let answer = http()
            .get(format!("{}/api/{path}", broker.management(0)))
            .send()
            .await
            .unwrap();
        answer.json().await.unwrap()
    };
    let policy = read(&format!(
        "policies/{}/limit-queues",
        task.get("RABBITMQ_VHOST")
    ))
    .await;
    let version = read("overview").await["rabbitmq_version"].clone();
    let expected = if version.as_str().unwrap().starts_with("3.10.") {
        Value::Null
    } else {
        604_800_000.into()
    };
    assert_eq!(
        policy["definition"]["consumer-timeout"], expected,
        "{version}: {policy}"
    );
    assert_eq!(
        policy["definition"]["overflow"], "reject-publish",
        "{policy}"
    );
    services.remove(task.id).await.unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn a_new_generation_closes_connections_with_the_old_password() {
    let Some((_, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Rabbitmq).await;
    let (_connection, channel) = open_channel(task.get("AMQP_URL")).await.unwrap();
    provide(
        &services,
        task.id,
        TaskServer::Rabbitmq,
        1,
        &BTreeMap::new(),
    )
    .await;
    declare(&channel, "work")
        .await
        .expect("the same generation changes nothing");

    let renewed = provide(
        &services,
        task.id,
        TaskServer::Rabbitmq,
        2,
        &BTreeMap::new(),
    )
    .await
    .variables;
    assert!(open_channel(task.get("AMQP_URL")).await.is_err());
    assert!(declare(&channel, "done").await.is_err());
    let (_connection, channel) = open_channel(&renewed["AMQP_URL"]).await.unwrap();
    declare(&channel, "done").await.unwrap();
    services.remove(task.id).await.unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn connections_with_the_old_password_are_closed_by_the_next_attempt_if_the_first_one_fails() {
    let Some(broker) = RabbitMq::shared().await else {
        return;
    };
    let management = broker.management(0).replace("guest:guest@", "");
    let gateway = Gateway::start(&[("/", vec![management.clone()])]).await;
    let rabbitmq = RabbitMqSettings {
        management: gateway.url.replace("http://", "http://guest:guest@"),
        ..rabbitmq_settings(broker)
    };
    let services = connect(Settings {
        rabbitmq: Some(rabbitmq),
        ..Settings::default()
    });
    let task = Task::create(&services, TaskServer::Rabbitmq).await;
    let (_connection, channel) = open_channel(task.get("AMQP_URL")).await.unwrap();

    gateway.set_routes(&[
        ("/api/connections/", vec![]),
        ("/", vec![management.clone()]),
    ]);
    let needs = BTreeSet::from([TaskServer::Rabbitmq]);
    assert!(
        services
            .provide(task.id, &needs, 2, &LIMITS, &BTreeMap::new())
            .await
            .is_err()
    );
    declare(&channel, "work")
        .await
        .expect("the connection is still open");
    gateway.set_routes(&[("/", vec![management])]);
    let renewed = provide(
        &services,
        task.id,
        TaskServer::Rabbitmq,
        2,
        &BTreeMap::new(),
    )
    .await
    .variables;
    assert!(declare(&channel, "done").await.is_err());
    open_channel(&renewed["AMQP_URL"]).await.unwrap();
    services.remove(task.id).await.unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn nothing_of_a_removed_task_is_left_on_the_broker() {
    let Some((broker, services)) = start().await else {
        return;
    };
    let task = Task::create(&services, TaskServer::Rabbitmq).await;
    let (_connection, channel) = open_channel(task.get("AMQP_URL")).await.unwrap();
    declare(&channel, "work").await.unwrap();
    for _ in 0..2 {
        services
            .remove(task.id)
            .await
            .expect("also if nothing is left");
    }
    for path in ["vhosts", "users", "permissions"] {
        let listed = http()
            .get(format!("{}/api/{path}", broker.management(0)))
            .send()
            .await
            .unwrap();
        let listed = listed.text().await.unwrap();
        assert!(
            !listed.contains(task.get("RABBITMQ_USERNAME")),
            "{path}: {listed}"
        );
    }
}
