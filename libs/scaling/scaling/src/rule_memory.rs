//! Memory of a rule between two decisions. Survives a restart and a change of leader, as JSON.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{ManualReplicas, WorkloadRef};

/// Longest gap between two rounds, in addition to two intervals of the rule, because sources and the API server may be
/// slow. After a longer gap, the demand in between is unknown.
const MAX_SILENCE: Duration = Duration::from_secs(60);

/// Memory of a rule between two decisions. [`decide`](crate::decide()) returns the next one; store it even if nothing
/// changes. Past decisions are in a [`Recording`](crate::Recording).
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RuleMemory {
    /// Workload that the rule scaled in the previous round.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workload: Option<WorkloadRef>,
    /// Its `metadata.uid`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uid: Option<String>,
    /// Pause that a person asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pause: Option<Pause>,
    /// Replicas set by hand that are in force.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manual: Option<ManualReplicas>,
    /// Replicas in the previous round.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replicas: Option<u32>,
    /// Time of the last step up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_step_up: Option<Timestamp>,
    /// Time of the last step down.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_step_down: Option<Timestamp>,
    /// Period in which all metrics have asked for fewer replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub low_demand: Option<LowDemand>,
    /// Time since which working pods prevent a step down.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub busy_since: Option<Timestamp>,
    /// Times since which metrics are missing, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub missing_since: BTreeMap<String, Timestamp>,
    /// Values that strategies remember, by name of the metric.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub remembered: BTreeMap<String, f64>,
}

/// Period in which all metrics have asked for fewer replicas than there are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LowDemand {
    /// Start of the period.
    pub since: Timestamp,
    /// Maximum number of replicas that they asked for since then.
    pub replicas: u32,
    /// Last round of the period.
    #[serde(default)]
    pub last_round: Timestamp,
}

/// Pause that a person asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Pause {
    /// Start.
    #[schema(value_type = String, format = DateTime)]
    pub since: Timestamp,
    /// End; none if it lasts until somebody resumes the rule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = DateTime, nullable = false)]
    pub until: Option<Timestamp>,
    /// True if only steps down are paused.
    #[serde(default)]
    pub down_only: bool,
}

impl RuleMemory {
    /// Keeps only the pause if the rule now scales another workload. Otherwise, the replicas of that one would look as
    /// if a person had just set them.
    pub fn follow_workload(&mut self, workload: &WorkloadRef) {
        if self.workload.as_ref() == Some(workload) {
            return;
        }
        if self.workload.is_some() {
            *self = Self {
                pause: self.pause,
                ..Self::default()
            };
        }
        self.workload = Some(workload.clone());
    }

    /// Records a step that was written to the cluster.
    pub fn record_step(&mut self, from: u32, to: u32, now: Timestamp) {
        self.replicas = Some(to);
        self.low_demand = None;
        self.busy_since = None;
        if to > from {
            self.last_step_up = Some(now);
        } else {
            self.last_step_down = Some(now);
        }
    }

    /// Records a step that busy pods reduced. Their longest waiting time continues.
    pub fn record_reduced_step(&mut self, from: u32, to: u32, now: Timestamp) {
        let busy_since = self.busy_since;
        self.record_step(from, to, now);
        self.busy_since = busy_since;
    }

    /// Forgets a period of low demand if rounds are missing since then, for example after an outage or a time without a
    /// leader.
    pub fn forget_interrupted_demand(&mut self, now: Timestamp, check_every: Duration) {
        self.low_demand = self
            .low_demand
            .filter(|low| now <= low.last_round + check_every * 2 + MAX_SILENCE);
    }

    /// Returns the pause that is in force.
    pub fn active_pause(&self, now: Timestamp) -> Option<Pause> {
        self.pause
            .filter(|pause| pause.until.is_none_or(|until| until > now))
    }

    /// Ends a pause, and accepts the current replicas of the workload. They are `None` if it cannot be read.
    pub fn resume(&mut self, replicas: Option<u32>) {
        self.pause = None;
        self.manual = None;
        if let Some(replicas) = replicas {
            self.accept_replicas(replicas);
        }
    }

    /// Accepts the replicas of a workload that was deleted and created again, because nobody has changed them.
    pub fn follow_uid(&mut self, uid: &str, replicas: u32) {
        if self
            .uid
            .replace(uid.to_owned())
            .is_some_and(|known| known != uid)
        {
            self.accept_replicas(replicas);
        }
    }

    /// Accepts the current replicas, so that the next round does not keep them as set by hand.
    pub fn accept_replicas(&mut self, replicas: u32) {
        self.manual = None;
        // Earlier proposals do not apply to replicas that somebody else set.
        if self.replicas != Some(replicas) {
            self.low_demand = None;
        }
        self.replicas = Some(replicas);
    }
}
