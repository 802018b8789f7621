//! The state of a contest. Its gate decides the state, and its definition says what each state shows.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// State of a contest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum ContestState {
    /// Opens later.
    Upcoming,
    /// Accepts ballots.
    Open,
    /// Closed, and no schedule or command will open it.
    Closed,
    /// Its file is gone, so it does not accept ballots.
    Withdrawn,
}

impl ContestState {
    /// Returns the name, as in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Upcoming => "upcoming",
            Self::Closed => "closed",
            Self::Withdrawn => "withdrawn",
        }
    }
}
