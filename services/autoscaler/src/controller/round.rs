//! One round of a rule: measure, decide, act, record.

use std::{sync::Arc, time::Instant};

use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use scaling::{
    Decision, DecisionInput, Measurements, Mode, RecordedDecision, Rule, RuleMemory, decide,
};

use super::{Controller, LatestRound, LoadedRules, RuleState};
use crate::{
    leader::LeadershipLost,
    rules::NamedRule,
    workloads::{ClusterError, Workload, WorkloadEvent},
};

#[cfg(test)]
mod tests;

/// Attempts to decide and write while others change the workload.
const MAX_ATTEMPTS: usize = 5;
/// Age above which measurements are not used. A source has at most 60 s to answer, so the process was paused in the
/// meantime.
const MAX_MEASUREMENT_AGE: SignedDuration = SignedDuration::from_secs(90);

/// Reason why a round had no result.
#[derive(Debug, thiserror::Error)]
pub(super) enum RoundError {
    /// The workload does not exist.
    #[error("the workload does not exist")]
    NoWorkload,
    /// The API server refused a request or did not answer.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// Another replica leads.
    #[error(transparent)]
    NotLeading(#[from] LeadershipLost),
    /// The process did not run for some time.
    #[error("the decision was {} s old and was not written", .0.as_secs())]
    OldDecision(SignedDuration),
    /// The process did not run for some time after it had asked the sources.
    #[error("the measurements were {} s old and were not used", .0.as_secs())]
    OldMeasurements(SignedDuration),
    /// Others keep changing the workload.
    #[error("the workload changes too quickly; trying again in the next round")]
    Contended,
    /// The rule was deleted, or changed so that it no longer scales.
    #[error("the rule has changed")]
    RuleChanged,
}

/// Decision after an attempt to apply it.
pub(super) struct StepResult {
    /// The decision, possibly with fewer pods to remove.
    pub decision: Decision,
    /// True if the workload has the number of replicas that was decided.
    pub applied: bool,
}

/// Decision of a round, and its effect on the workload.
pub(super) struct RoundResult {
    pub decision: Decision,
    /// True if the workload has the number of replicas that was decided.
    pub applied: bool,
    /// `metadata.uid` of the workload.
    pub uid: String,
    pub at: Timestamp,
}

impl Controller {
    /// Runs a round. `due` is the time at which all rules with this interval are due.
    pub(super) async fn run_round(
        &self,
        rules: &LoadedRules,
        rule: &NamedRule,
        state: &RuleState,
        due: Timestamp,
    ) {
        if let Some(reason) = self.find_refusal(rule) {
            return self.report_problem(rule, state, &reason, true).await;
        }

        let began = Instant::now();
        let measured_at = Timestamp::now();
        let measurements = measure(rules, &rule.definition, due).await;
        self.dependencies
            .recorder
            .add_measurements(due, &measurements);
        self.patterns.learn(&rule.definition, due, &measurements);

        let result = {
            let _lock = state.decision_lock.lock().await;
            self.decide_and_act(rules, rule, &measurements, measured_at)
                .await
        };
        metrics::histogram!("autoscaler_round_seconds").record(began.elapsed());

        match result {
            Ok(result) => self.report_result(rule, state, result).await,
            // The changed rule reports its own rounds.
            Err(RoundError::RuleChanged) => {}
            Err(error) => {
                let is_lasting = matches!(
                    error,
                    RoundError::NoWorkload | RoundError::Cluster(ClusterError::Refused { .. })
                );
                self.report_problem(rule, state, &error.to_string(), is_lasting)
                    .await;
            }
        }
    }

    /// Decides on the current state of the workload. Decides again if it changes before the replicas are written.
    async fn decide_and_act(
        &self,
        rules: &LoadedRules,
        rule: &NamedRule,
        measurements: &Measurements,
        measured_at: Timestamp,
    ) -> Result<RoundResult, RoundError> {
        for _ in 0..MAX_ATTEMPTS {
            let read = self.claim_and_read_workload(rule).await;
            let workload = read.map_err(|error| {
                if error.is_not_found() {
                    RoundError::NoWorkload
                } else {
                    error.into()
                }
            })?;

            let now = Timestamp::now();
            check_age(measured_at, now)?;
            let memory = self.read_memory(rule, &workload, now).await?;
            let (decision, memory) = {
                let patterns = self.patterns.by_query.read();
                let input = DecisionInput {
                    workload: workload.state,
                    measurements,
                    patterns: &patterns,
                };
                decide(&rule.definition, &input, &memory, now)
            };
            self.memories.set(&rule.name, memory);

            if let Some(step) = self
                .take_step(rules, rule, &workload, decision, now)
                .await?
            {
                let StepResult { decision, applied } = step;
                return Ok(RoundResult {
                    decision,
                    applied,
                    uid: workload.uid,
                    at: now,
                });
            }
        }

        Err(RoundError::Contended)
    }

    /// Returns the memory of a rule, updated by changes of the workload since the last round.
    async fn read_memory(
        &self,
        rule: &NamedRule,
        workload: &Workload,
        now: Timestamp,
    ) -> Result<RuleMemory, ClusterError> {
        let mut memory = self.memories.get(&rule.name);
        memory.follow_workload(&rule.definition.workload);
        memory.forget_interrupted_demand(now, rule.definition.check_every);
        if rule.definition.mode == Mode::Active {
            memory.follow_uid(&workload.uid, workload.state.replicas);
            recover_step(&mut memory, workload);
            self.recover_missed_zero(rule, &mut memory, workload)
                .await?;
        }
        Ok(memory)
    }

