//! Declares the topology on a broker.

use lapin::options::{ExchangeDeclareOptions, QueueBindOptions, QueueDeclareOptions};
use lapin::protocol::{AMQPErrorKind, AMQPSoftError};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{Channel, Connection, ErrorKind, ExchangeKind};

use super::broker::Broker;
use super::channel::open_channel;
use crate::QueueDepth;
use crate::topology::{
    BALLOTS_EXCHANGE, DEAD_LETTER_QUEUE, DELIVERY_LIMIT, Delay, QueueSet, REGISTER_EXCHANGE,
    REGISTERED_EXCHANGE, TASK_QUEUES, TASKS_EXCHANGE, delay_queue_name, suspects_queue_name,
};

/// Reason for declaring.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The objects may be new. Existing ones with other properties cause PRECONDITION_FAILED.
    Create,
    /// The objects have existed, so each missing one is logged.
    Restore,
}

/// Arguments that keep a queue from dropping messages, weakest first. An existing queue cannot get further ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Safeguards {
    /// Queues from before 0.6.0.
    None,
    /// A full queue refuses new messages. By default, it drops its oldest ones and still confirms. Queues from before
    /// 0.8.0, and delay queues, which have no consumers.
    Overflow,
    /// In addition, a message may be delivered any number of times.
    All,
}

impl Safeguards {
    /// Returns the arguments of a quorum queue with these safeguards.
    pub(super) fn to_arguments(self) -> FieldTable {
        let mut table = FieldTable::default();
        table.insert("x-queue-type".into(), to_text("quorum"));
        if self >= Self::Overflow {
            table.insert("x-overflow".into(), to_text("reject-publish"));
        }
        if self == Self::All {
            table.insert(
                "x-delivery-limit".into(),
                AMQPValue::LongInt(DELIVERY_LIMIT),
            );
        }
        table
    }
}

/// Use of a queue.
#[derive(Clone, Copy)]
enum QueueKind<'a> {
    Consumed,
    /// Its messages expire into the queue with this full name.
    Delay(Delay, &'a str),
}

/// Declares exchanges, queues and bindings one after the other. Takes names without the prefix.
pub(super) struct Declarer<'a> {
    connection: &'a Connection,
    broker: &'a Broker,
    purpose: Purpose,
    /// Replaced after each expected error, because the broker closes it then.
    pub(super) channel: Channel,
    /// Weakest safeguards of the consumed queues that were declared so far.
    pub(super) weakest: Safeguards,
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
            weakest: Safeguards::All,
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
        self.declare_queue(DEAD_LETTER_QUEUE, QueueKind::Consumed)
            .await?;
        for queue in TASK_QUEUES {
            if self.broker.needs_queue(queue) {
                self.declare_single(queue).await?;
            }
        }
        Ok(())
    }

    /// Declares a queue that belongs to no group, with its bindings and its queues for bursts, delays and suspects.
    pub(super) async fn declare_single(&mut self, queue: &QueueSet) -> lapin::Result<()> {
        self.declare_queue(queue.name, QueueKind::Consumed).await?;
        for fact in queue.facts {
            self.bind_queue(queue.name, TASKS_EXCHANGE, fact).await?;
        }
        if let Some(overflow) = queue.overflow_queue_name() {
            self.declare_queue(&overflow, QueueKind::Consumed).await?;
        }
        self.declare_helper_queues(queue).await
    }

    /// Declares the queues for delayed messages and suspects of a queue or group.
    pub(super) async fn declare_helper_queues(&mut self, queue: &QueueSet) -> lapin::Result<()> {
        self.declare_queue(&suspects_queue_name(queue.name), QueueKind::Consumed)
            .await?;
        let address = self.broker.names.add_prefix(&queue.first_queue_name());
        for &delay in queue.delays() {
            self.declare_queue(
                &delay_queue_name(delay, queue.name),
                QueueKind::Delay(delay, &address),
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
        self.declare_queue(&group.member_name(index), QueueKind::Consumed)
            .await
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
        kind: QueueKind<'_>,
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

        match kind {
            QueueKind::Consumed => self.create_consumed_queue(&queue).await?,
            QueueKind::Delay(delay, target) => {
                self.create_queue(&queue, delay_arguments(delay, target))
                    .await?;
            }
        }

        if self.purpose == Purpose::Restore {
            tracing::warn!(
                queue,
                "queue was missing; declared again, without the messages that it held"
            );
        }
        Ok(None)
    }

    /// Creates a queue with all safeguards. Accepts an existing one that has fewer.
    async fn create_consumed_queue(&mut self, name: &str) -> lapin::Result<()> {
        for safeguards in [Safeguards::All, Safeguards::Overflow] {
            self.weakest = self.weakest.min(safeguards);
            match self.create_queue(name, safeguards.to_arguments()).await {
                Err(error) if has_code(&error, AMQPSoftError::PRECONDITIONFAILED) => {
                    self.channel = open_channel(self.connection).await?;
                }
                declared => return declared,
            }
        }

        self.weakest = Safeguards::None;
        self.create_queue(name, Safeguards::None.to_arguments())
            .await
    }

    async fn create_queue(&self, name: &str, arguments: FieldTable) -> lapin::Result<()> {
        self.channel
            .queue_declare(name.into(), QueueDeclareOptions::durable(), arguments)
            .await
            .map(drop)
    }
}

fn to_text(text: &str) -> AMQPValue {
    AMQPValue::LongString(text.into())
}

/// Arguments of a delay queue, whose messages expire into their target queue. `at-least-once` needs `reject-publish`;
/// the default strategy may lose messages.
fn delay_arguments(delay: Delay, queue: &str) -> FieldTable {
    let milliseconds =
        i64::try_from(delay.duration().as_millis()).expect("the longest delay is an hour");

    let mut table = Safeguards::Overflow.to_arguments();
    table.insert("x-message-ttl".into(), AMQPValue::LongLongInt(milliseconds));
    table.insert("x-dead-letter-exchange".into(), to_text(""));
    table.insert("x-dead-letter-routing-key".into(), to_text(queue));
    table.insert("x-dead-letter-strategy".into(), to_text("at-least-once"));
    table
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
