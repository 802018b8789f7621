//! A ranking in the HTTP interface. Rows without a value have lists of their own, so that every item of `rows` has a
//! number.

use serde::{Deserialize, Serialize, Serializer};
use utoipa::ToSchema;

use super::{FoundRow, PartColumn, Ranking, RankingKind, RankingRow, RowValue};
use crate::{
    catch_up::{Progress, RankingGaps},
    decimal,
    definition::Order,
    period::Period,
};

/// A ranked tally, best value first. Equal values share a rank (1, 2, 2, 4) and are sorted by key. `without_ballots` and
/// `without_value` follow `rows`, as far as `top` allows.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Ranking)]
pub(super) struct RankingJson {
    /// Fields whose values form a row's key.
    by: Vec<String>,
    /// Field whose average is the value, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    average: Option<String>,
    /// Field whose best value is the value, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    best: Option<String>,
    /// `ascending` if the lowest value is first; absent otherwise.
    #[serde(default, skip_serializing_if = "Order::is_descending")]
    order: Order,
    /// Field that is summed, if any. Without `sum`, `average`, `best`, `points` and `parts`, ballots are counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sum: Option<String>,
    /// Points for the places of a ranked field, if the values are these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    points: Vec<i64>,
    /// Rounds of an instant runoff, if this is one. A value is the row's votes in the last round that it was in.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    rounds: Vec<RoundJson>,
    /// Parts of a combined ranking, if this is one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    parts: Vec<PartColumn>,
    /// Reason why a combined ranking has no rows, if a part cannot count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    missing_part: Option<String>,
    /// Period whose ballots it counts, if it has one. In a combined ranking, the shortest one of its parts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    period: Option<Period>,
    /// Tallies or parts that break ties, if any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    then: Vec<String>,
    /// `first` if the row that has reached its value first wins the remaining ties; absent otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    ties: Option<String>,
    /// Number of the ballots whose key exceeded the tally's limit of keys; absent if there are none. With `sum`, their
    /// sum, in units of the field's last decimal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    others: Option<i64>,
    /// Total number of rows; `rows` may hold only some.
    size: usize,
    /// `size` plus all items of `without_ballots` and `without_value`; absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    total: Option<usize>,
    /// Number of rows before these; absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    offset: Option<usize>,
    /// Row with the requested `key`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    found: Option<FoundRow>,
    /// Rows by rank.
    rows: Vec<RowJson>,
    /// Listed values that have no ballot, or none with a value. In a count, they share the last place.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    without_ballots: Vec<String>,
    /// That last place; absent if it is `size` plus 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    last_rank: Option<u64>,
    /// Other rows that have no value, and therefore no rank.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    without_value: Vec<RowWithoutValue>,
    /// True if averages of three or more values leave out the highest and the lowest one; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    drop_extremes: bool,
    /// True if the values are seconds, which `text` shows as a time; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    duration: bool,
    /// Number of values that a sum or an average needs for a rank, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    min_ballots: Option<u32>,
    /// Progress while the tally, or one that breaks its ties, counts the ballots from before it was added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    catching_up: Option<Progress>,
    /// Earlier ballots that it cannot count; absent if there are none.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    left_out: u64,
    /// Ballots that count under an earlier limit per voter; absent if there are none.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    other_limit: u64,
    /// True if a part, or a tally that breaks ties, has `others`; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    cut_ties: bool,
    /// `catching_up`, `left_out`, `other_limit`, `cut_ties`, `missing_part` and `others` in words; absent if the ranking is complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    warning: Option<String>,
}

/// One round of an instant runoff.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = RunoffRound)]
struct RoundJson {
    /// Ballots that have lost all their choices.
    exhausted: i64,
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
    /// Rank, from 1; equal values share one. Averages are compared before they are rounded. The last rows have the rank
    /// 0: those with fewer values than `min_ballots`, lowest sums that lack a value, and the ballots that lack all fields
    /// of the key.
    rank: u64,
    /// Number of values of an average, including dropped ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    count: Option<u64>,
    /// A time, or an average for people: with two decimals, or with more if different ranks would look equal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    /// Values in the tallies that break ties; null where the row has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    then: Vec<Option<ValueJson>>,
    /// What the row gets from each part of a combined ranking, with its weight; null where it gets nothing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    parts: Vec<Option<ValueJson>>,
    /// Votes in each round of a runoff that the row was in.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    rounds: Vec<i64>,
}

