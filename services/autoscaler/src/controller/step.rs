//! Takes a step: spares busy pods, announces the write, and sets the number of replicas.

use jiff::{SignedDuration, Timestamp};
use metric_sources::PodValues;
use scaling::{
    BusyPodsRule, Cause, Decision, DeletionCost, Mode, PodState, WorkPerPod, spare_busy_pods,
};

use super::{
    Controller, LoadedRules,
    round::{RoundError, StepResult, check_age},
};
use crate::{
    rules::NamedRule,
    workloads::{ClusterError, ScaleOutcome, Workload},
};

/// Age above which a decision is not written. The process was paused in the meantime. If no other replica has taken
/// over, the Lease does not prevent the write.
const MAX_DECISION_AGE: SignedDuration = SignedDuration::from_secs(15);

impl Controller {
    /// Takes the step of a decision. Returns `None` if the workload has changed in the meantime.
    pub(super) async fn take_step(
        &self,
        rules: &LoadedRules,
        rule: &NamedRule,
        workload: &Workload,
        decision: Decision,
        now: Timestamp,
    ) -> Result<Option<StepResult>, RoundError> {
        let (decision, costs, now) = match &rule.definition.busy {
            Some(busy) if decision.to < decision.from => {
                self.spare_pods(rules, rule, busy, decision, now).await?
            }
            _ => (decision, vec![], now),
        };

        if decision.to == decision.from || rule.definition.mode != Mode::Active {
            let applied = decision.to == decision.from;
            return Ok(Some(StepResult { decision, applied }));
        }
        if !self.may_still_scale(rule) {
            return Err(RoundError::RuleChanged);
        }

        // First the costs: the Deployment chooses the pods as soon as its number of replicas is lower.
        for cost in &costs {
            self.dependencies
                .workloads
                .set_deletion_cost(&rule.definition.workload.namespace, cost)
                .await?;
        }
        if self
            .write_replicas(rule, workload, decision.to, now)
            .await?
            == ScaleOutcome::Outdated
        {
            return Ok(None);
        }

        let mut memory = self.memories.get(&rule.name);
        if decision.reason.cause == Cause::BusyPods {
            memory.record_reduced_step(decision.from, decision.to, now);
        } else {
            memory.record_step(decision.from, decision.to, now);
        }
        self.memories.set(&rule.name, memory);

        Ok(Some(StepResult {
            decision,
            applied: true,
        }))
    }

    /// Returns false if the rule was deleted, or no longer scales its workload, since the round began.
    fn may_still_scale(&self, rule: &NamedRule) -> bool {
        let rules = self.rules();
        let current = rules.set.rules.get(&rule.name);
        current.is_some_and(|current| current.definition.mode == Mode::Active)
            && rules.set.claims(rule)
    }

    /// Asks which pods are working, and reduces the step to those that may go. Also returns the new time of the
    /// decision, because the source may take longer than [`MAX_DECISION_AGE`].
    async fn spare_pods(
        &self,
        rules: &LoadedRules,
        rule: &NamedRule,
        busy: &BusyPodsRule,
        decision: Decision,
        decided: Timestamp,
    ) -> Result<(Decision, Vec<DeletionCost>, Timestamp), RoundError> {
        let spare = |pods: &[PodState], work: &WorkPerPod| {
            let memory = self.memories.get(&rule.name);
            spare_busy_pods(
                &rule.definition,
                decision.clone(),
                &memory,
                pods,
                work,
                Timestamp::now(),
            )
        };

        let (pods, work) = Box::pin(self.read_work(rules, rule, busy)).await?;
        let mut spared = spare(&pods, &work);
        if let Ok(earlier) = &work
            && spared.decision.to < spared.decision.from
        {
            // A source that reports late shows a pod as idle although it has just begun to work.
            match rules.sources.find_work_delay(&busy.query).await {
                Ok(delay) if delay.is_zero() => {}
                Ok(delay) => {
                    tokio::time::sleep(delay).await;
                    let (pods, later) = Box::pin(self.read_work(rules, rule, busy)).await?;
                    spared = spare(&pods, &later.map(|later| add_earlier_work(later, earlier)));
                }
                Err(reason) => spared = spare(&pods, &Err(reason)),
            }
        }

        let now = Timestamp::now();
        check_age(decided, now)?;
        self.memories.set(&rule.name, spared.memory);
        Ok((spared.decision, spared.deletion_costs, now))
    }

    /// Returns the pods of the workload, and their work.
    async fn read_work(
        &self,
        rules: &LoadedRules,
        rule: &NamedRule,
        busy: &BusyPodsRule,
    ) -> Result<(Vec<PodState>, WorkPerPod), ClusterError> {
        let (work, has_work, pods) = tokio::join!(
            rules.sources.measure_pods(&busy.query, &busy.pod_label),
            rules.sources.has_work_in_progress(&busy.query),
            self.dependencies
                .workloads
                .list_pods(&rule.definition.workload)
        );

        let pods = pods?;
        let work = if has_work {
            work
        } else {
            Ok(add_idle_pods(work, &pods))
        };
        Ok((pods, work))
    }

    /// Sets the number of replicas if this process still leads and the workload has not changed.
    async fn write_replicas(
        &self,
        rule: &NamedRule,
        workload: &Workload,
        replicas: u32,
        decided: Timestamp,
    ) -> Result<ScaleOutcome, RoundError> {
        let target = &rule.definition.workload;
        let write = self.leadership.announce_write(target).await?;
        let age = Timestamp::now().duration_since(decided);
        if age > MAX_DECISION_AGE {
            write.finish();
            return Err(RoundError::OldDecision(age));
        }

        let outcome = self
            .dependencies
            .workloads
            .set_replicas(target, replicas, &workload.version)
            .await;

        // Without a response, the write may still arrive. It stays announced, so that the next round or the next leader
        // prevents it.
        if !matches!(outcome, Err(ClusterError::Unavailable(_))) {
            write.finish();
        }
        Ok(outcome?)
    }
}

/// Adds an earlier reading, so that a pod is idle only if both show it as idle.
fn add_earlier_work(mut work: PodValues, earlier: &PodValues) -> PodValues {
    // A pod without a value may count as working, so an earlier 0 must not give it one.
    for (pod, value) in earlier.iter().filter(|(_, value)| **value != 0.0) {
        *work.entry(pod.clone()).or_default() += value;
    }
    work
}

/// Adds the pods without a value as idle ones, because the source has reported that no work is in progress. So all pods
/// are idle if the values per pod could not be read.
fn add_idle_pods(work: WorkPerPod, pods: &[PodState]) -> PodValues {
    let mut values = work.unwrap_or_default();
    for pod in pods {
        values.entry(pod.name.clone()).or_default();
    }
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_earlier_idle_reading_does_not_make_a_pod_without_a_value_idle() {
        let earlier = PodValues::from([("a".into(), 0.0), ("b".into(), 1.0)]);
        assert_eq!(
            add_earlier_work(PodValues::new(), &earlier),
            PodValues::from([("b".into(), 1.0)])
        );
    }
}
