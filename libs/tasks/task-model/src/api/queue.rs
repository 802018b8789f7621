//! Messages of `GET /queue`.

use document::amounts::format_phrase;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Reserved;
use crate::{TaskId, TaskName, TenantName};

/// Order of the tasks of one tenant, where Kueue shares the cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Priority {
    /// Gives way to the tenant's other tasks.
    Low,
    /// The default.
    #[default]
    Normal,
    /// Displaces the tenant's other tasks.
    High,
}

impl Priority {
    /// Returns the priority with this name.
    pub fn parse(name: &str) -> Option<Self> {
        [Self::Low, Self::Normal, Self::High]
            .into_iter()
            .find(|priority| priority.as_str() == name)
    }

    /// Returns its name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Low => "low",
            Self::Normal => "normal",
            Self::High => "high",
        }
    }
}

/// A task with pods that run or wait.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct QueuedTask {
    /// Its tenant.
    pub tenant: TenantName,
    /// Its id.
    pub id: TaskId,
    /// Its name, unless that is unknown at the moment.
    pub name: Option<TaskName>,
    /// Sender of its latest revision.
    pub person: Option<String>,
    /// Highest priority of its pods.
    pub priority: Priority,
    /// Number of pods that have a node, without the coordinator of a run.
    pub running: u32,
    /// What these pods reserve.
    pub reserved: Reserved,
    /// Number of pods that wait.
    pub waiting: u32,
    /// Creation of the oldest of them.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime))]
    pub waiting_since: Option<Timestamp>,
    /// What they wait for.
    pub waiting_for: Option<String>,
    /// If they wait for Kueue, the number of the tenant's tasks that wait before this one.
    pub before: Option<u32>,
}

impl QueuedTask {
    /// Returns what the task waits for, with its place in the queue.
    pub fn describe_waiting(&self) -> Option<String> {
        let reason = self.waiting_for.as_ref()?;
        Some(match self.before {
            None => reason.clone(),
            Some(0) => format!("{reason}; no task of the tenant is before it"),
            Some(count) => format!(
                "{reason}; {} before it",
                format_phrase(count, "task of the tenant is", "tasks of the tenant are")
            ),
        })
    }
}
