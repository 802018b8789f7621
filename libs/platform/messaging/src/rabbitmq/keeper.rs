//! Restores exchanges, queues and bindings that somebody has deleted.
//!
//! AMQP cannot ask whether a binding exists. So each one is declared again, which changes nothing if it does. Before
//! that, a probe through each ballot queue in use reveals a missing binding for the log.

use std::collections::BTreeMap;

use lapin::Connection;
use parking_lot::Mutex;

use super::connection::DECLARE_TIMEOUT;
use super::declare::{Declarer, Purpose};
use super::{RabbitMqBus, await_answer, register};
use crate::topology::{QueueSet, RESTORE_PAUSE};
use crate::{BrokerError, Message};

/// Queues and groups that this process restores, by name. Every process also restores the task queues.
#[derive(Default)]
pub(super) struct KeptGroups(Mutex<BTreeMap<&'static str, KeptGroup>>);

#[derive(Clone, Copy)]
struct KeptGroup {
    group: &'static QueueSet,
    /// `None` if this process only consumes the group, and so keeps only its queues for delays and suspects. A consumer
    /// cannot know whether an operator has deleted a queue in order to shrink the group.
    members: Option<KeptMembers>,
}

/// The first queues of a group.
#[derive(Clone, Copy)]
pub(super) struct KeptMembers {
    pub(super) count: usize,
    pub(super) create_probe: fn() -> Message,
}

impl KeptGroups {
    pub(super) fn add(&self, group: &'static QueueSet, members: Option<KeptMembers>) {
        let mut groups = self.0.lock();
        let kept = groups
            .entry(group.name)
            .or_insert(KeptGroup { group, members });
        kept.members = members.or(kept.members);
    }

    fn list(&self) -> Vec<KeptGroup> {
        self.0.lock().values().copied().collect()
    }
}

/// Restores the topology at intervals. Never returns.
pub(super) async fn restore_regularly(bus: &RabbitMqBus) {
    loop {
        tokio::time::sleep(RESTORE_PAUSE).await;
        bus.ballots.register.close_if_unused();
        if let Err(error) = restore_topology(bus).await {
            // The connections report outages.
            tracing::debug!(%error, "could not check queues and bindings");
        }
    }
}

/// Declares a queue that is no task queue and belongs to no group, and restores it from then on.
pub(super) async fn declare_and_keep(
    bus: &RabbitMqBus,
    queue: &'static QueueSet,
) -> Result<(), BrokerError> {
    let connection = bus.admin_connection().await?;
    let declare = async {
        let mut declarer = Declarer::open(&connection, &bus.broker, Purpose::Create).await?;
        declarer.declare_single(queue).await?;
        declarer.close().await
    };
    await_answer(DECLARE_TIMEOUT, Box::pin(declare)).await?;
    bus.kept_groups.add(queue, None);
    Ok(())
}

async fn restore_topology(bus: &RabbitMqBus) -> Result<(), BrokerError> {
    let connection = bus.admin_connection().await?;
    await_answer(DECLARE_TIMEOUT, Box::pin(declare_all(bus, &connection))).await
}

async fn declare_all(bus: &RabbitMqBus, connection: &Connection) -> lapin::Result<()> {
    let mut declarer = Declarer::open(connection, &bus.broker, Purpose::Restore).await?;
    declarer.declare_topology().await?;

    for KeptGroup { group, members } in bus.kept_groups.list() {
        if !group.is_group {
            declarer.declare_single(group).await?;
            continue;
        }

        declarer.declare_helper_queues(group).await?;
        let Some(KeptMembers {
            count,
            create_probe,
        }) = members
        else {
            continue;
        };

        for index in 0..count {
            let depth = declarer.declare_member(group, index).await?;
            // In any other queue, probes would pile up.
            let is_drained = depth.is_some_and(|depth| depth.consumers > 0 && depth.ready == 0);
            let is_unbound = is_drained
                && bus
                    .ballots
                    .is_probe_returned(bus, group, index, &create_probe())
                    .await;
            declarer.bind_member(group, index).await?;
            if is_unbound {
                let queue = bus.broker.names.add_prefix(&group.member_name(index));
                tracing::warn!(queue, "binding was missing; declared again");
            }
        }

        register::register_queues(
            &declarer.channel,
            &bus.broker.names,
            group,
            count.saturating_sub(1),
        )
        .await?;
    }

    declarer.close().await
}
