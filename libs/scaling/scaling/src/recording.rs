//! Recorded measurements and decisions, in blocks that the service stores.
//!
//! A block covers a period, for example an hour. Times are whole seconds, values keep five significant digits, and a
//! decision is left out if it repeats the previous one of its rule. A measurement takes about four bytes.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Decision, Measurement, Measurements, Query, WorkloadRef};

mod format;
mod series;
#[cfg(test)]
mod tests;

use series::Series;

/// Measurements and decisions of a period.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Recording {
    /// Measurements by query, in the order of time.
    series: BTreeMap<Arc<Query>, Series>,
    /// Decisions in the order of time.
    decisions: Vec<RecordedDecision>,
    /// Positions of the last decision of each rule.
    last: HashMap<String, usize>,
}

/// Decision as recorded.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RecordedDecision {
    /// Time of the decision.
    #[schema(value_type = String, format = DateTime)]
    pub at: Timestamp,
    /// Name of the rule; a tenant's rule has its namespace and a slash in front.
    pub rule: String,
    /// Workload that the rule scales.
    pub workload: WorkloadRef,
    /// True if the number of replicas was written to the cluster, or did not change.
    pub applied: bool,
    /// The decision.
    #[serde(flatten)]
    pub decision: Decision,
}

impl RecordedDecision {
    /// Returns the replicas of the workload after the decision.
    pub fn replicas(&self) -> u32 {
        if self.applied {
            self.decision.to
        } else {
            self.decision.from
        }
    }

    /// Returns true if `later` shows nothing new. Measured values change in every round and do not count.
    fn is_repeated_by(&self, later: &Self) -> bool {
        let outcome = |one: &Self| {
            let decision = &one.decision;
            (
                one.applied,
                decision.from,
                decision.to,
                decision.reason.cause,
                decision.limits,
            )
        };
        self.workload == later.workload && outcome(self) == outcome(later)
    }
}

/// The bytes are not a recording.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRecording {
    /// A newer version of the program wrote it.
    #[error("the recording has format {0}, which this version cannot read")]
    UnknownFormat(u8),
    /// The content is damaged or truncated.
    #[error("the recording is damaged")]
    Damaged,
}

impl Recording {
    /// Adds the measurements of a round. Ignores a measurement if its query already has one for this second or a
    /// later one.
    pub fn add_measurements(&mut self, at: Timestamp, measurements: &Measurements) {
        for (query, measurement) in measurements.iter() {
            self.add_measurement(query, at, measurement);
        }
    }

    /// Adds one measurement. It is ignored if the query already has one for this second or a later one.
    pub fn add_measurement(
        &mut self,
        query: &Arc<Query>,
        at: Timestamp,
        measurement: &Measurement,
    ) {
        if let Some(series) = self.series.get_mut(query) {
            series.push(at.as_second(), measurement);
        } else {
            self.series
                .entry(query.clone())
                .or_default()
                .push(at.as_second(), measurement);
        }
    }

    /// Adds a decision unless it repeats the previous one of its rule.
    pub fn add_decision(&mut self, decision: RecordedDecision) {
        let previous = self
            .last
            .get(&decision.rule)
            .and_then(|position| self.decisions.get(*position));
        if !previous.is_some_and(|previous| previous.is_repeated_by(&decision)) {
            self.last
                .insert(decision.rule.clone(), self.decisions.len());
            self.decisions.push(decision);
        }
    }

    /// Appends the content of a later block.
    pub fn append(&mut self, later: Self) {
        for (query, series) in later.series {
            let own = self.series.entry(query).or_default();
            if own.is_empty() {
                *own = series;
            } else {
                series
                    .iter()
                    .for_each(|(seconds, measurement)| own.push(seconds, &measurement));
            }
        }
        later
            .decisions
            .into_iter()
            .for_each(|decision| self.add_decision(decision));
    }

    /// Returns a copy without the measurements of queries that do not match.
    pub fn copy_matching(&self, matches: impl Fn(&Query) -> bool) -> Self {
        let wanted = self.series.iter().filter(|(query, _)| matches(query));
        let series = wanted
            .map(|(query, series)| (Arc::clone(query), series.clone()))
            .collect();
        Self {
            series,
            decisions: self.decisions.clone(),
            last: self.last.clone(),
        }
    }

    /// Removes the measurements of queries that do not match, for example before a replay.
    pub fn retain_queries(&mut self, matches: impl Fn(&Query) -> bool) {
        self.series.retain(|query, _| matches(query));
    }

    /// Removes the decisions that do not match.
    pub fn retain_decisions(&mut self, matches: impl Fn(&RecordedDecision) -> bool) {
        self.last.clear();
        std::mem::take(&mut self.decisions)
            .into_iter()
            .filter(matches)
            .for_each(|kept| self.add_decision(kept));
    }

    /// Returns the approximate size in memory, in bytes.
    pub fn size(&self) -> usize {
        const DECISION_BYTES: usize = 600;
        const SERIES_BYTES: usize = 300;
        let series: usize = self
            .series
            .values()
            .map(|series| series.size() + SERIES_BYTES)
            .sum();
        series + self.decisions.len() * DECISION_BYTES
    }

    /// Returns true if nothing was added.
    pub fn is_empty(&self) -> bool {
        self.series.is_empty() && self.decisions.is_empty()
    }

    /// Iterates over the recorded queries.
    pub fn queries(&self) -> impl Iterator<Item = &Arc<Query>> {
        self.series.keys()
    }

    /// Iterates over the measurements of a query in the order of time. A failure of the source has no message.
    pub fn measurements(&self, query: &Query) -> impl Iterator<Item = (Timestamp, Measurement)> {
        let samples = self.series.get(query).into_iter().flat_map(Series::iter);
        samples.filter_map(|(seconds, measurement)| {
            Some((Timestamp::from_second(seconds).ok()?, measurement))
        })
    }

    /// Iterates over all decisions in the order of time.
    pub fn decisions(&self) -> impl DoubleEndedIterator<Item = &RecordedDecision> {
        self.decisions.iter()
    }

    /// Encodes the block for storage.
    pub fn encode(&self) -> Vec<u8> {
        format::encode(self)
    }

    /// Decodes a stored block.
    ///
    /// # Errors
    /// If the bytes are damaged or were written by a newer version.
    pub fn decode(bytes: &[u8]) -> Result<Self, InvalidRecording> {
        format::decode(bytes)
    }
}
