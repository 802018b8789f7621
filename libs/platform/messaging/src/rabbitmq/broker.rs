//! What all connections of a bus know about their broker.

use tokio::sync::Mutex;

use super::Config;
use crate::topology::{BrokerNames, QueueSet};

/// Settings and state that all connections share.
pub(crate) struct Broker {
    pub(super) config: Config,
    pub(super) names: BrokerNames,
    /// Task queues and groups to declare before their first use. `None` for all.
    needed_queues: Option<Vec<&'static QueueSet>>,
    /// True once the broker has kept the message of a probe. Locked during a probe.
    pub(super) has_passed_probe: Mutex<bool>,
}

impl Broker {
    pub(super) fn new(config: Config, needed_queues: Option<Vec<&'static QueueSet>>) -> Self {
        Self {
            names: BrokerNames::new(&config.prefix),
            config,
            needed_queues,
            has_passed_probe: Mutex::new(false),
        }
    }

    /// Returns true if a task queue or group is declared before its first use.
    pub(super) fn needs_queue(&self, queue: &QueueSet) -> bool {
        self.needed_queues
            .as_ref()
            .is_none_or(|needed| needed.iter().any(|one| one.name == queue.name))
    }
}
