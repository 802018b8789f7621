//! Brokers without Marea's policy, or with that of somebody else.

use lapin::Channel;
use lapin::options::{BasicGetOptions, BasicRejectOptions, QueueDeclareOptions};
use lapin::types::{AMQPValue, FieldTable};
use messaging::rabbitmq::{Config, ConnectError, MessageLoss, RabbitMqBus};
use messaging::topology::{DEAD_LETTER_QUEUE, VOTES, YAML_MANAGER};
use messaging::{PublishError, Route};
use serde_json::{Value, json};
use testkit::BrokerOperator;

use crate::ballots::{ballot_route, batch};
use crate::rabbitmq::channel;
use crate::support::{
    Consumer, ScriptedHandler, connect_bus, connect_without_tasks, expect_confirms, message,
    wait_until,
};

const QUORUM: (&str, &str) = ("x-queue-type", "quorum");
/// Arguments of the queues that versions before 0.6.0 have created.
const WITHOUT_OVERFLOW: &[(&str, &str)] = &[QUORUM];
/// Arguments of the queues that 0.6.0 and 0.7.0 have created.
const WITHOUT_DELIVERY_LIMIT: &[(&str, &str)] = &[QUORUM, ("x-overflow", "reject-publish")];

async fn create_vhost(test: &str) -> Option<(String, BrokerOperator)> {
    let broker = testkit::RabbitMq::shared().await?;
    let name = format!("messaging-{test}");
    Some((broker.create_vhost(&name).await, broker.operate(&name)))
}

fn own_policy() -> Value {
    json!({"delivery-limit": i32::MAX, "overflow": "reject-publish"})
}

/// Returns the number of messages in the queue.
async fn declare(channel: &Channel, queue: &str, arguments: &[(&str, &str)]) -> u32 {
    let mut table = FieldTable::default();
    for &(name, value) in arguments {
        table.insert(name.into(), AMQPValue::LongString(value.into()));
    }
    channel
        .queue_declare(queue.into(), QueueDeclareOptions::durable(), table)
        .await
        .unwrap()
        .message_count()
}

/// Waits until a start is refused. On a busy machine, a bus may start unconnected, before the probe has ended.
async fn expect_refusal(url: &str, expected: MessageLoss) {
    wait_until("the start to be refused", async || {
        let Err(error) = RabbitMqBus::connect_for(Config::new(url), &[]).await else {
            return false;
        };
        assert!(
            matches!(error, ConnectError::Drops(loss) if loss == expected),
            "{error}"
        );
        assert!(error.to_string().contains("deploy.md#the-brokers-policy"));
        true
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn without_a_policy_a_message_survives_many_deliveries() {
    let Some((url, _)) = create_vhost("no-policy").await else {
        return;
    };
    let bus = connect_without_tasks(Config::new(&url)).await;
    expect_confirms([
        bus.publish(&ballot_route(&VOTES, 0), batch("kept")).await,
        bus.publish(&Route::Dead(&YAML_MANAGER, "test".into()), message("kept"))
            .await,
    ]);

    let (_connection, channel) = channel(&url).await;
    for queue in [VOTES.member_name(0).as_str(), DEAD_LETTER_QUEUE] {
        for delivery in 1..=30 {
            wait_until(&format!("delivery {delivery} from {queue}"), async || {
                let got = channel.basic_get(queue.into(), BasicGetOptions::default());
                let Some(got) = got.await.unwrap() else {
                    return false;
                };
                let again = BasicRejectOptions { requeue: true };
                channel.basic_reject(got.delivery_tag, again).await.unwrap();
                true
            })
            .await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_policy_that_drops_messages_stops_the_start_until_mareas_policy_hides_it() {
    for (test, definition, loss) in [
        (
            "drop-head",
            json!({"overflow": "drop-head", "max-length": 1_000}),
            MessageLoss::Overflow,
        ),
        (
            "few-deliveries",
            json!({"delivery-limit": 20}),
            MessageLoss::Limit,
        ),
    ] {
        let Some((url, operator)) = create_vhost(test).await else {
            return;
        };
        operator.set_policy(".*", 1, definition).await.unwrap();
        expect_refusal(&url, loss).await;

        operator
            .set_policy(r"marea\.", 10, own_policy())
            .await
            .unwrap();
        connect_without_tasks(Config::new(url)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn queues_of_earlier_versions_are_used_only_if_they_keep_messages() {
    for (test, arguments) in [
        ("oldest", WITHOUT_OVERFLOW),
        ("older", WITHOUT_DELIVERY_LIMIT),
    ] {
        let Some((url, operator)) = create_vhost(test).await else {
            return;
        };
        let (_connection, channel) = channel(&url).await;
        let queue = VOTES.member_name(0);
        declare(&channel, DEAD_LETTER_QUEUE, arguments).await;
        declare(&channel, &queue, arguments).await;

        let has_default_limit = !operator.read_version().await.unwrap().starts_with("3.");
        let loss = if arguments == WITHOUT_OVERFLOW {
            Some(MessageLoss::Overflow)
        } else {
            has_default_limit.then_some(MessageLoss::Limit)
        };
        if let Some(loss) = loss {
            expect_refusal(&url, loss).await;
            operator
                .set_policy(r"marea\.", 10, own_policy())
                .await
                .unwrap();
        }

        let bus = connect_without_tasks(Config::new(url)).await;
        expect_confirms([bus.publish(&ballot_route(&VOTES, 0), batch("one")).await]);
        wait_until("the ballot to be in the existing queue", async || {
            declare(&channel, &queue, arguments).await == 1
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_consumer_starts_although_the_broker_blocks_the_probe() {
    let Some(broker) = testkit::RabbitMq::start_with_alarm().await else {
        return;
    };
    let bus = connect_bus(Config::new(broker.url(0))).await;
    let consumer = Consumer::start(&bus, &YAML_MANAGER, ScriptedHandler::accepting());
    wait_until("a subscription", async || {
        let depth = bus.queue_depth(YAML_MANAGER.name).await;
        depth.is_ok_and(|depth| depth.consumers == 1)
    })
    .await;

    wait_until("a refusal", async || {
        let published = bus
            .publish(&Route::Queue(&YAML_MANAGER), message("blocked"))
            .await;
        matches!(published, Err(PublishError::Refused(why)) if why.contains("disk space"))
    })
    .await;
    consumer.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_probe_without_a_result_is_repeated_and_then_stops_the_publishing() {
    let Some((url, operator)) = create_vhost("late-probe").await else {
        return;
    };
    let _creator = connect_bus(Config::new(&url)).await;
    let dropping = json!({"overflow": "drop-head", "max-length": 1_000});
    operator.set_policy(".*", 1, dropping).await.unwrap();
    operator.allow_new_queues(false).await.unwrap();

    let bus = connect_bus(Config::new(&url)).await;
    let publish = async || {
        bus.publish(&Route::Queue(&YAML_MANAGER), message("task"))
            .await
    };
    expect_confirms([publish().await]);

    operator.allow_new_queues(true).await.unwrap();
    wait_until("a refusal", async || {
        let published = publish().await;
        published.is_err_and(|error| error.to_string().contains("would drop"))
    })
    .await;
}
