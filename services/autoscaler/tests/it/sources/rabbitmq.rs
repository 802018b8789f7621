//! RabbitMQ's management API: the real broker for numbers of messages. The test kit's broker collects no statistics, so
//! rates and work per pod come from prepared answers.

use std::time::Duration;

use axum::http::StatusCode;
use scaling::{Measurement, MissingReason};
use serde_json::{Value, json};
use testkit::{Folder, RabbitMq, http, until};

use super::{find_error, find_reason, measure, mock::Mock, open, query};

const VHOST: &str = "autoscaler-sources";

/// Declares a queue with messages.
async fn declare_queue(management: &str, name: &str, queue_type: &str, messages: usize) {
    let settings = json!({"durable": true, "arguments": {"x-queue-type": queue_type}});
    let queue = http()
        .put(format!("{management}/api/queues/{VHOST}/{name}"))
        .json(&settings);
    queue.send().await.unwrap().error_for_status().unwrap();
    let message = json!({"properties": {}, "routing_key": name, "payload": "x", "payload_encoding": "string"});
    for _ in 0..messages {
        let publish = http()
            .post(format!(
                "{management}/api/exchanges/{VHOST}/amq.default/publish"
            ))
            .json(&message);
        publish.send().await.unwrap().error_for_status().unwrap();
    }
}

#[tokio::test]
#[ignore = "servers"]
async fn messages_of_one_or_several_queues_are_added_up() {
    let Some(broker) = RabbitMq::shared().await else {
        return;
    };
    broker.create_vhost(VHOST).await;
    let management = broker.management(0);
    declare_queue(management, "votes.0", "quorum", 3).await;
    declare_queue(management, "votes.1", "classic", 2).await;
    declare_queue(management, "empty", "classic", 0).await;
    declare_queue(management, "votes.log", "stream", 0).await;
    let folder = Folder::new("password");
    let mut url = url::Url::parse(management).unwrap();
    let password = folder.write("password", url.password().unwrap());
    let username = url.username().to_owned();
    url.set_password(None).unwrap();
    url.set_username("").unwrap();
    let login = format!(
        "username: {username}, password: {{file: '{}'}}",
        password.display()
    );
    let sources = open(&format!(
        "sources: {{source: {{type: rabbitmq, url: '{url}', {login}}}}}"
    ));
    let queue = |name| query(&[("queue", name), ("vhost", VHOST)]);
    let counted = until("all messages", Duration::from_secs(30), || async {
        let measured = measure(&sources, queue("votes.*")).await;
        if measured == Measurement::Value(5.0) {
            Ok(())
        } else {
            Err(format!("{measured:?}"))
        }
    });
    counted.await.unwrap();
    assert_eq!(
        measure(&sources, queue("votes.1")).await,
        Measurement::Value(2.0)
    );
    assert_eq!(
        measure(&sources, queue("empty")).await,
        Measurement::Value(0.0)
    );
    assert!(
        find_error(&sources, queue("votes.log"))
            .await
            .contains("`votes.log` is a stream")
    );
    assert_eq!(
        find_reason(&sources, queue("nothing.*")).await,
        MissingReason::Empty
    );
    assert_eq!(
        find_reason(&sources, queue("vote")).await,
        MissingReason::Empty
    );
    let error = find_error(&sources, query(&[("queue", "vote"), ("vhost", "missing")])).await;
    assert!(error.contains(" answered: 4"), "{error}");
    let rate = query(&[
        ("queue", "votes.0"),
        ("vhost", VHOST),
        ("measure", "publish_rate"),
    ]);
    assert!(
        find_error(&sources, rate)
            .await
            .contains("the broker collects no rates")
    );
    broker.delete_vhost(VHOST).await;
}

