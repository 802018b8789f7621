//! Handles delivered batches. Batches that wait at the same time form a *round*: a [`BatchCounter`] counts them
//! together, which takes few calls to the stores. Soon after a round, the first batch of the next one waits for the
//! log's [`write_interval`](ballots::BallotLog::write_interval).

use std::{collections::VecDeque, panic::AssertUnwindSafe, pin::pin, sync::Arc, time::Duration};

use async_trait::async_trait;
use futures::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use messaging::{
    Delivery, DeliveryGuard, Handler, HandlerError, Message,
    topology::{QueueSet, ballot_groups},
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    time::{Instant, sleep},
};

use crate::{
    BatchCounter, CountError, DeliveredBatch, Stores,
    completeness::{InFlightTracker, read_signal},
};

/// Maximum number of batches per round. Needed for beats, which are empty batches: many may wait at once, and
/// [`MAX_ROUND_BYTES`] hardly limits them, because they have no ballots.
const MAX_ROUND_BATCHES: usize = 64;
/// Number of waiting batches that starts a round early. The broker delivers 24 per queue, less those whose
/// acknowledgement is pending, so a higher number would limit the rate of a single queue.
const MAX_HELD_BATCHES: usize = 16;
/// A round takes no further batch once it has this many bytes, which is some thousand ballots. So only its last batch
/// can exceed the limit. The limit is this low so that one call can store a whole round before its timeout, even if the
/// log takes only a few thousand ballots per second.
const MAX_ROUND_BYTES: usize = 256 << 10;
/// Maximum number of concurrent rounds. While one waits for the log's disk, the next is prepared.
const MAX_ROUNDS: usize = 2;
/// Maximum number of bytes of admitted batches: those of the current rounds and of the next. All others wait in
/// `BatchHandler::handle`, in order of arrival. A batch that times out there never enters a round.
const MAX_ADMITTED_BYTES: usize = (MAX_ROUNDS + 1) * MAX_ROUND_BYTES;

struct WaitingBatch {
    delivered: DeliveredBatch,
    /// Gets the result. Closed if the handler timed out.
    reply: oneshot::Sender<Result<(), CountError>>,
    /// One permit per byte, out of [`MAX_ADMITTED_BYTES`].
    _byte_permits: Option<OwnedSemaphorePermit>,
    /// True if it was delivered before. It may be handled alone, and then no other batch can join it.
    is_repeated: bool,
}

/// Handles the batches of one group of queues.
pub struct BatchHandler {
    stores: Stores,
    in_flight: Arc<InFlightTracker>,
    group: &'static QueueSet,
    queue: mpsc::Sender<WaitingBatch>,
    /// One permit per byte that may still be admitted.
    free_bytes: Arc<Semaphore>,
}

/// Returns a handler for each of [`ballot_groups`], and the future that runs their rounds.
pub(crate) fn create_handlers(
    counter: BatchCounter,
    in_flight: &Arc<InFlightTracker>,
) -> (Vec<BatchHandler>, impl Future<Output = ()> + use<>) {
    let (queue, waiting) = mpsc::channel(MAX_ROUND_BATCHES);
    let free_bytes = Arc::new(Semaphore::new(MAX_ADMITTED_BYTES));
    let handlers = ballot_groups()
        .map(|group| BatchHandler {
            stores: counter.stores.clone(),
            in_flight: in_flight.clone(),
            group,
            queue: queue.clone(),
            free_bytes: free_bytes.clone(),
        })
        .collect();
    (handlers, run_rounds(counter, waiting))
}

async fn run_rounds(counter: BatchCounter, mut arriving: mpsc::Receiver<WaitingBatch>) {
    let mut running: FuturesUnordered<BoxFuture<'static, bool>> = FuturesUnordered::new();
    let mut waiting = WaitingBatches::default();
    let mut bytes = MAX_ROUND_BYTES;
    let mut next_round = pin!(sleep(Duration::ZERO));
    let write_interval = counter.stores.ballots.write_interval();

    loop {
        let can_start = !waiting.0.is_empty() && running.len() < MAX_ROUNDS;
        let is_urgent = waiting.is_urgent(bytes);
        let due = async {
            if !is_urgent {
                next_round.as_mut().await;
            }
        };
        tokio::select! {
            biased;
            Some(in_time) = running.next() => bytes = next_round_size(bytes, in_time),
            batch = arriving.recv(), if waiting.0.len() < MAX_ROUND_BATCHES => match batch {
                Some(batch) => {
                    let now = Instant::now();
                    if waiting.0.is_empty() && now < next_round.deadline() {
                        next_round.as_mut().reset(now + write_interval);
                    }
                    waiting.0.push_back(batch);
                }
                // All handlers have ended, so nobody waits for a result.
                None => break,
            },
            () = due, if can_start => {
                let batches = waiting.take_round(bytes);
                if !batches.is_empty() {
                    next_round.as_mut().reset(Instant::now() + write_interval);
                    running.push(run_round(counter.clone(), batches).boxed());
                }
            }
        }
    }

    while running.next().await.is_some() {}
}

