//! Spares working pods in a step down.
//!
//! A Deployment removes the pods with the lowest `controller.kubernetes.io/pod-deletion-cost` first, a StatefulSet
//! those with the highest ordinals.

use std::collections::BTreeMap;

use document::amounts::{choose_form, format_count, format_phrase};
use jiff::Timestamp;

use crate::{
    BusyPodsRule, BusyPolicy, Cause, Decision, MissingReason, Reason, Rule, RuleMemory,
    WorkloadKind, time_format::format_time,
};

#[cfg(test)]
mod tests;

/// State of a pod of the workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodState {
    /// Name.
    pub name: String,
    /// True if a container runs.
    pub running: bool,
    /// True if the pod is ready.
    pub ready: bool,
    /// Revision of the pod's template: the label `pod-template-hash`. During a rollout there are several.
    pub revision: String,
    /// Deletion cost that the pod has now; 0 if it has none.
    pub deletion_cost: i32,
}

/// Answer to the rule's query for busy pods: work per pod, by name.
pub type WorkPerPod = Result<BTreeMap<String, f64>, MissingReason>;

/// Step down after busy pods were considered.
#[derive(Debug, Clone, PartialEq)]
pub struct SparedStep {
    /// Decision, reduced to the pods that may be removed.
    pub decision: Decision,
    /// Memory of the rule to use next time.
    pub memory: RuleMemory,
    /// Costs to write before the step. Omits pods whose cost does not change.
    pub deletion_costs: Vec<DeletionCost>,
}

/// New deletion cost of a pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletionCost {
    /// Name of the pod.
    pub pod: String,
    /// Cost to write; 0 removes the annotation.
    pub cost: i32,
}

/// Cost of the pods that the step removes. Pods without a cost have 0.
const COST_OF_REMOVED_PODS: i32 = -1_000;

/// Reduces a step down to the pods that may be removed, and chooses them. Returns other decisions unchanged.
///
/// `pods` are the workload's pods without those that are already being deleted.
pub fn spare_busy_pods(
    rule: &Rule,
    decision: Decision,
    memory: &RuleMemory,
    pods: &[PodState],
    work: &WorkPerPod,
    now: Timestamp,
) -> SparedStep {
    let mut memory = memory.clone();
    let busy = match &rule.busy {
        Some(busy) if decision.to < decision.from => busy,
        _ => {
            return SparedStep {
                decision,
                memory,
                deletion_costs: vec![],
            };
        }
    };

    let removal_order = order_pods(rule.workload.kind, busy, pods, work);
    let count = count_replicas(rule.workload.kind, decision.from, pods);
    let removed = count.saturating_sub(to_size(decision.to));
    let free = count_free_pods(rule.workload.kind, &removal_order);

    let since = memory.busy_since.unwrap_or(now);
    let has_waited_enough = since + busy.wait_at_most <= now;
    if busy.policy == BusyPolicy::IdleFirst || free >= removed || has_waited_enough {
        let deletion_costs = plan_deletion_costs(rule.workload.kind, &removal_order, removed);
        return SparedStep {
            decision,
            memory,
            deletion_costs,
        };
    }

    memory.busy_since = Some(since);
    let to = u32::try_from(count - free)
        .unwrap_or(u32::MAX)
        .min(decision.from);

    let until = format_time(since + busy.wait_at_most);
    let because = explain_busy_pods(rule, busy, &removal_order, free, work);
    let text = format!(
        "{}; {because}, so the step to {} waits until {until} at most",
        decision.reason.text, decision.to
    );
    let reason = Reason::new(Cause::BusyPods, text);

    let deletion_costs = if to < decision.from {
        plan_deletion_costs(rule.workload.kind, &removal_order, free)
    } else {
        vec![]
    };
    SparedStep {
        decision: Decision {
            to,
            reason,
            ..decision
        },
        memory,
        deletion_costs,
    }
}

