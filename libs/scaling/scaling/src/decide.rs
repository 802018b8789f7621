//! Decides on the number of replicas.

use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    DecisionInput, ManualReplicas, MetricProposal, Mode, ReplicaLimits, Rule, RuleMemory,
    limits::CurrentLimits,
    manual::find_manual_replicas,
    metric_proposal::propose_replicas,
    steps::{Step, plan_step, update_low_demand},
    time_format::format_time,
};

/// Decision on the number of replicas. Nothing changes if `from` equals `to`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Decision {
    /// Replicas before.
    pub from: u32,
    /// Replicas after.
    pub to: u32,
    /// Reason for the number of replicas.
    pub reason: Reason,
    /// Limits in force.
    pub limits: ReplicaLimits,
    /// Proposals of all metrics.
    pub metrics: Vec<MetricProposal>,
}

/// Reason for the number of replicas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Reason {
    /// Part of the rule that determined it.
    pub cause: Cause,
    /// Explanation for people, for example `96 requests/s per replica, above 80`.
    pub text: String,
}

impl Reason {
    pub(crate) fn new(cause: Cause, text: impl Into<String>) -> Self {
        Self {
            cause,
            text: text.into(),
        }
    }
}

/// Part of a rule that determines the number of replicas.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// A metric asked for this number of replicas.
    Metric,
    /// A metric is missing. The replicas stay, or the rule's fallback applies.
    Missing,
    /// The step waits until the previous one can have had an effect.
    Waiting,
    /// The minimum or maximum that is in force now.
    Limits,
    /// Working pods prevent a step down, or reduce it.
    BusyPods,
    /// A person set the number of replicas.
    Manual,
    /// The rule is paused.
    Paused,
}

impl Cause {
    /// Returns the cause as it appears in metrics and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Metric => "metric",
            Self::Missing => "missing",
            Self::Waiting => "waiting",
            Self::Limits => "limits",
            Self::BusyPods => "busy_pods",
            Self::Manual => "manual",
            Self::Paused => "paused",
        }
    }
}

/// Writes `7 → 9: 96 requests/s per replica, above 80`, or `9: …` if nothing changes.
impl fmt::Display for Decision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.from != self.to {
            write!(f, "{} → ", self.from)?;
        }
        write!(f, "{}: {}", self.to, self.reason.text)
    }
}

/// Decides on the number of replicas, without regard to busy pods; see [`spare_busy_pods`](crate::spare_busy_pods).
///
/// Returns the decision and the memory of the rule to use next time. If the number of replicas changes and was written
/// to the cluster, call [`RuleMemory::record_step`].
pub fn decide(
    rule: &Rule,
    input: &DecisionInput<'_>,
    memory: &RuleMemory,
    now: Timestamp,
) -> (Decision, RuleMemory) {
    let from = input.workload.replicas;
    let mut next = RuleMemory {
        pause: memory.active_pause(now),
        manual: find_manual_replicas(rule, memory, input.workload, now),
        replicas: Some(from),
        // Earlier proposals do not apply to replicas that somebody else set.
        low_demand: if memory.replicas == Some(from) {
            memory.low_demand
        } else {
            None
        },
        ..memory.clone()
    };

    let mut metrics = propose_replicas(rule, input, &mut next, now);
    let current = rule.limits_at(now, &metrics);
    if current.limits.max == 0 {
        // A workload that is switched off is expected to have no metrics, so this must not cause an alert.
        metrics.retain(|proposal| !proposal.is_missing());
        next.missing_since.clear();
    }

    let demand = Demand::largest(&metrics, from);
    next.low_demand = update_low_demand(
        next.low_demand,
        from,
        current.limits.clamp(demand.replicas),
        now,
    );
    if next.low_demand.is_none() {
        next.busy_since = None;
    }

    let ReplicaChoice {
        replicas: to,
        reason,
    } = match find_override(rule, &next) {
        Some(reason) => ReplicaChoice {
            replicas: from,
            reason,
        },
        None => demand.choose_replicas(rule, &next, &current, from, now),
    };

    (
        Decision {
            from,
            to,
            reason,
            limits: current.limits,
            metrics,
        },
        next,
    )
}

