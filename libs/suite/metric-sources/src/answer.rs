//! Turns answers of any form into measurements. Only a single finite number is a value.

use scaling::{Measurement, MissingReason, parse_quantity};
use serde_json::Value;

use super::{PodValues, SourceError};

/// Returns the only value of an answer. No value and several values are missing.
pub(super) fn single_value(values: &[f64]) -> Measurement {
    match values {
        [] => Measurement::Missing(MissingReason::Empty),
        [value] => Measurement::of(*value),
        several => Measurement::Missing(MissingReason::ManySeries {
            count: several.len(),
        }),
    }
}

/// Adds up the values of each pod. A pod may have several, for example one per container.
pub(super) fn add_up_pods(values: impl IntoIterator<Item = (String, f64)>) -> PodValues {
    let mut pods = PodValues::new();
    for (pod, value) in values {
        *pods.entry(pod).or_default() += value;
    }
    pods
}

/// Returns a number from JSON. It may be written as text, as many servers do, or as a quantity such as `250m`.
///
/// # Errors
/// If the value is neither. `null` is an empty answer.
pub(super) fn parse_number(value: &Value) -> Result<f64, SourceError> {
    let number = match value {
        Value::Null => return Err(MissingReason::Empty.into()),
        Value::Number(number) => number.as_f64(),
        Value::String(text) => parse_quantity(text),
        _ => None,
    };
    number.ok_or_else(|| MissingReason::NotANumber.into())
}
