//! Standings: ranked counters.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Round, decimal,
    definition::{ContestKind, ContestRevision, Order},
    gate::ContestState,
};

mod history;
mod rank;
mod rows;
#[cfg(test)]
mod tests;

pub use history::{HistoryRecorder, MAX_HISTORY_ROWS, RowHistory, StandingsHistory, StandingsWithHistory};
pub use rank::{StandingsFilter, StandingsStatus};

/// Maximum value of the query parameter `top` of `GET /contests/{contest}/standings`. Without this parameter, the
/// server returns all rows.
pub const MAX_REQUESTED_ROWS: usize = 10_000;

/// Counters and totals of one or several slots, summed from ledger entries.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Counts {
    /// Sums over the entries.
    pub totals: Totals,
    /// Counters by name ([`crate::Increment::counter_name`]).
    pub counters: BTreeMap<String, i64>,
}

/// Sums over ledger entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Totals {
    /// Number of batches.
    pub batches: u64,
    /// Ballots that count.
    pub counted: u64,
    /// Ballots whose id was already used, including conflicting ones.
    pub duplicate: u64,
    /// Duplicates whose content differs from the first.
    pub conflicting: u64,
    /// Ballots above their voter's limit.
    pub over_limit: u64,
    /// Ballots that did not fit the definition.
    pub dead: u64,
    /// Ballots that a later one of the same voter has replaced; absent if there are none.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    pub replaced: u64,
    /// Scores that the organizer has struck; absent if there are none.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    pub struck: u64,
    /// Entries by which the organizer has struck or restored scores; absent if there are none.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    pub rulings: u64,
}

/// Standings of one contest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Standings {
    /// Name of the contest.
    pub contest: String,
    /// Title of the contest.
    pub title: String,
    /// Votes or scores.
    pub kind: ContestKind,
    /// Revision of the definition.
    pub revision: ContestRevision,
    /// State of the contest.
    pub state: ContestState,
    /// True if the contest is closed and its standings no longer change.
    pub r#final: bool,
    /// True if every ballot that was accepted until a few seconds ago is included.
    pub settled: bool,
    /// Accepted ballots that are lost, and so not included; absent if there are none. The standings are neither settled
    /// nor final until an organizer accepts the loss.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    pub lost: u64,
    /// True if an organizer has accepted that loss; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub loss_accepted: bool,
    /// Increases with every batch that is counted.
    pub version: u64,
    /// Sums over all ballots.
    pub totals: Totals,
    /// Name of the tally to show first.
    pub board: String,
    /// Tallies by name.
    pub tallies: BTreeMap<String, Ranking>,
    /// Round whose ballots these are; absent for the first.
    #[serde(default, skip_serializing_if = "Round::is_first")]
    pub round: Round,
    /// True if pages that the public may see must not show the leader now; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hidden: bool,
    /// Progress of the reveal; absent unless the contest is closed and has `audience.reveal`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reveal: Option<Reveal>,
}

/// Progress of a reveal, which goes from the last place of the board to the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Reveal {
    /// Best place that the big screen shows; null before the first step.
    pub shown_from: Option<u64>,
    /// Place of the next step; null after the winner.
    pub next: Option<u64>,
}

/// A ranked tally, best value first. Equal values share a rank (1, 2, 2, 4) and are sorted by key.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Ranking {
    /// Fields whose values form a row's key.
    pub by: Vec<String>,
    /// Field whose average is the value, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub average: Option<String>,
    /// Field whose best value is the value, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub best: Option<String>,
    /// `ascending` if the lowest value is first; absent otherwise.
    #[serde(default, skip_serializing_if = "Order::is_descending")]
    pub order: Order,
    /// Field that is summed, if any. Without `sum`, `average` and `best`, ballots are counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sum: Option<String>,
    /// Number of the ballots whose key exceeded the tally's limit of keys; absent if there are none. With `sum`, their
    /// sum, in units of the field's last decimal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub others: Option<i64>,
    /// Total number of rows; `rows` may hold only the first.
    pub size: usize,
    /// Rows by rank.
    #[schema(value_type = Vec<RowJson>)]
    pub rows: Vec<RankingRow>,
    /// Listed values that have no ballot, and therefore no row. They follow the last row, as far as `top` allows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without_ballots: Vec<String>,
    /// True if averages of three or more values leave out the highest and the lowest one; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drop_extremes: bool,
}

