//! Numbers of replicas that somebody else set.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Mode, ReplicasWriter, Rule, RuleMemory, WorkloadState};

#[cfg(test)]
mod tests;

/// Number of replicas that was set by hand and is kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum ManualReplicas {
    /// Zero: kept until a person scales up.
    Zero,
    /// Another number: kept for a time.
    Held {
        /// End of that time.
        #[schema(value_type = String, format = DateTime)]
        until: Timestamp,
    },
}

/// Returns the replicas set by hand that are in force. They may have changed since the previous round.
///
/// A zero is kept even if it comes from a manifest, because somebody wrote it on purpose. Any other number in a
/// manifest just happens to replace the autoscaler's, so it is not kept.
pub(crate) fn find_manual_replicas(
    rule: &Rule,
    memory: &RuleMemory,
    workload: WorkloadState,
    now: Timestamp,
) -> Option<ManualReplicas> {
    if workload.writer == ReplicasWriter::Autoscaler || rule.mode == Mode::Observe {
        return None;
    }

    let was_zero = memory.manual == Some(ManualReplicas::Zero);
    let has_changed = memory
        .replicas
        .is_some_and(|known| known != workload.replicas);
    if workload.replicas == 0 {
        // If the memory of the rule was lost, only the minimum shows that the autoscaler cannot have chosen zero.
        let min = rule.replicas.min.min(rule.limits_at(now, &[]).limits.min);
        let is_unexplained = memory.replicas.is_none() && min > 0;
        return (was_zero || has_changed || is_unexplained).then_some(ManualReplicas::Zero);
    }

    match memory.manual {
        // Scaling up from zero returns the workload to the rule.
        _ if was_zero => None,
        _ if has_changed && workload.writer == ReplicasWriter::Person => {
            Some(ManualReplicas::Held {
                until: now + rule.hold_manual_for,
            })
        }
        Some(held @ ManualReplicas::Held { until }) if !has_changed && until > now => Some(held),
        _ => None,
    }
}
