//! Messages for organizers, who store, open and close contests.

use std::collections::BTreeMap;

use document::Problem;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Round,
    gate::{ContestState, Gate, GateStep},
};

/// A contest that was stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoredContest {
    /// Name of the contest.
    pub contest: String,
    /// Revision of its definition.
    pub revision: String,
    /// True if the contest did not exist.
    pub created: bool,
    /// Warnings about the file.
    pub warnings: Vec<Problem>,
}

/// Codes of a contest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Codes {
    /// Number of the first code.
    pub from: u32,
    /// The codes. `/vote/{contest}?code=…` opens the form with one.
    pub codes: Vec<String>,
    /// Address at which phones reach Marea, if the setting `public_url` names it.
    pub public_url: Option<String>,
}

/// State of the folder of contest files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ContestFiles {
    /// What is wrong, by the name of the file or the contest.
    pub problems: BTreeMap<String, String>,
}

/// Command to open or close a contest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GateCommand {
    /// True opens the contest, false closes it.
    pub open: bool,
    /// Time at which the command takes effect. Immediately if absent or in the past.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = DateTime)]
    pub at: Option<Timestamp>,
}

/// Command to clear the votes of a contest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RoundCommand {
    /// The round after the current one. Sending the current one changes nothing, so a request can be repeated.
    pub round: Round,
}

/// Command to accept that ballots are lost or have no row, so that the standings can become final without them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LossCommand {
    /// Number of lost ballots: `lost` plus `unread` of the audit.
    pub lost: u64,
    /// Tallies whose cut is accepted: `cut` of the standings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cut: Vec<String>,
}

/// Command to reveal places of a closed contest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RevealCommand {
    /// Best place to show, with all worse ones. 1 shows the winner. By default, the next place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1)]
    pub place: Option<u64>,
}

/// Address at which `marea up --share` serves the public pages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SharedAddress {
    /// The address, without a slash at its end. Its start page leads to the open contest.
    pub url: String,
    /// True if the address changes when the computer moves to another network.
    pub follows_network: bool,
    /// Address before the last move. QR codes that were printed with it no longer work.
    pub earlier_url: Option<String>,
    /// Time of that move.
    #[schema(value_type = Option<String>, format = DateTime)]
    pub moved_at: Option<Timestamp>,
}

impl SharedAddress {
    /// Returns the warning for an organizer during the day after a move.
    pub fn describe_move(&self, now: Timestamp) -> Option<String> {
        let is_recent = self
            .moved_at
            .is_some_and(|at| now.duration_since(at).as_hours() < 24);
        if !is_recent {
            return None;
        }

        let earlier = self.earlier_url.as_ref()?;
        Some(format!(
            "The address for phones has changed from {earlier} to {}. Screens show the new one. QR codes that were \
             printed before are outdated, but their codes still work when typed. Phones that voted by device at the \
             old address could vote again.",
            self.url
        ))
    }
}

/// Gate of a contest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GateChange {
    /// Name of the contest.
    pub contest: String,
    /// Current state.
    pub state: ContestState,
    /// Current and future commands.
    #[serde(flatten)]
    pub gate: Gate,
    /// Planned commands that this command removed, because they were for the same time or later.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_steps: Vec<GateStep>,
    /// Next time at which the contest opens, if it is closed now or by this command. Absent if it stays closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = DateTime, nullable = false)]
    pub opens_at: Option<Timestamp>,
}
