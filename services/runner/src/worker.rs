//! Takes pieces from the queue and runs one after the other. A message is acknowledged after its result is stored.

mod environment;
mod findings;
mod marks;
mod memory;
mod outbox;
mod signs;
mod workspace;

use std::{
    fs,
    path::Path,
    process::ExitCode,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use futures::{StreamExt as _, future::OptionFuture};
use lapin::{
    Consumer,
    message::Delivery,
    options::{BasicAckOptions, BasicNackOptions},
};
use piece_engine::Outcome;
use piece_store::{Death, DeathCause, Report};
use pieces::{Ending, ListedPiece, PieceId, Record, Step};
use tokio::{
    sync::watch,
    time::{sleep, sleep_until},
};

use self::{outbox::Outbox, signs::SignSender, workspace::Workspace};
use crate::{
    queue::{Broker as _, Message, Queue, StepQueue as _, limit_time, return_messages},
    task::{TERMINATION_LOG, Task, listen_for_termination},
};

pub use self::{marks::Marks, signs::HEARTBEAT_INTERVAL};

/// Work that a worker holds at a time, and whose outputs share a bundle. Longer pieces are taken one by one.
const BATCH_TIME: Duration = Duration::from_millis(500);
/// Maximum number of messages that a worker holds.
const MAX_PREFETCH: u16 = 512;
/// Time after which a running piece counts as long: the results before it are stored, and the pieces behind it go back
/// to the queue.
const LONG_PIECE_TIME: Duration = Duration::from_secs(2);
/// Time for which results wait for the next message before they are stored.
const IDLE_TIME: Duration = Duration::from_millis(20);
/// Time without a message after which the autoscaler may end this worker.
const RELEASE_TIME: Duration = Duration::from_millis(500);
/// Pause before the next attempt to connect, and after a message for newer workers.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Time that a running piece gets after SIGTERM, where Kueue may have preempted the worker. Pods have 30 s to end.
const FINISH_TIME: Duration = Duration::from_secs(10);
/// Pause between two searches for the admission of this container.
const ADMISSION_INTERVAL: Duration = Duration::from_millis(200);
/// Exit code after SIGTERM, as a shell reports it.
const TERMINATED: u8 = 143;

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
    let prepare = async {
        let marks = Marks::open(
            &task,
            computation::RUNNER_FOLDER.as_ref(),
            TERMINATION_LOG.as_ref(),
        )
        .await?;
        await_admission(&task).await?;
        anyhow::Ok((marks, Arc::new(Workspace::create(&task).await?)))
    };
    let (marks, workspace) = tokio::select! {
        prepared = prepare => prepared?,
        _ = signal.changed() => return Ok(ExitCode::SUCCESS),
    };

    let (outbox, held) = Outbox::new(&task);
    tokio::spawn(enforce_memory(Arc::clone(&workspace)));
    let mut signs = SignSender::new(&task, held, &workspace);
    let mut worker = Worker {
        task: &task,
        workspace,
        marks,
        outbox,
        stopped,
        message_time: None,
        is_idle: false,
        has_unchecked_answers: false,
    };

    tokio::select! {
        worked = Box::pin(worker.work()) => worked?,
        never = Box::pin(signs.send_regularly()) => match never {},
    }

    signs.finish().await?;
    worker.call_workspace(Workspace::close).await??;
    // After an exit code of 0, the status of an evicted pod would not name the eviction.
    Ok(ExitCode::from(TERMINATED))
}

/// Waits until `cluster-applier` has seen that this container has the image of the start.
async fn await_admission(task: &Task) -> Result<()> {
    if task.spec.run.find_digest().is_some() {
        return Ok(());
    }

    // A restarted container may have another image, so the admission of the last one does not count.
    let path = Path::new(computation::RUNNER_FOLDER).join("admitted");
    let last = fs::read_to_string(&path).ok();
    loop {
        if let Some(image) = task.store.read_image().await?
            && image.start == task.spec.start
            && let Some(id) = image.admitted.get(&task.pod)
            && last.as_ref() != Some(id)
        {
            return Ok(fs::write(path, id)?);
        }
        sleep(ADMISSION_INTERVAL).await;
    }
}

async fn enforce_memory(workspace: Arc<Workspace>) {
    while let Some(pause) = workspace.memory.enforce(&workspace.executor) {
        sleep(pause).await;
    }
}

