//! Publishes to the broker and awaits confirms.
//!
//! A Tokio task owns the channel and publishes for all callers. Many messages are in transit at once; sent singly, each
//! would cost a round trip of the quorum. Their number is limited here, because lapin's queue has no limit.

mod session;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use lapin::types::FieldTable;
use lapin::{BasicProperties, Connection};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::{CancellationToken, DropGuard};

use self::session::ChannelEnd;
use super::broker::Broker;
use super::connection::SupervisedConnection;
use super::properties;
use crate::processor::record_publish;
use crate::rabbitmq::connection::RECONNECT_BACKOFF;
use crate::topology::{BrokerNames, MAX_UNCONFIRMED_MESSAGES};
use crate::{Message, PublishError};

/// Longest wait for a connection, or for room among unconfirmed messages. After that, a publish fails unsent.
const SEND_TIMEOUT: Duration = Duration::from_secs(1);

/// Time for which a queue counts as refusing after a channel had to be replaced because of its nacks.
const REFUSAL_TIME: Duration = Duration::from_secs(10);

/// Exchange and routing key of a message.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Target {
    pub(crate) exchange: String,
    pub(crate) key: String,
}

impl Target {
    /// Explains why the broker has returned a message for this target. Omits the routing key of ballots, because it
    /// contains choices and errors are logged.
    pub(crate) fn explain_return(&self) -> String {
        let Self { exchange, key } = self;
        if exchange.is_empty() {
            return format!("there is no queue `{key}`");
        }
        format!("no queue is bound for it in the exchange `{exchange}`")
    }
}

struct PublishRequest {
    target: Target,
    properties: BasicProperties,
    body: Bytes,
    caller: oneshot::Sender<Result<(), PublishError>>,
    _permit: OwnedSemaphorePermit,
}

/// Publishes messages. Dropping the publisher stops its task.
pub(crate) struct Publisher {
    requests: mpsc::Sender<PublishRequest>,
    state: watch::Receiver<PublisherState>,
    supervised: Arc<SupervisedConnection>,
    /// One permit per message without a confirm.
    unconfirmed_limit: Arc<Semaphore>,
    names: BrokerNames,
    confirm_timeout: Duration,
    /// Time at which a channel was last replaced because of nacks.
    refused_at: Arc<Mutex<Option<Instant>>>,
    _stop: DropGuard,
}

#[derive(Clone)]
enum PublisherState {
    Up(Arc<Connection>),
    Down(String),
}

impl Publisher {
    /// Starts to connect. `role` names the connection.
    pub(crate) fn start(
        role: &'static str,
        broker: &Arc<Broker>,
        confirm_timeout: Duration,
    ) -> Self {
        let (requests, queue) = mpsc::channel(MAX_UNCONFIRMED_MESSAGES);
        let (sender, state) = watch::channel(PublisherState::Down("not connected yet".to_owned()));
        let stop = CancellationToken::new();
        let refused_at = Arc::<Mutex<_>>::default();
        let supervised = Arc::new(SupervisedConnection::start(role, broker));
        let supervising = supervise(supervised.clone(), queue, sender, refused_at.clone());
        // Stopped by `_stop` when the publisher is dropped.
        tokio::spawn(stop.clone().run_until_cancelled_owned(supervising));

        let unconfirmed_limit = Arc::new(Semaphore::new(MAX_UNCONFIRMED_MESSAGES));
        let names = broker.names.clone();
        Self {
            requests,
            state,
            supervised,
            unconfirmed_limit,
            names,
            confirm_timeout,
            refused_at,
            _stop: stop.drop_guard(),
        }
    }

    /// Publishes and awaits the confirm.
    pub(crate) async fn publish(
        &self,
        target: Target,
        message: &Message,
        headers: FieldTable,
    ) -> Result<(), PublishError> {
        let began = Instant::now();
        let result = self.send_and_await_confirm(target, message, headers).await;
        record_publish(began, &result);
        result
    }

    /// Publishes to a queue by its name without prefix.
    pub(crate) async fn publish_to_queue(
        &self,
        queue: &str,
        message: &Message,
        headers: FieldTable,
    ) -> Result<(), PublishError> {
        let target = Target {
            exchange: String::new(),
            key: self.names.add_prefix(queue),
        };
        self.publish(target, message, headers).await
    }

