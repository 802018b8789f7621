//! Message bus over RabbitMQ quorum queues, versions 3.10 to 4.x.
//!
//! Tasks, ballots, administration and each consumer have separate connections. A broker that is short of memory or disk
//! space blocks connections that publish: it stops reading from them, and lapin stops writing to them. If a consumer
//! shared such a connection, its acknowledgements would be blocked, too.
//!
//! This module reconnects without end; lapin's own recovery, which gives up, is off.

mod acks;
mod broker;
mod channel;
mod connection;
mod consumer;
mod dead_letters;
mod declare;
mod groups;
mod keeper;
mod probe;
mod properties;
mod publisher;
mod register;
mod suspects;
mod tenant_shares;
mod verdict;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use lapin::Connection;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::{CancellationToken, DropGuard};

use self::broker::Broker;
use self::connection::SupervisedConnection;
use self::dead_letters::{DeadLetterScans, LetterAction};
use self::groups::BallotGroups;
use self::keeper::{KeptGroups, KeptMembers};
pub use self::probe::MessageLoss;
use self::publisher::{Publisher, Target};
use crate::processor::DeliveryCounters;
use crate::topology::{self, CONFIRM_TIMEOUT, QueueSet};
use crate::{
    BrokerError, Bus, DeadLetter, DeadLetterError, Handler, Message, PublishError, QueueDepth,
    Route,
};

/// Limit of the wait for a broker at start. After that, the bus starts unconnected and not ready.
const FIRST_CONNECT_TIMEOUT: Duration = Duration::from_secs(6);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for an answer of the broker to a readiness check, which comes every few seconds.
const READINESS_TIMEOUT: Duration = Duration::from_secs(1);

/// Connection settings.
#[derive(Clone)]
pub struct Config {
    /// `amqp://user:password@host:port/vhost` for each node. If a node fails, the next is tried.
    pub urls: Vec<String>,
    /// Prefix of all exchange and queue names; usually empty.
    pub prefix: String,
    /// Connection name shown by the broker, for example the service's name.
    pub name: String,
}

impl Config {
    /// Returns settings for a single node, without a prefix.
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            urls: vec![url.into()],
            prefix: String::new(),
            name: "marea".to_owned(),
        }
    }
}

/// Leaves out URLs, because they contain passwords.
impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config")
            .field("urls", &self.urls.len())
            .field("prefix", &self.prefix)
            .finish_non_exhaustive()
    }
}

/// Permanent error at the start of the bus.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ConnectError {
    /// Invalid AMQP URL.
    #[error("not a usable AMQP URL, expected `amqp://user:password@host:port/vhost`: {0}")]
    Url(String),
    /// The broker refuses user, password or virtual host.
    #[error("the broker refuses this user or virtual host: {0}")]
    Access(String),
    /// An exchange or queue with one of Marea's names has other properties.
    #[error(
        "the broker holds an exchange or queue that differs from this version's topology; save any messages that you \
         need and delete it: {0}"
    )]
    Mismatch(String),
    /// The broker has dropped the message of a probe.
    #[error(
        "the broker would drop accepted messages {0}; set Marea's policy with the highest priority, see \
         docs/operation/deploy.md#the-brokers-policy"
    )]
    Drops(MessageLoss),
}

/// Message bus over RabbitMQ. Clones share all connections.
#[derive(Clone)]
pub struct RabbitMqBus {
    broker: Arc<Broker>,
    publisher: Arc<Publisher>,
    ballots: Arc<BallotGroups>,
    /// Number of subscriptions to ballots so far.
    subscriptions: Arc<AtomicU64>,
    admin: Arc<SupervisedConnection>,
    dead_letters: Arc<DeadLetterScans>,
    kept_groups: Arc<KeptGroups>,
    /// Stops the task that restores the topology. `None` in the clone of that task.
    _stop_keeper: Option<Arc<DropGuard>>,
}

