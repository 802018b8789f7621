//! Converts values to the types of the contest's fields, by the server's rule, so that the journal finds equal ballots
//! in files that write them differently.

use std::mem;

use cli_base::ui::format_count;
use client::Contest;
use contests::{
    decimal::{self, MAX_DECIMALS},
    duration,
    spelling::join_lines,
};
use serde_json::Value;

use super::{Fields, notation::DECIMAL_MARK_ADVICE};

#[cfg(test)]
mod tests;

/// Types of a contest's fields, by name.
pub struct ValueTypes(Vec<(String, ValueType)>);

#[derive(Clone, Copy)]
enum ValueType {
    Text,
    Number {
        decimals: u8,
        notation: Notation,
        is_optional: bool,
    },
}

impl ValueTypes {
    /// Reads the types from a contest. Without one, only ids and voters are converted.
    pub fn of(contest: Option<&Contest>) -> Self {
        let fields =
            contest.and_then(|contest| contest.more.get("definition")?.get("fields")?.as_object());
        let types = fields
            .into_iter()
            .flatten()
            .filter_map(|(name, keys)| Some((name.clone(), ValueType::read(keys)?)));
        Self(types.collect())
    }

    /// Converts the values of a ballot.
    ///
    /// # Errors
    /// Reports the first value that does not fit its field or is ambiguous.
    pub fn convert(&self, mut ballot: Fields) -> Result<Fields, String> {
        for (field, value) in &mut ballot {
            *value = self
                .convert_field(field, mem::take(value))
                .map_err(|problem| format!("{field}: {problem}"))?;
        }
        Ok(ballot)
    }

    fn convert_field(&self, field: &str, value: Value) -> Result<Value, String> {
        if matches!(field, "id" | "voter") {
            return convert_name(value);
        }

        let found = self.0.iter().find(|(name, _)| name == field);
        match found.map(|(_, value_type)| *value_type) {
            None => Ok(value),
            Some(ValueType::Text) => Ok(convert_text(value)),
            Some(ValueType::Number {
                decimals,
                notation,
                is_optional,
            }) => {
                if is_optional
                    && let Some(text) = value.as_str()
                    && decimal::is_missing_mark(text.trim())
                {
                    return Ok(Value::Null);
                }
                convert_number(value, decimals, notation)
            }
        }
    }
}

impl ValueType {
    /// Reads the keys of a field in a definition.
    fn read(keys: &Value) -> Option<Self> {
        let notation = match keys["type"].as_str()? {
            "integer" | "decimal" if keys["round"] == true => Notation::Rounded,
            "integer" | "decimal" => Notation::Exact,
            "duration" => Notation::Time,
            _ => return Some(Self::Text),
        };
        let decimals = keys["decimals"]
            .as_u64()
            .and_then(|decimals| u8::try_from(decimals).ok())
            .filter(|decimals| *decimals <= MAX_DECIMALS);

        Some(Self::Number {
            decimals: decimals.unwrap_or(0),
            notation,
            is_optional: keys["optional"] == true,
        })
    }
}

/// How a numeric field reads its values.
#[derive(Clone, Copy)]
enum Notation {
    Exact,
    Rounded,
    Time,
}

/// Converts a value to a number with at most this many decimals. Empty text becomes null, because spreadsheets write
/// empty cells that way.
fn convert_number(value: Value, decimals: u8, notation: Notation) -> Result<Value, String> {
    let text = match &value {
        Value::String(text) => text.trim().to_owned(),
        Value::Number(number) if number.is_f64() => number.to_string(),
        _ => return Ok(value),
    };
    if text.is_empty() {
        return Ok(Value::Null);
    }

    let units = match notation {
        Notation::Exact => decimal::parse_typed(&text, decimals),
        Notation::Rounded => decimal::parse_rounded(&text, decimals),
        Notation::Time => duration::parse(&text, decimals),
    };
    units
        .map(|units| Value::from(decimal::to_json(units, decimals)))
        .ok_or_else(|| {
            let expected = match (notation, decimals) {
                (Notation::Time, _) => format!(
                    "a time such as 24:43, with at most {}",
                    format_count(decimals, "decimal")
                ),
                (Notation::Rounded, _) => "a number".to_owned(),
                (Notation::Exact, 0) => "a whole number".to_owned(),
                _ => format!(
                    "a number with at most {}",
                    format_count(decimals, "decimal")
                ),
            };
            let is_grouped = value.is_string() && decimal::has_thousands_separators(&text);
            let advice = if is_grouped {
                format!("; it may have thousands separators, so {DECIMAL_MARK_ADVICE}")
            } else if decimal::split_unit(&text).is_some() && !matches!(notation, Notation::Time) {
                "; all numbers need the same unit, which the field may name as its `unit`"
                    .to_owned()
            } else {
                String::new()
            };
            format!(
                "expected {expected}, found `{}`{advice} [wrong_type]",
                truncate(&text)
            )
        })
}

/// Converts a value to text. A number that a tool wrote without quotes keeps its digits.
fn convert_text(value: Value) -> Value {
    match value {
        Value::String(text) => join_lines(text.into()).into(),
        Value::Number(number) if !number.is_f64() => number.to_string().into(),
        other => other,
    }
}

/// Converts an id or the name of a voter.
fn convert_name(value: Value) -> Result<Value, String> {
    let text = match value {
        Value::String(text) => join_lines(text.into()),
        Value::Number(number) if !number.is_f64() => return Ok(number.to_string().into()),
        Value::Number(_) => {
            return Err(
                "expected a text, found a number that is rounded; put it in quotes".to_owned(),
            );
        }
        other => return Ok(other),
    };
    if is_rounded(&text) {
        return Err(format!(
            "`{text}` is a longer number that a spreadsheet rounded, so that several become one; \
             format the column as text before the numbers are pasted, and save the file again [rounded]"
        ));
    }
    Ok(text.trim().into())
}

/// Returns true for numbers in the notation that spreadsheets use for long ones: `1.75929E+17`.
fn is_rounded(text: &str) -> bool {
    let Some((digits, exponent)) = text.trim().split_once(['e', 'E']) else {
        return false;
    };
    let (whole, fraction) = digits.split_once(['.', ',']).unwrap_or((digits, ""));
    let all_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let exponent = exponent
        .strip_prefix('+')
        .filter(|exponent| all_digits(exponent));
    whole.len() == 1
        && all_digits(whole)
        && all_digits(fraction)
        && exponent
            .and_then(|exponent| exponent.parse::<usize>().ok())
            .is_some_and(|exponent| exponent > fraction.len())
}

fn truncate(text: &str) -> String {
    const SHOWN: usize = 40;
    if text.chars().count() <= SHOWN {
        text.to_owned()
    } else {
        text.chars().take(SHOWN).chain(['…']).collect()
    }
}
