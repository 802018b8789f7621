//! Register of the queues of each group.
//!
//! Asking AMQP for a missing queue closes the channel and fills the broker's log with errors. So each queue of a group
//! is registered by a binding between two exchanges. To read the register, a process publishes a message per possible
//! queue to the first exchange. The second exchange returns the messages of registered queues.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::OnceLock;

use futures::StreamExt;
use lapin::options::{
    BasicConsumeOptions, BasicPublishOptions, ExchangeBindOptions, ExchangeUnbindOptions, QueueBindOptions,
    QueueDeclareOptions,
};
use lapin::types::{FieldTable, ShortString};
use lapin::{BasicProperties, Channel, Connection};
use uuid::Uuid;

use super::channel::open_channel;
use super::connection::SupervisedConnection;
use super::publisher::BLOCKED_REASON;
use super::{ANSWER_TIMEOUT, RabbitMqBus, await_answer, declare};
use crate::BrokerError;
use crate::topology::{BrokerNames, MAX_GROUP_QUEUES, QueueSet, REGISTER_EXCHANGE, REGISTERED_EXCHANGE};

fn register_key(group: &QueueSet, index: usize) -> String {
    format!("{}.{index}", group.short_name())
}

/// Registers a group's queues up to `index`. Queue 0 comes last: if it is registered, all are.
pub(super) async fn register_queues(
    channel: &Channel,
    names: &BrokerNames,
    group: &QueueSet,
    index: usize,
) -> lapin::Result<()> {
    for index in (0..=index).rev() {
        let to = names.add_prefix(REGISTERED_EXCHANGE);
        let from = names.add_prefix(REGISTER_EXCHANGE);
        let key = register_key(group, index);
        let options = ExchangeBindOptions::default();
        channel.exchange_bind(to.into(), from.into(), key.into(), options, FieldTable::default()).await?;
    }
    Ok(())
}

/// Unregisters queues that an operator has deleted.
pub(super) async fn unregister_queues(
    connection: &Connection,
    names: &BrokerNames,
    group: &QueueSet,
    removed: Range<usize>,
) -> lapin::Result<()> {
    let channel = open_channel(connection).await?;
    for index in removed {
        let to = names.add_prefix(REGISTERED_EXCHANGE);
        let from = names.add_prefix(REGISTER_EXCHANGE);
        let key = register_key(group, index);
        let options = ExchangeUnbindOptions::default();
        channel.exchange_unbind(to.into(), from.into(), key.into(), options, FieldTable::default()).await?;
    }
    channel.close(200, "removed".into()).await
}

/// Reads the register over a separate connection: a broker short of memory or disk space blocks connections that
/// publish, and must not block consumers.
#[derive(Default)]
pub(super) struct QueueRegister {
    supervised: OnceLock<SupervisedConnection>,
    reader: tokio::sync::Mutex<Option<RegisterReader>>,
}

impl QueueRegister {
    /// Returns how many queues of a group are registered without a gap from 0.
    pub(super) async fn count(&self, bus: &RabbitMqBus, group: &QueueSet) -> Result<usize, BrokerError> {
        let supervised = self.supervised.get_or_init(|| SupervisedConnection::start("register", &bus.broker));
        let connection = supervised.wait_until_up(ANSWER_TIMEOUT).await.map_err(BrokerError)?;
        if connection.status().blocked() {
            return Err(BrokerError(BLOCKED_REASON.to_owned()));
        }
        let mut cached = self.reader.lock().await;
        // A reader that failed, or whose caller stopped waiting, is not used again.
        let mut reader = match cached.take().filter(|reader| reader.channel.status().connected()) {
            Some(reader) => reader,
            None => await_answer(ANSWER_TIMEOUT, RegisterReader::open(&connection, &bus.broker.names)).await?,
        };
        let registered = await_answer(ANSWER_TIMEOUT, reader.read_keys(group)).await?;
        let registered =
            registered.ok_or_else(|| BrokerError("it cancelled the subscription to the register".to_owned()))?;
        *cached = Some(reader);
        Ok((0..MAX_GROUP_QUEUES).take_while(|index| registered.contains(&register_key(group, *index))).count())
    }
}

/// A channel with a temporary queue for the answers.
struct RegisterReader {
    channel: Channel,
    register: ShortString,
    queue: ShortString,
    responses: lapin::Consumer,
    requests: u64,
}

impl RegisterReader {
    async fn open(connection: &Connection, names: &BrokerNames) -> lapin::Result<Self> {
        let channel = open_channel(connection).await?;
        let register = names.add_prefix(REGISTER_EXCHANGE);
        let queue = ShortString::from(format!("{register}.{}", Uuid::now_v7()));
        let options = QueueDeclareOptions { exclusive: true, auto_delete: true, ..QueueDeclareOptions::default() };
        channel.queue_declare(queue.clone(), options, declare::classic_queue_arguments()).await?;
        let from = names.add_prefix(REGISTERED_EXCHANGE);
        let bind = QueueBindOptions::default();
        channel.queue_bind(queue.clone(), from.into(), "".into(), bind, FieldTable::default()).await?;
        let consume = BasicConsumeOptions { no_ack: true, ..BasicConsumeOptions::default() };
        let responses = channel.basic_consume(queue.clone(), "".into(), consume, FieldTable::default()).await?;
        Ok(Self { channel, register: register.into(), queue, responses, requests: 0 })
    }

    /// Returns the keys of a group's registered queues, or `None` if the subscription was cancelled.
    async fn read_keys(&mut self, group: &QueueSet) -> lapin::Result<Option<BTreeSet<String>>> {
        self.requests += 1;
        let request = format!("{}/{}", self.queue, self.requests);
        for index in 0..MAX_GROUP_QUEUES {
            self.send(self.register.clone(), register_key(group, index).into(), &request).await?;
        }
        // Arrives after all answers, because messages on a channel keep their order.
        self.send("".into(), self.queue.clone(), &request).await?;
        let mut registered = BTreeSet::new();
        while let Some(response) = self.responses.next().await.transpose()? {
            let is_ours = response.properties.correlation_id().as_ref().is_some_and(|id| id.as_str() == request);
            if is_ours && response.routing_key == self.queue {
                return Ok(Some(registered));
            }
            if is_ours {
                registered.insert(response.routing_key.to_string());
            }
        }
        Ok(None)
    }

    async fn send(&self, exchange: ShortString, key: ShortString, request: &str) -> lapin::Result<()> {
        let properties = BasicProperties::default().with_correlation_id(request.into());
        self.channel.basic_publish(exchange, key, BasicPublishOptions::default(), b"", properties).await.map(drop)
    }
}