/// A row whose ballots lack the value, or that occurs only in a tally that breaks ties.
#[derive(Serialize, Deserialize, ToSchema)]
struct RowWithoutValue {
    /// Values of the tally's `by` fields.
    key: Vec<String>,
    /// Values in the tallies that break ties; null where the row has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    then: Vec<Option<ValueJson>>,
    /// What the row gets from each part of a combined ranking; null where it gets nothing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    parts: Vec<Option<ValueJson>>,
}

/// Value of a row in a tally that breaks ties, with the same fields as in the row.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = RowValue)]
struct ValueJson {
    /// Count, sum, average or best value.
    #[schema(value_type = f64)]
    value: serde_json::Number,
    /// Number of decimals; absent for whole numbers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    decimals: Option<u8>,
    /// Number of values of an average.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    count: Option<u64>,
    /// A time, or an average for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    text: Option<String>,
}

impl From<RowValue> for ValueJson {
    fn from(
        RowValue {
            units,
            decimals,
            count,
            text,
        }: RowValue,
    ) -> Self {
        let value = if decimals == 0 {
            units.into()
        } else {
            decimal::to_json(units, decimals)
        };
        Self {
            value,
            decimals: Some(decimals).filter(|decimals| *decimals > 0),
            count,
            text,
        }
    }
}

impl TryFrom<ValueJson> for RowValue {
    type Error = &'static str;

    fn try_from(
        ValueJson {
            value,
            decimals,
            count,
            text,
        }: ValueJson,
    ) -> Result<Self, Self::Error> {
        let units = match decimals {
            None => value.as_i64(),
            Some(decimals) => value
                .as_f64()
                .and_then(|number| decimal::from_float(number, decimals)),
        };
        let units = units.ok_or("the value of a row does not have the stated decimals")?;

        Ok(Self {
            units,
            decimals: decimals.unwrap_or(0),
            count,
            text,
        })
    }
}

impl Serialize for Ranking {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        RankingJson::from(self).serialize(serializer)
    }
}

impl From<&Ranking> for RankingJson {
    fn from(ranking: &Ranking) -> Self {
        let Ranking {
            order,
            others,
            size,
            min_ballots,
            gaps,
            ..
        } = *ranking;
        let mut json = Self {
            by: ranking.by.clone(),
            order,
            missing_part: ranking.missing_part.clone(),
            period: ranking.period.clone(),
            then: ranking.then.clone(),
            ties: ranking.first_wins_ties.then(|| "first".to_owned()),
            others,
            size,
            total: Some(ranking.total).filter(|total| *total > size),
            offset: Some(ranking.offset).filter(|offset| *offset > 0),
            found: ranking.found,
            rows: Vec::with_capacity(ranking.rows.len()),
            duration: ranking.is_duration,
            min_ballots,
            catching_up: gaps.catching_up,
            left_out: gaps.left_out,
            other_limit: gaps.other_limit,
            cut_ties: gaps.has_cut_ties,
            warning: ranking.format_warnings(),
            ..Self::default()
        };

        match ranking.kind.clone() {
            RankingKind::Count => {}
            RankingKind::Sum(field) => json.sum = Some(field),
            RankingKind::Average {
                field,
                drops_extremes,
            } => {
                json.average = Some(field);
                json.drop_extremes = drops_extremes;
            }
            RankingKind::Best(field) => json.best = Some(field),
            RankingKind::Points(points) => json.points = points,
            RankingKind::Runoff { exhausted } => {
                json.rounds = exhausted
                    .into_iter()
                    .map(|exhausted| RoundJson { exhausted })
                    .collect();
            }
            RankingKind::Combined(parts) => json.parts = parts,
        }

        for RankingRow {
            key,
            place,
            value,
            columns,
            is_only_listed,
        } in ranking.rows.iter().cloned()
        {
            let (mut then, mut parts, mut rounds) = (vec![], vec![], vec![]);
            let columns = columns.into_iter();
            match ranking.kind {
                RankingKind::Runoff { .. } => {
                    rounds.extend(columns.flatten().map(|votes| votes.units))
                }
                RankingKind::Combined(_) => {
                    parts.extend(columns.map(|value| value.map(ValueJson::from)))
                }
                _ => then.extend(columns.map(|value| value.map(ValueJson::from))),
            }

            match value.map(ValueJson::from) {
                _ if is_only_listed => {
                    json.without_ballots.push(key.concat());
                    json.last_rank = place.filter(|place| *place != size as u64 + 1);
                }
                Some(ValueJson {
                    value,
                    decimals,
                    count,
                    text,
                }) => {
                    json.rows.push(RowJson {
                        key,
                        value,
                        decimals,
                        rank: place.unwrap_or(0),
                        count,
                        text,
                        then,
                        parts,
                        rounds,
                    });
                }
                None => json
                    .without_value
                    .push(RowWithoutValue { key, then, parts }),
            }
        }
        json
    }
}

