//! Messages of the HTTP interface for contests. The conventions of `task_model::api` apply.

mod ballots;
mod deletion;
mod organizers;

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) use ballots::is_zero;
pub use ballots::{
    CONTEST_CLOSED, CastAnswer, Ids, MAX_ARRAY_BALLOTS, MAX_REPORTED_PROBLEMS, RATE_LIMITED,
    Rejected,
};
pub use deletion::{
    DeletionCommand, DeletionPlan, DeletionProgress, ForgetCommand, ForgottenVoter,
};
pub use organizers::{
    Codes, ContestFiles, GateChange, GateCommand, LossCommand, RevealCommand, RoundCommand,
    SharedAddress, StoredContest,
};

use crate::standings::Totals;

/// A page of the log, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LogPage<B = BallotRow> {
    /// Ballots. May be fewer than requested, even none.
    #[schema(value_type = Vec<BallotRow>)]
    pub ballots: Vec<B>,
    /// `cursor` for the next page, or `null` on the last one.
    pub next: Option<String>,
}

/// A logged ballot, without fields that the contest hides or no longer has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct BallotRow {
    /// Id of the ballot; absent in a secret vote.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub id: Option<String>,
    /// Time at which it was cast; absent in a secret vote.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = DateTime, nullable = false)]
    pub time: Option<Timestamp>,
    /// `counted`, `over_limit`, `replaced`, `struck` or `late`; for an organizer's entry, `strike` or `restore`.
    pub verdict: &'static str,
    /// Voter.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub voter: Option<String>,
    /// Id of the ballot that an organizer's entry strikes or restores, if it names one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ballot: Option<String>,
    /// Fields whose typed text the organizer has removed; absent if there are none. `fields` lacks them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<String>,
    /// Values by field. Empty for a struck ballot of a hidden voter.
    #[schema(value_type = Object)]
    pub fields: BTreeMap<String, serde_json::Value>,
}

/// Result of a comparison of ledger, log and counters.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct VerifyResult<T = Totals> {
    /// True if all agree, and no ballot is lost without an organizer's consent.
    pub agrees: bool,
    /// Accepted ballots that the ledger has lost; absent if there are none.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub lost: u64,
    /// True if an organizer has accepted that loss; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub loss_accepted: bool,
    /// True if ballots arrived or may have been in flight during the comparison, which may explain differences.
    pub moving: bool,
    /// Totals of the ledger.
    #[schema(value_type = Totals)]
    pub ledger: T,
    /// Totals of the counters.
    #[schema(value_type = Totals)]
    pub counters: T,
    /// Logged ballots that count.
    pub logged: u64,
    /// Logged ballots over their voter's limit.
    pub logged_over_limit: u64,
    /// True if ballots are deleted from the log after some time, so that it may have fewer than were counted.
    pub expires: bool,
    /// Counters that differ; at most 100.
    pub differences: Vec<CounterDifference>,
    /// Numbers of earlier ballots that tallies have not counted, by tally; absent if there are none. A rebuild counts
    /// them, or else marks the ranking as incomplete.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub gaps: BTreeMap<String, u64>,
}

/// A counter that differs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CounterDifference {
    /// Name of the tally, and the values of the key.
    pub counter: Vec<String>,
    /// Value according to the ledger.
    pub ledger: i64,
    /// Value of the counter.
    pub counters: i64,
}
