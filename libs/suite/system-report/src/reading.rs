//! Measurements at one moment.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;

/// Period that the charts cover.
pub const HISTORY_LENGTH: Duration = Duration::from_mins(15);
/// Time between two points of a chart.
pub const HISTORY_STEP: Duration = Duration::from_secs(5);

/// Kind of a measured value. Rates are per second.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Measure {
    /// Running replicas of a service.
    Replicas,
    /// Messages that have kept waiting for a service although its stores work.
    Backlog,
    /// Backlog per replica at which a service's HorizontalPodAutoscaler aims.
    BacklogTarget,
    /// Requests per second and replica at which it aims.
    RequestsTarget,
    /// Fewest replicas that it allows.
    MinReplicas,
    /// Most replicas that it allows.
    MaxReplicas,
    /// Rate of requests to a service, without probes.
    Requests,
    /// Rate of a service's server errors, and of messages that it postponed or gave up.
    Errors,
    /// Seconds within which a service or store finished 99 % of its work in the last minute.
    P99,
    /// Messages in a queue, or in all queues of a service.
    Depth,
    /// Rate at which the depth of a queue grows.
    Growth,
    /// Rate of messages that leave a queue for good.
    Handled,
    /// Share of the replicas that get an answer from a store, from 0 to 1.
    Reachable,
    /// 1 if a store answers but refuses writes, else 0.
    Refusing,
    /// Rate of calls to a store.
    Calls,
    /// Rate of accepted ballots.
    Accepted,
    /// Rate of counted ballots.
    Counted,
    /// Rate of published batches. Includes copies and beats, because the depth of a queue includes them too.
    Batches,
    /// Rate of the ballots in these batches.
    BatchedBallots,
    /// Ballots in the queues, if the source can count them.
    Waiting,
    /// Ballots accepted since the start of the process.
    AcceptedTotal,
    /// Ballots counted since the start of the process.
    CountedTotal,
    /// Duplicates since then.
    DuplicateTotal,
    /// Ballots since then that were over a limit or not valid.
    RefusedTotal,
    /// Lost ballots of a round of a contest that no organizer has accepted. The part is the round's log name.
    Lost,
    /// Value of a scaling rule's first metric.
    RuleMetric,
    /// Replicas of a scaling rule's workload.
    RuleReplicas,
}

impl Measure {
    /// Returns true if a report needs earlier values too.
    pub fn has_history(self) -> bool {
        use Measure::*;
        let is_rate = matches!(
            self,
            Requests | Accepted | Counted | Batches | BatchedBallots
        );
        is_rate || matches!(self, Replicas | Depth | RuleMetric | RuleReplicas)
    }
}

/// Values that were measured at one moment, by the name of their part: a service, queue, store or scaling rule.
#[derive(Debug, Clone, PartialEq)]
pub struct Reading {
    /// Time of the measurement.
    pub at: Timestamp,
    /// Length of the period that the rates of batches cover. It ends at that time.
    pub window: Duration,
    values: BTreeMap<Measure, BTreeMap<String, f64>>,
}

impl Reading {
    /// Creates a reading in which every value is unknown.
    pub fn new(at: Timestamp, window: Duration) -> Self {
        Self {
            at,
            window,
            values: BTreeMap::new(),
        }
    }

    /// Sets a value. One that is not finite stays unknown.
    pub fn set(&mut self, measure: Measure, part: &str, value: f64) {
        if value.is_finite() {
            self.values
                .entry(measure)
                .or_default()
                .insert(part.to_owned(), value);
        }
    }

    /// Returns a value, if it is known.
    pub fn get(&self, measure: Measure, part: &str) -> Option<f64> {
        self.values.get(&measure)?.get(part).copied()
    }

    /// Returns the parts for which a measure is known.
    pub fn list_parts(&self, measure: Measure) -> impl Iterator<Item = &str> {
        self.values
            .get(&measure)
            .into_iter()
            .flat_map(BTreeMap::keys)
            .map(String::as_str)
    }

    /// Returns a copy with only the values that [have a history](Measure::has_history).
    #[must_use]
    pub fn to_history(&self) -> Self {
        let kept = self
            .values
            .iter()
            .filter(|(measure, _)| measure.has_history());
        Self {
            values: kept
                .map(|(measure, values)| (*measure, values.clone()))
                .collect(),
            ..*self
        }
    }
}