/// Returns the size of the next round in bytes. Rounds are halved while the stores are too slow, down to single
/// batches.
fn next_round_size(bytes: usize, in_time: bool) -> usize {
    if in_time {
        (bytes * 2).min(MAX_ROUND_BYTES)
    } else {
        (bytes / 2).max(1)
    }
}

/// Batches that are in no round yet, oldest first.
#[derive(Default)]
struct WaitingBatches(VecDeque<WaitingBatch>);

impl WaitingBatches {
    /// Returns true if the next round should not wait for further batches.
    fn is_urgent(&self, max_bytes: usize) -> bool {
        let bytes = self.0.iter().map(|batch| batch.delivered.body.len());
        self.0.len() >= MAX_HELD_BATCHES
            || self.0.iter().any(|batch| batch.is_repeated)
            || bytes.sum::<usize>() >= max_bytes
    }

    /// Takes the batches of a round. Skips those whose handler timed out, because they are delivered again.
    fn take_round(&mut self, max_bytes: usize) -> Vec<WaitingBatch> {
        let mut batches = Vec::new();
        let mut bytes = 0;
        while bytes < max_bytes
            && let Some(next) = self.0.pop_front()
        {
            if !next.reply.is_closed() {
                bytes += next.delivered.body.len();
                batches.push(next);
            }
        }
        batches
    }
}

/// Runs one round. Returns true if the stores answered in time.
async fn run_round(counter: BatchCounter, waiting: Vec<WaitingBatch>) -> bool {
    #[expect(clippy::cast_precision_loss, reason = "a round is small")]
    metrics::histogram!("tally_round_batches").record(waiting.len() as f64);

    let delivered = Vec::from_iter(waiting.iter().map(|batch| batch.delivered.clone()));
    let count = |batches| AssertUnwindSafe(counter.count_batches(batches)).catch_unwind();

    // A handler may have timed out. Its batch is delivered again then.
    if let Ok(results) = count(&delivered).await {
        let mut in_time = true;
        for (result, batch) in results.into_iter().zip(waiting) {
            in_time &= !matches!(result, Err(CountError::Retry(_)));
            let _ = batch.reply.send(result);
        }
        return in_time;
    }

    // After a panic, runs each batch alone, so that only the faulty one fails.
    for (alone, batch) in delivered.chunks(1).zip(waiting) {
        if let Ok(mut results) = count(alone).await {
            let _ = batch.reply.send(results.pop().unwrap_or(Ok(())));
        }
    }
    true
}

#[async_trait]
impl Handler for BatchHandler {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        let Message { id, body, .. } = delivery.message;
        let bytes = u32::try_from(body.len().min(MAX_ROUND_BYTES)).expect("a round is small");
        let byte_permits = self.free_bytes.clone().acquire_many_owned(bytes).await.ok();

        let (reply, answer) = oneshot::channel();
        let group = self.group;
        let queued = self.queue.send(WaitingBatch {
            delivered: DeliveredBatch { group, body },
            reply,
            _byte_permits: byte_permits,
            is_repeated: delivery.maybe_repeated,
        });
        queued
            .await
            .or(Err(HandlerError::retry("the process stops")))?;

        // If counting panicked, `reply` was dropped. The handler panics too, so that the message becomes a dead letter
        // after a few attempts, with this text as the reason.
        let Ok(result) = answer.await else {
            panic!("counting stopped; the log of tally shows where");
        };

        let handled = match result {
            Ok(()) | Err(CountError::Deleted) => Ok(()),
            // In these two cases, the batch is not handled yet, so it stays in flight.
            Err(failure @ CountError::Retry(_)) => return Err(HandlerError::retry(failure)),
            Err(CountError::UnreadableContest(reason)) => {
                let reason = format!("contest unreadable: {reason}");
                return Err(HandlerError::postpone(reason));
            }
            Err(failure @ CountError::Fail(_)) => Err(HandlerError::fail(failure)),
        };

        self.in_flight.note_handled(&id);
        handled
    }

    fn on_delivery(&self, message: &Message) -> Option<Box<dyn DeliveryGuard>> {
        self.in_flight.note_delivery(message)
    }

    fn is_signal(&self, message: &Message) -> bool {
        read_signal(message).is_some()
    }

    async fn is_healthy(&self) -> bool {
        let Stores { ballots, counters } = &self.stores;
        ballots.check_ready().await.is_ok()
            && counters.check_ready().await.is_ok()
            && ballots.find_write_refusal().await.is_none()
            && counters.find_write_refusal().await.is_none()
    }
}

#[cfg(test)]
mod tests;
