//! Adds facts to states. Many deliveries share one call of the store.

use std::sync::Arc;

use async_trait::async_trait;
use bootstrap::trace;
use domain::Fact;
use jiff::Timestamp;
use messaging::{Delivery, Handler, HandlerError};
use state::{Error, StateStore};
use tokio::sync::{mpsc, oneshot};
use tracing::Instrument as _;

use crate::stalled_commands::NewCommands;

/// Maximum number of facts per call of the store. Equals the consumer's limit of unacknowledged messages.
const MAX_BATCH_SIZE: usize = 256;

/// Fact that waits for the next call of the store, and the channel for the result.
struct QueuedFact {
    fact: Fact,
    result: oneshot::Sender<Result<(), Error>>,
}

/// Handles messages with facts. Acknowledges a message when the store has its fact.
pub struct FactHandler {
    queue: mpsc::Sender<QueuedFact>,
    states: Arc<dyn StateStore>,
    /// `None` if lost commands are not searched for.
    new_commands: Option<Arc<NewCommands>>,
}

/// Creates the handler and its background work, which ends when the handler is dropped.
pub fn create_fact_handler(
    states: Arc<dyn StateStore>,
    new_commands: Option<Arc<NewCommands>>,
) -> (FactHandler, impl Future<Output = ()>) {
    let (queue, queued) = mpsc::channel(MAX_BATCH_SIZE);
    (FactHandler { queue, states: states.clone(), new_commands }, add_queued_facts(queued, states))
}

async fn add_queued_facts(mut queued: mpsc::Receiver<QueuedFact>, states: Arc<dyn StateStore>) {
    let mut batch = Vec::with_capacity(MAX_BATCH_SIZE);
    while queued.recv_many(&mut batch, MAX_BATCH_SIZE).await > 0 {
        #[expect(clippy::cast_precision_loss, reason = "a batch is small")]
        metrics::histogram!("status_worker_batch_size").record(batch.len() as f64);
        let (mut facts, senders): (Vec<_>, Vec<_>) = batch.drain(..).map(|queued| (queued.fact, queued.result)).unzip();
        let now = Timestamp::now();
        facts.iter_mut().for_each(|fact| fact.stamps.stored = Some(now));
        let result = states.add_facts(&facts).await;
        for sender in senders {
            // If the receiver is gone, its consumer was cancelled and the message is delivered again.
            let _ = sender.send(result.clone());
        }
    }
}

impl FactHandler {
    async fn add_fact(&self, fact: Fact) -> Result<(), HandlerError> {
        let (sender, result) = oneshot::channel();
        self.queue
            .send(QueuedFact { fact, result: sender })
            .await
            .map_err(|_| HandlerError::retry("the process is stopping"))?;
        result.await.map_err(|_| HandlerError::retry("the process is stopping"))?.map_err(HandlerError::retry)
    }
}

#[async_trait]
impl Handler for FactHandler {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        let message = &delivery.message;
        let received = message.headers.get(trace::HEADER).map(String::as_str);
        let span = trace::create_message_span(&message.kind, &message.id, received);
        let fact: Fact = message.decode_data().map_err(HandlerError::fail)?;
        span.record("task.id", tracing::field::display(fact.task));
        if let Some(commands) = &self.new_commands {
            commands.note_fact(&fact);
        }
        self.add_fact(fact).instrument(span).await
    }

    async fn is_healthy(&self) -> bool {
        self.states.check_ready().await.is_ok() && self.states.find_write_refusal().await.is_none()
    }
}
