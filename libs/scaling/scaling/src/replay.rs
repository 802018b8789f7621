//! Runs rules over recorded measurements.
//!
//! The model is simple: a new replica takes load after its start-up time, the recorded load does not depend on the
//! number of replicas, and replicas share it evenly. Busy pods are not considered.

use std::{sync::Arc, time::Duration};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    DecisionInput, Measurement, Measurements, MissingReason, Mode, Patterns, Query,
    RecordedDecision, Recording, ReplicasWriter, Rule, RuleMemory, WorkloadState, decide,
    metric_proposal::propose_replicas,
};

mod fleet;
mod load;
#[cfg(test)]
mod tests;

use fleet::Fleet;
use load::{LoadEstimates, ReadyReplicas};

/// Age at which a recorded value counts as missing, unless the rule checks less often.
const MAX_AGE: Duration = Duration::from_secs(300);
/// Longest time between two rounds that counts, unless the rule checks less often. In longer gaps nothing was measured.
const MAX_GAP: Duration = Duration::from_secs(600);

/// Time between two rounds of a rule without metrics. Windows start and end at whole minutes.
const SCHEDULE_ROUND: Duration = Duration::from_secs(60);
/// Longest period for a rule without metrics, whose rounds no recording limits.
const MAX_SCHEDULE_PERIOD: Duration = Duration::from_secs(31 * 86_400);

/// Result of a replay, next to the actual usage in the same period.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ReplayReport {
    /// Name of the rule.
    pub rule: String,
    /// Usage if the rule had been in force.
    pub replayed: Usage,
    /// Actual usage; none if no decision on the workload was recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub recorded: Option<Usage>,
    /// Queries of the rule that were not recorded. Their metrics count as missing.
    pub not_recorded: Vec<String>,
}

/// Cost and quality of a period.
#[derive(Debug, Clone, Copy, PartialEq, Default, Serialize, Deserialize, ToSchema)]
pub struct Usage {
    /// Replicas multiplied by hours.
    pub replica_hours: f64,
    /// Seconds in which the rule's metrics asked for more replicas than were ready.
    pub seconds_above_limit: u64,
    /// Changes of the number of replicas.
    pub changes: u32,
}

/// Replays a rule over the period from `since` to the end of the recording. Earlier measurements only teach patterns.
///
/// `start_up` is the time that a new replica needs until it takes load.
pub fn replay(
    rule: &Rule,
    recording: &Recording,
    since: Timestamp,
    start_up: Duration,
) -> ReplayReport {
    let rule = Rule {
        mode: Mode::Active,
        ..rule.clone()
    };

    let mut queries: Vec<_> = rule.queries().cloned().collect();
    queries.sort();
    queries.dedup();
    let not_recorded = queries
        .iter()
        .filter(|query| recording.measurements(query).next().is_none());
    let not_recorded = not_recorded.map(ToString::to_string).collect();

    let decisions: Vec<_> = recording
        .decisions()
        .filter(|decision| decision.workload == rule.workload)
        .collect();
    let mut replay = Replay::new(&rule, &decisions, since, start_up);

    let mut samples: Vec<_> = queries
        .iter()
        .flat_map(|query| read_samples(recording, query))
        .collect();
    samples.sort_by_key(|sample| sample.at);
    for round in samples.chunk_by(|one, other| one.at == other.at) {
        replay.add_samples(round, since);
    }

    ReplayReport {
        rule: rule.name.clone(),
        replayed: replay.simulated.usage,
        recorded: (!decisions.is_empty()).then_some(replay.recorded.usage),
        not_recorded,
    }
}

/// Replays a rule without metrics from `since` to `until`, but for 31 days at most. If decisions on its workload were
/// recorded, the replay starts no earlier than they do.
pub fn replay_schedule(
    rule: &Rule,
    recording: &Recording,
    since: Timestamp,
    until: Timestamp,
    start_up: Duration,
) -> ReplayReport {
    let rule = Rule {
        mode: Mode::Active,
        ..rule.clone()
    };

    let decisions: Vec<_> = recording
        .decisions()
        .filter(|decision| decision.workload == rule.workload)
        .collect();
    let mut now = decisions
        .first()
        .map_or(since, |first| first.at)
        .max(since)
        .max(until - MAX_SCHEDULE_PERIOD);

    let mut replay = Replay::new(&rule, &decisions, now, start_up);
    let mut elapsed = Duration::ZERO;
    while now <= until {
        replay.run_round(now, elapsed);
        (now, elapsed) = (now + SCHEDULE_ROUND, SCHEDULE_ROUND);
    }

    let recorded = (!decisions.is_empty()).then_some(replay.recorded.usage);
    ReplayReport {
        rule: rule.name.clone(),
        replayed: replay.simulated.usage,
        recorded,
        not_recorded: vec![],
    }
}

struct Sample<'r> {
    at: Timestamp,
    query: &'r Arc<Query>,
    measurement: Measurement,
}

fn read_samples<'r>(
    recording: &'r Recording,
    query: &'r Arc<Query>,
) -> impl Iterator<Item = Sample<'r>> {
    recording
        .measurements(query)
        .map(move |(at, measurement)| Sample {
            at,
            query,
            measurement,
        })
}

