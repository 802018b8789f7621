//! The states of tasks and contests that receivers were last notified of.

use std::sync::Arc;

use blobs::{Blobs, Error};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use task_model::{Revision, TaskKey, event::Event};

use crate::{
    keys::{ANNOUNCED_CONTESTS, ANNOUNCED_TASKS},
    listing::skip_invalid,
};

/// Lasting states of a task for which events were published.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnouncedStates {
    /// Event of the last change, until it is published.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending: Option<Event>,
    /// Number of times that the task has turned unhealthy or has recovered. It is odd while the task is unhealthy.
    pub health_changes: u32,
    /// Last revision whose canary has waited for an approval, or 0.
    pub canary: Revision,
    /// Time of the follower's last report before it was found stalled, until it resumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stalled: Option<Timestamp>,
}

/// State in which the standings of a contest's round were final.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContestEnd {
    /// Time of the close.
    pub closed: Timestamp,
    /// Number of counted batches.
    pub batches: u64,
}

fn announced_key(task: &TaskKey) -> String {
    format!("{ANNOUNCED_TASKS}{}/{}", task.tenant, task.id)
}

/// States for which events were published.
pub struct AnnouncementRecords {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl AnnouncementRecords {
    /// Returns the states of a task for which events were published.
    pub async fn read_states(&self, task: &TaskKey) -> Result<AnnouncedStates, Error> {
        Ok(
            skip_invalid(self.blobs.read_json(&announced_key(task)).await)?
                .flatten()
                .unwrap_or_default(),
        )
    }

    /// Replaces these states.
    pub async fn put_states(&self, task: &TaskKey, states: &AnnouncedStates) -> Result<(), Error> {
        self.blobs.put_json(&announced_key(task), states).await
    }

    /// Returns the last end of a contest's round that needs no further event.
    pub async fn read_end(&self, log_name: &str) -> Result<Option<ContestEnd>, Error> {
        Ok(skip_invalid(
            self.blobs
                .read_json(&format!("{ANNOUNCED_CONTESTS}{log_name}"))
                .await,
        )?
        .flatten())
    }

    /// Deletes that end.
    pub async fn delete_end(&self, log_name: &str) -> Result<(), Error> {
        self.blobs
            .delete(&format!("{ANNOUNCED_CONTESTS}{log_name}"))
            .await
    }

    /// Replaces that end.
    pub async fn put_end(&self, log_name: &str, end: ContestEnd) -> Result<(), Error> {
        self.blobs
            .put_json(&format!("{ANNOUNCED_CONTESTS}{log_name}"), &end)
            .await
    }
}
