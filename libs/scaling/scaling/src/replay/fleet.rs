//! Replicas of a replay, some of which are still starting.

use std::time::Duration;

use jiff::Timestamp;

use super::Usage;
use crate::{ReplicasWriter, WorkloadState};

pub(super) struct Fleet {
    replicas: u32,
    /// Times at which starting replicas take load, earliest first.
    starting: Vec<Timestamp>,
    start_up: Duration,
    pub(super) usage: Usage,
}

impl Fleet {
    pub(super) fn new(replicas: u32, start_up: Duration) -> Self {
        Self {
            replicas,
            starting: vec![],
            start_up,
            usage: Usage::default(),
        }
    }

    pub(super) fn scale_to(&mut self, replicas: u32, now: Timestamp) {
        if replicas == self.replicas {
            return;
        }
        self.usage.changes += 1;
        self.starting.retain(|ready| *ready > now);
        for _ in self.replicas..replicas {
            self.starting.push(now + self.start_up);
        }
        // Kubernetes removes replicas that are not ready first.
        let removed = usize::try_from(self.replicas.saturating_sub(replicas)).unwrap_or(usize::MAX);
        self.starting
            .truncate(self.starting.len().saturating_sub(removed));
        self.replicas = replicas;
    }

    pub(super) fn count_ready(&self, now: Timestamp) -> u32 {
        let starting = self.starting.iter().filter(|ready| **ready > now).count();
        self.replicas
            .saturating_sub(u32::try_from(starting).unwrap_or(u32::MAX))
    }

    pub(super) fn state(&self, now: Timestamp) -> WorkloadState {
        WorkloadState {
            replicas: self.replicas,
            ready: self.count_ready(now),
            writer: ReplicasWriter::Autoscaler,
        }
    }

    pub(super) fn add_usage(&mut self, elapsed: Duration, is_above_limit: bool) {
        self.usage.replica_hours += f64::from(self.replicas) * elapsed.as_secs_f64() / 3_600.0;
        self.usage.seconds_above_limit += if is_above_limit { elapsed.as_secs() } else { 0 };
    }
}
