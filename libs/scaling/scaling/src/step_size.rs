//! Reads percentages and sizes of steps, for rules and strategies.

use document::{Node, Reader, YamlValue};

use crate::StepSize;

/// Maximum number of replicas that a rule may name. Larger numbers are typing errors.
pub(crate) const MAX_REPLICAS: u32 = 10_000;
/// Greatest percentage of a step.
const MAX_PERCENT: u32 = 1_000;

/// Reads a step: a number of replicas, or a percentage such as `50%`.
pub fn read_step_size(reader: &mut Reader, value: &YamlValue<'_>) -> Option<StepSize> {
    match value.node {
        Node::Integer(_) => reader.count(value, 1..=MAX_REPLICAS).map(StepSize::Count),
        Node::Text(_) => read_percent(reader, value, MAX_PERCENT).map(StepSize::Percent),
        _ => reader.report_wrong_type(
            value,
            "a number of replicas such as 2, or a percentage such as 50%",
        ),
    }
}

/// Reads a percentage such as `10%`, from 1 to `max`.
pub fn read_percent(reader: &mut Reader, value: &YamlValue<'_>, max: u32) -> Option<u32> {
    let text = if let Node::Text(text) = value.node {
        text.as_str()
    } else {
        ""
    };
    let percent = text
        .strip_suffix('%')
        .and_then(|digits| digits.trim().parse().ok());
    let percent = percent.filter(|percent| (1..=max).contains(percent));
    if percent.is_none() {
        reader.report_problem(
            value,
            "not_a_percentage",
            format!("expected a percentage from 1% to {max}%"),
        );
    }
    percent
}
