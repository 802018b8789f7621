//! Groups of ballot queues, declared when first used and found in their register.
//!
//! Ballots have a separate publisher with its own connection and its own limit of unconfirmed messages, so that ballots
//! and tasks do not starve each other. The publisher starts with the first batch, so services without ballots do not
//! open the connection.

use std::collections::HashMap;
use std::sync::OnceLock;
use std::time::Duration;

use back_off::Backoff;
use futures::FutureExt;
use futures::future::BoxFuture;
use lapin::Connection;
use lapin::types::FieldTable;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::broker::Broker;
use super::declare::{Declarer, Purpose};
use super::publisher::{NACK_REASON, Publisher, Target};
use super::register::{self, Freshness, QueueRegister};
use super::{ANSWER_TIMEOUT, RabbitMqBus, await_answer, connection, declare, properties};
use crate::processor::DeliveryCounters;
use crate::topology::{BALLOTS_CONFIRM_TIMEOUT, MAX_GROUP_QUEUES, QueueSet};
use crate::{BrokerError, Message, PublishError, QueueDepth, Route};

/// Time limit for declaring queues. Each quorum queue elects its leader first.
const DECLARE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time in which a queue that another client is creating starts. It takes milliseconds, unless the broker is busy.
const QUEUE_START_TIME: Duration = Duration::from_secs(5);
const REPEAT_BACKOFF: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_millis(160));
/// Routing key of probes, without group and index. A user's binding for votes or scores does not match it.
const PROBE_KEY: &str = "markers";

/// Time after a group's last message in which its queues get probes. They only serve the log, and the missing binding of
/// an unused group has lost no ballot.
const PROBING_TIME: Duration = Duration::from_secs(60);

/// Publisher of ballots, and the declared queues.
#[derive(Default)]
pub(super) struct BallotGroups {
    publisher: OnceLock<Publisher>,
    /// Number of declared queues per group. The queues are contiguous from 0.
    declared: Mutex<HashMap<&'static str, usize>>,
    /// Time at which this process first declared a queue, by group and index.
    first_declared: Mutex<HashMap<(&'static str, usize), Instant>>,
    declaring: tokio::sync::Mutex<()>,
    /// Time of the last message, by group.
    last_published: Mutex<HashMap<&'static str, Instant>>,
    pub(super) register: QueueRegister,
}

impl BallotGroups {
    /// Publishes to a queue of a group and awaits the confirm.
    ///
    /// If two clients create the same queue at once, RabbitMQ answers the second before the queue runs and its binding
    /// takes effect. It nacks or returns batches until then, so those for a new queue are sent again. A returned batch
    /// for an older queue is sent again once, because the queue may have been deleted.
    pub(super) async fn publish(
        &self,
        bus: &RabbitMqBus,
        group: &'static QueueSet,
        index: usize,
        target: Target,
        message: &Message,
        build_headers: impl Fn() -> FieldTable,
    ) -> Result<(), PublishError> {
        crate::message::check_queue_index(group, index)?;
        let publisher = self.publisher(bus);
        self.last_published
            .lock()
            .insert(group.name, Instant::now());

        let mut repeats = 0;
        loop {
            self.declare_up_to(bus, group, index)
                .await
                .map_err(|e| PublishError::Unreachable(e.0))?;
            let published = publisher
                .publish(target.clone(), message, build_headers())
                .await;
            let Err(PublishError::Refused(why)) = &published else {
                return published;
            };
            let is_returned = *why == target.explain_return();
            let may_be_starting = self.may_be_starting(group, index);
            // The next attempt declares the queue again.
            if is_returned && self.declared.lock().remove(group.name).is_some() && !may_be_starting
            {
                let queue = bus.broker.names.add_prefix(&group.member_name(index));
                tracing::warn!(queue, "queue or binding is missing; declaring it again");
            }
            let may_repeat = if may_be_starting {
                is_returned || why == NACK_REASON
            } else {
                is_returned && repeats == 0
            };
            if !may_repeat {
                return published;
            }
            tokio::time::sleep(REPEAT_BACKOFF.pause_after(repeats)).await;
            repeats += 1;
        }
    }

