//! A rule as the HTTP interface shows it.

use jiff::Timestamp;
use scaling::api::RuleStatus;

use crate::{controller::Controller, rules::NamedRule};

/// Describes the current state of a rule.
pub fn describe_rule(controller: &Controller, rule: &NamedRule) -> RuleStatus {
    let now = Timestamp::now();
    let latest = controller.state_of(&rule.name).latest();
    let memory = controller.memories().get(&rule.name);
    let metrics = latest
        .decision
        .as_ref()
        .map_or(&[][..], |recorded| recorded.decision.metrics.as_slice());
    RuleStatus {
        name: rule.name.clone(),
        workload: rule.definition.workload.clone(),
        mode: rule.definition.mode,
        limits: rule.definition.limits_at(now, metrics).limits,
        problem: latest.problem,
        pause: memory.active_pause(now),
        manual: memory.manual,
        last_decision: latest.decision,
    }
}
