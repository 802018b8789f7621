//! Handlers, messages and waiting for tests.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use messaging::rabbitmq::{Config, RabbitMqBus};
use messaging::topology::{
    DEAD_LETTER_QUEUE, Delay, QueueSet, TASK_QUEUES, ballot_groups, delay_queue_name,
    suspects_queue_name,
};
use messaging::{Bus, Delivery, Handler, HandlerError, Message, PublishError};
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// Longer than any step takes on a loaded machine.
pub(crate) const STEP_TIMEOUT: Duration = Duration::from_secs(60);

/// Result of a handler for the n-th delivery of a message, counted from 1.
type Answer = Box<dyn Fn(&str, usize) -> Result<(), HandlerError> + Send + Sync>;

/// Records deliveries and returns the given results.
pub(crate) struct ScriptedHandler {
    seen: Mutex<HashMap<String, usize>>,
    last: Mutex<Option<Delivery>>,
    answer: Answer,
    takes: Duration,
    never: Option<&'static str>,
}

#[async_trait]
impl Handler for ScriptedHandler {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        let id = delivery.message.id.clone();
        let times = {
            let mut seen = self.seen.lock();
            let times = seen.entry(id.clone()).or_default();
            *times += 1;
            *times
        };
        *self.last.lock() = Some(delivery);
        if self.never == Some(id.as_str()) {
            std::future::pending::<()>().await;
        }
        tokio::time::sleep(self.takes).await;
        (self.answer)(&id, times)
    }
}

impl ScriptedHandler {
    pub(crate) fn new(
        answer: impl Fn(&str, usize) -> Result<(), HandlerError> + Send + Sync + 'static,
    ) -> Arc<Self> {
        Self::slow(Duration::ZERO, answer)
    }

    pub(crate) fn slow(
        takes: Duration,
        answer: impl Fn(&str, usize) -> Result<(), HandlerError> + Send + Sync + 'static,
    ) -> Arc<Self> {
        let (seen, last) = (Mutex::default(), Mutex::default());
        Arc::new(Self {
            seen,
            last,
            answer: Box::new(answer),
            takes,
            never: None,
        })
    }

    /// Never finishes this message, and handles all others.
    pub(crate) fn never_finishing(poison: &'static str) -> Arc<Self> {
        let mut handler = Self::accepting();
        Arc::get_mut(&mut handler).expect("the only handle").never = Some(poison);
        handler
    }

    /// Handles every message.
    pub(crate) fn accepting() -> Arc<Self> {
        Self::new(|_, _| Ok(()))
    }

    pub(crate) fn count_deliveries(&self, id: &str) -> usize {
        self.seen.lock().get(id).copied().unwrap_or(0)
    }

    pub(crate) fn count_messages(&self) -> usize {
        self.seen.lock().len()
    }

    pub(crate) fn last_delivery(&self) -> Option<Delivery> {
        self.last.lock().clone()
    }

    pub(crate) async fn wait_for_deliveries(&self, id: &str, times: usize) {
        wait_until(&format!("{times} deliveries of {id}"), async || {
            self.count_deliveries(id) >= times
        })
        .await;
    }

    /// Waits for `count` distinct messages. Slow disks may take minutes for all, but each must come within
    /// [`STEP_TIMEOUT`].
    pub(crate) async fn wait_for_messages(&self, count: usize) {
        let mut seen = self.count_messages();
        while seen < count {
            wait_until(
                &format!("the next of {count} messages after {seen}"),
                async || self.count_messages() > seen,
            )
            .await;
            seen = self.count_messages();
        }
    }
}

pub(crate) struct Consumer {
    shutdown: CancellationToken,
    task: JoinHandle<()>,
}

impl Consumer {
    pub(crate) fn start(
        bus: &Arc<dyn Bus>,
        queue: &'static QueueSet,
        handler: Arc<dyn Handler>,
    ) -> Self {
        let (shutdown, bus) = (CancellationToken::new(), bus.clone());
        let token = shutdown.clone();
        let task = tokio::spawn(async move { bus.consume(queue, handler, token).await });
        Self { shutdown, task }
    }

