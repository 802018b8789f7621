//! Tests whether the broker drops messages that it has confirmed.
//!
//! That depends on its version, on the arguments of a queue and on policies, which AMQP cannot read. So a temporary
//! queue with the arguments of Marea's queues is overfilled, and its first message is delivered again and again.

use std::time::Duration;

use lapin::message::Delivery;
use lapin::options::{
    BasicGetOptions, BasicPublishOptions, BasicRejectOptions, ConfirmSelectOptions,
    QueueDeclareOptions, QueueDeleteOptions, QueuePurgeOptions,
};
use lapin::types::AMQPValue;
use lapin::{BasicProperties, Channel, Connection};
use tokio::time::sleep;

use super::await_answer;
use super::channel::open_channel;
use super::declare::Safeguards;
use crate::BrokerError;
use crate::topology::{BrokerNames, probe_queue_name};

const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
/// Milliseconds after which the broker deletes the queue of an interrupted probe.
const EXPIRY_MILLIS: i32 = 60_000;
/// Messages for a queue with room for one. A quorum queue may exceed its limit by one.
const MESSAGES: [&[u8]; 3] = [b"first", b"second", b"third"];
/// Number of times that the first message is handed back. By default, RabbitMQ 4 drops it at the 21st time.
const RETURNS: u32 = 21;
/// Attempts to read a message before it counts as dropped. A returned message is not ready at once.
const READ_ATTEMPTS: u32 = 40;
const CHECK_PAUSE: Duration = Duration::from_millis(50);

/// Way in which the broker has dropped a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MessageLoss {
    /// A full queue makes room by dropping its oldest message.
    #[error("when a queue is full")]
    Overflow,
    /// A message has a low delivery limit or a short lifetime.
    #[error("after a few deliveries or a short time")]
    Limit,
}

/// Returns how a queue with these safeguards loses a message, if it does. Needs a connection of its own, because a
/// broker that is short of memory or disk space blocks a connection that publishes.
pub(super) async fn find_loss(
    connection: &Connection,
    names: &BrokerNames,
    safeguards: Safeguards,
) -> Result<Option<MessageLoss>, BrokerError> {
    let probing = async {
        let probe = Probe::declare(connection, names, safeguards).await?;
        let result = probe.run().await?;
        probe.delete().await?;
        Ok(result)
    };
    let blocked = async {
        while !connection.status().blocked() {
            sleep(CHECK_PAUSE).await;
        }
    };

    tokio::select! {
        result = await_answer(PROBE_TIMEOUT, Box::pin(probing)) => result?,
        () = blocked => Err(BrokerError("it blocks publishers".to_owned())),
    }
}

struct Probe {
    channel: Channel,
    queue: String,
}

impl Probe {
    async fn declare(
        connection: &Connection,
        names: &BrokerNames,
        safeguards: Safeguards,
    ) -> lapin::Result<Self> {
        let channel = open_channel(connection).await?;
        channel
            .confirm_select(ConfirmSelectOptions::default())
            .await?;

        let queue = names.add_prefix(&probe_queue_name());
        let mut arguments = safeguards.to_arguments();
        arguments.insert("x-max-length".into(), AMQPValue::LongInt(1));
        arguments.insert("x-expires".into(), AMQPValue::LongInt(EXPIRY_MILLIS));
        channel
            .queue_declare(
                queue.as_str().into(),
                QueueDeclareOptions::durable(),
                arguments,
            )
            .await?;
        Ok(Self { channel, queue })
    }

    /// The inner error means that the broker answers, but the probe proves nothing.
    async fn run(&self) -> lapin::Result<Result<Option<MessageLoss>, BrokerError>> {
        let [first, others @ ..] = MESSAGES;
        if !self.publish(first).await? {
            return Ok(Err(BrokerError("it refused the message".to_owned())));
        }
        for body in others {
            self.publish(body).await?;
        }

        let Some(mut delivery) = self.read().await? else {
            return Ok(Ok(Some(MessageLoss::Limit)));
        };
        if delivery.data != first {
            return Ok(Ok(Some(MessageLoss::Overflow)));
        }
        self.channel
            .queue_purge(self.queue.as_str().into(), QueuePurgeOptions::default())
            .await?;

        for _ in 0..RETURNS {
            self.channel
                .basic_reject(delivery.delivery_tag, BasicRejectOptions { requeue: true })
                .await?;
            match self.read().await? {
                Some(again) => delivery = again,
                None => return Ok(Ok(Some(MessageLoss::Limit))),
            }
        }
        Ok(Ok(None))
    }

    /// Returns true if the broker has confirmed the message.
    async fn publish(&self, body: &[u8]) -> lapin::Result<bool> {
        let confirm = self
            .channel
            .basic_publish(
                "".into(),
                self.queue.as_str().into(),
                BasicPublishOptions::default(),
                body,
                BasicProperties::default(),
            )
            .await?;
        Ok(confirm.await?.is_ack())
    }

    async fn read(&self) -> lapin::Result<Option<Delivery>> {
        for _ in 0..READ_ATTEMPTS {
            let got = self
                .channel
                .basic_get(self.queue.as_str().into(), BasicGetOptions::default())
                .await?;
            if let Some(got) = got {
                return Ok(Some(got.delivery));
            }
            sleep(CHECK_PAUSE).await;
        }
        Ok(None)
    }

    async fn delete(self) -> lapin::Result<()> {
        self.channel
            .queue_delete(self.queue.into(), QueueDeleteOptions::default())
            .await
            .map(drop)
    }
}
