//! Keeps the queue filled, and notices when it has lost messages.

use std::{collections::HashSet, time::Duration};

use anyhow::Result;
use piece_store::Heartbeat;
use pieces::{MAX_REPORTED_RUNNING, RunningPiece, Step};
use tokio::time::Instant;

use crate::{
    queue::{Broker, Message, StepQueue},
    task::Task,
    worker::HEARTBEAT_INTERVAL,
};

/// Time without a sign of life after which a worker counts as gone.
const WORKER_TIMEOUT: Duration = HEARTBEAT_INTERVAL.saturating_mul(4);
/// Time without a report after which an empty queue is compared with the unfinished pieces.
const QUIET_TIME: Duration = HEARTBEAT_INTERVAL.saturating_mul(2);
/// Pause after a failed attempt to connect.
const CONNECT_PAUSE: Duration = Duration::from_secs(1);

pub struct Dispatcher<'t, B: Broker> {
    task: &'t Task,
    broker: &'t B,
    queue: Option<B::Queue>,
    /// True if nothing is known about the messages in the queue.
    is_unknown: bool,
    /// Pieces that workers held at the last refill. They get no second message.
    held: HashSet<Step>,
    /// Pieces that the last comparison did not find. A worker names a piece only in its next sign of life, so a piece
    /// counts as lost when it is missing twice.
    missing: HashSet<Step>,
    quiet_since: Instant,
}

impl<'t, B: Broker> Dispatcher<'t, B> {
    pub fn new(task: &'t Task, broker: &'t B) -> Self {
        let quiet_since = Instant::now();
        Self { task, broker, queue: None, is_unknown: true, held: HashSet::new(), missing: HashSet::new(), quiet_since }
    }

    /// Begins another stage, whose messages are not in the queue yet.
    pub fn begin(&mut self) {
        self.is_unknown = true;
    }

    pub fn is_connected(&self) -> bool {
        self.queue.is_some()
    }

    pub fn note_progress(&mut self) {
        self.quiet_since = Instant::now();
    }

    /// Returns the number of workers, and the pieces that some of them run.
    pub async fn read_workers(&self) -> Result<(u32, Vec<RunningPiece>)> {
        let workers = self.task.store.list_workers(WORKER_TIMEOUT).await?;
        let shown = &workers[..workers.len().min(MAX_REPORTED_RUNNING)];
        let now = jiff::Timestamp::now().as_millisecond();
        let update = |sign: Heartbeat| {
            let age = now.saturating_sub(sign.sent).max(0) as f64 / 1e3;
            sign.running.map(|piece| RunningPiece { seconds: piece.seconds + age, ..piece })
        };
        let signs = self.task.store.read_heartbeats(shown, self.task.spec.start).await?;
        Ok((workers.len() as u32, signs.into_iter().filter_map(update).collect()))
    }

    /// Returns true if all unfinished pieces have to be published again; the queue is empty then. That is so after each
    /// new connection, and if one of the `published` pieces is neither in the queue nor with a worker.
    pub async fn needs_refill(&mut self, published: impl Iterator<Item = Step>) -> Result<bool> {
        let queue = match self.queue.take().filter(StepQueue::is_open) {
            Some(queue) => queue,
            None => {
                self.is_unknown = true;
                let Some(queue) = report_outage(self.broker.open().await) else {
                    tokio::time::sleep(CONNECT_PAUSE).await;
                    return Ok(false);
                };
                queue
            }
        };
        if !self.is_unknown && self.quiet_since.elapsed() > QUIET_TIME {
            self.note_progress();
            let Some(waiting) = report_outage(queue.count_waiting().await) else { return Ok(false) };
            let suspects = std::mem::take(&mut self.missing);
            if waiting == 0 {
                let held = self.read_held_pieces().await?;
                self.missing = published.filter(|step| !held.contains(step)).collect();
                self.is_unknown = !self.missing.is_disjoint(&suspects);
            }
        }
        let is_refill = self.is_unknown;
        if is_refill {
            let Some(()) = report_outage(queue.purge().await) else { return Ok(false) };
            self.held = self.read_held_pieces().await?;
            self.is_unknown = false;
            self.missing.clear();
            self.note_progress();
        }
        self.queue = Some(queue);
        Ok(is_refill)
    }

    async fn read_held_pieces(&self) -> Result<HashSet<Step>> {
        let workers = self.task.store.list_workers(WORKER_TIMEOUT).await?;
        let signs = self.task.store.read_heartbeats(&workers, self.task.spec.start).await?;
        Ok(signs.into_iter().flat_map(|sign| sign.held).collect())
    }

    /// Publishes pieces. If that fails, the next call of [`Dispatcher::needs_refill`] connects again.
    pub async fn publish(&mut self, mut messages: Vec<Message>) {
        messages.retain(|message| !message.list_steps().all(|step| self.held.contains(&step)));
        if let Some(queue) = &self.queue
            && report_outage(queue.publish(&messages).await).is_none()
        {
            self.queue = None;
        }
    }

    /// Empties the queue at the end of a run, so that the workers end.
    pub async fn clear(&mut self) {
        if let Some(queue) = self.queue.take() {
            report_outage(queue.purge().await);
        }
    }
}

fn report_outage<T>(result: Result<T>) -> Option<T> {
    result.inspect_err(|error| eprintln!("RabbitMQ is not available, trying again: {error:#}")).ok()
}
