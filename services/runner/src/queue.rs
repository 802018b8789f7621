//! The task's queue, and its messages.

use std::time::Duration;

use anyhow::{Result, anyhow};
use computation::{IDLE_QUEUE, name_demand_queue, name_work_queue};
use futures::StreamExt as _;
use lapin::{
    BasicProperties, Channel, Connection, Consumer,
    options::{
        BasicCancelOptions, BasicConsumeOptions, BasicGetOptions, BasicNackOptions,
        BasicPublishOptions, BasicQosOptions, ConfirmSelectOptions, QueueBindOptions,
        QueueDeclareOptions, QueuePurgeOptions,
    },
    types::{AMQPValue, FieldTable},
};
use pieces::{
    ListedPiece, Piece, PieceId, Start, Step,
    stored::{decode_object, encode_object},
};

use crate::task::Task;

/// Exchange for the bindings of idle workers. Nothing is published to it.
const IDLE_EXCHANGE: &str = "amq.direct";
/// Deliveries after which RabbitMQ drops a message. Its default is 20, and version 3 has no value for "never".
const DELIVERY_LIMIT: i32 = i32::MAX;
/// Time limit of a request to the broker. A paused broker keeps its connections open.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Value of `delivery_mode` for messages that survive a restart.
const PERSISTENT: u8 = 2;

/// Work for one worker: a command, a piece, a batch, or several pieces that are too short for a message each.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    /// Start that the work belongs to.
    pub start: Start,
    /// The command, or the first piece.
    pub step: Step,
    /// Empty for a command.
    pub pieces: Vec<ListedPiece>,
}

impl Message {
    pub fn for_pieces(start: Start, pieces: Vec<ListedPiece>) -> Self {
        Self {
            start,
            step: Step::Piece(pieces[0].index),
            pieces,
        }
    }

    pub fn for_command(start: Start, step: Step) -> Self {
        Self {
            start,
            step,
            pieces: vec![],
        }
    }

    pub fn list_steps(&self) -> impl Iterator<Item = Step> {
        [self.step].into_iter().chain(
            self.pieces
                .iter()
                .skip(1)
                .map(|listed| Step::Piece(listed.index)),
        )
    }

    /// Begins with the positional form of one piece, which is the most frequent message. Anything more follows as a list.
    pub fn encode(&self) -> Vec<u8> {
        let (id, piece, rest) = match &self.pieces[..] {
            [] => (PieceId::JOIN, Piece::NONE, vec![]),
            [
                ListedPiece {
                    id,
                    piece,
                    input: None,
                    ..
                },
            ] => (*id, piece, vec![]),
            pieces => (PieceId::JOIN, Piece::NONE, encode_object(pieces)),
        };
        [
            postcard::to_vec(&(self.start, self.step, id, piece))
                .expect("a Vec takes all that is written"),
            rest,
        ]
        .concat()
    }

    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let ((start, step, id, piece), rest) = postcard::take_from_bytes(bytes).ok()?;
        let pieces = match (step, rest) {
            (Step::Piece(index), []) => vec![ListedPiece {
                index,
                id,
                piece,
                input: None,
            }],
            (Step::Piece(_), rest) => {
                Some(decode_object::<Vec<_>>(rest).ok()?).filter(|pieces| !pieces.is_empty())?
            }
            (Step::Image | Step::Packages | Step::Split | Step::Join, _) => vec![],
        };
        Some(Self {
            start,
            step,
            pieces,
        })
    }
}

/// Gives the coordinator its queue: RabbitMQ, or a simulation with faults in the tests.
pub trait Broker {
    type Queue: StepQueue;

    /// Connects. After an error of the connection, open a new one.
    async fn open(&self) -> Result<Self::Queue>;
}

/// What the coordinator does with the queue.
pub trait StepQueue {
    /// Returns false after the loss of the connection.
    fn is_open(&self) -> bool;

    /// Returns the number of messages for workers of a size that none of them holds. A queue whose leader is slow
    /// reports 0.
    async fn count_waiting(&self, size: u8) -> Result<u32>;

    /// Removes these messages.
    async fn purge(&self, size: u8) -> Result<()>;

    /// Publishes messages, and waits until the broker has handled them. A full queue refuses some; the coordinator
    /// sends those again when the queue is empty.
    async fn publish(&self, size: u8, messages: &[Message]) -> Result<()>;

    /// Asks the autoscaler for a number of workers of a size.
    async fn set_demand(&self, size: u8, workers: u32) -> Result<()>;
}

/// A connection to the queue. After an error, open a new one.
pub struct Queue {
    pub channel: Channel,
    _connection: Connection,
}

/// Fails if a request takes too long.
pub async fn limit_time<T>(request: impl Future<Output = lapin::Result<T>>) -> Result<T> {
    Ok(tokio::time::timeout(REQUEST_TIMEOUT, request)
        .await
        .map_err(|_| anyhow!("RabbitMQ does not answer"))??)
}

impl Broker for Task {
    type Queue = Queue;

