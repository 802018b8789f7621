//! Interface of message handlers.

use std::error::Error;

use async_trait::async_trait;

use crate::Message;

/// A message as a handler receives it.
#[derive(Debug, Clone)]
pub struct Delivery {
    /// The message.
    pub message: Message,
    /// Number of earlier deliveries that were interrupted because the consumer or its connection ended. Deliveries that
    /// ended with an error do not count.
    pub redeliveries: u32,
    /// True if the message may have been handled before, completely or in part.
    pub maybe_repeated: bool,
}

/// Error of a handler.
#[derive(Debug)]
pub enum HandlerError {
    /// A temporary failure, for example a time-out. The message is delivered again. The error is logged, so its text
    /// must not quote a ballot.
    Retry(Box<dyn Error + Send + Sync>),
    /// A temporary failure that concerns only this message and will last for a while. The message is delivered again
    /// after the longest delay, without immediate attempts.
    Postpone(Box<dyn Error + Send + Sync>),
    /// A permanent failure. The message becomes a dead letter, with the error as reason.
    Fail(Box<dyn Error + Send + Sync>),
}

impl HandlerError {
    /// Wraps a temporary failure.
    pub fn retry(error: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::Retry(error.into())
    }

    /// Wraps a temporary failure that concerns only this message and will last for a while.
    pub fn postpone(error: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::Postpone(error.into())
    }

    /// Wraps a permanent failure.
    pub fn fail(error: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self::Fail(error.into())
    }
}

/// Converts any error to a temporary failure, so that `?` retries the message.
impl<E: Error + Send + Sync + 'static> From<E> for HandlerError {
    fn from(error: E) -> Self {
        Self::retry(error)
    }
}

/// Exists for as long as this process has a delivery. Dropped without [`DeliveryGuard::complete`] if the subscription
/// was lost. The message may then be in transit to any process.
pub trait DeliveryGuard: Send {
    /// Reports that the delivery was handled, or that a copy is confirmed in another queue.
    fn complete(self: Box<Self>);
}

/// Handles messages. Must be idempotent. `Ok` acknowledges the message. After a panic, the message is postponed. After
/// the third, it becomes a dead letter.
#[async_trait]
pub trait Handler: Send + Sync + 'static {
    /// Handles a message and returns once all resulting messages are confirmed. Their ids must be derived from the
    /// message. After [`HANDLE_TIMEOUT`](crate::topology::HANDLE_TIMEOUT) the future is dropped and the message
    /// delivered again.
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError>;

    /// Called as soon as a message is delivered, before [`Handler::handle`].
    fn on_delivery(&self, _message: &Message) -> Option<Box<dyn DeliveryGuard>> {
        None
    }

    /// Returns true if [`Handler::on_delivery`] has done all that a message needs. It is acknowledged at once, and is no
    /// sign of progress: it appears in no metric, and ends no outage.
    fn is_signal(&self, _message: &Message) -> bool {
        false
    }

    /// Returns true if the handler's dependencies are available. Called repeatedly while an outage pauses the consumer.
    async fn is_healthy(&self) -> bool {
        true
    }
}