    /// Sends a probe to a queue, if its group is in use. Returns true if no queue is bound for it.
    pub(super) async fn is_probe_returned(
        &self,
        bus: &RabbitMqBus,
        group: &'static QueueSet,
        index: usize,
        probe: &Message,
    ) -> bool {
        if self
            .last_published
            .lock()
            .get(group.name)
            .is_none_or(|at| at.elapsed() >= PROBING_TIME)
        {
            return false;
        }

        let target = bus.target(&Route::Ballots {
            key: PROBE_KEY.into(),
            group,
            index,
        });
        let headers = properties::build_headers(probe, DeliveryCounters::default());
        let published = self
            .publisher(bus)
            .publish(target.clone(), probe, headers)
            .await;
        matches!(published, Err(PublishError::Refused(why)) if why == target.explain_return())
    }

    fn may_be_starting(&self, group: &QueueSet, index: usize) -> bool {
        self.first_declared
            .lock()
            .get(&(group.name, index))
            .is_some_and(|at| at.elapsed() < QUEUE_START_TIME)
    }

    fn publisher(&self, bus: &RabbitMqBus) -> &Publisher {
        self.publisher
            .get_or_init(|| Publisher::start("ballots", &bus.broker, BALLOTS_CONFIRM_TIMEOUT))
    }

    /// Declares a group's queues and connects the publisher.
    pub(super) async fn declare(
        &self,
        bus: &RabbitMqBus,
        group: &'static QueueSet,
        queues: usize,
    ) -> Result<(), BrokerError> {
        let Some(last) = queues.checked_sub(1) else {
            return Ok(());
        };
        crate::message::check_queue_index(group, last).map_err(|e| BrokerError(e.to_string()))?;
        let publisher = self.publisher(bus);
        self.declare_up_to(bus, group, last).await?;
        let up = tokio::time::timeout(ANSWER_TIMEOUT, publisher.wait_until_up()).await;
        up.map_err(|_elapsed| BrokerError("no connection for publishing ballots".to_owned()))
    }

    fn is_declared(&self, group: &QueueSet, index: usize) -> bool {
        self.declared
            .lock()
            .get(group.name)
            .is_some_and(|count| index < *count)
    }

    /// Declares a group's queues up to `index`, unless this process already did.
    pub(super) async fn declare_up_to(
        &self,
        bus: &RabbitMqBus,
        group: &'static QueueSet,
        index: usize,
    ) -> Result<(), BrokerError> {
        if self.is_declared(group, index) {
            Ok(())
        } else {
            self.declare_missing(bus, group, index).await
        }
    }

    /// Declares the queues up to `index`. Boxed, so that the compiler checks the large type of lapin's futures once.
    fn declare_missing<'a>(
        &'a self,
        bus: &'a RabbitMqBus,
        group: &'static QueueSet,
        index: usize,
    ) -> BoxFuture<'a, Result<(), BrokerError>> {
        Box::pin(async move {
            let _one = self.declaring.lock().await;
            if self.is_declared(group, index) {
                return Ok(());
            }

            let connection = bus.admin_connection().await?;
            // Registering queue 0 marks the register as complete, so look for unregistered queues first.
            count_or_register_queues(bus, &connection, group, Freshness::Proven).await?;
            declare_members(&connection, &bus.broker, group, index).await?;

            for index in 0..=index {
                self.first_declared
                    .lock()
                    .entry((group.name, index))
                    .or_insert_with(Instant::now);
            }
            let mut declared = self.declared.lock();
            let count = declared.entry(group.name).or_default();
            *count = (*count).max(index + 1);
            Ok(())
        })
    }

    /// Checks that ballots can be published now. Always succeeds before the first ballot.
    pub(super) fn check_ready(&self) -> Result<(), String> {
        self.publisher.get().map_or(Ok(()), Publisher::check_ready)
    }

    /// Returns true if a queue has been refusing ballots.
    pub(super) fn is_refused(&self) -> bool {
        self.publisher.get().is_some_and(Publisher::is_refused)
    }
}

/// Returns the number of queues of a group. If none is registered, searches for queues and registers them.
async fn count_or_register_queues(
    bus: &RabbitMqBus,
    connection: &Connection,
    group: &QueueSet,
    freshness: Freshness,
) -> Result<usize, BrokerError> {
    match bus.ballots.register.count(bus, group, freshness).await {
        Ok(count @ 1..) => Ok(count),
        // No queue is registered, although a stored installation may have some; or the register cannot be read.
        Ok(0) | Err(_) => search_queues(bus, connection, group, 0).await,
    }
}

