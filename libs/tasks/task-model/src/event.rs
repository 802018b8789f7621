//! Events that tenants can subscribe to, and the messages that carry them to their receivers.

use std::str::FromStr;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Provenance, Revision, State, TaskId, TaskKey, TenantName};

/// Type of an event. Its CloudEvent has the type `dev.marea.<name>.v1`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum EventType {
    /// A revision is healthy.
    #[serde(rename = "revision.done")]
    RevisionDone,
    /// A revision has failed, or was rejected.
    #[serde(rename = "revision.failed")]
    RevisionFailed,
    /// A task has returned to an earlier revision, by itself or on request.
    #[serde(rename = "revision.reverted")]
    RevisionReverted,
    /// A canary serves until somebody approves it.
    #[serde(rename = "canary.waiting")]
    CanaryWaiting,
    /// A revision that was healthy is degraded.
    #[serde(rename = "task.unhealthy")]
    TaskUnhealthy,
    /// The task is healthy again.
    #[serde(rename = "task.recovered")]
    TaskRecovered,
    /// A commit of a followed repository could not become a revision.
    #[serde(rename = "commit.refused")]
    CommitRefused,
    /// The repository of a task cannot be read, or its follower has gone silent.
    #[serde(rename = "follow.stalled")]
    FollowStalled,
    /// The repository is checked again.
    #[serde(rename = "follow.resumed")]
    FollowResumed,
    /// A computation has finished or failed.
    #[serde(rename = "computation.ended")]
    ComputationEnded,
    /// The standings of a contest are final.
    #[serde(rename = "contest.ended")]
    ContestEnded,
    /// Somebody tests a receiver.
    #[serde(rename = "receiver.tested")]
    ReceiverTested,
}

impl EventType {
    /// Types that a receiver can choose.
    pub const SUBSCRIBABLE: [Self; 11] = [
        Self::RevisionDone,
        Self::RevisionFailed,
        Self::RevisionReverted,
        Self::CanaryWaiting,
        Self::TaskUnhealthy,
        Self::TaskRecovered,
        Self::CommitRefused,
        Self::FollowStalled,
        Self::FollowResumed,
        Self::ComputationEnded,
        Self::ContestEnded,
    ];

    /// Returns the name of the type.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::RevisionDone => "revision.done",
            Self::RevisionFailed => "revision.failed",
            Self::RevisionReverted => "revision.reverted",
            Self::CanaryWaiting => "canary.waiting",
            Self::TaskUnhealthy => "task.unhealthy",
            Self::TaskRecovered => "task.recovered",
            Self::CommitRefused => "commit.refused",
            Self::FollowStalled => "follow.stalled",
            Self::FollowResumed => "follow.resumed",
            Self::ComputationEnded => "computation.ended",
            Self::ContestEnded => "contest.ended",
            Self::ReceiverTested => "receiver.tested",
        }
    }
}

impl FromStr for EventType {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::SUBSCRIBABLE
            .into_iter()
            .find(|known| known.as_str() == name);
        found.ok_or_else(|| {
            format!(
                "expected one of: {}",
                Self::SUBSCRIBABLE.map(Self::as_str).join(", ")
            )
        })
    }
}

/// Something that has happened to a task or a contest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Follows from the occurrence, so a repetition has the same id.
    pub id: String,
    /// Type of the event.
    pub kind: EventType,
    /// Tenant whose receivers get the event.
    pub tenant: TenantName,
    /// Time of the occurrence.
    pub time: Timestamp,
    /// Details.
    pub data: EventData,
}

impl Event {
    /// Creates an event. `occurrence` distinguishes it from the tenant's other events of this type.
    pub fn new(
        kind: EventType,
        tenant: TenantName,
        occurrence: &str,
        time: Timestamp,
        data: EventData,
    ) -> Self {
        let name = format!("marea:{tenant}/{}/{occurrence}", kind.as_str());
        let id = uuid::Uuid::new_v5(&uuid::Uuid::NAMESPACE_URL, name.as_bytes()).to_string();
        Self {
            id,
            kind,
            tenant,
            time,
            data,
        }
    }
}

/// The `data` of an event. Has no place for standings or for values of objects.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EventData {
    /// Name of the task or the contest.
    pub name: String,
    /// Id of the task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub task: Option<TaskId>,
    /// Number of the revision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<Revision>,
    /// State of that revision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<State>,
    /// Revision to which the task has returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reverted_to: Option<Revision>,
    /// Sender of the revision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub actor: Option<String>,
    /// Commit and message of the revision.
    #[serde(flatten)]
    pub provenance: Provenance,
    /// First cause of a failure.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Generated values that the revision has changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// Message in the queue of notifications. Each step leads to the next one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "snake_case")]
pub enum NotificationStep {
    /// Find the events that follow from a stored fact.
    Inspect {
        /// Tenant of the task.
        tenant: TenantName,
        /// Id of the task.
        task: TaskId,
        /// Revision of the fact.
        revision: Revision,
        /// Type of the fact.
        fact: String,
    },
    /// Find out whether the follower of a task has stalled or resumed.
    WatchFollower {
        /// Tenant of the task.
        tenant: TenantName,
        /// Id of the task.
        task: TaskId,
        /// Time of the follower's report. The step repeats until there is a later one, or the follower is overdue.
        checked: Timestamp,
    },
    /// Find the receivers of an event.
    Distribute {
        /// The event.
        event: Event,
    },
    /// Post an event to one receiver.
    Deliver {
        /// The event.
        event: Event,
        /// Id of the receiver.
        receiver: String,
        /// Number of earlier attempts.
        failures: u32,
        /// Time of the first attempt.
        since: Timestamp,
    },
}

impl NotificationStep {
    /// Returns the id of the step's message.
    pub fn message_id(&self) -> String {
        match self {
            Self::Inspect {
                tenant,
                task,
                revision,
                fact,
            } => {
                format!(
                    "{}/{revision}/{fact}",
                    TaskKey {
                        tenant: tenant.clone(),
                        id: *task
                    }
                )
            }
            Self::WatchFollower {
                tenant,
                task,
                checked,
            } => format!("{tenant}/{task}/{checked}"),
            Self::Distribute { event } => event.id.clone(),
            Self::Deliver {
                event,
                receiver,
                failures,
                ..
            } => format!("{}/{receiver}/{failures}", event.id),
        }
    }
}
