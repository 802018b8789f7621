//! The version board as programs see it: services down, environments across.

use std::{borrow::Cow, collections::BTreeMap};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Name, lag::Lag};

#[cfg(test)]
mod tests;

/// Versions of all services in all environments.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VersionBoard {
    /// Environments, from the first to the last one that a release reaches.
    pub environments: Vec<EnvironmentColumn>,
    /// Services by name.
    pub services: Vec<ServiceRow>,
}

/// Environment on the board.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EnvironmentColumn {
    /// Name.
    pub name: Name,
    /// True if its cluster is watched. Otherwise, the board shows only what pipelines reported.
    pub watched: bool,
    /// Reason why its cluster cannot be read. The cells show the last known state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub problem: Option<String>,
}

/// A service in all environments.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServiceRow {
    /// Name.
    pub name: Name,
    /// Cells by environment. Environments where nothing was deployed have no entry.
    #[schema(value_type = BTreeMap<String, VersionCell>)]
    pub cells: BTreeMap<Name, VersionCell>,
}

/// State of a service in an environment.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum CellState {
    /// Runs as wanted.
    Ready,
    /// No pods are wanted.
    Stopped,
    /// A pipeline reported it, and the cluster is not watched.
    Reported,
    /// A deployment is under way.
    RollingOut,
    /// The service does not run the version that its pipeline deployed.
    Drifted,
    /// The deployment failed or passed its deadline, or pods do not run.
    Failed,
}

impl CellState {
    /// All states.
    pub const ALL: [Self; 6] = [
        Self::Ready,
        Self::Stopped,
        Self::Reported,
        Self::RollingOut,
        Self::Drifted,
        Self::Failed,
    ];

    /// Returns true if a person must act.
    pub fn is_problem(self) -> bool {
        matches!(self, Self::Drifted | Self::Failed)
    }

    /// Returns the word of the HTTP interface.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Stopped => "stopped",
            Self::Reported => "reported",
            Self::RollingOut => "rolling_out",
            Self::Drifted => "drifted",
            Self::Failed => "failed",
        }
    }
}

/// A service in one environment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VersionCell {
    /// State.
    pub state: CellState,
    /// Explanation of the state in one sentence. Empty if there is nothing to explain.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// Version, image tag, short commit or short digest of the release that runs. If no workload is known, of the one
    /// that a pipeline reported.
    pub version: String,
    /// Letter that all cells of the row with this version share.
    #[schema(value_type = String)]
    pub letter: char,
    /// Version that should run but does not. Equals `version` if nothing runs in a watched environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub wanted: Option<String>,
    /// Commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub commit: Option<String>,
    /// Image of the main container, or the one that a pipeline reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub image: Option<String>,
    /// Ready pods. Missing if no workload is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ready: Option<u32>,
    /// Wanted pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub desired: Option<u32>,
    /// Person who deployed. Missing if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub by: Option<String>,
    /// Time of the deployment. Missing if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, format = DateTime)]
    pub at: Option<Timestamp>,
    /// Link to the pipeline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub link: Option<String>,
    /// Distance from the environments before. Missing if this one is not behind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub behind: Option<Lag>,
}

impl VersionCell {
    /// Returns the text for people. It begins with "not running" if the cell shows a version that is only expected.
    pub fn explain(&self) -> Cow<'_, str> {
        // Without a workload, the cell shows the wanted version.
        let is_absent = self.state == CellState::RollingOut
            && self.ready.is_none()
            && self.wanted.as_ref() == Some(&self.version);
        if is_absent {
            format!("not running, {}", self.text).into()
        } else {
            self.text.as_str().into()
        }
    }
}
