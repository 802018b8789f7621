//! A ranked tally and its rows.

use document::amounts::format_count;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::ranking_json::RankingJson;
use crate::{catch_up::RankingGaps, decimal, definition::Order, duration, period::Period};

/// Consecutive rows of a ranked tally, best first. Equal values share a place (1, 2, 2, 4) and are sorted by key. Rows
/// without a value come last.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize)]
#[serde(try_from = "RankingJson")]
pub struct Ranking {
    /// Fields whose values form a row's key.
    pub by: Vec<String>,
    /// What the values are.
    pub kind: RankingKind,
    /// Which value comes first.
    pub order: Order,
    /// Names of the tallies or parts that break ties.
    pub then: Vec<String>,
    /// True if the row that has reached its value first wins the remaining ties.
    pub first_wins_ties: bool,
    /// Period whose ballots it counts. In a combined ranking, the shortest one of its parts.
    pub period: Option<Period>,
    /// Reason why a combined ranking has no rows.
    pub missing_part: Option<String>,
    /// True if the values are seconds.
    pub is_duration: bool,
    /// Number of values that a sum or an average needs for a place.
    pub min_ballots: Option<u32>,
    /// Ways in which it differs from a recount, besides `others`.
    pub gaps: RankingGaps,
    /// Number of the ballots whose key exceeded the tally's limit of keys. In a sum, their sum in units.
    pub others: Option<i64>,
    /// Number of rows of the whole tally, without listed values that lack ballots and other rows without a value.
    pub size: usize,
    /// Number of all rows of the whole tally.
    pub total: usize,
    /// Number of rows before the first of `rows`.
    pub offset: usize,
    /// Row with the requested key.
    pub found: Option<FoundRow>,
    /// The rows.
    pub rows: Vec<RankingRow>,
}

/// What the values of a ranking are. Texts are names of fields.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum RankingKind {
    /// Numbers of ballots.
    #[default]
    Count,
    /// Sums of a field.
    Sum(String),
    /// Averages of a field.
    Average {
        /// Name of the field.
        field: String,
        /// True if an average of three or more values leaves out the highest and the lowest one.
        drops_extremes: bool,
    },
    /// Best values of a field.
    Best(String),
    /// Points for the places of a ranked field, best first.
    Points(Vec<i64>),
    /// Votes in the last round of a runoff that a row was in.
    Runoff {
        /// For each round, the ballots that have lost all their choices.
        exhausted: Vec<i64>,
    },
    /// Totals of these parts.
    Combined(Vec<PartColumn>),
}

/// A part of a combined ranking.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = RankingPart)]
pub struct PartColumn {
    /// Its name in `combine`.
    pub name: String,
    /// Name of its contest; absent if that is this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub contest: Option<String>,
    /// Name of its tally.
    pub tally: String,
}

impl RankingKind {
    /// Returns the word for the values, such as `count` or `average`.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Count => "count",
            Self::Sum(_) => "sum",
            Self::Average { .. } => "average",
            Self::Best(_) => "best",
            Self::Points(_) => "points",
            Self::Runoff { .. } => "votes",
            Self::Combined(_) => "total",
        }
    }

    /// Returns true if each row also has a number of scores.
    pub fn has_score_counts(&self) -> bool {
        matches!(self, Self::Average { .. })
    }
}

/// Row with the key that a request names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FoundRow {
    /// Number of rows before it in the whole ranking.
    pub offset: usize,
    /// Its rank; absent if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub rank: Option<u64>,
}

impl Ranking {
    /// Returns the names of the [further columns](RankingRow::columns).
    pub fn name_columns(&self) -> Vec<String> {
        match &self.kind {
            RankingKind::Runoff { exhausted } => (1..=exhausted.len())
                .map(|round| format!("round_{round}"))
                .collect(),
            RankingKind::Combined(parts) => parts.iter().map(|part| part.name.clone()).collect(),
            _ => self.then.clone(),
        }
    }

