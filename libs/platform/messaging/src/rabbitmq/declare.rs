//! Declares the topology on a broker.

use lapin::options::{ExchangeDeclareOptions, QueueBindOptions, QueueDeclareOptions};
use lapin::protocol::{AMQPErrorKind, AMQPSoftError};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{Channel, Connection, ErrorKind, ExchangeKind};

use super::broker::Broker;
use super::channel::open_channel;
use crate::QueueDepth;
use crate::topology::{
    BALLOTS_EXCHANGE, DEAD_LETTER_QUEUE, Delay, QueueSet, REGISTER_EXCHANGE, REGISTERED_EXCHANGE,
    TASK_QUEUES, TASKS_EXCHANGE, delay_queue_name, suspects_queue_name,
};

/// Reason for declaring.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The objects may be new. Existing ones with other properties cause PRECONDITION_FAILED.
    Create,
    /// The objects have existed, so each missing one is logged.
    Restore,
}

/// Declares exchanges, queues and bindings one after the other. Takes names without the prefix.
pub(super) struct Declarer<'a> {
    connection: &'a Connection,
    broker: &'a Broker,
    purpose: Purpose,
    /// Replaced after each expected error, because the broker closes it then.
    pub(super) channel: Channel,
}

impl<'a> Declarer<'a> {
    pub(super) async fn open(
        connection: &'a Connection,
        broker: &'a Broker,
        purpose: Purpose,
    ) -> lapin::Result<Self> {
        Ok(Self {
            connection,
            broker,
            purpose,
            channel: open_channel(connection).await?,
        })
    }

    pub(super) async fn close(self) -> lapin::Result<()> {
        self.channel.close(200, "declared".into()).await
    }

    /// Declares all exchanges and task queues.
    pub(super) async fn declare_topology(&mut self) -> lapin::Result<()> {
        self.declare_exchange(TASKS_EXCHANGE, ExchangeKind::Topic)
            .await?;
        self.declare_exchange(BALLOTS_EXCHANGE, ExchangeKind::Topic)
            .await?;
        self.declare_exchange(REGISTER_EXCHANGE, ExchangeKind::Direct)
            .await?;
        self.declare_exchange(REGISTERED_EXCHANGE, ExchangeKind::Fanout)
            .await?;
        self.declare_queue(DEAD_LETTER_QUEUE, &[]).await?;
        for queue in TASK_QUEUES {
            if self.broker.needs_queue(queue) {
                self.declare_single(queue).await?;
            }
        }
        Ok(())
    }

    /// Declares a queue that belongs to no group, with its bindings and its queues for bursts, delays and suspects.
    pub(super) async fn declare_single(&mut self, queue: &QueueSet) -> lapin::Result<()> {
        self.declare_queue(queue.name, &[]).await?;
        for fact in queue.facts {
            self.bind_queue(queue.name, TASKS_EXCHANGE, fact).await?;
        }
        if let Some(overflow) = queue.overflow_queue_name() {
            self.declare_queue(&overflow, &[]).await?;
        }
        self.declare_helper_queues(queue).await
    }

    /// Declares the queues for delayed messages and suspects of a queue or group.
    pub(super) async fn declare_helper_queues(&mut self, queue: &QueueSet) -> lapin::Result<()> {
        self.declare_queue(&suspects_queue_name(queue.name), &[])
            .await?;
        let address = self.broker.names.add_prefix(&queue.first_queue_name());
        for &delay in queue.delays() {
            self.declare_queue(
                &delay_queue_name(delay, queue.name),
                &delay_arguments(delay, &address),
            )
            .await?;
        }
        Ok(())
    }

    /// Declares a queue of a group. Returns its depth if it did not have to be restored.
    pub(super) async fn declare_member(
        &mut self,
        group: &QueueSet,
        index: usize,
    ) -> lapin::Result<Option<QueueDepth>> {
        self.declare_queue(&group.member_name(index), &[]).await
    }

    /// Binds a queue of a group to the exchange for ballots.
    pub(super) async fn bind_member(&self, group: &QueueSet, index: usize) -> lapin::Result<()> {
        let key = format!("#.{}.{index}", group.short_name());
        self.bind_queue(&group.member_name(index), BALLOTS_EXCHANGE, &key)
            .await
    }

    async fn bind_queue(&self, queue: &str, exchange: &str, key: &str) -> lapin::Result<()> {
        let [queue, exchange] =
            [queue, exchange].map(|name| self.broker.names.add_prefix(name).into());
        self.channel
            .queue_bind(
                queue,
                exchange,
                key.into(),
                QueueBindOptions::default(),
                FieldTable::default(),
            )
            .await
    }

    async fn declare_exchange(&mut self, name: &str, kind: ExchangeKind) -> lapin::Result<()> {
        let exchange = self.broker.names.add_prefix(name);
        let declare = async |channel: &Channel, passive| {
            let options = ExchangeDeclareOptions {
                durable: true,
                passive,
                ..Default::default()
            };
            channel
                .exchange_declare(
                    exchange.as_str().into(),
                    kind.clone(),
                    options,
                    FieldTable::default(),
                )
                .await
        };
        match declare(&self.channel, self.purpose == Purpose::Restore).await {
            Err(error) if is_not_found(&error) => {
                self.channel = open_channel(self.connection).await?;
                declare(&self.channel, false).await?;
                tracing::warn!(exchange, "exchange was missing; declared again");
                Ok(())
            }
            declared => declared,
        }
    }

