//! What all connections of a bus know about their broker.

use std::sync::atomic::{AtomicBool, Ordering};

use super::Config;
use crate::topology::{BrokerNames, QueueSet};

/// Settings and state that all connections share.
pub(crate) struct Broker {
    pub(super) config: Config,
    pub(super) names: BrokerNames,
    /// Task queues and groups to declare before their first use. `None` for all.
    needed_queues: Option<Vec<&'static QueueSet>>,
    has_older_queues: AtomicBool,
}

impl Broker {
    pub(super) fn new(config: Config, needed_queues: Option<Vec<&'static QueueSet>>) -> Self {
        Self {
            names: BrokerNames::new(&config.prefix),
            config,
            needed_queues,
            has_older_queues: AtomicBool::new(false),
        }
    }

    /// Returns true if a task queue or group is declared before its first use.
    pub(super) fn needs_queue(&self, queue: &QueueSet) -> bool {
        self.needed_queues
            .as_ref()
            .is_none_or(|needed| needed.iter().any(|one| one.name == queue.name))
    }

    /// Returns true if the broker has queues without the argument `x-overflow`, which versions before 0.6.0 created.
    pub(super) fn has_older_queues(&self) -> bool {
        self.has_older_queues.load(Ordering::Relaxed)
    }

    pub(super) fn note_older_queue(&self) {
        self.has_older_queues.store(true, Ordering::Relaxed);
    }
}
