//! A task's status in JSON.

use bytes::Bytes;
use jiff::Timestamp;
use task_model::{State, TaskStatus};

/// A task's status in JSON, with the values that a response needs.
#[derive(Debug, Clone)]
pub struct StatusJson {
    /// The status, in JSON.
    pub json: Bytes,
    /// Version of the status.
    pub version: u64,
    /// State of the task.
    pub state: State,
    /// Time of the last fact.
    pub updated: Timestamp,
    /// See [`TaskStatus::may_have_logs`].
    pub may_have_logs: bool,
}

impl StatusJson {
    /// Converts a status to JSON, in its [short form](TaskStatus::shorten).
    pub fn encode(status: &TaskStatus) -> Self {
        Self::encode_whole(&status.shorten())
    }

    /// Converts a status to JSON, with all its revisions.
    pub fn encode_whole(status: &TaskStatus) -> Self {
        let json =
            serde_json::to_vec(status).expect("a status has string keys and finite numbers only");
        // Drops unused capacity, because the value may stay in memory for long.
        let json = Bytes::from(json.into_boxed_slice());
        let TaskStatus {
            version,
            state,
            updated,
            ..
        } = *status;
        Self {
            json,
            version,
            state,
            updated,
            may_have_logs: status.may_have_logs(),
        }
    }
}