    /// Stops it and waits for its running handlers.
    pub(crate) async fn stop(self) {
        self.shutdown.cancel();
        testkit::await_within("the drain", STEP_TIMEOUT, self.task)
            .await
            .unwrap();
    }

    /// Stops it and its handlers immediately, as SIGKILL would.
    pub(crate) async fn crash(self) {
        self.task.abort();
        assert!(self.task.await.is_err_and(|error| error.is_cancelled()));
    }
}

pub(crate) fn message(id: impl Into<String>) -> Message {
    let headers = BTreeMap::from([("traceparent".to_owned(), "00-1-2-01".to_owned())]);
    Message {
        id: id.into(),
        kind: "dev.marea.test.v1".to_owned(),
        body: "{\"a\":1}".into(),
        headers,
    }
}

/// Returns a connected bus. On a busy machine, connecting may take longer than [`RabbitMqBus::connect`] waits.
pub(crate) async fn connect_bus(config: Config) -> Arc<dyn Bus> {
    wait_for_connection(RabbitMqBus::connect(config).await.unwrap()).await
}

/// Like [`connect_bus`], without the task queues. Groups of ballot queues are declared when they are used.
pub(crate) async fn connect_without_tasks(config: Config) -> Arc<dyn Bus> {
    let groups: Vec<_> = ballot_groups().collect();
    wait_for_connection(RabbitMqBus::connect_for(config, &groups).await.unwrap()).await
}

async fn wait_for_connection(bus: RabbitMqBus) -> Arc<dyn Bus> {
    let bus: Arc<dyn Bus> = Arc::new(bus);
    wait_until("the first connection", async || {
        bus.check_ready().await.is_ok()
    })
    .await;
    bus
}

pub(crate) async fn wait_until(what: &str, holds: impl AsyncFn() -> bool) {
    testkit::until(what, STEP_TIMEOUT, || async {
        holds().await.then_some(()).ok_or("not yet")
    })
    .await
    .unwrap();
}

/// Fails unless all messages were confirmed. If confirms were only late, as on a busy machine, that is a time-out.
#[track_caller]
pub(crate) fn expect_confirms(published: impl IntoIterator<Item = Result<(), PublishError>>) {
    let errors: Vec<_> = published.into_iter().filter_map(Result::err).collect();
    let failure = errors
        .iter()
        .find(|error| !matches!(error, PublishError::Unknown));
    assert!(failure.is_none(), "{failure:?}");
    assert!(
        errors.is_empty(),
        "{}{} confirms are late",
        testkit::TIMED_OUT,
        errors.len()
    );
}

/// Fails unless the bus is ready. If the check has used up its second, that is a time-out.
pub(crate) async fn expect_ready(bus: &Arc<dyn Bus>) {
    let began = Instant::now();
    if let Err(error) = bus.check_ready().await {
        testkit::assert_in_time(
            "the readiness check",
            began.elapsed(),
            Duration::from_secs(1),
        );
        panic!("{error}");
    }
}

/// Waits until all queues are empty, including delays and dead letters.
pub(crate) async fn wait_until_empty(bus: &Arc<dyn Bus>) {
    let delays = TASK_QUEUES
        .into_iter()
        .flat_map(|q| Delay::SHORT.map(|delay| delay_queue_name(delay, q.name)));
    let queues = TASK_QUEUES
        .into_iter()
        .flat_map(|q| [q.name.to_owned(), suspects_queue_name(q.name)]);
    let names: Vec<String> = queues.chain(delays).collect();
    let groups = ballot_groups().map(|group| group.name.to_owned());
    for name in names
        .into_iter()
        .chain(groups)
        .chain([DEAD_LETTER_QUEUE.to_owned()])
    {
        wait_until(&format!("{name} to be empty"), async || {
            bus.queue_depth(&name)
                .await
                .is_ok_and(|depth| depth.ready + depth.unacknowledged == 0)
        })
        .await;
    }
}