impl Ranking {
    /// Returns the word for the values: `count`, `sum`, `average` or `best`.
    pub fn measure_name(&self) -> &'static str {
        let measures = [("sum", &self.sum), ("average", &self.average), ("best", &self.best)];
        measures.into_iter().find(|(_, field)| field.is_some()).map_or("count", |(name, _)| name)
    }

    /// Returns rows for the values without ballots. Only in a count do they have a rank: the last one.
    pub fn list_empty_rows(&self) -> impl Iterator<Item = RankingRow> {
        let has_value = self.average.is_none() && self.best.is_none();
        let empty = RankingRow {
            decimals: self.rows.first().map_or(0, |row| row.decimals),
            rank: if has_value && self.sum.is_none() { self.size as u64 + 1 } else { 0 },
            count: self.average.as_ref().map(|_| 0),
            text: (!has_value).then(String::new),
            ..RankingRow::default()
        };
        self.without_ballots.iter().map(move |value| RankingRow { key: vec![value.clone()], ..empty.clone() })
    }

    /// Returns the rows, and then those for the values without ballots.
    pub fn list_all_rows(&self) -> Vec<RankingRow> {
        self.rows.iter().cloned().chain(self.list_empty_rows()).collect()
    }
}

/// One row of a ranking.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(into = "RowJson", try_from = "RowJson")]
pub struct RankingRow {
    /// Values of the tally's `by` fields; a missing value is empty.
    pub key: Vec<String>,
    /// Count, sum, average or best value, in [units](decimal) of its last decimal.
    pub value: i64,
    /// Number of decimals of the value.
    pub decimals: u8,
    /// Rank, from 1; equal values share one. 0 in a row without a value.
    pub rank: u64,
    /// Number of values of an average, including dropped ones.
    pub count: Option<u64>,
    /// An average as people should see it.
    pub text: Option<String>,
}

impl RankingRow {
    /// Returns the value for people, such as `4.50`; empty if the row has none.
    pub fn format_value(&self) -> String {
        self.text.clone().unwrap_or_else(|| decimal::format(self.value, self.decimals))
    }

    /// Returns the rank; empty if the row has none.
    pub fn format_rank(&self) -> String {
        if self.rank == 0 { String::new() } else { self.rank.to_string() }
    }
}

/// One row of a ranking.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Row)]
struct RowJson {
    /// Values of the tally's `by` fields; a missing value is empty.
    key: Vec<String>,
    /// Count, sum, average or best value. A whole number unless the row has `decimals`.
    #[schema(value_type = f64)]
    value: serde_json::Number,
    /// Number of decimals with which to show the value; absent for whole numbers. An average is rounded to two more
    /// decimals than its field has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    decimals: Option<u8>,
    /// Rank, from 1; equal values share one. Averages are compared before they are rounded.
    rank: u64,
    /// Number of values of an average, including dropped ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    count: Option<u64>,
    /// An average for people: with two decimals, or with more if different ranks would look equal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    text: Option<String>,
}

impl From<RankingRow> for RowJson {
    fn from(RankingRow { key, value, decimals, rank, count, text }: RankingRow) -> Self {
        let value = if decimals == 0 { value.into() } else { decimal::to_json(value, decimals) };
        Self { key, value, decimals: Some(decimals).filter(|decimals| *decimals > 0), rank, count, text }
    }
}

impl TryFrom<RowJson> for RankingRow {
    type Error = &'static str;

    fn try_from(RowJson { key, value, decimals, rank, count, text }: RowJson) -> Result<Self, Self::Error> {
        let units = match decimals {
            None => value.as_i64(),
            Some(decimals) => value.as_f64().and_then(|number| decimal::from_float(number, decimals)),
        };
        let value = units.ok_or("the value of a row does not have the stated decimals")?;
        Ok(Self { key, value, decimals: decimals.unwrap_or(0), rank, count, text })
    }
}