    async fn declare_queue(
        &mut self,
        name: &str,
        arguments: &[QueueArgument],
    ) -> lapin::Result<Option<QueueDepth>> {
        let queue = self.broker.names.add_prefix(name);
        if self.purpose == Purpose::Restore {
            match read_depth_on(&self.channel, &queue).await {
                Err(error) if is_not_found(&error) => {
                    self.channel = open_channel(self.connection).await?
                }
                found => return found.map(Some),
            }
        }
        self.create_queue(&queue, arguments).await?;
        if self.purpose == Purpose::Restore {
            tracing::warn!(
                queue,
                "queue was missing; declared again, without the messages that it held"
            );
        }
        Ok(None)
    }

    /// Creates a queue that refuses messages when it is full. Accepts an existing one that differs only in this.
    async fn create_queue(&mut self, name: &str, arguments: &[QueueArgument]) -> lapin::Result<()> {
        let declare = async |channel: &Channel, rejects: bool| {
            let mut table = FieldTable::default();
            table.insert(
                "x-queue-type".into(),
                AMQPValue::LongString("quorum".into()),
            );
            let overflow = rejects.then(reject_publish);
            for (argument, value) in arguments.iter().cloned().chain(overflow) {
                table.insert(argument.into(), value);
            }
            channel
                .queue_declare(name.into(), QueueDeclareOptions::durable(), table)
                .await
                .map(drop)
        };
        match declare(&self.channel, true).await {
            Err(error) if has_code(&error, AMQPSoftError::PRECONDITIONFAILED) => {
                self.channel = open_channel(self.connection).await?;
                declare(&self.channel, false).await?;
                self.broker.note_older_queue();
                Ok(())
            }
            declared => declared,
        }
    }
}

type QueueArgument = (&'static str, AMQPValue);

/// Makes a queue with a length limit refuse new messages. By default, it drops its oldest ones and still confirms.
fn reject_publish() -> QueueArgument {
    ("x-overflow", AMQPValue::LongString("reject-publish".into()))
}

/// Arguments of a delay queue, whose messages expire into their target queue. `at-least-once` needs `reject-publish`;
/// the default strategy may lose messages.
fn delay_arguments(delay: Delay, queue: &str) -> [QueueArgument; 5] {
    let text = |text: &str| AMQPValue::LongString(text.into());
    let milliseconds =
        i64::try_from(delay.duration().as_millis()).expect("the longest delay is an hour");
    [
        ("x-message-ttl", AMQPValue::LongLongInt(milliseconds)),
        ("x-dead-letter-exchange", text("")),
        ("x-dead-letter-routing-key", text(queue)),
        ("x-dead-letter-strategy", text("at-least-once")),
        reject_publish(),
    ]
}

/// Arguments of a classic queue, independent of the virtual host's default type.
pub(crate) fn classic_queue_arguments() -> FieldTable {
    let mut table = FieldTable::default();
    table.insert(
        "x-queue-type".into(),
        AMQPValue::LongString("classic".into()),
    );
    table
}

/// Like [`read_depth`], but returns `None` if the queue does not exist.
pub(crate) async fn find_depth(
    connection: &Connection,
    queue: &str,
) -> lapin::Result<Option<QueueDepth>> {
    match read_depth(connection, queue).await {
        Ok(depth) => Ok(Some(depth)),
        Err(error) if is_not_found(&error) => Ok(None),
        Err(error) => Err(error),
    }
}

pub(super) fn is_not_found(error: &lapin::Error) -> bool {
    has_code(error, AMQPSoftError::NOTFOUND)
}

fn has_code(error: &lapin::Error, code: AMQPSoftError) -> bool {
    matches!(error.kind(), ErrorKind::ProtocolError(protocol) if *protocol.kind() == AMQPErrorKind::Soft(code))
}

/// Returns the depth of a queue, by full name. Uses a separate channel, because the broker closes the channel if the
/// queue is missing.
pub(crate) async fn read_depth(connection: &Connection, queue: &str) -> lapin::Result<QueueDepth> {
    let channel = open_channel(connection).await?;
    let depth = read_depth_on(&channel, queue).await?;
    channel.close(200, "answered".into()).await?;
    Ok(depth)
}

/// Like [`read_depth`], on a channel that the caller keeps for further calls.
pub(crate) async fn read_depth_on(channel: &Channel, queue: &str) -> lapin::Result<QueueDepth> {
    let passive = QueueDeclareOptions {
        passive: true,
        ..Default::default()
    };
    let found = channel
        .queue_declare(queue.into(), passive, FieldTable::default())
        .await?;
    let ready = found.message_count().into();
    let consumers = found.consumer_count().into();
    Ok(QueueDepth {
        ready,
        unacknowledged: 0,
        consumers,
    })
}