    /// Accepts the new number if a person scaled the workload to zero and up again while no autoscaler ran, for example
    /// to restore a backup. The pods show it: all are younger than the person's last write. Scaling up from zero
    /// returns a workload to its rule, but no round has seen this zero, so `decide` would keep the number as set by
    /// hand.
    async fn recover_missed_zero(
        &self,
        rule: &NamedRule,
        memory: &mut RuleMemory,
        workload: &Workload,
    ) -> Result<(), ClusterError> {
        if workload.state.replicas == 0 {
            return Ok(());
        }
        let Some(at) = workload.set_by_hand_at else {
            return Ok(());
        };

        // If the last round has seen zero, `decide` knows whether a person or the rule had set it.
        let may_have_missed_zero = memory
            .replicas
            .is_some_and(|known| known > 0 && known != workload.state.replicas);
        if may_have_missed_zero
            && !self
                .dependencies
                .workloads
                .has_older_pod(&rule.definition.workload, at)
                .await?
        {
            memory.accept_replicas(workload.state.replicas);
        }

        Ok(())
    }

    /// Records a decision, and reports a step or a metric that has gone missing.
    async fn report_result(&self, rule: &NamedRule, state: &RuleState, result: RoundResult) {
        let RoundResult {
            decision,
            applied,
            uid,
            at,
        } = result;
        let workload = rule.definition.workload.clone();
        let recorded = RecordedDecision {
            at,
            rule: rule.name.clone(),
            workload,
            applied,
            decision,
        };

        self.dependencies.recorder.add_decision(recorded.clone());
        let before = state.set_decision(recorded.clone());
        let decision = recorded.decision;

        if applied && decision.from != decision.to {
            self.report_step(rule, &uid, &decision).await;
        }
        self.report_missing_metrics(rule, &uid, &find_new_gaps(&before, &decision))
            .await;
    }

    async fn report_step(&self, rule: &NamedRule, uid: &str, decision: &Decision) {
        let workload = &rule.definition.workload;
        let (event, direction) = if decision.to > decision.from {
            (WorkloadEvent::ScaledUp, "up")
        } else {
            (WorkloadEvent::ScaledDown, "down")
        };
        metrics::counter!("autoscaler_steps_total", "rule" => rule.name.clone(), "direction" => direction).increment(1);
        let from = decision.from;
        let to = decision.to;
        let reason = &decision.reason.text;
        tracing::info!(rule = rule.name, %workload, from, to, reason, "scaled the workload");
        self.dependencies
            .workloads
            .write_event(workload, uid, event, &decision.to_string())
            .await;
    }

    async fn report_missing_metrics(&self, rule: &NamedRule, uid: &str, explanations: &[String]) {
        let workload = &rule.definition.workload;
        for text in explanations {
            tracing::warn!(rule = rule.name, %workload, reason = text, "a metric is missing");
            let message = format!("rule `{}`: {text}", rule.name);
            self.dependencies
                .workloads
                .write_event(workload, uid, WorkloadEvent::MetricMissing, &message)
                .await;
        }
    }

    /// Reports why a round had no result, if that is new. `is_lasting` also writes an Event.
    async fn report_problem(
        &self,
        rule: &NamedRule,
        state: &RuleState,
        problem: &str,
        is_lasting: bool,
    ) {
        if !state.set_problem(problem) {
            return;
        }

        let workload = &rule.definition.workload;
        tracing::warn!(rule = rule.name, %workload, reason = problem, "the rule is not applied");
        if is_lasting {
            let workloads = &self.dependencies.workloads;
            // `kubectl describe` shows only Events with the uid of the workload.
            let uid = workloads
                .read(workload)
                .await
                .map(|found| found.uid)
                .unwrap_or_default();
            workloads
                .write_event(workload, &uid, WorkloadEvent::RuleNotApplied, problem)
                .await;
        }
    }
}

/// Refuses measurements that are too old.
pub(super) fn check_age(measured_at: Timestamp, now: Timestamp) -> Result<(), RoundError> {
    let age = now.duration_since(measured_at);
    if age > MAX_MEASUREMENT_AGE {
        Err(RoundError::OldMeasurements(age))
    } else {
        Ok(())
    }
}

/// Asks all queries of a rule at the same time.
async fn measure(rules: &LoadedRules, rule: &Rule, due: Timestamp) -> Measurements {
    let measuring = rule
        .queries()
        .map(|query| async move { (Arc::clone(query), rules.sources.measure(query, due).await) });
    let mut measurements = Measurements::default();
    for (query, measurement) in join_all(measuring).await {
        measurements.insert(query, measurement);
    }
    measurements
}

/// Adds a step whose response was lost, or that the previous leader took just before it ended. The workload shows the
/// time of the write.
fn recover_step(memory: &mut RuleMemory, workload: &Workload) {
    let (Some(at), replicas) = (workload.scaled_at, workload.state.replicas) else {
        return;
    };
    match memory.replicas {
        Some(known) if known == replicas => {}
        Some(known) => memory.record_step(known, replicas, at),
        None => (memory.last_step_up, memory.last_step_down) = (Some(at), Some(at)),
    }
}

/// Returns explanations for metrics that have no value now, but had one in the round before.
fn find_new_gaps(before: &LatestRound, decision: &Decision) -> Vec<String> {
    let missing_before: Vec<_> = before
        .decision
        .iter()
        .flat_map(|recorded| &recorded.decision.metrics)
        .filter(|proposal| proposal.is_missing())
        .map(|proposal| &proposal.name)
        .collect();
    let gaps = decision
        .metrics
        .iter()
        .filter(|proposal| proposal.is_missing() && !missing_before.contains(&&proposal.name));
    gaps.map(|proposal| proposal.text.clone()).collect()
}