    /// Returns `others` as a value: a sum with its decimals, or else a number of ballots.
    pub fn find_others(&self) -> Option<RowValue> {
        let decimals = match self.kind {
            RankingKind::Sum(_) => self
                .rows
                .iter()
                .find_map(|row| row.value.as_ref())
                .map_or(0, |one| one.decimals),
            _ => 0,
        };
        let is_time = self.is_duration && matches!(self.kind, RankingKind::Sum(_));
        self.others.map(|units| RowValue {
            decimals,
            text: is_time.then(|| duration::format(units, decimals)),
            ..RowValue::whole(units)
        })
    }

    /// Returns why the ranking may differ from a recount of all ballots: one sentence per reason, in lower case and
    /// without a full stop. Every view shows them.
    pub fn list_warnings(&self) -> Vec<String> {
        let mut warnings = self.gaps.describe();
        warnings.extend(self.missing_part.clone());
        if let Some(others) = self.find_others() {
            let amount = match self.kind {
                RankingKind::Sum(_) => format!("a sum of {}", others.format()),
                RankingKind::Points(_) => format_count(others.units, "point"),
                _ if others.units == 0 => "ballots".to_owned(),
                _ => format_count(others.units, "ballot"),
            };
            warnings.push(format!(
                "the ranking lacks {amount} in rows beyond the limit of `max_keys` or of its tenant, so its places may be wrong"
            ));
        }
        warnings
    }

    /// Returns the warnings as one text of whole sentences; `None` if there are none.
    pub fn format_warnings(&self) -> Option<String> {
        let mut sentences = self.list_warnings();
        for sentence in &mut sentences {
            sentence[..1].make_ascii_uppercase();
            sentence.push('.');
        }
        (!sentences.is_empty()).then(|| sentences.join(" ").replace('`', ""))
    }

    /// Returns the number of rows that follow these.
    pub fn count_later_rows(&self) -> usize {
        self.total.saturating_sub(self.offset + self.rows.len())
    }
}

/// One row of a ranking.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RankingRow {
    /// Values of the tally's `by` fields; a missing value is empty.
    pub key: Vec<String>,
    /// Place, from 1. A row without a value has none, nor has one with too few values, or the row of the ballots
    /// without any key.
    pub place: Option<u64>,
    /// Value. Only in a count is it 0 without ballots.
    pub value: Option<RowValue>,
    /// Further columns: its values in the tallies that break ties, its votes in the rounds that it was in, or what it gets
    /// from each part.
    pub columns: Vec<Option<RowValue>>,
    /// True for a row that exists only because its field lists the value.
    pub is_only_listed: bool,
}

impl RankingRow {
    /// Returns the value for people, such as `4.50`; empty if the row has none.
    pub fn format_value(&self) -> String {
        self.value
            .as_ref()
            .map(RowValue::format)
            .unwrap_or_default()
    }

    /// Returns the value in a further column.
    pub fn find_column(&self, position: usize) -> Option<&RowValue> {
        self.columns.get(position)?.as_ref()
    }

    /// Returns the place; empty if the row has none.
    pub fn format_place(&self) -> String {
        self.place
            .map(|place| place.to_string())
            .unwrap_or_default()
    }

    /// Returns the number of scores of an average.
    pub fn count_scores(&self) -> u64 {
        self.value
            .as_ref()
            .and_then(|value| value.count)
            .unwrap_or(0)
    }
}

/// Count, sum, average or best value.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RowValue {
    /// The value in [units](decimal) of its last decimal.
    pub units: i64,
    /// Number of decimals.
    pub decimals: u8,
    /// Number of values of an average, including dropped ones.
    pub count: Option<u64>,
    /// An average or a time as people should see it.
    pub text: Option<String>,
}

impl RowValue {
    /// Returns a value without decimals.
    pub fn whole(units: i64) -> Self {
        Self {
            units,
            ..Self::default()
        }
    }

    /// Returns the value for people, such as `4.50`.
    pub fn format(&self) -> String {
        self.text
            .clone()
            .unwrap_or_else(|| decimal::format(self.units, self.decimals))
    }

    /// Returns the value for drawing.
    pub fn to_float(&self) -> f64 {
        self.units as f64 / decimal::scale(self.decimals) as f64
    }
}
