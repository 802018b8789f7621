//! Converts values to the types of the contest's fields, by the server's rule, so that the journal finds equal ballots
//! in files that write them differently.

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

/// Converts the values of a ballot to the contest's types, if the contest is known.
///
/// # Errors
/// Reports the first value that does not fit its field or is ambiguous.
pub fn convert(contest: Option<&Contest>, ballot: Fields) -> Result<Fields, String> {
    let convert_one = |(field, value): (String, Value)| {
        let value = match field.as_str() {
            "id" | "voter" => {
                convert_name(value).map_err(|problem| format!("{field}: {problem}"))?
            }
            _ => convert_field(contest, &field, value)
                .map_err(|problem| format!("{field}: {problem}"))?,
        };
        Ok((field, value))
    };
    ballot.into_iter().map(convert_one).collect()
}

fn convert_field(contest: Option<&Contest>, field: &str, value: Value) -> Result<Value, String> {
    let keys =
        contest.and_then(|contest| contest.more.get("definition")?.get("fields")?.get(field));
    let Some(keys) = keys else { return Ok(value) };
    let decimals = keys["decimals"]
        .as_u64()
        .and_then(|decimals| u8::try_from(decimals).ok());
    let decimals = decimals
        .filter(|decimals| *decimals <= MAX_DECIMALS)
        .unwrap_or(0);

    let notation = match keys["type"].as_str() {
        Some("integer" | "decimal") if keys["round"] == true => Notation::Rounded,
        Some("integer" | "decimal") => Notation::Exact,
        Some("duration") => Notation::Time,
        Some(_) => return Ok(convert_text(value)),
        None => return Ok(value),
    };
    if keys["optional"] == true
        && value
            .as_str()
            .is_some_and(|text| decimal::is_missing_mark(text.trim()))
    {
        return Ok(Value::Null);
    }
    convert_number(value, decimals, notation)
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