/// Returns why the pods after the first `free` ones stay.
fn explain_busy_pods(
    rule: &Rule,
    busy: &BusyPodsRule,
    removal_order: &[PodWork<'_>],
    free: usize,
    work: &WorkPerPod,
) -> String {
    let place = format!("rule `{}`, {}", rule.name, busy.place);
    if let Err(reason) = work {
        return format!("it is not known which pods are working ({place}: {reason})");
    }

    let unknown = removal_order
        .iter()
        .filter(|candidate| candidate.work.is_infinite())
        .count();
    let working = removal_order
        .iter()
        .filter(|candidate| candidate.work > 0.0)
        .count()
        - unknown;

    let pods = format_count(removal_order.len(), "pod");
    let mut text = format!(
        "{working} of {pods} {} working",
        choose_form(working, "is", "are")
    );
    if unknown > 0 {
        text = format!(
            "{text}, and {} no value ({place})",
            format_phrase(unknown, "has", "have")
        );
    }

    match removal_order.get(free) {
        Some(next) if rule.workload.kind == WorkloadKind::StatefulSet => {
            format!("{text}; `{}` would go next", next.pod.name)
        }
        _ if is_rollout(rule.workload.kind, removal_order) => format!("{text} during a rollout"),
        _ => text,
    }
}

/// Pod that may be removed, with its work. Unknown work is infinite, and a pod that does not run has none.
struct PodWork<'p> {
    pod: &'p PodState,
    work: f64,
}

impl<'p> PodWork<'p> {
    fn new(pod: &'p PodState, busy: &BusyPodsRule, work: &WorkPerPod) -> Self {
        let work = match work {
            _ if !pod.running => 0.0,
            Ok(work) => match work.get(&pod.name) {
                Some(value) if value.is_finite() => *value,
                None if busy.idle_when_empty => 0.0,
                _ => f64::INFINITY,
            },
            Err(_) => f64::INFINITY,
        };
        Self { pod, work }
    }
}

/// Returns the pods in the order in which Kubernetes removes them, once their deletion costs are set.
fn order_pods<'p>(
    kind: WorkloadKind,
    busy: &BusyPodsRule,
    pods: &'p [PodState],
    work: &WorkPerPod,
) -> Vec<PodWork<'p>> {
    let mut removal_order: Vec<_> = pods
        .iter()
        .map(|pod| PodWork::new(pod, busy, work))
        .collect();

    match kind {
        WorkloadKind::StatefulSet => removal_order
            .sort_by_key(|candidate| std::cmp::Reverse(read_ordinal(&candidate.pod.name))),
        WorkloadKind::Deployment => {
            removal_order.sort_by(|candidate, other| candidate.work.total_cmp(&other.work));
            // The ReplicaSet removes pods that are not ready first, whatever they cost.
            removal_order.sort_by_key(|candidate| (candidate.pod.running, candidate.pod.ready));
        }
    }

    removal_order
}

fn read_ordinal(pod: &str) -> u32 {
    pod.rsplit('-')
        .next()
        .and_then(|ordinal| ordinal.parse().ok())
        .unwrap_or_default()
}

/// Returns the number of replicas from which a step down starts.
fn count_replicas(kind: WorkloadKind, from: u32, pods: &[PodState]) -> usize {
    match kind {
        WorkloadKind::Deployment => pods.len(),
        // It removes the highest ordinals even if a lower one is missing, for example during an update.
        WorkloadKind::StatefulSet => pods.len().max(to_size(from)),
    }
}

/// Returns the number of pods that can be removed without touching a working one.
fn count_free_pods(kind: WorkloadKind, removal_order: &[PodWork<'_>]) -> usize {
    let free = removal_order
        .iter()
        .take_while(|candidate| candidate.work <= 0.0)
        .count();
    if free < removal_order.len() && is_rollout(kind, removal_order) {
        0
    } else {
        free
    }
}

/// Returns true if a Deployment has pods of several ReplicaSets. Kubernetes then chooses how many pods each one loses.
fn is_rollout(kind: WorkloadKind, removal_order: &[PodWork<'_>]) -> bool {
    let first = removal_order
        .first()
        .map(|candidate| &candidate.pod.revision);
    kind == WorkloadKind::Deployment
        && removal_order
            .iter()
            .any(|candidate| Some(&candidate.pod.revision) != first)
}

/// Returns the costs that make Kubernetes remove the first `removed` pods.
fn plan_deletion_costs(
    kind: WorkloadKind,
    removal_order: &[PodWork<'_>],
    removed: usize,
) -> Vec<DeletionCost> {
    if kind == WorkloadKind::StatefulSet {
        return vec![];
    }

    removal_order
        .iter()
        .enumerate()
        .filter_map(|(position, candidate)| {
            let cost = match candidate.pod.deletion_cost {
                _ if position < removed => COST_OF_REMOVED_PODS,
                // Left over from a step that did not happen, or set by somebody else.
                left if left <= COST_OF_REMOVED_PODS => 0,
                kept => kept,
            };
            (cost != candidate.pod.deletion_cost).then(|| DeletionCost {
                pod: candidate.pod.name.clone(),
                cost,
            })
        })
        .collect()
}

fn to_size(replicas: u32) -> usize {
    usize::try_from(replicas).unwrap_or(usize::MAX)
}