/// Next number of replicas, and the reason for it.
struct ReplicaChoice {
    replicas: u32,
    reason: Reason,
}

/// Returns the reason to keep the replicas whatever the metrics ask for.
fn find_override(rule: &Rule, memory: &RuleMemory) -> Option<Reason> {
    if rule.mode == Mode::Paused {
        return Some(Reason::new(Cause::Paused, "paused by its rule"));
    }
    if let Some(pause) = memory.pause.filter(|pause| !pause.down_only) {
        let end = pause
            .until
            .map_or("somebody resumes the rule".to_owned(), format_time);
        return Some(Reason::new(Cause::Paused, format!("paused until {end}")));
    }
    let text = match memory.manual? {
        ManualReplicas::Zero => {
            "set to zero by hand; scale up or resume the rule to continue".to_owned()
        }
        ManualReplicas::Held { until } => {
            format!("set by hand and kept until {}", format_time(until))
        }
    };
    Some(Reason::new(Cause::Manual, text))
}

/// Largest proposal of the metrics. Without any, the limits decide.
struct Demand<'m> {
    replicas: u32,
    cause: Cause,
    text: &'m str,
}

impl<'m> Demand<'m> {
    fn largest(proposals: &'m [MetricProposal], from: u32) -> Self {
        // Of equal proposals, one that is based on a measurement explains more.
        let largest = proposals
            .iter()
            .max_by_key(|proposal| (proposal.replicas, !proposal.is_missing()));

        match largest {
            Some(proposal) => Self {
                replicas: proposal.replicas,
                cause: if proposal.is_missing() {
                    Cause::Missing
                } else {
                    Cause::Metric
                },
                text: &proposal.text,
            },
            None => Self {
                replicas: from,
                cause: Cause::Limits,
                text: "",
            },
        }
    }

    /// Chooses the next number of replicas on the way to the demand, within limits and steps.
    fn choose_replicas(
        &self,
        rule: &Rule,
        memory: &RuleMemory,
        current: &CurrentLimits<'_>,
        from: u32,
        now: Timestamp,
    ) -> ReplicaChoice {
        let text = self.text;
        let goal = current.limits.clamp(self.replicas);
        let step = plan_step(rule, memory, from, goal, now);
        // Only steps towards the goal wait. A number outside the limits changes at once.
        let nearest_allowed = current.limits.clamp(from);
        let to = match step {
            Step::To(replicas) => current.limits.clamp(replicas),
            Step::WaitUntil(_) => nearest_allowed,
        };

        if to < from && memory.pause.is_some() {
            let text = if self.cause == Cause::Limits {
                current.explain(from)
            } else {
                text.to_owned()
            };
            let reason = Reason::new(Cause::Paused, format!("{text}; steps down are paused"));
            return ReplicaChoice {
                replicas: from,
                reason,
            };
        }

        let is_set_by_limits = self.cause == Cause::Limits || (to != from && to == nearest_allowed);
        let reason = match step {
            _ if is_set_by_limits => Reason::new(Cause::Limits, current.explain(from)),
            Step::WaitUntil(end) => {
                let end = format_time(end);
                Reason::new(
                    Cause::Waiting,
                    format!("{text}; the step to {goal} waits until {end}"),
                )
            }
            _ if to == from && self.replicas != goal => {
                let limit = current.explain(self.replicas);
                Reason::new(
                    Cause::Limits,
                    format!("{text}, which asks for {}, but {limit}", self.replicas),
                )
            }
            _ if to != from && to != goal => {
                Reason::new(self.cause, format!("{text}; a step towards {goal}"))
            }
            _ => Reason::new(self.cause, text),
        };

        ReplicaChoice {
            replicas: to,
            reason,
        }
    }
}
