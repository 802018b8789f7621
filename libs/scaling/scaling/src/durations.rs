//! Reads lengths of time, for rules and strategies.

use std::time::Duration;

use document::{Node, Reader, YamlValue, duration};

/// Reads a length of time such as `30s`. A number without a unit gets the advice to add one.
pub fn read_duration(reader: &mut Reader, value: &YamlValue<'_>) -> Option<Duration> {
    reader.duration(value)
}

/// Reads a length of time up to a maximum. A longer one gets a warning and counts as the maximum.
pub(crate) fn read_duration_up_to(
    reader: &mut Reader,
    value: &YamlValue<'_>,
    max: Duration,
) -> Option<Duration> {
    let length = read_duration(reader, value)?;
    if length > max {
        let limit = duration::format(max);
        let message = format!("at most {limit} is possible, so this counts as {limit}");
        reader.report_warning(value, "out_of_range", message);
    }
    Some(length.min(max))
}

/// Reads a length of time that may also be zero.
pub(crate) fn read_wait(reader: &mut Reader, value: &YamlValue<'_>) -> Option<Duration> {
    match value.node {
        Node::Integer(0) => Some(Duration::ZERO),
        Node::Text(text) if duration::parse(text) == Some(Duration::ZERO) => Some(Duration::ZERO),
        _ => read_duration(reader, value),
    }
}
