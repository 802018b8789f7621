//! `--rate` over all workers: the coordinator publishes turns at that rate, and a worker takes one for each attempt.
//!
//! A share of the rate per worker would be wrong whenever workers come or go.
//!
//! After a period in which all workers were busy, two attempts may start right after each other. A batch takes one
//! turn.

use std::{sync::Arc, time::Duration};

use anyhow::{Context as _, Result};
use futures::StreamExt as _;
use lapin::{
    BasicProperties,
    options::{BasicAckOptions, BasicPublishOptions},
};
use piece_engine::{Executor, Pacer};
use tokio::{
    runtime::Handle,
    sync::Mutex,
    task::JoinHandle,
    time::{MissedTickBehavior, sleep},
};

use crate::{
    queue::{Broker as _, Queue, limit_time, return_messages},
    task::Task,
};

/// Queue of the turns. It keeps one, so that idle workers do not save up a burst.
const TURN_QUEUE: &str = "turns";
/// Pause before the next attempt to connect.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Longest time until a waiting worker notices SIGTERM.
const STOP_INTERVAL: Duration = Duration::from_millis(100);

async fn connect(task: &Task) -> Result<Queue> {
    let queue = task.open().await?;
    queue
        .declare(TURN_QUEUE, "classic", Some(("x-max-length", 1)))
        .await?;
    Ok(queue)
}

/// Publishes turns until it is dropped, if the run has a rate.
pub async fn issue_turns(task: &Task) -> ! {
    let Some(rate) = task
        .spec
        .run
        .options
        .rate
        .as_ref()
        .and_then(pieces::Parsed::value)
    else {
        std::future::pending().await
    };
    let mut ticks = tokio::time::interval(rate.interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let Err(error) = publish_turns(task, &mut ticks).await;
        eprintln!("RabbitMQ is not available, trying again: {error:#}");
        sleep(RETRY_PAUSE).await;
    }
}

/// Publishes one turn per tick until the connection fails.
async fn publish_turns(task: &Task, ticks: &mut tokio::time::Interval) -> Result<!> {
    let queue = connect(task).await?;
    loop {
        ticks.tick().await;
        let options = BasicPublishOptions::default();
        let properties = BasicProperties::default();
        limit_time(async {
            queue
                .channel
                .basic_publish("".into(), TURN_QUEUE.into(), options, &[], properties)
                .await?
                .await
        })
        .await?;
    }
}

/// Takes the turns of one worker.
pub struct QueuePacer {
    task: Task,
    runtime: Handle,
    queue: Arc<Mutex<Option<Queue>>>,
    /// The wait for the next turn, which continues while other calls run.
    request: Mutex<Option<JoinHandle<()>>>,
}

impl QueuePacer {
    pub fn new(task: &Task) -> Self {
        Self {
            task: task.clone(),
            runtime: Handle::current(),
            queue: Arc::default(),
            request: Mutex::default(),
        }
    }

    fn request_turn(&self) -> JoinHandle<()> {
        let task = self.task.clone();
        let queue = Arc::clone(&self.queue);
        self.runtime.spawn(async move {
            while let Err(error) = await_turn(&task, &mut *queue.lock().await).await {
                eprintln!("RabbitMQ is not available, trying again: {error:#}");
                sleep(RETRY_PAUSE).await;
            }
        })
    }
}

/// Subscribes only while it waits, because a busy worker must not hold a turn.
async fn await_turn(task: &Task, connection: &mut Option<Queue>) -> Result<()> {
    let queue = match connection.take() {
        Some(queue) => queue,
        None => connect(task).await?,
    };
    let mut consumer = queue.subscribe(TURN_QUEUE, 1).await?;
    let turn = consumer
        .next()
        .await
        .context("the consumer was cancelled")??;
    queue.cancel(&consumer).await?;
    return_messages(consumer).await?;
    limit_time(turn.ack(BasicAckOptions::default())).await?;
    *connection = Some(queue);
    Ok(())
}

impl Pacer for QueuePacer {
    fn take_turn(&self, executor: &Executor, may_wait: bool) -> bool {
        let mut place = self.request.blocking_lock();
        let request = place.get_or_insert_with(|| self.request_turn());
        if !may_wait && !request.is_finished() {
            return false;
        }
        let await_stop = async {
            while !executor.is_stopped() {
                sleep(STOP_INTERVAL).await;
            }
        };
        self.runtime.block_on(async {
            tokio::select! {
                _ = request => {}
                () = await_stop => {}
            }
        });
        place.take().iter().for_each(JoinHandle::abort);
        true
    }
}