    /// Connects under the name of the pod.
    async fn open(&self) -> Result<Queue> {
        let opening =
            amqp::open_connection(&self.amqp_url, &self.pod, self.amqp_certificates.clone());
        let connection = opening.await.map_err(|why| anyhow!(why))?;
        let queue = Queue {
            channel: limit_time(connection.create_channel()).await?,
            _connection: connection,
        };
        limit_time(
            queue
                .channel
                .confirm_select(ConfirmSelectOptions::default()),
        )
        .await?;
        Ok(queue)
    }
}

impl StepQueue for Queue {
    fn is_open(&self) -> bool {
        self.channel.status().connected()
    }

    async fn count_waiting(&self, size: u8) -> Result<u32> {
        self.declare(
            &name_work_queue(size),
            "quorum",
            Some(("x-delivery-limit", DELIVERY_LIMIT)),
        )
        .await
    }

    async fn purge(&self, size: u8) -> Result<()> {
        self.count_waiting(size).await?;
        limit_time(
            self.channel
                .queue_purge(name_work_queue(size).into(), QueuePurgeOptions::default()),
        )
        .await
        .map(drop)
    }

    async fn publish(&self, size: u8, messages: &[Message]) -> Result<()> {
        if size > 0 {
            self.count_waiting(size).await?;
        }
        self.publish_bodies(&name_work_queue(size), messages.iter().map(Message::encode))
            .await
    }

    async fn set_demand(&self, size: u8, workers: u32) -> Result<()> {
        let name = name_demand_queue(size);
        let before = self.declare(&name, "classic", None).await?;
        for _ in workers..before {
            limit_time(
                self.channel
                    .basic_get(name.as_str().into(), BasicGetOptions { no_ack: true }),
            )
            .await?;
        }
        self.publish_bodies(&name, (before..workers).map(|_| vec![]))
            .await
    }
}

impl Queue {
    /// Creates a queue of a type unless it exists, and returns its length.
    pub async fn declare(
        &self,
        name: &str,
        kind: &str,
        setting: Option<(&str, i32)>,
    ) -> Result<u32> {
        let mut arguments = FieldTable::default();
        arguments.insert("x-queue-type".into(), AMQPValue::LongString(kind.into()));
        if let Some((key, value)) = setting {
            arguments.insert(key.into(), AMQPValue::LongInt(value));
        }
        let options = QueueDeclareOptions {
            durable: true,
            ..QueueDeclareOptions::default()
        };

        Ok(
            limit_time(self.channel.queue_declare(name.into(), options, arguments))
                .await?
                .message_count(),
        )
    }

    async fn publish_bodies(
        &self,
        queue: &str,
        bodies: impl Iterator<Item = Vec<u8>>,
    ) -> Result<()> {
        let publish_all = async {
            let mut confirms = vec![];
            for body in bodies {
                let properties = BasicProperties::default().with_delivery_mode(PERSISTENT);
                let options = BasicPublishOptions::default();
                confirms.push(
                    self.channel
                        .basic_publish("".into(), queue.into(), options, &body, properties)
                        .await?,
                );
            }
            futures::future::try_join_all(confirms).await.map(drop)
        };
        limit_time(publish_all).await
    }

    /// Shows the autoscaler whether it may end a pod. A binding is visible at once, and needs no connection: a worker
    /// that is cut off in the middle of a piece stays busy.
    pub async fn set_idle(&self, pod: &str, is_idle: bool) -> Result<()> {
        self.declare(IDLE_QUEUE, "classic", None).await?;
        let queue = IDLE_QUEUE.into();
        let exchange = IDLE_EXCHANGE.into();
        let arguments = FieldTable::default();

        if is_idle {
            limit_time(self.channel.queue_bind(
                queue,
                exchange,
                pod.into(),
                QueueBindOptions::default(),
                arguments,
            ))
            .await
        } else {
            limit_time(
                self.channel
                    .queue_unbind(queue, exchange, pod.into(), arguments),
            )
            .await
        }
    }

    /// Starts a consumer that holds at most `prefetch` messages.
    pub async fn subscribe(&self, queue: &str, prefetch: u16) -> Result<Consumer> {
        limit_time(self.channel.basic_qos(prefetch, BasicQosOptions::default())).await?;
        let options = BasicConsumeOptions::default();
        let arguments = FieldTable::default();
        limit_time(
            self.channel
                .basic_consume(queue.into(), "".into(), options, arguments),
        )
        .await
    }

    /// Ends the deliveries to a consumer. Its stream ends after the messages that it has received.
    pub async fn cancel(&self, consumer: &Consumer) -> Result<()> {
        limit_time(
            self.channel
                .basic_cancel(consumer.tag(), BasicCancelOptions::default()),
        )
        .await
    }
}

/// Returns the messages that wait in a cancelled consumer to the queue.
pub async fn return_messages(mut consumer: Consumer) -> Result<()> {
    limit_time(async {
        while let Some(delivery) = consumer.next().await {
            delivery?
                .nack(BasicNackOptions {
                    requeue: true,
                    multiple: false,
                })
                .await?;
        }
        Ok(())
    })
    .await
}
