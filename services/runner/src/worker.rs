//! Takes pieces from the queue and runs one after the other. A message is acknowledged after its result is stored.

mod deaths;
mod outbox;
mod signs;
mod workspace;

use std::{
    convert::Infallible,
    process::ExitCode,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use futures::StreamExt as _;
use lapin::{
    Consumer,
    message::Delivery,
    options::{BasicAckOptions, BasicNackOptions},
};
use piece_store::Report;
use pieces::{ListedPiece, Outcome, PieceId, Record, Step};
use tokio::{sync::watch, time::sleep};

pub use self::{deaths::Deaths, signs::HEARTBEAT_INTERVAL};
use self::{outbox::Outbox, signs::SignSender, workspace::Workspace};
use crate::{
    queue::{Broker as _, Message, Queue, StepQueue as _, limit_time},
    task::{Task, listen_for_termination},
};

/// Work that a worker holds at a time, and whose outputs share a bundle. Longer pieces are taken one by one.
const BATCH_TIME: Duration = Duration::from_millis(500);
/// Maximum number of messages that a worker holds.
const MAX_PREFETCH: u16 = 512;
/// Time after which a running piece counts as long: the results before it are stored, and the pieces behind it go back
/// to the queue.
const LONG_PIECE_TIME: Duration = Duration::from_secs(2);
/// Time for which results wait for the next message before they are stored.
const IDLE_TIME: Duration = Duration::from_millis(20);
/// Pause before the next attempt to connect, and after a message for newer workers.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub async fn run(task: Task) -> Result<ExitCode> {
    // Otherwise a command could read the credentials in /proc, because it runs as the same user.
    #[cfg(target_os = "linux")]
    rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable)?;
    let terminated = listen_for_termination()?;
    let (stop, stopped) = watch::channel(false);
    tokio::spawn(async move {
        terminated.await;
        stop.send_replace(true)
    });
    let mut signal = stopped.clone();
    let prepared = tokio::select! {
        prepared = async { anyhow::Ok((Deaths::open(&task, computation::RUNNER_FOLDER.as_ref()).await?, Workspace::create(&task).await?)) } => prepared?,
        _ = signal.changed() => return Ok(ExitCode::SUCCESS),
    };
    let (outbox, held) = Outbox::new(&task);
    let (deaths, workspace) = (prepared.0, Arc::new(prepared.1));
    let mut signs = SignSender::new(&task, held, &workspace);
    let mut worker = Worker { task: &task, workspace, deaths, outbox, stopped, message_time: None };
    tokio::select! {
        worked = Box::pin(worker.work()) => worked?,
        never = Box::pin(signs.send_regularly()) => match never {},
    }
    signs.finish().await?;
    worker.call_workspace(Workspace::close).await??;
    Ok(ExitCode::SUCCESS)
}

/// Holds a placeholder from the time when the connection of the running piece is lost.
async fn stay_busy(task: &Task, queue: &Queue) -> Infallible {
    let mut other: Option<Queue> = None;
    loop {
        sleep(RETRY_PAUSE).await;
        if !other.as_ref().unwrap_or(queue).is_open() {
            let connect = async {
                let queue = task.open().await?;
                queue.hold_placeholder().await.map(|()| queue)
            };
            other = connect.await.ok();
        }
    }
}

/// Returns the number of messages that a worker should hold, from its recent time per message.
fn choose_prefetch(message_time: Option<Duration>) -> u16 {
    let batch = message_time.map_or(1.0, |time| BATCH_TIME.div_duration_f64(time));
    (batch as u16).clamp(1, MAX_PREFETCH)
}

struct Worker<'t> {
    task: &'t Task,
    workspace: Arc<Workspace>,
    deaths: Deaths<'t>,
    outbox: Outbox<'t>,
    /// Becomes true at SIGTERM.
    stopped: watch::Receiver<bool>,
    /// Recent time per message.
    message_time: Option<Duration>,
}

/// Consumer of a queue, with its limit.
struct Subscription {
    consumer: Consumer,
    prefetch: u16,
}