impl RabbitMqBus {
    /// Connects and declares the topology. If the broker cannot be reached, the bus keeps trying in the background and
    /// is not [ready](Bus::check_ready) meanwhile.
    pub async fn connect(config: Config) -> Result<Self, ConnectError> {
        Self::connect_to(Broker::new(config, None)).await
    }

    /// Like [`Self::connect`], for tests that use few queues, because each quorum queue is costly to create. Other task
    /// queues are not declared, so they miss their facts. Other groups are declared only when they are published to or
    /// consumed: [`Bus::declare_queues`] and [`Bus::keep_queues`] skip them.
    pub async fn connect_for(
        config: Config,
        queues: &[&'static QueueSet],
    ) -> Result<Self, ConnectError> {
        Self::connect_to(Broker::new(config, Some(queues.to_vec()))).await
    }

    async fn connect_to(broker: Broker) -> Result<Self, ConnectError> {
        connection::check_urls(&broker.config)?;
        let broker = Arc::new(broker);
        let admin = Arc::new(SupervisedConnection::start("admin", &broker));
        let deadline = Instant::now() + FIRST_CONNECT_TIMEOUT;
        if let Ok(Some(error)) = timeout_at(deadline, admin.first_failure()).await {
            return Err(error);
        }

        let publisher = Arc::new(Publisher::start("publish", &broker, CONFIRM_TIMEOUT));
        if admin.wait_until_up(Duration::ZERO).await.is_ok() {
            let _unreachable = timeout_at(deadline, publisher.wait_until_up()).await;
        }

        let (ballots, subscriptions, dead_letters, kept_groups) = Default::default();
        let bus = Self {
            broker,
            publisher,
            ballots,
            subscriptions,
            admin,
            dead_letters,
            kept_groups,
            _stop_keeper: None,
        };

        let stop = CancellationToken::new();
        let kept = bus.clone();
        tokio::spawn(
            stop.clone()
                .run_until_cancelled_owned(async move { keeper::restore_regularly(&kept).await }),
        );
        Ok(Self {
            _stop_keeper: Some(Arc::new(stop.drop_guard())),
            ..bus
        })
    }

    async fn admin_connection(&self) -> Result<Arc<Connection>, BrokerError> {
        self.admin
            .wait_until_up(ANSWER_TIMEOUT)
            .await
            .map_err(BrokerError)
    }

    fn target(&self, route: &Route) -> Target {
        let queue = |name: &str| Target {
            exchange: String::new(),
            key: self.broker.names.add_prefix(name),
        };

        match route {
            Route::Fact(kind) => Target {
                exchange: self.broker.names.tasks_exchange(),
                key: (*kind).to_owned(),
            },
            Route::Queue(to) => queue(&to.first_queue_name()),
            Route::Delayed(delay, to) => queue(&topology::delay_queue_name(*delay, to.name)),
            Route::Ballots { key, group, index } => {
                let key = format!("{key}.{}.{index}", group.short_name());
                Target {
                    exchange: self.broker.names.ballots_exchange(),
                    key,
                }
            }
            Route::Dead(..) => queue(topology::DEAD_LETTER_QUEUE),
        }
    }
}

#[async_trait]
impl Bus for RabbitMqBus {
    async fn publish(&self, route: &Route, message: Message) -> Result<(), PublishError> {
        crate::message::check_size(&message)?;

        let build_headers = || properties::build_headers(&message, DeliveryCounters::default());
        match route {
            Route::Ballots { group, index, .. } => {
                self.ballots
                    .publish(
                        self,
                        group,
                        *index,
                        self.target(route),
                        &message,
                        build_headers,
                    )
                    .await
            }
            Route::Dead(queue, reason) => {
                let mut headers = build_headers();
                properties::add_reason_headers(&mut headers, queue.name, reason);
                self.publisher
                    .publish(self.target(route), &message, headers)
                    .await
            }
            _ => {
                self.publisher
                    .publish(self.target(route), &message, build_headers())
                    .await
            }
        }
    }

