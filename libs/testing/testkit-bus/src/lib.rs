//! Bus for tests of services. This is a crate of its own, because the tests of `messaging` use `testkit`.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
};

use async_trait::async_trait;
use messaging::{
    BrokerError, Bus, DeadLetter, DeadLetterError, Handler, Message, PublishError, QueueDepth,
    Route,
    topology::{CLUSTER_APPLIER, QueueSet},
};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

/// Passes messages on to another bus, and records them. On request, it refuses checks, stops confirming and stops a
/// consumer.
pub struct RecordingBus {
    inner: Arc<dyn Bus>,
    /// Every published message in order.
    pub published: Mutex<Vec<Message>>,
    /// Number of next checks of tasks that the bus refuses.
    pub refused_checks: AtomicUsize,
    /// While this is true, the bus neither publishes nor answers.
    pub silent: AtomicBool,
    /// Stops the consumer of the newest replica of cluster-applier. Its watches continue.
    pub newest_consumer: Mutex<CancellationToken>,
}

impl RecordingBus {
    /// Creates a bus on top of another one.
    pub fn new(inner: Arc<dyn Bus>) -> Arc<Self> {
        let (published, refused_checks, silent, newest_consumer) = Default::default();
        Arc::new(Self {
            inner,
            published,
            refused_checks,
            silent,
            newest_consumer,
        })
    }
}

#[async_trait]
impl Bus for RecordingBus {
    async fn publish(&self, route: &Route, message: Message) -> Result<(), PublishError> {
        if self.silent.load(Relaxed) {
            std::future::pending::<()>().await;
        }
        let is_check = message.kind == "dev.marea.task.check.v1";
        if is_check
            && self
                .refused_checks
                .try_update(Relaxed, Relaxed, |left| left.checked_sub(1))
                .is_ok()
        {
            return Err(PublishError::Unknown);
        }
        self.published.lock().push(message.clone());
        self.inner.publish(route, message).await
    }

    async fn declare_queues(
        &self,
        group: &'static QueueSet,
        queues: usize,
    ) -> Result<(), BrokerError> {
        self.inner.declare_queues(group, queues).await
    }

    fn limit_group_queues(&self, wanted: usize) -> usize {
        self.inner.limit_group_queues(wanted)
    }

    fn limit_unconfirmed(&self, wanted: usize) -> usize {
        self.inner.limit_unconfirmed(wanted)
    }

    async fn consume(
        &self,
        queue: &'static QueueSet,
        handler: Arc<dyn Handler>,
        shutdown: CancellationToken,
    ) {
        let consumer = shutdown.child_token();
        if queue.name == CLUSTER_APPLIER.name {
            *self.newest_consumer.lock() = consumer.clone();
        }
        self.inner.consume(queue, handler, consumer).await;
    }

    async fn queue_depth(&self, queue: &str) -> Result<QueueDepth, BrokerError> {
        self.inner.queue_depth(queue).await
    }

    async fn count_waiting(&self, queue: &'static QueueSet) -> Result<u64, BrokerError> {
        self.inner.count_waiting(queue).await
    }

    async fn group_depths(
        &self,
        group: &'static QueueSet,
    ) -> Result<Option<Vec<QueueDepth>>, BrokerError> {
        self.inner.group_depths(group).await
    }

    fn count_subscriptions(&self) -> u64 {
        self.inner.count_subscriptions()
    }

    async fn check_ready(&self) -> Result<(), BrokerError> {
        self.inner.check_ready().await
    }

    async fn list_dead_letters(&self, limit: usize) -> Result<Vec<DeadLetter>, BrokerError> {
        self.inner.list_dead_letters(limit).await
    }

    async fn requeue_dead_letter(&self, id: &str) -> Result<bool, DeadLetterError> {
        self.inner.requeue_dead_letter(id).await
    }

    async fn delete_dead_letter(&self, id: &str) -> Result<bool, DeadLetterError> {
        self.inner.delete_dead_letter(id).await
    }
}
