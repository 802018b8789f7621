//! The work that a step is asked to do.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use task_model::{Problem, Revision};

/// Action of a step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "stage")]
pub(crate) enum StepAction {
    /// Apply the revision.
    #[serde(rename = "apply")]
    Apply,
    /// Check whether the revision is healthy.
    #[serde(rename = "ready")]
    CheckHealth,
    /// Revert to the live revision.
    #[serde(rename = "revert")]
    Revert(Revert),
    /// Delete the task. Called `roll_back` in messages, logs and traces.
    #[serde(rename = "roll_back")]
    Delete { blocked: bool },
    /// Check the task a last time, some time after the end of the command. Called `settle` in messages, logs and
    /// traces.
    #[serde(rename = "settle")]
    LastCheck,
}

/// Return to the live revision after a failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Revert {
    pub to: Revision,
    pub since: Timestamp,
    /// Problems of the failed revision.
    pub problems: Vec<Problem>,
}
