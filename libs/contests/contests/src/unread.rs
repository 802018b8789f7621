//! Records that were written for a round, but that a source such as `kafka-bridge` has not cast before its close.
//!
//! Only the source knows them. It asks for the [`RoundStatus`], leaves the records of ended rounds out, and reports
//! their number. The standings treat that number like a loss.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use crate::gate::RoundEnd;
use crate::{Edition, Round};

#[cfg(test)]
mod tests;

/// Header with the [label](RoundStatus::label) of the only round that a request's ballots may enter.
pub const ROUND_HEADER: &str = "x-round";
/// Maximum number of reports in one request.
pub const MAX_REPORTS: usize = 256;
/// Maximum number of sources per round. The standings read one record for each.
pub const MAX_SOURCES: usize = 4_096;
/// Maximum length of a source's name, in bytes. Enough for the longest names of a group and a topic.
pub const MAX_SOURCE_BYTES: usize = 600;
/// Maximum number of records in one report, so that all sums stay below 2^53.
pub const MAX_RECORDS: u64 = 1_000_000_000_000;

/// Times by which a source finds the round of a record.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct RoundStatus {
    /// Edition of the contest.
    pub edition: Edition,
    /// Current round.
    pub round: Round,
    /// Time since which it is closed; null if it is open or opens later.
    #[schema(value_type = Option<String>, format = DateTime)]
    pub closed: Option<Timestamp>,
    /// Ends of the last 16 rounds, oldest first.
    pub ended_rounds: Vec<RoundEnd>,
    /// Time at which this contest replaced a deleted one. Null for the first edition, and if the request names this one.
    #[schema(value_type = Option<String>, format = DateTime)]
    pub created: Option<Timestamp>,
}

impl RoundStatus {
    /// Returns the value of the header [`ROUND_HEADER`] for the current round.
    pub fn label(&self) -> String {
        self.edition.qualify(&self.round.to_string())
    }
}

/// Number of records that one source has not cast in a round.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UnreadReport {
    /// Name of the source, such as a partition, in at most 600 bytes. A report replaces the last one with this name.
    pub source: String,
    /// Round that lacks the records.
    pub round: Round,
    /// Close that they have missed, as `closed` gives it. Null if they are deleted, so that reopening does not help.
    #[schema(value_type = Option<String>, format = DateTime)]
    pub closed: Option<Timestamp>,
    /// Number of records, up to 10¹².
    pub records: u64,
}

/// Reports of unread records.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UnreadCommand {
    /// Edition that the sender knows. Required with reports.
    pub edition: Option<Edition>,
    /// Up to 256 reports.
    pub reports: Vec<UnreadReport>,
}

/// Stored number of records that have missed a close: those of one source, or those that an organizer has given up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreadCount {
    /// The close; `None` for any.
    pub closed: Option<Timestamp>,
    /// Number of records.
    pub records: u64,
}

/// Everything that is stored about the unread records of one round.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct UnreadCounts {
    /// Last report of each source.
    pub reported: Vec<UnreadCount>,
    /// Records that an organizer has given up.
    pub accepted: Option<UnreadCount>,
}

/// Unread records of a closed round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct UnreadRecords {
    /// Their number.
    pub records: u64,
    /// True if there are some, and an organizer has given them up.
    pub is_accepted: bool,
}

impl UnreadRecords {
    /// Returns true if they keep the standings from becoming final.
    pub fn need_decision(self) -> bool {
        self.records > 0 && !self.is_accepted
    }
}

impl UnreadCounts {
    /// Adds up the records that have missed this close. Those of an earlier close have had their chance, and their
    /// source reports them again if they are still unread. If the close is not known any more, all reports count.
    pub fn sum_for_close(&self, close: Option<Timestamp>) -> UnreadRecords {
        let applies = |count: &UnreadCount| {
            close.is_none() || count.closed.is_none() || count.closed == close
        };

        let reported = self.reported.iter().filter(|count| applies(count));
        let records = reported.map(|count| count.records).sum();
        let is_covered = self
            .accepted
            .is_some_and(|accepted| applies(&accepted) && records <= accepted.records);
        UnreadRecords {
            records,
            is_accepted: records > 0 && is_covered,
        }
    }
}
