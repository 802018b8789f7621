//! History of a contest's board, as samples for a chart.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{RankingRow, Standings};
use crate::Definition;

#[cfg(test)]
mod tests;

/// Number of rows in each sample: the first ones of the board.
pub const MAX_HISTORY_ROWS: usize = 8;
/// Maximum number of samples. They always cover the whole contest.
const MAX_SAMPLES: usize = 120;
/// Shortest time between two samples.
const MIN_INTERVAL: SignedDuration = SignedDuration::from_secs(5);
/// Age up to which samples are about equally close. The distance of older ones grows with their age.
const RECENT_TIME: SignedDuration = SignedDuration::from_mins(5);

/// Standings with their history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StandingsWithHistory {
    /// The standings.
    #[serde(flatten)]
    pub standings: Standings,
    /// The `warning` of each of these rankings that has one, after its name; absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub warning: Option<String>,
    /// Their history; absent unless `history=true` was requested and the contest has counted a ballot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<StandingsHistory>,
}

/// Samples of a contest's board. `times`, `counted` and the `values` of each row have one entry per sample.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, ToSchema)]
pub struct StandingsHistory {
    /// Ballots counted per second, over the last seconds.
    pub per_second: f64,
    /// Times of the samples in seconds since 1970, ascending.
    pub times: Vec<i64>,
    /// Number of ballots counted until each time.
    pub counted: Vec<u64>,
    /// First rows of the board, by rank. Empty if their values have decimals.
    pub rows: Vec<RowHistory>,
    /// First rows of a board whose values have decimals, in units of the last decimal; absent otherwise.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub decimal_rows: Vec<RowHistory>,
    /// Number of those decimals.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub decimals: Option<u8>,
}

/// History of one row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RowHistory {
    /// Values of the tally's `by` fields.
    pub key: Vec<String>,
    /// Value at each time; null while the row was not among the first.
    pub values: Vec<Option<i64>>,
}

impl StandingsHistory {
    /// Returns the rows, whether or not their values have decimals.
    pub fn list_rows(&self) -> impl Iterator<Item = &RowHistory> {
        self.rows.iter().chain(&self.decimal_rows)
    }

    /// Drops the rows that a newer definition has removed or renamed.
    pub fn drop_edited_rows(&mut self, definition: &Definition) {
        let fields = definition.list_key_fields(&definition.tallies[definition.board]);
        for rows in [&mut self.rows, &mut self.decimal_rows] {
            rows.retain(|row| {
                row.key.len() == fields.len()
                    && !row.key.iter().zip(&fields).any(|(text, field)| {
                        field.is_removed(text)
                            || field
                                .find_current_name(text)
                                .is_some_and(|name| name != text)
                    })
            });
        }
    }
}

#[derive(Debug, Clone)]
struct Sample {
    time: Timestamp,
    counted: u64,
    /// Values by a text that all spellings of a row share. The samples share the texts.
    values: Vec<(Arc<str>, i64)>,
}

/// Collects samples. When there are too many, older ones get further apart.
#[derive(Debug, Clone, Default)]
pub struct HistoryRecorder {
    /// Samples by time. If the last one came less than [`MIN_INTERVAL`] after the one before it, the next sample may
    /// replace it.
    samples: Vec<Sample>,
    /// Keys of the rows of the last sample.
    keys: Vec<Vec<String>>,
    /// Decimals of their values.
    decimals: u8,
}

impl HistoryRecorder {
    /// Returns true if the last sample is old enough for another one.
    pub fn is_due(&self, time: Timestamp) -> bool {
        self.samples
            .last()
            .is_none_or(|last| time.duration_since(last.time) >= MIN_INTERVAL)
    }

    /// Adds the first rows of the board at this time. Times must not decrease.
    pub fn add(
        &mut self,
        time: Timestamp,
        counted: u64,
        definition: &Definition,
        board: &[RankingRow],
    ) {
        self.drop_early_sample(time);
        let placed = board
            .iter()
            .filter(|row| row.place.is_some() && !row.is_only_listed);
        let rows = placed.filter_map(|row| Some((&row.key, row.value.as_ref()?)));

        let mut values = Vec::new();
        self.keys.clear();
        for (key, value) in rows.take(MAX_HISTORY_ROWS) {
            values.push((
                self.share_id(definition.identify_row(&definition.tallies[definition.board], key)),
                value.units,
            ));
            self.keys.push(key.clone());
            self.decimals = value.decimals;
        }

        self.push(Sample {
            time,
            counted,
            values,
        });
    }

    /// Repeats the last sample if nothing was counted until shortly before this time. Otherwise a chart would show a
    /// slow rise instead of a pause.
    pub fn end_pause(&mut self, time: Timestamp) {
        let before = time - MIN_INTERVAL;
        if let Some(last) = self
            .samples
            .last()
            .filter(|last| before.duration_since(last.time) > MIN_INTERVAL)
        {
            self.push(Sample {
                time: before,
                ..last.clone()
            });
        }
    }

    /// Adds a sample. Beyond the limit, drops the one that leaves the smallest gap for its age.
    fn push(&mut self, sample: Sample) {
        let now = sample.time;
        self.samples.push(sample);
        if self.samples.len() <= MAX_SAMPLES {
            return;
        }
        let rate_gap = |position: &usize| {
            let [before, own, after] =
                [position - 1, *position, position + 1].map(|at| self.samples[at].time);
            after
                .duration_since(before)
                .div_duration_f64(now.duration_since(own) + RECENT_TIME)
        };
        let least = (1..MAX_SAMPLES).min_by(|one, other| rate_gap(one).total_cmp(&rate_gap(other)));
        self.samples.remove(least.expect("there are many samples"));
    }

    /// Drops the last sample if it has this time, or if it is close to both this time and the sample before it.
    fn drop_early_sample(&mut self, time: Timestamp) {
        let is_early = match &self.samples[..] {
            [.., last] if last.time >= time => true,
            [.., kept, last] => {
                last.time.duration_since(kept.time) < MIN_INTERVAL
                    && time.duration_since(last.time) <= 2 * MIN_INTERVAL
            }
            _ => false,
        };
        if is_early {
            self.samples.pop();
        }
    }

    fn share_id(&self, id: String) -> Arc<str> {
        let mut known = self
            .samples
            .last()
            .into_iter()
            .flat_map(|last| &last.values);
        known
            .find(|(own, _)| **own == id)
            .map_or_else(|| id.into(), |(own, _)| own.clone())
    }

    /// Returns the history of the rows that are first now. `None` without samples.
    pub fn history(&self, per_second: f64) -> Option<StandingsHistory> {
        let rows = self
            .keys
            .iter()
            .zip(&self.samples.last()?.values)
            .map(|(key, (id, _))| {
                let values = self.samples.iter().map(|sample| {
                    let found = sample.values.iter().find(|(own, _)| own == id);
                    found.map(|(_, value)| *value)
                });
                RowHistory {
                    key: key.clone(),
                    values: values.collect(),
                }
            })
            .collect();

        let (rows, decimal_rows) = if self.decimals == 0 {
            (rows, vec![])
        } else {
            (vec![], rows)
        };

        Some(StandingsHistory {
            per_second,
            times: self
                .samples
                .iter()
                .map(|sample| sample.time.as_second())
                .collect(),
            counted: self.samples.iter().map(|sample| sample.counted).collect(),
            rows,
            decimal_rows,
            decimals: Some(self.decimals).filter(|decimals| *decimals > 0),
        })
    }
}