    async fn declare_queues(
        &self,
        group: &'static QueueSet,
        queues: usize,
    ) -> Result<(), BrokerError> {
        if !group.is_group {
            keeper::declare_and_keep(self, group).await
        } else if self.broker.needs_queue(group) {
            self.ballots.declare(self, group, queues).await
        } else {
            Ok(())
        }
    }

    fn keep_queues(&self, group: &'static QueueSet, queues: usize, create_probe: fn() -> Message) {
        if self.broker.needs_queue(group) {
            self.kept_groups.add(
                group,
                Some(KeptMembers {
                    count: queues,
                    create_probe,
                }),
            );
        }
    }

    async fn consume(
        &self,
        queue: &'static QueueSet,
        handler: Arc<dyn Handler>,
        shutdown: CancellationToken,
    ) {
        consumer::run(self, queue, handler, shutdown).await;
    }

    async fn group_depths(
        &self,
        group: &'static QueueSet,
    ) -> Result<Option<Vec<QueueDepth>>, BrokerError> {
        let connection = self.admin_connection().await?;
        groups::list_depths(self, &connection, group)
            .await
            .map(Some)
    }

    fn count_subscriptions(&self) -> u64 {
        self.subscriptions.load(Ordering::Relaxed)
    }

    async fn queue_depth(&self, queue: &str) -> Result<QueueDepth, BrokerError> {
        let connection = self.admin_connection().await?;
        if let Some(group) = topology::find_queue(queue).filter(|queue| queue.is_group) {
            return groups::sum_depths(self, &connection, group).await;
        }

        let names = &self.broker.names;
        let mut depth = await_answer(
            ANSWER_TIMEOUT,
            declare::read_depth(&connection, &names.add_prefix(queue)),
        )
        .await?;
        if let Some(overflow) = topology::find_queue(queue).and_then(QueueSet::overflow_queue_name)
        {
            let overflow = names.add_prefix(&overflow);
            depth.ready +=
                await_answer(ANSWER_TIMEOUT, declare::read_depth(&connection, &overflow))
                    .await?
                    .ready;
        }
        Ok(depth)
    }

    async fn check_ready(&self) -> Result<(), BrokerError> {
        self.publisher.check_ready().map_err(BrokerError)?;
        self.ballots.check_ready().map_err(BrokerError)?;
        let connection = self
            .admin
            .wait_until_up(Duration::ZERO)
            .await
            .map_err(BrokerError)?;
        let queue = self.broker.names.add_prefix(topology::DEAD_LETTER_QUEUE);
        await_answer(READINESS_TIMEOUT, declare::read_depth(&connection, &queue))
            .await
            .map(drop)
    }

    fn find_write_refusal(&self) -> Option<String> {
        (self.publisher.is_refused() || self.ballots.is_refused())
            .then(|| publisher::NACK_REASON.to_owned())
    }

    async fn list_dead_letters(&self, limit: usize) -> Result<Vec<DeadLetter>, BrokerError> {
        dead_letters::list_letters(self, limit).await
    }

    async fn requeue_dead_letter(&self, id: &str) -> Result<bool, DeadLetterError> {
        dead_letters::requeue_or_delete(self, id, LetterAction::Requeue).await
    }

    async fn delete_dead_letter(&self, id: &str) -> Result<bool, DeadLetterError> {
        dead_letters::requeue_or_delete(self, id, LetterAction::Delete).await
    }
}

/// Limits how long a request to the broker may take.
async fn await_answer<T>(
    limit: Duration,
    request: impl Future<Output = lapin::Result<T>>,
) -> Result<T, BrokerError> {
    match tokio::time::timeout(limit, request).await {
        Ok(answer) => answer.map_err(|e| BrokerError(e.to_string())),
        Err(_elapsed) => Err(BrokerError(format!("no answer within {limit:?}"))),
    }
}
