//! Adds facts to states, and then passes them on for notifications. Many deliveries share one call of the store.

use std::sync::Arc;

use async_trait::async_trait;
use bootstrap::{
    Context,
    notifications::{SubscribedTenants, publish_step},
    state_log, trace,
};
use jiff::Timestamp;
use messaging::{Bus, Delivery, Handler, HandlerError};
use task_history::History;
use task_model::{Fact, FactBody, TaskKey, TenantName, event::NotificationStep};
use task_records::Records;
use task_states::{Error, PURGE_MEMORY, StateStore};
use tokio::sync::{mpsc, oneshot};
use tracing::Instrument as _;

use crate::stalled_commands::NewCommands;

/// Maximum number of facts per call of the store. Equals the consumer's limit of unacknowledged messages.
const MAX_BATCH_SIZE: usize = 256;

/// Fact that waits for the next call of the store, and the channel for the result.
struct QueuedFact {
    fact: Fact,
    traceparent: Option<String>,
    result: oneshot::Sender<Result<(), Error>>,
}

/// Handles messages with facts. Acknowledges a message when the store has its fact.
pub struct FactHandler {
    queue: mpsc::Sender<QueuedFact>,
    states: Arc<dyn StateStore>,
    /// `None` if lost commands are not searched for.
    new_commands: Option<Arc<NewCommands>>,
    bus: Arc<dyn Bus>,
    records: Records,
    subscribed: SubscribedTenants,
}

/// Creates the handler and its background work, which ends when the handler is dropped.
pub fn create_fact_handler(
    context: &Context,
    new_commands: Option<Arc<NewCommands>>,
) -> (FactHandler, impl Future<Output = ()> + use<>) {
    let (queue, queued) = mpsc::channel(MAX_BATCH_SIZE);
    let handler = FactHandler {
        queue,
        states: context.states.clone(),
        new_commands,
        bus: context.bus.clone(),
        records: context.records.clone(),
        subscribed: SubscribedTenants::new(&context.records),
    };
    (handler, add_queued_facts(queued, context.states.clone()))
}

async fn add_queued_facts(mut queued: mpsc::Receiver<QueuedFact>, states: Arc<dyn StateStore>) {
    let mut batch = Vec::with_capacity(MAX_BATCH_SIZE);
    while queued.recv_many(&mut batch, MAX_BATCH_SIZE).await > 0 {
        #[expect(clippy::cast_precision_loss, reason = "a batch is small")]
        metrics::histogram!("status_worker_batch_size").record(batch.len() as f64);
        let (mut facts, origins): (Vec<_>, Vec<_>) = batch
            .drain(..)
            .map(|queued| (queued.fact, (queued.traceparent, queued.result)))
            .unzip();
        let now = Timestamp::now();
        facts
            .iter_mut()
            .for_each(|fact| fact.stamps.stored = Some(now));
        let result = states.add_facts(&facts).await;

        for (index, (traceparent, sender)) in origins.into_iter().enumerate() {
            if result.as_ref().is_ok_and(|are_new| are_new[index]) {
                state_log::log_fact("status-worker", &facts[index], traceparent.as_deref());
            }
            // If the receiver is gone, its consumer was cancelled and the message is delivered again.
            let _ = sender.send(result.as_ref().map(|_| ()).map_err(Error::clone));
        }
    }
}

impl FactHandler {
    async fn add_fact(&self, fact: Fact, traceparent: Option<&str>) -> Result<(), HandlerError> {
        let (sender, result) = oneshot::channel();
        self.queue
            .send(QueuedFact {
                fact,
                traceparent: traceparent.map(str::to_owned),
                result: sender,
            })
            .await
            .map_err(|_| HandlerError::retry("the process is stopping"))?;
        result
            .await
            .map_err(|_| HandlerError::retry("the process is stopping"))?
            .map_err(HandlerError::retry)
    }

    /// Returns true if a fact is about a purged task or a removed revision. Only checks facts that are so old that the
    /// state store may have forgotten the purge. Without an answer from the records, the fact counts.
    async fn is_obsolete(&self, fact: &Fact) -> bool {
        if Timestamp::now() < fact.time + PURGE_MEMORY / 4 {
            return false;
        }

        let key = TaskKey {
            tenant: fact.tenant.clone(),
            id: fact.task,
        };
        let is_removed = match History::read(&self.records, &key).await {
            Ok(history) if history.existing_records(fact.revision).command => Ok(false),
            Ok(history) => history.is_removed(fact.revision).await,
            Err(error) => Err(error),
        };
        is_removed.unwrap_or_else(|error| {
            tracing::debug!(task.id = %fact.task, %error, "could not check whether an old fact is obsolete");
            false
        })
    }

    /// Has `entrypoint` look for events. A failure only postpones this fact, so that it pauses no consumer of facts.
    async fn request_inspection(
        &self,
        tenant: &TenantName,
        step: &NotificationStep,
    ) -> Result<(), HandlerError> {
        if self
            .subscribed
            .contains(tenant)
            .await
            .map_err(HandlerError::postpone)?
        {
            publish_step(&*self.bus, step, None)
                .await
                .map_err(HandlerError::postpone)?;
        }
        Ok(())
    }
}

/// Returns the first step of a notification, if the fact can lead to an event.
fn create_inspection(fact: &Fact) -> Option<NotificationStep> {
    use FactBody::{Applied, Failed, Progress, Rejected, Reverted};
    matches!(
        fact.body,
        Applied { .. } | Failed { .. } | Rejected { .. } | Reverted { .. } | Progress { .. }
    )
    .then(|| NotificationStep::Inspect {
        tenant: fact.tenant.clone(),
        task: fact.task,
        revision: fact.revision,
        fact: fact.body.type_name().to_owned(),
    })
}

#[async_trait]
impl Handler for FactHandler {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        let message = &delivery.message;
        let received = message.headers.get(trace::HEADER).map(String::as_str);
        let span = trace::create_message_span(&message.kind, &message.id, received);
        let fact: Fact = message.decode_data().map_err(HandlerError::fail)?;
        span.record("task.id", tracing::field::display(fact.task));

        if Box::pin(self.is_obsolete(&fact)).await {
            return Ok(());
        }

        if let Some(commands) = &self.new_commands {
            commands.note_fact(&fact);
        }

        let inspection = create_inspection(&fact).map(|step| (fact.tenant.clone(), step));
        self.add_fact(fact, received).instrument(span).await?;
        match inspection {
            Some((tenant, step)) => self.request_inspection(&tenant, &step).await,
            None => Ok(()),
        }
    }

    async fn is_healthy(&self) -> bool {
        self.states.check_ready().await.is_ok() && self.states.find_write_refusal().await.is_none()
    }
}