fn choose_finish_time() -> Duration {
    let is_queued =
        std::env::var_os(computation::QUEUE_VARIABLE).is_some_and(|queue| !queue.is_empty());
    if is_queued {
        FINISH_TIME
    } else {
        Duration::ZERO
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
    marks: Marks,
    outbox: Outbox<'t>,
    /// Becomes true at SIGTERM.
    stopped: watch::Receiver<bool>,
    /// Recent time per message.
    message_time: Option<Duration>,
    /// True if the autoscaler may end this worker.
    is_idle: bool,
    /// True while the coordinator waits for the end of the process of `--persistent`.
    has_unchecked_answers: bool,
}

/// Consumer of a queue, with its limit.
struct Subscription {
    consumer: Consumer,
    prefetch: u16,
}

impl Subscription {
    /// Ends the consumer, and returns the messages that wait in it to the queue.
    async fn end(self, queue: &Queue) -> Result<()> {
        queue.cancel(&self.consumer).await?;
        return_messages(self.consumer).await
    }
}

impl Worker<'_> {
    fn is_stopped(&self) -> bool {
        *self.stopped.borrow()
    }

    async fn work(&mut self) -> Result<()> {
        // The last container of this pod may have left its mark.
        if self.task.spec.run.options.persistent {
            self.task.store.mark_checked(&self.task.pod).await?;
        }

        while !self.is_stopped() {
            let error = match self.connect().await {
                Ok(queue) => self.consume(&queue).await?.err(),
                Err(error) => Some(error),
            };
            if let Some(error) = error {
                eprintln!("RabbitMQ is not available, trying again: {error:#}");
                self.store_results().await?;
                sleep(RETRY_PAUSE).await;
            }
        }
        self.check_answers().await
    }

    /// Works until SIGTERM. The inner error is the loss of the connection.
    async fn consume(&mut self, queue: &Queue) -> Result<Result<()>> {
        let mut subscription = None;
        while !self.is_stopped() {
            match self.receive(queue, &mut subscription).await {
                Ok(Some(delivery)) => self.handle(delivery, queue, &mut subscription).await?,
                Ok(None) if self.is_idle => self.check_answers().await?,
                Ok(None) => self.store_results().await?,
                Err(error) => return Ok(Err(error)),
            }

            let is_due = self.outbox.is_due(
                subscription
                    .as_ref()
                    .map_or(1, |subscription| subscription.prefetch),
            );
            if let Some(old) = subscription.take_if(|old| self.can_outgrow(old))
                && let Err(error) = old.end(queue).await
            {
                return Ok(Err(error));
            }
            if is_due {
                self.store_results().await?;
            }
        }

        self.store_results().await.map(Ok)
    }

    /// Returns true if a consumer is too small, and can end now: all its messages wait for their acknowledgement, so none
    /// is on its way. Such a message would return to the queue, and the coordinator would hold it back for seconds.
    fn can_outgrow(&self, subscription: &Subscription) -> bool {
        choose_prefetch(self.message_time) > 2 * subscription.prefetch
            && self.outbox.is_full(subscription.prefetch)
    }

    async fn call_workspace<T: Send + 'static>(&self, call: fn(&Workspace) -> T) -> Result<T> {
        let workspace = Arc::clone(&self.workspace);
        Ok(tokio::task::spawn_blocking(move || call(&workspace)).await?)
    }

    /// Stores the results while no piece runs.
    async fn store_results(&mut self) -> Result<()> {
        let checked = if self.task.spec.run.options.persistent && !self.outbox.is_empty() {
            self.call_workspace(Workspace::check_last_answer).await?
        } else {
            Ok(())
        };
        match checked.and_then(|()| self.revoke_last_result()) {
            Ok(()) => self.outbox.flush().await,
            Err(error) => self.give_up(error).await,
        }
    }

    /// Stores the results, and ends the process of `--persistent`. Only its end shows that no line is left, because a
    /// late line passes for the answer to the next piece.
    async fn check_answers(&mut self) -> Result<()> {
        self.store_results().await?;
        if !std::mem::take(&mut self.has_unchecked_answers) {
            return Ok(());
        }

        let closed = self.call_workspace(Workspace::close).await?;
        match closed.and_then(|()| self.revoke_last_result()) {
            Ok(()) => Ok(self.task.store.mark_checked(&self.task.pod).await?),
            Err(error) => self.give_up(error).await,
        }
    }

    /// Fails the last piece if its process has printed more than its answer.
    fn revoke_last_result(&mut self) -> Result<()> {
        Ok(self
            .workspace
            .take_fault()
            .map_or(Ok(()), |reason| self.outbox.revoke_last(reason))?)
    }

    /// Returns the next message; `None` at SIGTERM, and if results wait while there is none.
    async fn receive(
        &mut self,
        queue: &Queue,
        subscription: &mut Option<Subscription>,
    ) -> Result<Option<Delivery>> {
        let prefetch = choose_prefetch(self.message_time);
        if let Some(old) =
            subscription.take_if(|old| self.outbox.is_empty() && 2 * prefetch <= old.prefetch)
        {
            old.end(queue).await?;
        }

        let subscription = match subscription {
            Some(subscription) => subscription,
            None => {
                let consumer = queue
                    .subscribe(&computation::name_work_queue(self.task.size), prefetch)
                    .await?;
                subscription.insert(Subscription { consumer, prefetch })
            }
        };

        let delivery = tokio::select! {
            delivery = subscription.consumer.next() => delivery.context("the consumer was cancelled")??,
            () = sleep(IDLE_TIME), if !self.outbox.is_empty() => return Ok(None),
            () = sleep(RELEASE_TIME), if !self.is_idle => return self.set_idle(queue, true).await.map(|()| None),
            _ = self.stopped.changed() => return Ok(None),
        };

        if self.is_idle {
            self.set_idle(queue, false).await?;
        }
        Ok(Some(delivery))
    }

    async fn set_idle(&mut self, queue: &Queue, is_idle: bool) -> Result<()> {
        self.is_idle = is_idle;
        queue.set_idle(&self.task.pod, is_idle).await
    }

    /// Connects, and creates the queue. The last container of this pod may have been idle.
    async fn connect(&mut self) -> Result<Queue> {
        let queue = self.task.open().await?;
        queue.count_waiting(self.task.size).await?;
        self.set_idle(&queue, false).await.map(|()| queue)
    }

    async fn handle(
        &mut self,
        delivery: Delivery,
        queue: &Queue,
        subscription: &mut Option<Subscription>,
    ) -> Result<()> {
        let start = self.task.spec.start;
        let began = Instant::now();
        // If the connection is lost, the next message shows it.
        let message = match Message::decode(&delivery.data) {
            Some(message) if message.start == start => message,
            Some(message) if message.start > start => {
                let _ = limit_time(delivery.nack(BasicNackOptions {
                    requeue: true,
                    multiple: false,
                }))
                .await;
                sleep(RETRY_PAUSE).await;
                return Ok(());
            }
            _ => {
                let _ = limit_time(delivery.ack(BasicAckOptions::default())).await;
                return Ok(());
            }
        };

        // It may have killed its last worker, which is not known yet.
        if delivery.redelivered {
            self.outbox.give_back(message.list_steps().collect());
            self.outbox.acknowledge_later(delivery.acker);
            return Ok(());
        }

        self.outbox.hold(message.list_steps());
        if self.task.spec.run.options.persistent && !self.has_unchecked_answers {
            self.task.store.mark_unchecked(&self.task.pod).await?;
            self.has_unchecked_answers = true;
        }

        if self.run_message(message, queue, subscription).await? {
            let time = began.elapsed();
            self.message_time = Some(
                self.message_time
                    .map_or(time, |before| (before * 3 + time) / 4),
            );
            self.outbox.acknowledge_later(delivery.acker);
        }
        Ok(())
    }

    /// Runs the command, the batch or the pieces of a message. Returns false if the worker has to end.
    async fn run_message(
        &mut self,
        Message { step, pieces, .. }: Message,
        queue: &Queue,
        subscription: &mut Option<Subscription>,
    ) -> Result<bool> {
        // The next ones are at the end.
        let mut pending: Vec<Vec<ListedPiece>> =
            if self.task.spec.run.options.count_simultaneous_pieces() > 1 || pieces.is_empty() {
                vec![pieces]
            } else {
                pieces
                    .into_iter()
                    .rev()
                    .map(|listed| vec![listed])
                    .collect()
            };

        while let Some(pieces) = pending.pop() {
            let step = pieces
                .first()
                .map_or(step, |listed| Step::Piece(listed.index));
            let count = pieces.len();
            let mut open = Arc::new(pieces);

            loop {
                self.marks.set(step, count)?;
                match self
                    .run_step(step, Arc::clone(&open), queue, subscription)
                    .await?
                {
                    Outcome::Stopped => return Ok(false),
                    Outcome::Halved(half) => {
                        let mut pieces = std::mem::take(Arc::make_mut(&mut open));
                        pending.extend([pieces.split_off(half), pieces]);
                    }
                    Outcome::Ended(records)
                        if count > 0 && self.task.spec.run.options.call.is_some() =>
                    {
                        // Each call has outputs of its own, and the others may still run.
                        for record in records {
                            let at = open
                                .iter()
                                .position(|listed| listed.id == record.id)
                                .context("unknown piece")?;
                            let listed = Arc::make_mut(&mut open).remove(at);
                            self.add_results(Step::Piece(listed.index), &[listed], vec![record])
                                .await?;
                        }
                    }
                    Outcome::Ended(records) => {
                        self.add_results(step, &std::mem::take(&mut open), records)
                            .await?
                    }
                }

                if !(pending.is_empty() && open.is_empty()) && self.outbox.is_due(u16::MAX) {
                    self.store_results().await?;
                }
                if open.is_empty() {
                    break;
                }
            }
        }

        Ok(true)
    }

    /// Takes the records of one command or call, unless it has to run on a larger worker.
    async fn add_results(
        &mut self,
        step: Step,
        pieces: &[ListedPiece],
        records: Vec<Record>,
    ) -> Result<()> {
        if self.needs_larger_worker(&records) {
            let mark = self.marks.describe(step, pieces.len());
            self.task
                .store
                .write_death(Death {
                    mark,
                    cause: DeathCause::Memory,
                })
                .await?;
            self.outbox.give_back(vec![step]);
            return Ok(());
        }

        let Task { spec, size, .. } = self.task;
        let worker_memory = if *size > 0 {
            spec.find_memory(*size)
        } else {
            None
        };

        let identified = records.into_iter().enumerate().map(|(at, record)| {
            let record = Record {
                start: spec.start,
                worker_memory: worker_memory.map(str::to_owned),
                ..record
            };
            match pieces.get(at) {
                Some(listed) => (
                    Step::Piece(listed.index),
                    Record {
                        id: listed.id,
                        ..record
                    },
                ),
                None => (
                    step,
                    Record {
                        id: PieceId::JOIN,
                        ..record
                    },
                ),
            }
        });

        self.outbox.add(identified.collect(), &self.workspace).await
    }

    /// Returns true if a step has exceeded this worker's memory, and a larger one has a higher limit.
    fn needs_larger_worker(&self, records: &[Record]) -> bool {
        let Task { spec, size, .. } = self.task;
        matches!(
            records,
            [Record {
                ending: Ending::OutOfMemory(_),
                ..
            }]
        ) && spec.run.options.memory.is_some()
            && size + 1 < spec.count_sizes()
    }

    async fn run_step(
        &mut self,
        step: Step,
        pieces: Arc<Vec<ListedPiece>>,
        queue: &Queue,
        subscription: &mut Option<Subscription>,
    ) -> Result<Outcome> {
        let workspace = Arc::clone(&self.workspace);
        let mut running = tokio::task::spawn_blocking(move || workspace.run(step, &pieces));
        let mut is_long = false;
        let mut revoked = Ok(());
        let mut stop_at = None;

        let ran = loop {
            tokio::select! {
                ran = &mut running => break ran?,
                () = sleep(LONG_PIECE_TIME), if !is_long => {
                    is_long = true;
                    // First, because acknowledgements would bring further messages.
                    if let Some(old) = subscription.take_if(|old| old.prefetch > 1) {
                        let _ = old.end(queue).await;
                    }
                    revoked = self.revoke_last_result();
                    self.outbox.flush().await?;
                }
                Ok(()) = self.stopped.changed() => stop_at = Some(tokio::time::Instant::now() + choose_finish_time()),
                Some(()) = OptionFuture::from(stop_at.map(sleep_until)) => {
                    stop_at = None;
                    self.workspace.executor.stop();
                }
            }
        };

        // The piece has ended in time, and no further one may begin.
        let has_finished = stop_at.is_some() && !choose_finish_time().is_zero();
        if stop_at.is_some() {
            self.workspace.executor.stop();
        }

        let ran = revoked.and(self.revoke_last_result()).and(ran);
        // After SIGTERM, the mark counts if the pod was evicted, or if the piece has sent the signal.
        if has_finished || !self.is_stopped() {
            self.marks.clear()?;
        }

        match ran {
            Ok(outcome) => Ok(outcome),
            Err(error) => self.give_up(error).await.map(|()| Outcome::Stopped),
        }
    }

    /// Fails the run because no piece can run, and waits until Marea stops this pod.
    async fn give_up(&mut self, error: anyhow::Error) -> Result<()> {
        let Some(reason) = workspace::explain_fatal(&error) else {
            return Err(error);
        };
        eprintln!("error: {reason}");
        let discredits = matches!(error.downcast_ref(), Some(pieces::Error::ShiftedAnswers(_)));
        // Such results could complete the run before this report arrives.
        if !discredits {
            self.outbox.flush().await?;
        }
        let report = Report {
            start: self.task.spec.start,
            fatal: Some(reason),
            discredits,
            ..Report::default()
        };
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
        let times = [None, Some(0), Some(10), Some(400), Some(3_600_000)]
            .map(|time| time.map(Duration::from_millis));
        assert_eq!(times.map(choose_prefetch), [1, MAX_PREFETCH, 50, 1, 1]);
    }
}