/// Like [`count_or_register_queues`], for consumers. If the group has no queues yet, declares queue 0 and the queues
/// for suspects and delays, which consumers need.
pub(super) async fn count_or_declare_queues(
    bus: &RabbitMqBus,
    connection: &Connection,
    group: &QueueSet,
    freshness: Freshness,
) -> Result<usize, BrokerError> {
    let count = count_or_register_queues(bus, connection, group, freshness).await?;
    if count == 0 {
        let _one = bus.ballots.declaring.lock().await;
        declare_members(connection, &bus.broker, group, 0).await?;
    }
    Ok(count.max(1))
}

/// Declares and registers a group's queues up to `index`, within [`DECLARE_TIMEOUT`].
async fn declare_members(
    connection: &Connection,
    broker: &Broker,
    group: &QueueSet,
    index: usize,
) -> Result<(), BrokerError> {
    let declaring = async {
        let began = Instant::now();
        let mut backoff = REPEAT_BACKOFF;
        loop {
            match declare_and_register(connection, broker, group, index).await {
                // While another client creates the same queue, RabbitMQ may report that its node is down.
                Err(error)
                    if declare::is_not_found(&error) && began.elapsed() < QUEUE_START_TIME =>
                {
                    tokio::time::sleep(backoff.next_pause()).await;
                }
                declared => return declared,
            }
        }
    };

    // `Ok` keeps the error of the declaration apart from that of the time limit.
    let declared = await_answer(DECLARE_TIMEOUT, declaring.map(Ok)).await?;
    declared.map_err(|e| BrokerError(connection::explain_declare_error(e)))
}

/// The queues for delays and suspects come first, so that they exist when a consumer finds queue 0.
async fn declare_and_register(
    connection: &Connection,
    broker: &Broker,
    group: &QueueSet,
    index: usize,
) -> lapin::Result<()> {
    let mut declarer = Declarer::open(connection, broker, Purpose::Create).await?;
    declarer.declare_helper_queues(group).await?;
    for index in 0..=index {
        declarer.declare_member(group, index).await?;
        declarer.bind_member(group, index).await?;
    }
    register::register_queues(&declarer.channel, &broker.names, group, index).await?;
    declarer.close().await
}

/// Searches without the register for queues from index `from` up, registers them, and returns the number of queues of
/// the group. The broker logs an error for the first queue that does not exist.
async fn search_queues(
    bus: &RabbitMqBus,
    connection: &Connection,
    group: &QueueSet,
    from: usize,
) -> Result<usize, BrokerError> {
    let mut count = from;
    while count < MAX_GROUP_QUEUES
        && find_member_depth(bus, connection, group, count)
            .await?
            .is_some()
    {
        count += 1;
    }
    if count > from {
        declare_members(connection, &bus.broker, group, count - 1).await?;
    }
    Ok(count)
}

/// Returns the depth of a group's queue, or `None` if the queue does not exist.
async fn find_member_depth(
    bus: &RabbitMqBus,
    connection: &Connection,
    group: &QueueSet,
    index: usize,
) -> Result<Option<QueueDepth>, BrokerError> {
    await_answer(
        ANSWER_TIMEOUT,
        declare::find_depth(
            connection,
            &bus.broker.names.add_prefix(&group.member_name(index)),
        ),
    )
    .await
}

/// Returns the depth of each queue of a group, by index. Unregisters queues that an operator has deleted.
pub(super) async fn list_depths(
    bus: &RabbitMqBus,
    connection: &Connection,
    group: &QueueSet,
) -> Result<Vec<QueueDepth>, BrokerError> {
    let count = count_or_register_queues(bus, connection, group, Freshness::Proven).await?;
    let mut found = Vec::new();
    for index in 0..count {
        let Some(depth) = find_member_depth(bus, connection, group, index).await? else {
            await_answer(
                ANSWER_TIMEOUT,
                register::unregister_queues(connection, &bus.broker.names, group, index..count),
            )
            .await?;
            bus.ballots.register.forget_queues().await;
            // A publisher may have declared the queues again meanwhile.
            search_queues(bus, connection, group, index).await?;
            break;
        };
        found.push(depth);
    }

    Ok(found)
}

pub(super) async fn sum_depths(
    bus: &RabbitMqBus,
    connection: &Connection,
    group: &QueueSet,
) -> Result<QueueDepth, BrokerError> {
    let mut sum = QueueDepth::default();
    for depth in list_depths(bus, connection, group).await? {
        sum.ready += depth.ready;
        sum.unacknowledged += depth.unacknowledged;
        sum.consumers += depth.consumers;
    }
    Ok(sum)
}
