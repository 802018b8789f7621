//! Rules of contests in which an audience votes on a public page.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Definition, Tally};
use crate::contest_state::ContestState;

/// Default of `access.per_address` for contests with an audience: twice a hall of 5,000 behind one address.
pub const DEFAULT_PER_ADDRESS: u32 = 10_000;
/// Number of rows of a tally by free text or several fields that can be read from the back of a hall.
const MAX_OPEN_ROWS: usize = 24;

/// The key `audience` of a contest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Audience {
    /// How voters are told apart.
    pub voters: VoterProof,
    /// When people without a token see the standings.
    pub standings: Visibility,
    /// True if the organizer reveals the standings after the close, place by place.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub reveal: bool,
}

/// What identifies a voter of an audience.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum VoterProof {
    /// A signed cookie. Stops casual repeats, but not a script or a private window.
    #[default]
    Device,
    /// A signed code that the organizer hands out.
    Code,
    /// Nothing: every ballot counts.
    Anyone,
}

/// When people without a token see the standings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Visibility {
    /// At all times.
    #[default]
    Live,
    /// While the contest is closed.
    AfterClose,
    /// Never.
    Never,
}

impl Audience {
    /// Returns true if voters need an identity or a code that Marea has signed.
    pub fn needs_proof(self) -> bool {
        self.voters != VoterProof::Anyone
    }
}

impl Definition {
    /// Returns true if voters are devices or codes.
    pub fn needs_proof(&self) -> bool {
        self.audience.is_some_and(Audience::needs_proof)
    }

    /// Returns true if voters are devices or codes, and no jury. Nothing may then link a voter to a choice.
    pub fn is_secret(&self) -> bool {
        self.needs_proof() && !self.voters.is_jury
    }

    /// Returns true if the organizer reveals the standings after the close.
    pub fn has_reveal(&self) -> bool {
        self.audience.is_some_and(|audience| audience.reveal)
    }

    /// Returns true if hidden standings may be waiting for a reveal: their own, or that of a part in another contest.
    pub fn may_await_reveal(&self) -> bool {
        self.has_reveal() || !self.list_part_contests().is_empty()
    }

    /// Returns true if a page that the public may see must not show the leader. `revealed_from` is the best place that
    /// the organizer has revealed.
    pub fn hides_standings(&self, state: ContestState, revealed_from: Option<u64>) -> bool {
        match self.audience.map(|audience| audience.standings) {
            Some(_) if self.has_reveal() && state == ContestState::Closed => {
                revealed_from != Some(1)
            }
            None | Some(Visibility::Live) => false,
            Some(Visibility::AfterClose) => state != ContestState::Closed,
            Some(Visibility::Never) => true,
        }
    }

    /// Returns the values that a tally ranks, if it counts by one field that lists them.
    pub fn list_choices(&self, tally: &Tally) -> Vec<&str> {
        let [field] = tally.by[..] else { return vec![] };
        let field_type = &self.fields[field].field_type;
        // A condition on the same field keeps the other values out of the tally.
        let has_condition = tally
            .conditions
            .iter()
            .any(|condition| condition.field == field);
        if has_condition {
            return vec![];
        }

        field_type.values().iter().map(String::as_str).collect()
    }

    /// Returns the highest number of rows on the big screen.
    pub fn count_screen_rows(&self) -> usize {
        self.list_choices(&self.tallies[self.board])
            .len()
            .max(MAX_OPEN_ROWS)
    }

    /// Returns how many ballots without a token one client address may cast per minute. `None` is no limit.
    pub fn address_limit(&self) -> Option<u32> {
        self.per_address
            .or(self.audience.map(|_| DEFAULT_PER_ADDRESS))
            .filter(|limit| *limit > 0)
    }
}
