//! Message bus within a process, durable in the embedded database.
//!
//! A publish inserts a row per bound queue and is confirmed by the group commit. The message then waits in memory for a
//! consumer. The acknowledgement deletes the row in a later commit, which no caller awaits. So a message may be
//! delivered again after a crash, as with any broker.

mod ack_writer;
mod consumer;
mod delayed_messages;
mod handover;
mod memory_queue;
mod store;
mod tenant_turns;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use ::embedded::Database;
use async_trait::async_trait;
use jiff::Timestamp;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::ack_writer::AckQueue;
use self::delayed_messages::DelayedMessages;
pub use self::handover::{MoveError, move_messages};
use self::memory_queue::{MemoryQueue, MemoryQueues};
use self::store::StoredMessage;
use crate::processor::{DeliveryCounters, record_publish};
use crate::topology::{self, DEAD_LETTER_QUEUE, Delay, QueueSet, TASK_QUEUES, consumed_queues};
use crate::{
    BrokerError, Bus, DeadLetter, DeadLetterError, Handler, Message, PublishError, QueueDepth,
    Route,
};

/// Limit of bytes of ballots that wait in a group, in memory and on disk. Further ballots are refused.
const MAX_GROUP_BYTES: usize = 256 << 20;

/// Message bus within a process.
pub struct EmbeddedBus {
    shared: Arc<BusState>,
    stop: CancellationToken,
    tasks: TaskTracker,
}

struct BusState {
    database: Database,
    queues: MemoryQueues,
    delayed: DelayedMessages,
    acks: AckQueue,
    next_seq: AtomicI64,
}

impl EmbeddedBus {
    /// Opens the bus. Messages from an earlier process are queued again, and their delays continue.
    pub async fn open(database: Database) -> Result<Self, ::embedded::Error> {
        database.create_tables(store::SCHEMA).await?;
        let rows = database.write(store::recover).await?;
        let next_seq = database.read(store::read_highest_seq)? + 1;

        let (acks, writer) = AckQueue::new(database.clone());
        let queues = MemoryQueues::default();
        let delayed = DelayedMessages::default();
        let shared = Arc::new(BusState {
            database,
            queues,
            delayed,
            acks,
            next_seq: AtomicI64::new(next_seq),
        });
        shared.enqueue(rows);

        let bus = Self {
            shared,
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
        };
        bus.tasks.spawn(writer.run(bus.stop.clone()));
        let shared = bus.shared.clone();
        let stop = bus.stop.clone();
        bus.tasks.spawn(async move {
            stop.run_until_cancelled(delayed_messages::deliver_when_due(&shared))
                .await
        });
        Ok(bus)
    }

    /// Writes all acknowledgements and stops. Consumers must be cancelled first, with their own tokens.
    pub async fn close(self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }

    async fn store(&self, route: &Route, message: Message) -> Result<(), PublishError> {
        crate::message::check_size(&message)?;
        if let Route::Dead(queue, reason) = route {
            return self.store_dead_letter(queue, message, reason.clone()).await;
        }
        if let Route::Ballots { group, index, .. } = route {
            crate::message::check_queue_index(group, *index)?;
            if self.shared.memory_queue(group).bytes() > MAX_GROUP_BYTES {
                return Err(PublishError::Refused("the queue is full".to_owned()));
            }
        }

        let rows = self.shared.create_rows(route, message);
        if rows.is_empty() {
            return Err(PublishError::Refused("no queue is bound".to_owned()));
        }

        // In a separate Tokio task, so that a stored message reaches its consumer even if the caller stops waiting.
        let stored = self
            .tasks
            .spawn(store_and_enqueue(self.shared.clone(), rows));
        stored
            .await
            .unwrap_or_else(|e| Err(PublishError::Refused(e.to_string())))
    }

    async fn store_dead_letter(
        &self,
        queue: &'static QueueSet,
        message: Message,
        reason: String,
    ) -> Result<(), PublishError> {
        let written = self
            .shared
            .database
            .write(move |tx| store::insert_dead_letter(tx, queue, &message, &reason))
            .await;
        written.map_err(|e| PublishError::Refused(e.to_string()))
    }
}

impl Drop for EmbeddedBus {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

async fn store_and_enqueue(
    shared: Arc<BusState>,
    rows: Vec<StoredMessage>,
) -> Result<(), PublishError> {
    let stored = rows.clone();
    let written = shared
        .database
        .write_statement(move |tx| store::insert(tx, &stored))
        .await;
    written.map_err(|e| PublishError::Refused(e.to_string()))?;
    shared.enqueue(rows);
    Ok(())
}

async fn requeue_dead_letter(shared: Arc<BusState>, id: String) -> Result<bool, DeadLetterError> {
    let seq = shared.next_seq.fetch_add(1, Ordering::Relaxed);
    let requeued = shared
        .database
        .write(move |tx| store::requeue_dead_letter(tx, &id, seq))
        .await;
    let row = requeued.map_err(broker_error)??;
    let found = row.is_some();
    shared.enqueue(row);
    Ok(found)
}

impl BusState {
    /// Returns a row per queue at the end of the route.
    fn create_rows(&self, route: &Route, message: Message) -> Vec<StoredMessage> {
        let row = |queue: &'static QueueSet, delay: Option<Delay>| StoredMessage {
            seq: self.next_seq.fetch_add(1, Ordering::Relaxed),
            queue,
            due: delay.map(due_after),
            message: message.clone(),
            counters: DeliveryCounters::default(),
        };
        match route {
            Route::Fact(kind) => {
                let bound = TASK_QUEUES
                    .into_iter()
                    .filter(|queue| queue.facts.contains(kind));
                bound.map(|queue| row(queue, None)).collect()
            }
            Route::Queue(queue) | Route::Ballots { group: queue, .. } => vec![row(queue, None)],
            Route::Delayed(delay, queue) => vec![row(queue, Some(*delay))],
            Route::Dead(..) => vec![],
        }
    }