    async fn send_and_await_confirm(
        &self,
        target: Target,
        message: &Message,
        headers: FieldTable,
    ) -> Result<(), PublishError> {
        let properties =
            properties::build_properties(message, headers).map_err(PublishError::Refused)?;

        let send_deadline = Instant::now() + SEND_TIMEOUT;
        self.wait_for_connection(send_deadline).await?;
        let permit = timeout_at(
            send_deadline,
            self.unconfirmed_limit.clone().acquire_owned(),
        )
        .await;
        let permit = permit.map_err(|_| unsent_error("too many messages wait for a confirm"))?;
        let permit = permit.expect("the semaphore is never closed");

        let (caller, answer) = oneshot::channel();
        let request = PublishRequest {
            target,
            properties,
            body: message.body.clone(),
            caller,
            _permit: permit,
        };
        // Always has room, because the permit is held.
        self.requests
            .send(request)
            .await
            .map_err(|_| unsent_error("the bus is closed"))?;

        match timeout_at(Instant::now() + self.confirm_timeout, answer).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) | Err(_) => Err(PublishError::Unknown),
        }
    }

    async fn wait_for_connection(&self, deadline: Instant) -> Result<(), PublishError> {
        let mut state = self.state.clone();
        let up = timeout_at(
            deadline,
            state.wait_for(|s| matches!(s, PublisherState::Up(_))),
        )
        .await;
        if let Ok(Ok(current)) = up
            && let PublisherState::Up(connection) = &*current
        {
            let is_blocked = connection.status().blocked();
            return if is_blocked {
                Err(PublishError::Refused(BLOCKED_REASON.into()))
            } else {
                Ok(())
            };
        }

        Err(PublishError::Unreachable(
            self.check_ready().err().unwrap_or_default(),
        ))
    }

    pub(crate) async fn wait_until_up(&self) {
        // Fails only if the task has stopped.
        let mut state = self.state.clone();
        let _ended = state.wait_for(|s| matches!(s, PublisherState::Up(_))).await;
    }

    pub(crate) fn check_ready(&self) -> Result<(), String> {
        match &*self.state.borrow() {
            PublisherState::Up(connection) if connection.status().blocked() => {
                Err(BLOCKED_REASON.to_owned())
            }
            PublisherState::Up(_) => Ok(()),
            PublisherState::Down(why) => {
                // A refusal names its remedy, unlike the end of a channel.
                let refusal = self.supervised.find_refusal();
                Err(refusal.map_or_else(|| why.clone(), |error| error.to_string()))
            }
        }
    }

    /// Returns true if a queue has recently refused all messages for a while.
    pub(crate) fn is_refused(&self) -> bool {
        self.refused_at
            .lock()
            .is_some_and(|at| at.elapsed() < REFUSAL_TIME)
    }
}

pub(crate) const NACK_REASON: &str = "a queue is full or unavailable";
pub(crate) const BLOCKED_REASON: &str =
    "it blocks publishers because it is short of memory or disk space";

fn unsent_error(why: &str) -> PublishError {
    PublishError::Unreachable(why.to_owned())
}

/// Keeps a channel open. Messages that still wait when a channel is lost fail as unsent.
async fn supervise(
    supervised: Arc<SupervisedConnection>,
    mut requests: mpsc::Receiver<PublishRequest>,
    state: watch::Sender<PublisherState>,
    refused_at: Arc<Mutex<Option<Instant>>>,
) {
    let mut backoff = RECONNECT_BACKOFF;
    while let Some(connection) = supervised.wait_for_connection().await {
        let why = loop {
            match session::run(&connection, &mut requests, || {
                drop(state.send_replace(PublisherState::Up(connection.clone())))
            })
            .await
            {
                ChannelEnd::Renew => {
                    *refused_at.lock() = Some(Instant::now());
                    backoff.reset();
                }
                ChannelEnd::Lost(why) => break why,
            }
        };

        state.send_replace(PublisherState::Down(why.clone()));
        while let Ok(request) = requests.try_recv() {
            let _gone = request
                .caller
                .send(Err(PublishError::Unreachable(why.clone())));
        }

        supervised.report_broken(&connection, &why).await;
        tokio::time::sleep(backoff.next_pause()).await;
    }
}