struct Replay<'r> {
    rule: &'r Rule,
    /// Decisions on the workload that are still to come.
    decisions: &'r [&'r RecordedDecision],
    recorded: Fleet,
    simulated: Fleet,
    /// Memory of the replayed rule.
    memory: RuleMemory,
    /// Latest measurements with their times.
    latest: Vec<(Arc<Query>, Timestamp, Measurement)>,
    loads: LoadEstimates,
    patterns: Patterns,
    last_round: Option<Timestamp>,
}

impl<'r> Replay<'r> {
    fn new(
        rule: &'r Rule,
        decisions: &'r [&'r RecordedDecision],
        since: Timestamp,
        start_up: Duration,
    ) -> Self {
        let position = decisions.partition_point(|decision| decision.at < since);
        let (earlier, decisions) = decisions.split_at(position);
        let before = earlier.last().map(|decision| decision.replicas());
        let first = before.or(decisions.first().map(|decision| decision.decision.from));
        let new_fleet = || Fleet::new(first.unwrap_or(rule.replicas.min), start_up);

        Self {
            rule,
            decisions,
            recorded: new_fleet(),
            simulated: new_fleet(),
            memory: RuleMemory::default(),
            latest: vec![],
            loads: LoadEstimates::default(),
            patterns: Patterns::default(),
            last_round: None,
        }
    }

    /// Takes the measurements of one moment, and runs a round if the rule is due.
    fn add_samples(&mut self, samples: &[Sample<'_>], since: Timestamp) {
        let Some(now) = samples.first().map(|sample| sample.at) else {
            return;
        };

        for sample in samples {
            self.latest.retain(|(query, ..)| query != sample.query);
            self.latest
                .push((sample.query.clone(), now, sample.measurement.clone()));
            if let Measurement::Value(value) = sample.measurement
                && self
                    .rule
                    .pattern_queries()
                    .any(|query| query == sample.query)
            {
                self.patterns.learn(sample.query, now, value);
            }
        }

        let elapsed = self
            .last_round
            .map(|last| Duration::try_from(now.duration_since(last)).unwrap_or_default());
        // Recorded times vary by a second or so.
        if now < since || elapsed.is_some_and(|elapsed| elapsed < self.rule.check_every * 3 / 4) {
            return;
        }

        self.last_round = Some(now);
        self.run_round(
            now,
            elapsed.unwrap_or_default().min(self.extend_limit(MAX_GAP)),
        );
    }

    /// Returns the limit, or two intervals of the rule if these are longer.
    fn extend_limit(&self, limit: Duration) -> Duration {
        limit.max(self.rule.check_every * 2)
    }

    fn run_round(&mut self, now: Timestamp, elapsed: Duration) {
        let measured = self.collect_measurements(now);
        let ready = ReadyReplicas {
            recorded: self.recorded.count_ready(now),
            simulated: self.simulated.count_ready(now),
        };
        let estimated = self.loads.estimate(self.rule, &measured, ready, elapsed);

        self.recorded
            .add_usage(elapsed, self.is_above_limit(&measured, ready.recorded, now));
        self.simulated.add_usage(
            elapsed,
            self.is_above_limit(&estimated, ready.simulated, now),
        );

        self.follow_decisions(now);
        let workload = self.simulated.state(now);
        let input = DecisionInput {
            workload,
            measurements: &estimated,
            patterns: &self.patterns,
        };
        let (decision, memory) = decide(self.rule, &input, &self.memory, now);

        self.memory = memory;
        if decision.to != decision.from {
            self.simulated.scale_to(decision.to, now);
            self.memory.record_step(decision.from, decision.to, now);
        }
    }

    /// Returns true if a metric asks for more than the replicas that are ready.
    fn is_above_limit(&self, measurements: &Measurements, ready: u32, now: Timestamp) -> bool {
        // Patterns are left out: a forecast asks for replicas that are not needed yet.
        let patterns = Patterns::default();
        let workload = WorkloadState {
            replicas: ready,
            ready,
            writer: ReplicasWriter::Autoscaler,
        };
        let input = DecisionInput {
            workload,
            measurements,
            patterns: &patterns,
        };
        let proposals = propose_replicas(self.rule, &input, &mut self.memory.clone(), now);
        proposals
            .iter()
            .any(|proposal| !proposal.is_missing() && proposal.replicas > ready)
    }

    fn collect_measurements(&self, now: Timestamp) -> Measurements {
        let mut measurements = Measurements::default();
        let max_age = self.extend_limit(MAX_AGE);
        for (query, at, measurement) in &self.latest {
            let age = Duration::try_from(now.duration_since(*at)).unwrap_or_default();
            let stale = Measurement::Missing(MissingReason::Stale {
                seconds: age.as_secs(),
            });
            measurements.insert(
                query.clone(),
                if age > max_age {
                    stale
                } else {
                    measurement.clone()
                },
            );
        }
        measurements
    }

    /// Repeats the recorded steps up to now.
    fn follow_decisions(&mut self, now: Timestamp) {
        while let Some((next, rest)) = self
            .decisions
            .split_first()
            .filter(|(next, _)| next.at <= now)
        {
            self.recorded.scale_to(next.decision.from, next.at);
            self.recorded.scale_to(next.replicas(), next.at);
            self.decisions = rest;
        }
    }
}