/// Starts a server with the answers of a broker that collects statistics.
async fn start_broker() -> Mock {
    let answer = |path: &str| {
        let details = |rate: f64| json!({"rate": rate});
        match path.split('?').next().unwrap_or_default() {
            "/api/queues/%2F" => json!([
                {
                    "name": "votes",
                    "messages_ready": 3,
                    "messages_unacknowledged": 2,
                    "message_stats": {"publish_details": details(12.5)},
                },
                {"name": "new", "messages_ready": 0, "messages_unacknowledged": 0},
            ]),
            "/api/overview" => json!({"disable_stats": false}),
            "/api/vhosts/%2F/connections" => json!([
                {"name": "c1", "client_properties": {"connection_name": "worker-a"}},
                {"name": "c2", "client_properties": {"connection_name": "worker-b"}},
                {"name": "c3", "client_properties": {}},
                {"name": "c4", "protocol": "AMQP 1-0", "client_properties": {"container": "worker-c"}},
            ]),
            "/api/vhosts/%2F/channels" => json!([
                {"connection_details": {"name": "c1"}, "messages_unacknowledged": 2},
                {"connection_details": {"name": "c1"}, "messages_unacknowledged": 1},
                {"connection_details": {"name": "c3"}, "messages_unacknowledged": 9},
            ]),
            other => panic!("{other}"),
        }
    };
    Mock::start(move |request| (StatusCode::OK, answer(&request.path))).await
}

#[tokio::test]
async fn ready_and_unacknowledged_messages_and_rates_are_separate_measures() {
    let broker = start_broker().await;
    let sources = open(&format!(
        "sources: {{source: {{type: rabbitmq, url: '{}'}}}}",
        broker.url
    ));
    for (amount, expected) in [
        ("messages", 5.0),
        ("ready", 3.0),
        ("unacknowledged", 2.0),
        ("publish_rate", 12.5),
        ("acknowledge_rate", 0.0),
    ] {
        let measured = measure(&sources, query(&[("queue", "votes"), ("measure", amount)])).await;
        assert_eq!(measured, Measurement::Value(expected), "{amount}");
    }
    let new = query(&[("queue", "new"), ("measure", "publish_rate")]);
    assert_eq!(find_reason(&sources, new).await, MissingReason::Empty);
    let lists = broker
        .received()
        .iter()
        .filter(|request| request.path.starts_with("/api/queues"))
        .count();
    assert!(lists < 6, "{lists} lists for 6 queries of one round");
}

#[tokio::test]
async fn a_pod_works_while_it_holds_messages() {
    let broker = start_broker().await;
    let sources = open(&format!(
        "sources: {{source: {{type: rabbitmq, url: '{}'}}}}",
        broker.url
    ));
    let pods = sources
        .measure_pods(&query(&[("queue", "votes")]), "connection_name")
        .await
        .unwrap();
    let pods: Vec<_> = pods.into_iter().collect();
    assert_eq!(
        pods,
        [("worker-a".to_owned(), 3.0), ("worker-b".to_owned(), 0.0)]
    );
}

#[tokio::test]
async fn a_pod_without_channels_may_be_working_while_its_queue_has_unacknowledged_messages() {
    let broker = start_broker().await;
    let sources = open(&format!(
        "sources: {{source: {{type: rabbitmq, url: '{}'}}}}",
        broker.url
    ));
    let busy = sources
        .measure_pods(&query(&[("queue", "votes")]), "container")
        .await
        .unwrap();
    let idle = sources
        .measure_pods(&query(&[("queue", "new")]), "container")
        .await
        .unwrap();
    assert!(
        busy["worker-c"].is_nan() && idle["worker-c"] == 0.0,
        "{busy:?} {idle:?}"
    );
}

#[tokio::test]
async fn no_pod_works_on_a_queue_without_unacknowledged_messages() {
    let broker = start_broker().await;
    let sources = open(&format!(
        "sources: {{source: {{type: rabbitmq, url: '{}'}}}}",
        broker.url
    ));
    for (name, expected) in [
        ("votes", true),
        ("*", true),
        ("new", false),
        ("missing", false),
    ] {
        assert_eq!(
            sources
                .has_work_in_progress(&query(&[("queue", name)]))
                .await,
            expected,
            "{name}"
        );
    }
    let broken = Mock::constant(Value::Null).await;
    let sources = open(&format!(
        "sources: {{source: {{type: rabbitmq, url: '{}'}}}}",
        broken.url
    ));
    assert!(
        sources
            .has_work_in_progress(&query(&[("queue", "new")]))
            .await,
        "nobody knows"
    );
}

#[tokio::test]
async fn a_list_in_another_form_is_an_error() {
    let broker = Mock::constant(Value::Null).await;
    let sources = open(&format!(
        "sources: {{source: {{type: rabbitmq, url: '{}'}}}}",
        broker.url
    ));
    assert!(
        find_error(&sources, query(&[("queue", "votes")]))
            .await
            .starts_with("unexpected answer")
    );
}
