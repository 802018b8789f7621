//! Declares the topology on a broker.

use lapin::options::{ExchangeDeclareOptions, QueueBindOptions, QueueDeclareOptions};
use lapin::protocol::{AMQPErrorKind, AMQPSoftError};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{Channel, Connection, ErrorKind, ExchangeKind};

use crate::QueueDepth;
use crate::topology::{
    BrokerNames, DEAD_LETTER_QUEUE, Delay, QueueSet, REGISTER_EXCHANGE, REGISTERED_EXCHANGE, TASK_QUEUES,
    delay_queue_name, suspects_queue_name,
};

/// Declares all exchanges and task queues. Existing objects with other properties cause PRECONDITION_FAILED.
pub(crate) async fn declare_topology(connection: &Connection, names: &BrokerNames) -> lapin::Result<()> {
    let channel = connection.create_channel().await?;
    for (exchange, kind) in [
        (names.tasks_exchange(), ExchangeKind::Topic),
        (names.ballots_exchange(), ExchangeKind::Topic),
        (names.add_prefix(REGISTER_EXCHANGE), ExchangeKind::Direct),
        (names.add_prefix(REGISTERED_EXCHANGE), ExchangeKind::Fanout),
    ] {
        let options = ExchangeDeclareOptions { durable: true, ..Default::default() };
        channel.exchange_declare(exchange.into(), kind, options, FieldTable::default()).await?;
    }
    declare_quorum_queue(&channel, names.add_prefix(DEAD_LETTER_QUEUE), []).await?;
    futures::future::try_join_all(TASK_QUEUES.iter().map(|queue| declare_task_queue(&channel, names, queue))).await?;
    channel.close(200, "declared".into()).await
}

async fn declare_task_queue(channel: &Channel, names: &BrokerNames, queue: &QueueSet) -> lapin::Result<()> {
    let name = names.add_prefix(queue.name);
    declare_quorum_queue(channel, name.clone(), []).await?;
    for fact in queue.facts {
        bind_queue(channel, &name, names.tasks_exchange(), fact).await?;
    }
    declare_helper_queues(channel, names, queue).await
}

async fn bind_queue(channel: &Channel, queue: &str, exchange: String, key: &str) -> lapin::Result<()> {
    let options = QueueBindOptions::default();
    channel.queue_bind(queue.into(), exchange.into(), key.into(), options, FieldTable::default()).await
}

/// Declares the queues for delayed messages and suspects of a queue or group.
pub(super) async fn declare_helper_queues(
    channel: &Channel,
    names: &BrokerNames,
    queue: &QueueSet,
) -> lapin::Result<()> {
    declare_quorum_queue(channel, names.add_prefix(&suspects_queue_name(queue.name)), []).await?;
    let address = names.add_prefix(&queue.first_queue_name());
    for delay in Delay::ALL {
        let delay_queue = names.add_prefix(&delay_queue_name(delay, queue.name));
        declare_quorum_queue(channel, delay_queue, delay_arguments(delay, &address)).await?;
    }
    Ok(())
}

/// Declares a queue of a group, and binds the queue to the exchange for ballots.
pub(super) async fn declare_member(
    channel: &Channel,
    names: &BrokerNames,
    group: &QueueSet,
    index: usize,
) -> lapin::Result<()> {
    let name = names.add_prefix(&group.member_name(index));
    declare_quorum_queue(channel, name.clone(), []).await?;
    bind_queue(channel, &name, names.ballots_exchange(), &format!("#.{}.{index}", group.short_name())).await
}

/// Arguments of a delay queue, whose messages expire into their target queue. `at-least-once` needs `reject-publish`;
/// the default strategy may lose messages.
fn delay_arguments(delay: Delay, queue: &str) -> [(&'static str, AMQPValue); 5] {
    let text = |text: &str| AMQPValue::LongString(text.into());
    let milliseconds = i64::try_from(delay.duration().as_millis()).expect("the longest delay is 15 s");
    [
        ("x-message-ttl", AMQPValue::LongLongInt(milliseconds)),
        ("x-dead-letter-exchange", text("")),
        ("x-dead-letter-routing-key", text(queue)),
        ("x-dead-letter-strategy", text("at-least-once")),
        ("x-overflow", text("reject-publish")),
    ]
}

/// Arguments of a classic queue, independent of the virtual host's default type.
pub(crate) fn classic_queue_arguments() -> FieldTable {
    let mut table = FieldTable::default();
    table.insert("x-queue-type".into(), AMQPValue::LongString("classic".into()));
    table
}

async fn declare_quorum_queue(
    channel: &Channel,
    name: String,
    arguments: impl IntoIterator<Item = (&'static str, AMQPValue)>,
) -> lapin::Result<()> {
    let mut table = FieldTable::default();
    table.insert("x-queue-type".into(), AMQPValue::LongString("quorum".into()));
    for (argument, value) in arguments {
        table.insert(argument.into(), value);
    }
    channel.queue_declare(name.into(), QueueDeclareOptions::durable(), table).await.map(drop)
}

/// Like [`read_depth`], but returns `None` if the queue does not exist.
pub(crate) async fn find_depth(connection: &Connection, queue: &str) -> lapin::Result<Option<QueueDepth>> {
    match read_depth(connection, queue).await {
        Ok(depth) => Ok(Some(depth)),
        Err(error) if is_not_found(&error) => Ok(None),
        Err(error) => Err(error),
    }
}

pub(super) fn is_not_found(error: &lapin::Error) -> bool {
    let not_found = AMQPErrorKind::Soft(AMQPSoftError::NOTFOUND);
    matches!(error.kind(), ErrorKind::ProtocolError(protocol) if *protocol.kind() == not_found)
}

/// Returns the depth of a queue, by full name. Uses a separate channel, because the broker closes the channel if the
/// queue is missing.
pub(crate) async fn read_depth(connection: &Connection, queue: &str) -> lapin::Result<QueueDepth> {
    let channel = connection.create_channel().await?;
    let depth = read_depth_on(&channel, queue).await?;
    channel.close(200, "answered".into()).await?;
    Ok(depth)
}

/// Like [`read_depth`], on a channel that the caller keeps for further calls.
pub(crate) async fn read_depth_on(channel: &Channel, queue: &str) -> lapin::Result<QueueDepth> {
    let passive = QueueDeclareOptions { passive: true, ..Default::default() };
    let found = channel.queue_declare(queue.into(), passive, FieldTable::default()).await?;
    let (ready, consumers) = (found.message_count().into(), found.consumer_count().into());
    Ok(QueueDepth { ready, unacknowledged: 0, consumers })
}
