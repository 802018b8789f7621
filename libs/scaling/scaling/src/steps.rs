//! Waiting times and sizes of steps.

use jiff::Timestamp;

use crate::{Rule, RuleMemory, rule_memory::LowDemand};

/// Step that is allowed now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// Change to this number; it may be the same.
    To(u32),
    /// No change before this time.
    WaitUntil(Timestamp),
}

/// Returns the step from `from` towards `wanted`.
pub(crate) fn plan_step(
    rule: &Rule,
    memory: &RuleMemory,
    from: u32,
    wanted: u32,
    now: Timestamp,
) -> Step {
    if wanted > from {
        let largest_step = rule
            .scale_up
            .at_most
            .map_or(u32::MAX, |size| size.in_replicas(from));
        let to = wanted.min(from.saturating_add(largest_step));
        let due = memory.last_step_up.map(|last| last + rule.scale_up.wait);
        return step_when_due(to, due, now);
    }

    if wanted == from {
        return Step::To(from);
    }
    let Some(low) = memory.low_demand else {
        return Step::To(from);
    };

    let largest_step = rule
        .scale_down
        .at_most
        .map_or(u32::MAX, |size| size.in_replicas(from));
    let to = low
        .replicas
        .max(wanted)
        .max(from.saturating_sub(largest_step));

    let last_step = memory.last_step_up.max(memory.last_step_down);
    let start = last_step.map_or(low.since, |last| last.max(low.since));
    step_when_due(to, Some(start + rule.scale_down.wait), now)
}

/// Returns the step to this number of replicas, or the wait until it is due. Without a time, it is due.
fn step_when_due(to: u32, due: Option<Timestamp>, now: Timestamp) -> Step {
    match due {
        Some(due) if due > now => Step::WaitUntil(due),
        _ => Step::To(to),
    }
}

/// Continues or ends the period of low demand after a round. `wanted` is the number of replicas that the metrics asked
/// for in this round, within the limits.
pub(crate) fn update_low_demand(
    low: Option<LowDemand>,
    from: u32,
    wanted: u32,
    now: Timestamp,
) -> Option<LowDemand> {
    let low = low.unwrap_or(LowDemand {
        since: now,
        replicas: wanted,
        last_round: now,
    });
    (wanted < from).then(|| LowDemand {
        replicas: low.replicas.max(wanted),
        last_round: now,
        ..low
    })
}
