//! Takes pieces from the queue and runs one after the other. A message is acknowledged after its result is stored.

mod deaths;
mod outbox;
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
use piece_store::{Heartbeat, Report};
use pieces::{Record, Step};
use tokio::{sync::watch, time::sleep};

pub use self::deaths::Deaths;
use self::{outbox::Outbox, workspace::Workspace};
use crate::{
    queue::{Broker as _, Message, Queue, StepQueue as _, limit_time},
    task::{Task, listen_for_termination},
};

/// Time between two signs of life.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(4);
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
    let beating = tokio::spawn(send_heartbeats(task.clone(), held, Arc::clone(&workspace)));
    let mut worker = Worker { task: &task, workspace, deaths, outbox, stopped, piece_time: None };
    let worked = worker.work().await;
    beating.abort();
    worked?;
    task.store.delete_heartbeats(vec![task.pod.clone()]).await?;
    Ok(ExitCode::SUCCESS)
}

async fn send_heartbeats(task: Task, held: watch::Receiver<Vec<Step>>, workspace: Arc<Workspace>) {
    loop {
        let heartbeat = Heartbeat { start: task.spec.start, held: held.borrow().clone() };
        if let Err(error) = task.store.write_heartbeat(&task.pod, &heartbeat).await {
            eprintln!("the storage is not available, trying again: {error}");
        }
        workspace.executor.reap_orphans();
        sleep(HEARTBEAT_INTERVAL).await;
    }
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

/// Returns the number of messages that a worker should hold, from its recent time per piece.
fn choose_prefetch(piece_time: Option<Duration>) -> u16 {
    let batch = piece_time.map_or(1.0, |time| BATCH_TIME.div_duration_f64(time));
    (batch as u16).clamp(1, MAX_PREFETCH)
}

struct Worker<'t> {
    task: &'t Task,
    workspace: Arc<Workspace>,
    deaths: Deaths<'t>,
    outbox: Outbox<'t>,
    /// Becomes true at SIGTERM.
    stopped: watch::Receiver<bool>,
    /// Recent time per piece.
    piece_time: Option<Duration>,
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
                self.outbox.flush().await?;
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
                Ok(None) => self.outbox.flush().await?,
                Err(error) => return Ok(Err(error)),
            }
            if self.outbox.is_due(subscription.as_ref().map_or(1, |subscription| subscription.prefetch)) {
                self.outbox.flush().await?;
            }
        }
        self.outbox.flush().await.map(Ok)
    }

    /// Returns the next message; `None` at SIGTERM, and if results wait while there is none.
    async fn receive(&mut self, queue: &Queue, subscription: &mut Option<Subscription>) -> Result<Option<Delivery>> {
        let prefetch = choose_prefetch(self.piece_time);
        let is_unfit = |old: &mut Subscription| prefetch > 2 * old.prefetch || 2 * prefetch <= old.prefetch;
        if let Some(old) = subscription.take_if(|old| self.outbox.is_empty() && is_unfit(old)) {
            queue.unsubscribe(old.consumer).await?;
        }
        let subscription = match subscription {
            Some(subscription) => subscription,
            None => subscription.insert(Subscription { consumer: queue.subscribe(prefetch).await?, prefetch }),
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
        let message = match postcard::from_bytes::<Message>(&delivery.data) {
            Ok(message) if message.start == start => message,
            Ok(message) if message.start > start => {
                let _ = limit_time(delivery.nack(BasicNackOptions { requeue: true, multiple: false })).await;
                sleep(RETRY_PAUSE).await;
                return Ok(());
            }
            _ => {
                let _ = limit_time(delivery.ack(BasicAckOptions::default())).await;
                return Ok(());
            }
        };
        let Message { step, id, .. } = message;
        self.outbox.hold(step);
        let record = match self.deaths.refuse(step, delivery.redelivered).await? {
            Some(failure) => Some(failure),
            None => self.run_step(message, queue, subscription).await?,
        };
        let Some(record) = record else { return Ok(()) };
        let time = began.elapsed();
        self.piece_time = Some(self.piece_time.map_or(time, |before| (before * 3 + time) / 4));
        self.outbox.add(step, Record { id, start, ..record }, &self.workspace, delivery.acker).await
    }

    /// Returns `None` if the worker has to end.
    async fn run_step(
        &mut self,
        message: Message,
        queue: &Queue,
        subscription: &mut Option<Subscription>,
    ) -> Result<Option<Record>> {
        self.deaths.mark(message.step)?;
        let workspace = Arc::clone(&self.workspace);
        let mut running = tokio::task::spawn_blocking(move || workspace.run(message));
        let (mut is_long, mut staying_busy) = (false, Box::pin(stay_busy(self.task, queue)));
        let ran = loop {
            tokio::select! {
                ran = &mut running => break ran?,
                () = sleep(LONG_PIECE_TIME), if !is_long => {
                    is_long = true;
                    // First, because acknowledgements would bring further messages.
                    if let Some(old) = subscription.take_if(|old| old.prefetch > 1) {
                        let _ = queue.unsubscribe(old.consumer).await;
                    }
                    self.outbox.flush().await?;
                }
                never = &mut staying_busy => match never {},
                Ok(()) = self.stopped.changed() => self.workspace.executor.stop(),
            }
        };
        // After SIGTERM, the mark ends with the pod. If the container starts again, the piece has sent the signal.
        if !self.is_stopped() {
            self.deaths.clear()?;
        }
        match ran {
            Ok(record) => Ok(record),
            Err(error) => self.give_up(error).await.map(|()| None),
        }
    }

    /// Fails the run because no piece can run, and waits until Marea stops this pod.
    async fn give_up(&mut self, error: anyhow::Error) -> Result<()> {
        let Some(reason) = workspace::explain_fatal(&error) else { return Err(error) };
        eprintln!("error: {reason}");
        self.outbox.flush().await?;
        self.task
            .store
            .write_report(&Report { start: self.task.spec.start, records: vec![], fatal: Some(reason) })
            .await?;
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
