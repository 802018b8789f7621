//! Answers to requests that cast ballots.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::BallotFault;

/// Maximum number of ballots per array.
pub const MAX_ARRAY_BALLOTS: usize = 10_000;
/// Maximum number of problems in a response.
pub const MAX_REPORTED_PROBLEMS: usize = 100;

/// Code of the fault of a ballot whose address or voter has reached its limit. The ballot may be sent again later.
pub const RATE_LIMITED: &str = "rate_limited";
/// Code of the problem in the error `contest-not-open` if the contest is closed, rather than not open yet.
pub const CONTEST_CLOSED: &str = "contest_closed";

/// Ballots that a quorum of the broker has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CastAnswer<I = Ids> {
    /// Number of accepted ballots.
    pub accepted: u64,
    /// Ids of the ballots.
    #[schema(value_type = Ids)]
    pub ids: I,
    /// Problems of the first refused ballots, at most a hundred.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rejected: Vec<Rejected>,
    /// Number of refused ballots.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub rejections: u64,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
pub(crate) fn is_zero(n: &u64) -> bool {
    *n == 0
}

/// Ids that Marea generated for valid ballots: `<uuid>` for a ballot that was sent alone, else `<uuid>.<position>`. If
/// the client chose all ids, the ids of the valid ballots.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[serde(untagged)]
pub enum Ids {
    /// Id of a single ballot.
    One([String; 1]),
    /// Ids of several ballots.
    Range {
        /// Id of the first of these ballots.
        first: String,
        /// Id of the last of these ballots.
        last: String,
    },
}

/// One problem of a refused ballot.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Rejected {
    /// Position in the array, or line of NDJSON, from 0.
    pub position: u32,
    /// Name of the field; empty if the whole ballot is at fault.
    pub field: String,
    /// Stable `snake_case` code for programs.
    pub code: String,
    /// Sentence for a person, with the expected value.
    pub message: String,
}

impl Rejected {
    /// Returns a ballot's faults with its position.
    pub fn from_faults(position: u32, faults: Vec<BallotFault>) -> impl Iterator<Item = Self> {
        faults.into_iter().map(
            move |BallotFault {
                      field,
                      code,
                      message,
                  }| Self {
                position,
                field,
                code: code.to_owned(),
                message,
            },
        )
    }

    /// Returns the problem without the ballot's position.
    pub fn fault(&self) -> String {
        let field = if self.field.is_empty() {
            String::new()
        } else {
            format!("{}: ", self.field)
        };
        format!("{field}{} [{}]", self.message, self.code)
    }
}

impl fmt::Display for Rejected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ballot {}: {}", self.position, self.fault())
    }
}
