//! Messages for deleting a contest, and for forgetting a voter.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Edition, Round};

/// What the deletion of a contest removes, besides its definition and its counters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeletionPlan {
    /// Edition of the contest.
    pub edition: Edition,
    /// Number of rounds.
    pub rounds: Round,
    /// Entries in the logs of all rounds: ballots and strikes, including those that `retention` has removed.
    pub logged: u64,
}

/// Command to delete a contest.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DeletionCommand {
    /// Edition to delete; by default the current one. With it, a repeated request cannot delete a later contest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edition: Option<Edition>,
}

/// Progress of a deletion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeletionProgress {
    /// Edition that is deleted.
    pub edition: Edition,
    /// True if no store has its data any more.
    pub erased: bool,
}

/// Command to forget a voter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ForgetCommand {
    /// The voter, as in the log or as sent with the ballots, or the person's text in a hidden field.
    pub voter: String,
}

/// Result of forgetting a voter.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct ForgottenVoter {
    /// Entries in the logs of all rounds that named the person: ballots, and strikes of the voter.
    pub logged: u64,
    /// Those of them that had the text in a hidden field, and keep their voter; absent if there are none.
    #[serde(default, skip_serializing_if = "super::is_zero")]
    pub by_hidden_text: u64,
    /// Ballots among the dead letters that named the person; absent if there are none.
    #[serde(default, skip_serializing_if = "super::is_zero")]
    pub dead: u64,
    /// Hidden fields whose values are erased.
    pub erased_fields: Vec<String>,
    /// Hidden fields whose values stay, because counts depend on them.
    pub counted_fields: Vec<String>,
}
