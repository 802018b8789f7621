//! Checks scalars: their types, ranges and formats.

use base64::{Engine, engine::general_purpose::STANDARD};
use schema::{Primitive, quantity::Quantity};

use crate::{field::Field, node::Data, report::Report};

/// 2^63, the first value beyond a signed 64-bit integer.
const TWO_TO_63: f64 = 9_223_372_036_854_775_808.0;

pub(super) fn check_scalar(
    field: &Field<'_>,
    primitive: Primitive,
    data: &Data,
    report: &mut Report,
) {
    let number = if let Data::Number(n) = data {
        n.as_i64()
    } else {
        None
    };

    match (primitive, data) {
        (Primitive::Any, _)
        | (Primitive::String, Data::String(_))
        | (Primitive::Boolean, Data::Bool(_)) => {}
        (Primitive::Number, Data::Number(_)) | (Primitive::IntOrString, Data::String(_)) => {}
        (Primitive::Integer | Primitive::Int64, _) if number.is_some() => {}
        (Primitive::Int32 | Primitive::IntOrString, _)
            if number.is_some_and(|n| i32::try_from(n).is_ok()) => {}
        (Primitive::Int32 | Primitive::IntOrString, _) if number.is_some() => {
            report.error(
                field,
                "out_of_range",
                "the number does not fit into 32 bits",
            );
        }
        (Primitive::Int32 | Primitive::Int64 | Primitive::Integer | Primitive::IntOrString, _)
            if exceeds_64_bits(data) =>
        {
            let bits = if matches!(primitive, Primitive::Int32 | Primitive::IntOrString) {
                32
            } else {
                64
            };
            report.error(
                field,
                "out_of_range",
                format!("the number does not fit into {bits} bits"),
            );
        }
        (Primitive::Quantity, Data::Number(_)) => {}
        (Primitive::Quantity, Data::String(text)) => check_quantity(field, text, report),
        (Primitive::Time, Data::String(text)) => check_time(field, text, report),
        (Primitive::Bytes, Data::String(text)) => check_base64(field, text, report),
        _ => report_wrong_type(field, describe_primitive(primitive), report),
    }
}

/// Returns true for a whole number that does not fit into an `i64`. Depending on its size and notation, the parser
/// returns such a number as `u64`, float or text.
fn exceeds_64_bits(data: &Data) -> bool {
    match data {
        Data::Number(n) if n.is_f64() => n.as_f64().is_some_and(|n| n.abs() >= TWO_TO_63),
        Data::Number(n) => n.as_i64().is_none(),
        Data::String(text) => {
            let digits = text.trim_start_matches(['-', '+']);
            let hex = digits
                .strip_prefix("0x")
                .is_some_and(|h| !h.is_empty() && h.bytes().all(|b| b.is_ascii_hexdigit()));
            let begins = digits.starts_with(|c: char| c.is_ascii_digit());
            hex && u64::from_str_radix(&digits[2..], 16).is_err()
                || begins && text.parse().is_ok_and(f64::is_infinite)
        }
        _ => false,
    }
}

fn check_quantity(field: &Field<'_>, text: &str, report: &mut Report) {
    if Quantity::parse(text).is_none() {
        let shown = report.quote(text);
        let message =
            format!("invalid quantity {shown}; expected for example 500m, 2, 128Mi or 1Gi");
        report.error(field, "quantity", message);
    }
}

fn check_time(field: &Field<'_>, text: &str, report: &mut Report) {
    if text.parse::<jiff::Timestamp>().is_err() {
        report.error(
            field,
            "time",
            "invalid time; expected for example 2026-01-31T12:00:00Z",
        );
    }
}

fn check_base64(field: &Field<'_>, text: &str, report: &mut Report) {
    // Go's decoder ignores line breaks.
    let compact = text.replace(['\n', '\r'], "");
    if STANDARD.decode(&compact).is_err() {
        let message = "the value is not base64; encode it, or put the plain text in `stringData` (Secret) or `data` (ConfigMap)";
        report.error(field, "base64", message);
    }
}

fn describe_primitive(primitive: Primitive) -> &'static str {
    match primitive {
        Primitive::String | Primitive::Bytes | Primitive::Time => "text",
        Primitive::Boolean => "true or false",
        Primitive::Integer | Primitive::Int32 | Primitive::Int64 => "a whole number",
        Primitive::Number => "a number",
        Primitive::Quantity => "a quantity such as 500m or 128Mi",
        Primitive::IntOrString => "a whole number or text",
        Primitive::List => "a list",
        Primitive::Map => "a map",
        Primitive::Any => "a value",
    }
}

pub(super) fn report_wrong_type(field: &Field<'_>, wanted: &'static str, report: &mut Report) {
    let found = field.node.type_name();
    let advice = match (wanted, &field.node.data) {
        ("text", Data::Bool(_)) => "; quote it (unquoted yes, no, on, off, y and n are booleans)",
        ("text", Data::Number(_)) => "; quote it",
        ("a whole number" | "a number", Data::String(text)) if text.parse::<f64>().is_ok() => {
            "; remove the quotes"
        }
        ("true or false", Data::String(_)) => "; write true or false without quotes",
        ("a list", _) => "; put `- ` before each item",
        ("a map of fields" | "a map", Data::List(_)) => "; remove the `- `",
        _ => "",
    };
    report.error(
        field,
        "wrong_type",
        format!("expected {wanted}, found {found}{advice}"),
    );
}
