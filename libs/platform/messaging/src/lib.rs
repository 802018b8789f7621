//! Message bus: the trait [`Bus`], with implementations for RabbitMQ quorum queues and for the embedded database.
//!
//! A message is acknowledged after its handler has returned, and counts as published once confirmed. Only this library
//! decides between acknowledging, postponing and giving up.

pub mod embedded;
mod handler;
mod message;
mod processor;
pub mod rabbitmq;
pub mod topology;

use std::sync::Arc;

use async_trait::async_trait;
use futures::future::try_join_all;
pub use handler::{Delivery, DeliveryGuard, Handler, HandlerError};
pub use message::{DeadLetter, MAX_MESSAGE_BYTES, Message, Route};
use tokio_util::sync::CancellationToken;

use crate::topology::{QueueSet, delay_queue_name, suspects_queue_name};

/// Number of dead letters that a search keeps in memory.
const MAX_SEARCHED_LETTERS: usize = 10_000;

/// Error of a publish.
#[derive(Debug, thiserror::Error)]
pub enum PublishError {
    /// No confirm came in time, so the broker may or may not have the message.
    #[error("the broker did not confirm in time; it may or may not have the message")]
    Unknown,
    /// The broker refused the message: a nack, no bound queue, or too large.
    #[error("the broker refused the message: {0}")]
    Refused(String),
    /// The message was not sent, for example because there was no connection.
    #[error("the message was not sent to the broker: {0}")]
    Unreachable(String),
}

/// Error of a request to the broker.
#[derive(Debug, Clone, thiserror::Error)]
#[error("request to the broker failed: {0}")]
pub struct BrokerError(pub String);

/// Error of a request to requeue or delete a dead letter.
#[derive(Debug, Clone, thiserror::Error)]
pub enum DeadLetterError {
    /// The message came from this queue, which does not exist any more. It cannot be requeued, and stays a dead letter.
    #[error(
        "the message came from the queue `{0}`, which no longer exists; add its group to the setting `ballot_groups` \
         of every service and restart them, or delete the message"
    )]
    UnknownQueue(String),
    /// A request to the broker failed.
    #[error(transparent)]
    Broker(#[from] BrokerError),
}

/// Number of messages and consumers of a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct QueueDepth {
    /// Messages that wait for delivery.
    pub ready: u64,
    /// Delivered messages that are not acknowledged. 0 on RabbitMQ, because AMQP does not report this number.
    pub unacknowledged: u64,
    /// Consumers.
    pub consumers: u64,
}

/// A message bus.
#[async_trait]
pub trait Bus: Send + Sync + 'static {
    /// Publishes a message and awaits the confirm. Callers should publish concurrently, because a confirm takes
    /// milliseconds.
    async fn publish(&self, route: &Route, message: Message) -> Result<(), PublishError>;

    /// Declares a single queue, or the first `queues` queues of a group, so that no message waits for a declaration.
    /// Leaves existing queues unchanged.
    async fn declare_queues(
        &self,
        _group: &'static QueueSet,
        _queues: usize,
    ) -> Result<(), BrokerError> {
        Ok(())
    }

    /// Restores the first `queues` queues of a group and their bindings whenever somebody deletes them. `create_probe`
    /// returns a message that the group's consumers ignore.
    fn keep_queues(
        &self,
        _group: &'static QueueSet,
        _queues: usize,
        _create_probe: fn() -> Message,
    ) {
    }

    /// Returns the number of queues of a group that a publisher should use: `wanted`, unless the bus has a single queue
    /// per group.
    fn limit_group_queues(&self, wanted: usize) -> usize {
        wanted
    }

    /// Returns the maximum number of unconfirmed batches for a publisher: `wanted`, unless the bus confirms all waiting
    /// messages together. Then it is 1, because one large batch takes no longer than several small ones.
    fn limit_unconfirmed(&self, wanted: usize) -> usize {
        wanted
    }

    /// Passes the messages of a queue, or of all current and future queues of a group, to the handler. Reconnects until
    /// `shutdown`, then waits for running handlers.
    async fn consume(
        &self,
        queue: &'static QueueSet,
        handler: Arc<dyn Handler>,
        shutdown: CancellationToken,
    );

    /// Returns the depth of a queue including its overflow queue, or the sum over a group's queues.
    async fn queue_depth(&self, queue: &str) -> Result<QueueDepth, BrokerError>;

    /// Counts all messages for a queue or group, including delayed messages and suspects, which may crash their
    /// consumer. Includes delivered messages only if the bus reports their number. Counts delay queues before the main
    /// queue, so that a message that moves to the main queue during the count is not missed.
    async fn count_waiting(&self, queue: &'static QueueSet) -> Result<u64, BrokerError> {
        let delay_queues: Vec<_> = queue
            .delays()
            .iter()
            .map(|delay| delay_queue_name(*delay, queue.name))
            .collect();
        let mut waiting = 0;
        // From the longest delay on: the embedded bus counts a message by its remaining delay, so it could otherwise
        // move to a queue that was already counted.
        for name in delay_queues
            .iter()
            .rev()
            .chain([&suspects_queue_name(queue.name)])
        {
            waiting += self.queue_depth(name).await?.ready;
        }
        let depth = self.queue_depth(queue.name).await?;
        Ok(waiting + depth.ready + depth.unacknowledged)
    }

    /// Returns the depth of each queue of a group, by index. RabbitMQ counts a lost consumer until the consumer's
    /// deliveries are back in the queue, and reports 0 messages and 0 consumers if the queue's leader does not answer.
    /// `None` if this bus has a single queue per group; [`Bus::count_waiting`] is then exact.
    async fn group_depths(
        &self,
        _group: &'static QueueSet,
    ) -> Result<Option<Vec<QueueDepth>>, BrokerError> {
        Ok(None)
    }

    /// Returns the number of subscriptions to ballots that this process has started. After an increase, deliveries to
    /// an earlier subscription may have been lost in transit.
    fn count_subscriptions(&self) -> u64 {
        0
    }

    /// Checks that the bus can accept messages now, for `/readyz`.
    async fn check_ready(&self) -> Result<(), BrokerError>;

    /// Returns the reason if a queue has been refusing this process's messages, for example because it is full.
    fn find_write_refusal(&self) -> Option<String> {
        None
    }

    /// Returns up to `limit` dead letters, oldest first, without removing any.
    async fn list_dead_letters(&self, limit: usize) -> Result<Vec<DeadLetter>, BrokerError>;

    /// Moves a dead letter back to its queue, by message id. Returns `false` if there is no such letter.
    async fn requeue_dead_letter(&self, id: &str) -> Result<bool, DeadLetterError>;

    /// Deletes a dead letter, by message id. Returns `false` if there is no such letter.
    async fn delete_dead_letter(&self, id: &str) -> Result<bool, DeadLetterError>;

    /// Deletes the selected ones among the oldest 10,000 dead letters, until none of those is selected.
    async fn delete_dead_letters(
        &self,
        is_selected: &(dyn for<'a> Fn(&'a DeadLetter) -> bool + Sync),
    ) -> Result<(), DeadLetterError> {
        loop {
            let mut letters = self.list_dead_letters(MAX_SEARCHED_LETTERS).await?;
            let is_all = letters.len() < MAX_SEARCHED_LETTERS;
            letters.retain(is_selected);
            try_join_all(
                letters
                    .iter()
                    .map(|letter| self.delete_dead_letter(&letter.id)),
            )
            .await?;
            if is_all || letters.is_empty() {
                return Ok(());
            }
        }
    }
}
