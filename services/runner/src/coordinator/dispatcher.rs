//! Keeps the queues filled, notices when they have lost messages, and asks for the workers that they need.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use anyhow::Result;
use computation::Workers;
use piece_engine::MAX_REPORTED_RUNNING;
use pieces::{RunningPiece, Step};
use tokio::time::Instant;

use crate::{
    queue::{Broker, Message, StepQueue},
    task::Task,
    worker::HEARTBEAT_INTERVAL,
};

/// Time without a sign of life after which a worker counts as gone.
pub const WORKER_TIMEOUT: Duration = HEARTBEAT_INTERVAL.saturating_mul(4);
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
    /// Size of worker for each unfinished message, by its last step.
    sizes: HashMap<Step, u8>,
    /// Workers that were asked for on this connection, by size.
    demand: Vec<u32>,
}

impl<'t, B: Broker> Dispatcher<'t, B> {
    pub fn new(task: &'t Task, broker: &'t B) -> Self {
        Self {
            task,
            broker,
            queue: None,
            is_unknown: true,
            held: HashSet::new(),
            missing: HashSet::new(),
            quiet_since: Instant::now(),
            sizes: HashMap::new(),
            demand: vec![],
        }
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

    /// Notes that a step has a record.
    pub fn note_end(&mut self, step: Step) {
        self.sizes.remove(&step);
    }

    /// Returns the number of workers, and the pieces that some of them run.
    pub async fn read_workers(&self) -> Result<(u32, Vec<RunningPiece>)> {
        let workers = self.task.store.list_workers(WORKER_TIMEOUT).await?;
        let shown = &workers[..workers.len().min(MAX_REPORTED_RUNNING)];
        let now = jiff::Timestamp::now().as_millisecond();
        let signs = self
            .task
            .store
            .read_heartbeats(shown, self.task.spec.start)
            .await?;
        let running = signs.into_iter().filter_map(|sign| {
            let age = now.saturating_sub(sign.sent).max(0) as f64 / 1e3;
            sign.running.map(|piece| RunningPiece {
                seconds: piece.seconds + age,
                ..piece
            })
        });
        Ok((workers.len() as u32, running.collect()))
    }

    /// Returns true if all unfinished pieces have to be published again; the queues of the first `sizes` are empty then.
    /// That is so after each new connection, and if one of the `published` pieces is neither in a queue nor with a worker.
    pub async fn needs_refill(
        &mut self,
        sizes: u8,
        published: impl Iterator<Item = Step>,
    ) -> Result<bool> {
        let queue = match self.queue.take().filter(StepQueue::is_open) {
            Some(queue) => queue,
            None => {
                self.is_unknown = true;
                self.demand.clear();
                let Some(queue) = report_outage(self.broker.open().await) else {
                    tokio::time::sleep(CONNECT_PAUSE).await;
                    return Ok(false);
                };
                queue
            }
        };

        if !self.is_unknown && self.quiet_since.elapsed() > QUIET_TIME {
            self.note_progress();
            let mut empty = HashSet::new();
            for size in 0..sizes {
                let Some(waiting) = report_outage(queue.count_waiting(size).await) else {
                    return Ok(false);
                };
                empty.extend((waiting == 0).then_some(size));
            }

            let suspects = std::mem::take(&mut self.missing);
            if !empty.is_empty() {
                let held = self.read_held_steps(WORKER_TIMEOUT).await?;
                // A piece that shares its message has the size of that.
                let lost = published.filter(|step| {
                    !held.contains(step)
                        && self
                            .sizes
                            .get(step)
                            .map_or(empty.len() == usize::from(sizes), |size| {
                                empty.contains(size)
                            })
                });
                self.missing = lost.collect();
                self.is_unknown = !self.missing.is_disjoint(&suspects);
            }
        }

        let is_refill = self.is_unknown;
        if is_refill {
            for size in 0..sizes {
                let Some(()) = report_outage(queue.purge(size).await) else {
                    return Ok(false);
                };
            }
            self.held = self.read_held_steps(WORKER_TIMEOUT).await?;
            self.is_unknown = false;
            self.missing.clear();
            self.sizes.clear();
            self.note_progress();
        }

        self.queue = Some(queue);
        Ok(is_refill)
    }

    /// Returns the steps in the signs of life that are younger than `max_age`.
    async fn read_held_steps(&self, max_age: Duration) -> Result<HashSet<Step>> {
        let workers = self.task.store.list_workers(WORKER_TIMEOUT).await?;
        let signs = self
            .task
            .store
            .read_heartbeats(&workers, self.task.spec.start)
            .await?;
        let oldest = (jiff::Timestamp::now() - max_age).as_millisecond();
        let recent = signs
            .into_iter()
            .filter(|sign| max_age >= WORKER_TIMEOUT || sign.sent > oldest);
        Ok(recent.flat_map(|sign| sign.held).collect())
    }

    /// Lets steps that were returned `age` ago get a new message, unless a worker has said since then that it runs them.
    pub async fn recheck_held(&mut self, steps: &[Step], age: Option<Duration>) -> Result<()> {
        let held = if let Some(age) = age {
            self.read_held_steps(age).await?
        } else {
            HashSet::new()
        };
        for step in steps {
            if held.contains(step) {
                self.held.insert(*step)
            } else {
                self.held.remove(step)
            };
        }
        Ok(())
    }

    /// Publishes messages, each for a size of worker. If that fails, the next call of [`Dispatcher::needs_refill`]
    /// connects again.
    pub async fn publish(&mut self, messages: Vec<(u8, Message)>) {
        let mut by_size = vec![vec![]; self.task.spec.count_sizes().into()];
        for (size, message) in messages {
            self.sizes
                .extend(message.list_steps().last().map(|last| (last, size)));
            if !message.list_steps().all(|step| self.held.contains(&step)) {
                by_size[usize::from(size)].push(message);
            }
        }
        for (size, messages) in (0..)
            .zip(by_size)
            .filter(|(_, messages)| !messages.is_empty())
        {
            if let Some(queue) = &self.queue
                && report_outage(queue.publish(size, &messages).await).is_none()
            {
                self.queue = None;
            }
        }
    }

    /// Asks for one worker per unfinished message. Smaller sizes come first, but each size with work gets a worker.
    pub async fn ask_for_workers(&mut self) {
        let mut counts = vec![0; self.task.spec.count_sizes().into()];
        self.sizes
            .values()
            .for_each(|size| counts[usize::from(*size)] += 1);

        let mut left = self.task.spec.run.options.workers.map_or(1, Workers::max);
        for count in &mut counts {
            *count = left.max(1).min(*count);
            left = left.saturating_sub(*count);
        }

        let Some(queue) = &self.queue else { return };
        for (size, count) in (0..).zip(&counts) {
            if self.demand.get(usize::from(size)) != Some(count)
                && report_outage(queue.set_demand(size, *count).await).is_none()
            {
                self.queue = None;
                return;
            }
        }

        self.demand = counts;
    }

    /// Empties the queues at the end of a run, so that the workers end.
    pub async fn clear(&mut self, sizes: u8) {
        let has_messages = !std::mem::take(&mut self.sizes).is_empty();
        self.ask_for_workers().await;
        if !has_messages {
            return;
        }
        for size in 0..sizes {
            if let Some(queue) = &self.queue {
                report_outage(queue.purge(size).await);
            }
        }
    }
}

fn report_outage<T>(result: Result<T>) -> Option<T> {
    result
        .inspect_err(|error| eprintln!("RabbitMQ is not available, trying again: {error:#}"))
        .ok()
}
