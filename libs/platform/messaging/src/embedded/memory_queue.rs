//! Message queues in memory.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::store::StoredMessage;
use super::tenant_turns::TenantTurns;
use crate::QueueDepth;
use crate::topology::{QueueSet, consumed_queues};

/// One queue in memory for each queue or group of the topology. A group needs only one, because a process cannot scale
/// out.
pub(super) struct MemoryQueues(Vec<MemoryQueue>);

impl Default for MemoryQueues {
    fn default() -> Self {
        Self(consumed_queues().map(|_| MemoryQueue::default()).collect())
    }
}

impl MemoryQueues {
    pub(super) fn find(&self, queue: &'static QueueSet) -> &MemoryQueue {
        let at = consumed_queues().position(|known| known.name == queue.name);
        &self.0[at.expect("every queue is one of the topology's")]
    }
}

/// Messages that wait for a consumer, with counts of deliveries and consumers.
#[derive(Default)]
pub(super) struct MemoryQueue {
    ready: WaitingRows,
    /// Messages that may crash the process. Handled singly.
    suspects: WaitingRows,
    unacknowledged: AtomicU64,
    consumers: AtomicU64,
}

/// Counts a consumer or a delivery until dropped.
pub(super) struct CountGuard<'a>(&'a AtomicU64);

impl Drop for CountGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[derive(Default)]
struct WaitingRows {
    rows: Mutex<TenantTurns>,
    bytes: AtomicUsize,
    arrived: Notify,
}

impl WaitingRows {
    fn push(&self, row: StoredMessage) {
        self.bytes
            .fetch_add(row.message.body.len(), Ordering::Relaxed);
        self.rows.lock().push_back(row);
        self.arrived.notify_one();
    }

    /// Waits for the next row. Counts the row as unacknowledged as soon as it leaves the queue.
    async fn pop(&self, unacknowledged: &AtomicU64) -> StoredMessage {
        loop {
            let popped = {
                let mut rows = self.rows.lock();
                let row = rows.pop_front();
                unacknowledged.fetch_add(row.iter().len() as u64, Ordering::Relaxed);
                row
            };
            match popped {
                Some(row) => {
                    self.bytes
                        .fetch_sub(row.message.body.len(), Ordering::Relaxed);
                    // A permit may represent several messages, so the next consumer must be woken too.
                    self.arrived.notify_one();
                    return row;
                }
                None => self.arrived.notified().await,
            }
        }
    }

    fn len(&self) -> u64 {
        self.rows.lock().len() as u64
    }
}

impl MemoryQueue {
    pub(super) fn push(&self, row: StoredMessage) {
        if row.counters.is_suspect() {
            self.suspects.push(row)
        } else {
            self.ready.push(row)
        }
    }

    /// Waits for the next message that may be handled concurrently with others.
    pub(super) async fn pop(&self) -> StoredMessage {
        self.ready.pop(&self.unacknowledged).await
    }

    /// Waits for the next message that must be handled alone.
    pub(super) async fn pop_suspect(&self) -> StoredMessage {
        self.suspects.pop(&self.unacknowledged).await
    }

    pub(super) fn count_consumer(&self) -> CountGuard<'_> {
        self.consumers.fetch_add(1, Ordering::Relaxed);
        CountGuard(&self.consumers)
    }

    /// Returns the guard of a popped message, which counts as unacknowledged until the guard is dropped. `pop` has
    /// added it to the number already.
    pub(super) fn guard_delivery(&self) -> CountGuard<'_> {
        CountGuard(&self.unacknowledged)
    }

    pub(super) fn depth(&self) -> QueueDepth {
        QueueDepth {
            ready: self.ready.len(),
            unacknowledged: self.unacknowledged.load(Ordering::Relaxed),
            consumers: self.consumers.load(Ordering::Relaxed),
        }
    }

    /// Returns the bytes of waiting messages, without suspects.
    pub(super) fn bytes(&self) -> usize {
        self.ready.bytes.load(Ordering::Relaxed)
    }

    /// Returns the number of messages that wait to be handled alone.
    pub(super) fn count_suspects(&self) -> u64 {
        self.suspects.len()
    }
}
