//! Subscription to a queue of the embedded bus.

use std::sync::Arc;

use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::BusState;
use super::memory_queue::CountGuard;
use super::store::{self, StoredMessage};
use crate::processor::{DeliveryProcessor, DeliveryVerdict};
use crate::topology::{Delay, QueueSet};
use crate::{DeliveryGuard, Handler};

/// Consumes until `shutdown`, then waits for running handlers.
pub(super) async fn run(
    shared: &Arc<BusState>,
    queue: &'static QueueSet,
    handler: Arc<dyn Handler>,
    shutdown: CancellationToken,
) {
    let processor = Arc::new(DeliveryProcessor::new(queue, handler));
    while !shutdown.is_cancelled() {
        if consume_until_end(shared, queue, &processor, &shutdown).await == SubscriptionEnd::Outage
        {
            tracing::warn!(
                queue = queue.name,
                "dependency unavailable; consumer paused"
            );
            if shutdown
                .run_until_cancelled(processor.wait_for_recovery())
                .await
                .is_some()
            {
                tracing::info!(
                    queue = queue.name,
                    "dependency available again; consumer resumed"
                );
            }
        }
    }
}

#[derive(PartialEq, Eq)]
enum SubscriptionEnd {
    Shutdown,
    Outage,
}

async fn consume_until_end(
    shared: &Arc<BusState>,
    queue: &'static QueueSet,
    processor: &Arc<DeliveryProcessor>,
    shutdown: &CancellationToken,
) -> SubscriptionEnd {
    let waiting = shared.memory_queue(queue);
    let _consumer = waiting.count_consumer();
    let mut jobs = JoinSet::new();
    let mut suspect = JoinSet::new();

    let end = loop {
        let full = jobs.len() >= usize::from(queue.prefetch);
        tokio::select! {
            biased;
            () = shutdown.cancelled() => break SubscriptionEnd::Shutdown,
            () = processor.outage.wait_for_start() => break SubscriptionEnd::Outage,
            Some(_) = jobs.join_next() => {}
            Some(_) = suspect.join_next() => {}
            row = waiting.pop_suspect(), if suspect.is_empty() => {
                let guard = processor.announce_delivery(&row.message);
                suspect.spawn(handle_suspect(shared.clone(), processor.clone(), row, guard));
            }
            row = waiting.pop(), if !full => {
                let guard = processor.announce_delivery(&row.message);
                jobs.spawn(handle_message(shared.clone(), processor.clone(), row, guard));
            }
        }
    };

    while jobs.join_next().await.is_some() || suspect.join_next().await.is_some() {}
    end
}

async fn handle_message(
    shared: Arc<BusState>,
    processor: Arc<DeliveryProcessor>,
    row: StoredMessage,
    guard: Option<Box<dyn DeliveryGuard>>,
) {
    let _delivery: CountGuard<'_> = shared.memory_queue(row.queue).guard_delivery();
    let verdict = processor.process(row.message.clone(), row.counters).await;
    apply_verdict(&shared, row, verdict).await;
    guard.into_iter().for_each(DeliveryGuard::complete);
}

/// Handles a suspect alone, and stores the begin and the end. If the process dies in between, the next start counts a
/// crash for the suspect.
async fn handle_suspect(
    shared: Arc<BusState>,
    processor: Arc<DeliveryProcessor>,
    row: StoredMessage,
    guard: Option<Box<dyn DeliveryGuard>>,
) {
    let _delivery: CountGuard<'_> = shared.memory_queue(row.queue).guard_delivery();
    let turn = processor.take_exclusive_turn().await;
    let seq = row.seq;

    let verdict = match shared
        .database
        .write(move |tx| store::begin_alone(tx, seq))
        .await
    {
        Ok(()) => {
            processor
                .process_alone(&turn, row.message.clone(), row.counters)
                .await
        }
        Err(error) => {
            tracing::error!(%error, message.id = row.message.id, "could not store that a message is being handled alone; postponed");
            DeliveryVerdict::Postpone(Delay::S15, row.counters)
        }
    };

    if let Err(error) = shared
        .database
        .write(move |tx| store::end_alone(tx, seq))
        .await
    {
        tracing::error!(%error, message.id = row.message.id, "could not store that a message was handled alone; a later crash may be counted against it");
    }

    apply_verdict(&shared, row, verdict).await;
    guard.into_iter().for_each(DeliveryGuard::complete);
}

async fn apply_verdict(shared: &BusState, row: StoredMessage, verdict: DeliveryVerdict) {
    match verdict {
        DeliveryVerdict::Acknowledge => shared.acks.delete(row.seq),
        DeliveryVerdict::Postpone(delay, counters) => shared.postpone(row, delay, counters),
        DeliveryVerdict::GiveUp(reason) => give_up(shared, row, reason).await,
    }
}

async fn give_up(shared: &BusState, row: StoredMessage, reason: String) {
    let dead = row.clone();
    let stored = shared
        .database
        .write(move |tx| store::move_to_dead_letters(tx, &dead, &reason))
        .await;
    if let Err(error) = stored {
        tracing::error!(%error, message.id = row.message.id, "could not store a dead letter; postponed");
        let counters = row.counters;
        shared.postpone(row, Delay::S15, counters);
    }
}