/// Returns the further columns of a row, which has at most one of these lists.
fn read_columns(
    then: Vec<Option<ValueJson>>,
    parts: Vec<Option<ValueJson>>,
    rounds: Vec<i64>,
) -> Result<Vec<Option<RowValue>>, &'static str> {
    let values = then
        .into_iter()
        .chain(parts)
        .map(|value| value.map(RowValue::try_from).transpose());
    values
        .chain(
            rounds
                .into_iter()
                .map(|votes| Ok(Some(RowValue::whole(votes)))),
        )
        .collect()
}

impl TryFrom<RankingJson> for Ranking {
    type Error = &'static str;

    fn try_from(json: RankingJson) -> Result<Self, Self::Error> {
        let RankingJson {
            by,
            order,
            then,
            others,
            size,
            found,
            duration: is_duration,
            min_ballots,
            ..
        } = json;
        let RankingJson {
            catching_up,
            left_out,
            other_limit,
            cut_ties: has_cut_ties,
            ..
        } = json;
        let gaps = RankingGaps {
            catching_up,
            left_out,
            other_limit,
            has_cut_ties,
        };
        let kind = match (json.sum, json.average, json.best) {
            (Some(field), ..) => RankingKind::Sum(field),
            (_, Some(field), _) => RankingKind::Average {
                field,
                drops_extremes: json.drop_extremes,
            },
            (.., Some(field)) => RankingKind::Best(field),
            _ if !json.points.is_empty() => RankingKind::Points(json.points),
            _ if !json.parts.is_empty() => RankingKind::Combined(json.parts),
            _ if !json.rounds.is_empty() => RankingKind::Runoff {
                exhausted: json.rounds.iter().map(|round| round.exhausted).collect(),
            },
            _ => RankingKind::Count,
        };

        let mut rows = Vec::with_capacity(json.rows.len());
        for RowJson {
            key,
            value,
            decimals,
            rank,
            count,
            text,
            then,
            parts,
            rounds,
        } in json.rows
        {
            let value = Some(
                ValueJson {
                    value,
                    decimals,
                    count,
                    text,
                }
                .try_into()?,
            );
            let place = Some(rank).filter(|rank| *rank > 0);
            rows.push(RankingRow {
                key,
                place,
                value,
                columns: read_columns(then, parts, rounds)?,
                is_only_listed: false,
            });
        }

        let counts_zero = matches!(
            kind,
            RankingKind::Count | RankingKind::Points(_) | RankingKind::Runoff { .. }
        );
        let place = counts_zero.then(|| json.last_rank.unwrap_or(size as u64 + 1));
        let listed = RankingRow {
            place,
            value: place.map(|_| RowValue::whole(0)),
            is_only_listed: true,
            ..<_>::default()
        };
        let total = json.total.unwrap_or(size);
        rows.extend(json.without_ballots.into_iter().map(|value| RankingRow {
            key: vec![value],
            ..listed.clone()
        }));
        for RowWithoutValue { key, then, parts } in json.without_value {
            rows.push(RankingRow {
                key,
                columns: read_columns(then, parts, vec![])?,
                ..RankingRow::default()
            });
        }
        let offset = json.offset.unwrap_or(0);
        Ok(Self {
            by,
            kind,
            order,
            then,
            first_wins_ties: json.ties.is_some(),
            period: json.period,
            missing_part: json.missing_part,
            is_duration,
            min_ballots,
            gaps,
            others,
            size,
            total,
            offset,
            found,
            rows,
        })
    }
}