    /// Adds stored messages to their queues, or to the delayed messages.
    fn enqueue(&self, rows: impl IntoIterator<Item = StoredMessage>) {
        for row in rows {
            match row.due {
                Some(due) => self.delayed.add(due, row),
                None => self.memory_queue(row.queue).push(row),
            }
        }
    }

    fn memory_queue(&self, queue: &'static QueueSet) -> &MemoryQueue {
        self.queues.find(queue)
    }

    fn postpone(&self, mut row: StoredMessage, delay: Delay, counters: DeliveryCounters) {
        let due = due_after(delay);
        row.counters = counters;
        row.due = Some(due);
        self.acks.postpone(row.seq, due, counters);
        self.delayed.add(due, row);
    }

    fn find_depth(&self, queue: &str) -> Option<QueueDepth> {
        if let Some(queue) = topology::find_queue(queue) {
            return Some(self.memory_queue(queue).depth());
        }

        if let Some(queue) =
            consumed_queues().find(|q| topology::suspects_queue_name(q.name) == queue)
        {
            return Some(QueueDepth {
                ready: self.memory_queue(queue).count_suspects(),
                ..QueueDepth::default()
            });
        }

        for target in consumed_queues() {
            for &delay in target.delays() {
                if topology::delay_queue_name(delay, target.name) == queue {
                    return Some(QueueDepth {
                        ready: self.delayed.count(target, delay),
                        ..QueueDepth::default()
                    });
                }
            }
        }
        None
    }
}

fn due_after(delay: Delay) -> Timestamp {
    Timestamp::now() + delay.duration()
}

#[async_trait]
impl Bus for EmbeddedBus {
    async fn publish(&self, route: &Route, message: Message) -> Result<(), PublishError> {
        let began = Instant::now();
        let result = self.store(route, message).await;
        record_publish(began, &result);
        result
    }

    fn limit_group_queues(&self, wanted: usize) -> usize {
        wanted.min(1)
    }

    fn limit_unconfirmed(&self, wanted: usize) -> usize {
        wanted.min(1)
    }

    async fn consume(
        &self,
        queue: &'static QueueSet,
        handler: Arc<dyn Handler>,
        shutdown: CancellationToken,
    ) {
        consumer::run(&self.shared, queue, handler, shutdown).await;
    }

    async fn queue_depth(&self, queue: &str) -> Result<QueueDepth, BrokerError> {
        if queue == DEAD_LETTER_QUEUE {
            let ready = self
                .shared
                .database
                .read(store::count_dead_letters)
                .map_err(broker_error)?;
            return Ok(QueueDepth {
                ready,
                ..QueueDepth::default()
            });
        }
        self.shared
            .find_depth(queue)
            .ok_or_else(|| BrokerError(format!("there is no queue `{queue}`")))
    }

    async fn check_ready(&self) -> Result<(), BrokerError> {
        let write = self.shared.database.write(|_| Ok(()));
        let written = tokio::time::timeout(Duration::from_secs(1), write).await;
        written
            .map_err(|_| BrokerError("the database did not commit within 1 s".to_owned()))?
            .map_err(broker_error)
    }

    async fn list_dead_letters(&self, limit: usize) -> Result<Vec<DeadLetter>, BrokerError> {
        self.shared
            .database
            .scan(move |c| store::list_dead_letters(c, limit))
            .await
            .map_err(broker_error)
    }

    async fn requeue_dead_letter(&self, id: &str) -> Result<bool, DeadLetterError> {
        // In a separate Tokio task, so that the message reaches its consumer even if the caller stops waiting.
        let requeued = self
            .tasks
            .spawn(requeue_dead_letter(self.shared.clone(), id.to_owned()));
        requeued
            .await
            .unwrap_or_else(|e| Err(BrokerError(e.to_string()).into()))
    }

    async fn delete_dead_letter(&self, id: &str) -> Result<bool, DeadLetterError> {
        let id = id.to_owned();
        let deleted = self
            .shared
            .database
            .write(move |tx| store::delete_dead_letter(tx, &id))
            .await;
        Ok(deleted.map_err(broker_error)?)
    }
}

fn broker_error(error: ::embedded::Error) -> BrokerError {
    BrokerError(error.to_string())
}