impl Worker<'_> {
    fn is_stopped(&self) -> bool {
        *self.stopped.borrow()
    }

    async fn work(&mut self) -> Result<()> {
        while !self.is_stopped() {
            let error = match self.task.open().await {
                Ok(queue) => self.consume(&queue).await?.err(),
                Err(error) => Some(error),
            };
            if let Some(error) = error {
                eprintln!("RabbitMQ is not available, trying again: {error:#}");
                self.store_results().await?;
                sleep(RETRY_PAUSE).await;
            }
        }
        Ok(())
    }

    /// Works until SIGTERM. The inner error is the loss of the connection.
    async fn consume(&mut self, queue: &Queue) -> Result<Result<()>> {
        let mut subscription = None;
        while !self.is_stopped() {
            match self.receive(queue, &mut subscription).await {
                Ok(Some(delivery)) => self.handle(delivery, queue, &mut subscription).await?,
                Ok(None) => self.store_results().await?,
                Err(error) => return Ok(Err(error)),
            }
            if self.outbox.is_due(subscription.as_ref().map_or(1, |subscription| subscription.prefetch)) {
                self.store_results().await?;
            }
        }
        self.store_results().await.map(Ok)
    }

    async fn call_workspace<T: Send + 'static>(&self, call: fn(&Workspace) -> T) -> Result<T> {
        let workspace = Arc::clone(&self.workspace);
        Ok(tokio::task::spawn_blocking(move || call(&workspace)).await?)
    }

    /// Stores the results while no piece runs.
    async fn store_results(&mut self) -> Result<()> {
        let checked = match self.task.spec.run.persistent && !self.outbox.is_empty() {
            true => self.call_workspace(Workspace::check_last_answer).await?,
            false => Ok(()),
        };
        match checked.and_then(|()| self.revoke_last_result()) {
            Ok(()) => self.outbox.flush().await,
            Err(error) => self.give_up(error).await,
        }
    }

    /// Fails the last piece if its process has printed more than its answer.
    fn revoke_last_result(&mut self) -> Result<()> {
        Ok(self.workspace.take_fault().map_or(Ok(()), |reason| self.outbox.revoke_last(reason))?)
    }

    /// Returns the next message; `None` at SIGTERM, and if results wait while there is none.
    async fn receive(&mut self, queue: &Queue, subscription: &mut Option<Subscription>) -> Result<Option<Delivery>> {
        let prefetch = choose_prefetch(self.message_time);
        let is_unfit = |old: &mut Subscription| prefetch > 2 * old.prefetch || 2 * prefetch <= old.prefetch;
        if let Some(old) = subscription.take_if(|old| self.outbox.is_empty() && is_unfit(old)) {
            queue.unsubscribe(old.consumer).await?;
        }
        let subscription = match subscription {
            Some(subscription) => subscription,
            None => subscription
                .insert(Subscription { consumer: queue.subscribe(computation::QUEUE, prefetch).await?, prefetch }),
        };
        tokio::select! {
            delivery = subscription.consumer.next() => Ok(Some(delivery.context("the consumer was cancelled")??)),
            () = sleep(IDLE_TIME), if !self.outbox.is_empty() => Ok(None),
            _ = self.stopped.changed() => Ok(None),
        }
    }

    async fn handle(
        &mut self,
        delivery: Delivery,
        queue: &Queue,
        subscription: &mut Option<Subscription>,
    ) -> Result<()> {
        let (start, began) = (self.task.spec.start, Instant::now());
        // If the connection is lost, the next message shows it.
        let message = match Message::decode(&delivery.data) {
            Some(message) if message.start == start => message,
            Some(message) if message.start > start => {
                let _ = limit_time(delivery.nack(BasicNackOptions { requeue: true, multiple: false })).await;
                sleep(RETRY_PAUSE).await;
                return Ok(());
            }
            _ => {
                let _ = limit_time(delivery.ack(BasicAckOptions::default())).await;
                return Ok(());
            }
        };
        self.outbox.hold(message.list_steps());
        if self.run_message(message, delivery.redelivered, queue, subscription).await? {
            let time = began.elapsed();
            self.message_time = Some(self.message_time.map_or(time, |before| (before * 3 + time) / 4));
            self.outbox.acknowledge_later(delivery.acker);
        }
        Ok(())
    }

    /// Runs the command, the batch or the pieces of a message. Returns false if the worker has to end.
    async fn run_message(
        &mut self,
        Message { start, step, pieces }: Message,
        is_redelivered: bool,
        queue: &Queue,
        subscription: &mut Option<Subscription>,
    ) -> Result<bool> {
        let split = |pieces: Vec<ListedPiece>| pieces.into_iter().rev().map(|listed| vec![listed]);
        // The next ones are at the end.
        let mut pending: Vec<Vec<ListedPiece>> = if self.task.spec.run.batch.is_some() || pieces.is_empty() {
            vec![pieces]
        } else {
            split(pieces).collect()
        };
        let mut deadly_batch = None;
        while let Some(mut pieces) = pending.pop() {
            let step = pieces.first().map_or(step, |listed| Step::Piece(listed.index));
            let outcome = match self.deaths.refuse(step, is_redelivered, deadly_batch == Some(step)).await? {
                Some(_) if pieces.len() > 1 => {
                    deadly_batch = Some(step);
                    pending.extend(split(pieces));
                    continue;
                }
                Some(failure) => Outcome::Ended(vec![failure]),
                None => self.run_step(step, pieces.clone(), queue, subscription).await?,
            };
            match outcome {
                Outcome::Stopped => return Ok(false),
                Outcome::Halved(half) => pending.extend([pieces.split_off(half), pieces]),
                Outcome::Ended(records) => {
                    let identify = |(at, record): (usize, Record)| match pieces.get(at) {
                        Some(listed) => (Step::Piece(listed.index), Record { id: listed.id, start, ..record }),
                        None => (step, Record { id: PieceId::JOIN, start, ..record }),
                    };
                    self.outbox.add(records.into_iter().enumerate().map(identify).collect(), &self.workspace).await?;
                }
            }
            if !pending.is_empty() && self.outbox.is_due(u16::MAX) {
                self.store_results().await?;
            }
        }
        Ok(true)
    }

    async fn run_step(
        &mut self,
        step: Step,
        pieces: Vec<ListedPiece>,
        queue: &Queue,
        subscription: &mut Option<Subscription>,
    ) -> Result<Outcome> {
        self.deaths.mark(step)?;
        let workspace = Arc::clone(&self.workspace);
        let mut running = tokio::task::spawn_blocking(move || workspace.run(step, &pieces));
        let (mut is_long, mut staying_busy) = (false, Box::pin(stay_busy(self.task, queue)));
        let mut revoked = Ok(());
        let ran = loop {
            tokio::select! {
                ran = &mut running => break ran?,
                () = sleep(LONG_PIECE_TIME), if !is_long => {
                    is_long = true;
                    // First, because acknowledgements would bring further messages.
                    if let Some(old) = subscription.take_if(|old| old.prefetch > 1) {
                        let _ = queue.unsubscribe(old.consumer).await;
                    }
                    revoked = self.revoke_last_result();
                    self.outbox.flush().await?;
                }
                never = &mut staying_busy => match never {},
                Ok(()) = self.stopped.changed() => self.workspace.executor.stop(),
            }
        };
        let ran = revoked.and(self.revoke_last_result()).and(ran);
        // After SIGTERM, the mark ends with the pod. If the container starts again, the piece has sent the signal.
        if !self.is_stopped() {
            self.deaths.clear()?;
        }
        match ran {
            Ok(outcome) => Ok(outcome),
            Err(error) => self.give_up(error).await.map(|()| Outcome::Stopped),
        }
    }

    /// Fails the run because no piece can run, and waits until Marea stops this pod.
    async fn give_up(&mut self, error: anyhow::Error) -> Result<()> {
        let Some(reason) = workspace::explain_fatal(&error) else { return Err(error) };
        eprintln!("error: {reason}");
        let discredits = matches!(error.downcast_ref(), Some(pieces::Error::ShiftedAnswers(_)));
        // Such results could complete the run before this report arrives.
        if !discredits {
            self.outbox.flush().await?;
        }
        let report = Report { start: self.task.spec.start, records: vec![], fatal: Some(reason), discredits };
        self.task.store.write_report(&report).await?;
        self.stopped.wait_for(|is_stopped| *is_stopped).await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_worker_holds_many_short_pieces_and_one_long_or_unknown_piece() {
        let times = [None, Some(0), Some(10), Some(400), Some(3_600_000)].map(|time| time.map(Duration::from_millis));
        assert_eq!(times.map(choose_prefetch), [1, MAX_PREFETCH, 50, 1, 1]);
    }
}
