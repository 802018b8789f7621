//! Validates objects against the schema: fields, types, required fields, allowed values.

use base64::{Engine, engine::general_purpose::STANDARD};
use schema::{Primitive, TypeSchema, ValueSchema};
use serde_json::Value;

use crate::{api::normalize, failure::Cause, resource::Resource};

/// Refuses a field that the schema does not have, in the words of a server-side apply.
pub(crate) fn check_declared(resource: &Resource, object: &Value) -> Result<(), String> {
    match find_unknown_fields(resource, object).first() {
        None => Ok(()),
        Some(field) => Err(format!("{field}: field not declared in schema")),
    }
}

/// Returns every field that the schema does not have.
pub(super) fn find_unknown_fields(resource: &Resource, object: &Value) -> Vec<String> {
    let mut found = Vec::new();
    visit_types(resource.schema(), object, "", &mut |path, ty, value| {
        let names = value
            .as_object()
            .into_iter()
            .flatten()
            .map(|(name, _)| name);
        found.extend(
            names
                .filter(|name| !ty.is_open && !ty.fields.contains_key(*name))
                .map(|name| format!("{path}.{name}")),
        );
    });
    found
}

/// Calls `visit` for every value of a named type.
fn visit_types(
    ty: &'static TypeSchema,
    value: &Value,
    path: &str,
    visit: &mut impl FnMut(&str, &'static TypeSchema, &Value),
) {
    visit(path, ty, value);
    for (name, child) in value.as_object().into_iter().flatten() {
        if let Some(schema) = ty.fields.get(name) {
            visit_value(schema, child, &format!("{path}.{name}"), visit);
        }
    }
}

fn visit_value(
    schema: &'static ValueSchema,
    value: &Value,
    path: &str,
    visit: &mut impl FnMut(&str, &'static TypeSchema, &Value),
) {
    if let Some(ty) = schema.referenced_type() {
        if value.is_object() {
            visit_types(ty, value, path, visit);
        }
    } else if let (Some(item), Some(list)) = (&schema.items, value.as_array()) {
        list.iter()
            .enumerate()
            .for_each(|(n, v)| visit_value(item, v, &format!("{path}[{n}]"), visit));
    } else if let (Some(item), Some(map)) = (&schema.values, value.as_object()) {
        map.iter()
            .for_each(|(k, v)| visit_value(item, v, &format!("{path}[{k}]"), visit));
    }
}

/// Refuses the first value of a wrong type.
pub(crate) fn check_types(resource: &Resource, object: &Value) -> Result<(), String> {
    check_struct(resource.schema(), object, "")
}

fn check_struct(ty: &'static TypeSchema, value: &Value, path: &str) -> Result<(), String> {
    let Some(map) = value.as_object() else {
        return if value.is_null() {
            Ok(())
        } else {
            Err(format!("{path}: expected map, got {}", format_value(value)))
        };
    };
    map.iter()
        .try_for_each(|(name, child)| match ty.fields.get(name) {
            Some(schema) => check_value(schema, child, &format!("{path}.{name}")),
            None => Ok(()),
        })
}

fn check_value(schema: &'static ValueSchema, value: &Value, path: &str) -> Result<(), String> {
    use Primitive as P;
    if value.is_null() {
        return Ok(());
    }
    if let Some(ty) = schema.referenced_type() {
        return check_struct(ty, value, path);
    }

    let expected = match schema.primitive {
        Some(P::String | P::Time) if !value.is_string() => "string",
        Some(P::Boolean) if !value.is_boolean() => "boolean",
        Some(P::Integer | P::Int32 | P::Int64) if value.as_i64().is_none() => {
            "numeric (int or float)"
        }
        Some(P::Int32)
            if value
                .as_i64()
                .is_some_and(|number| i32::try_from(number).is_err()) =>
        {
            "int32"
        }
        Some(P::Number) if !value.is_number() => "numeric (int or float)",
        Some(P::Bytes) if !value.is_string() => "string",
        Some(P::Quantity) if normalize::parse_quantity(value).is_none() => "quantity",
        Some(P::IntOrString) if !(value.is_string() || value.is_i64() || value.is_u64()) => {
            "string or integer"
        }
        Some(P::List) if !value.is_array() => "list",
        Some(P::Map) if !value.is_object() => "map",
        _ => return check_items(schema, value, path),
    };

    Err(format!(
        "{path}: expected {expected}, got {}",
        format_value(value)
    ))
}

/// Refuses values that must be base64 and are not, in Go's words.
pub(crate) fn check_base64(object: &Value) -> Result<(), String> {
    let entries = |field: &str| {
        object
            .get(field)
            .and_then(Value::as_object)
            .into_iter()
            .flatten()
    };
    // Only a Secret's `data` is encoded, not a ConfigMap's.
    let mut encoded: Vec<_> = entries("binaryData").collect();
    if object["kind"] == "Secret" {
        encoded.extend(entries("data"));
    }

    for (_, value) in encoded {
        if let Some(text) = value.as_str()
            && STANDARD.decode(text.replace(['\n', '\r'], "")).is_err()
        {
            return Err("error decoding from json: illegal base64 data".to_owned());
        }
    }
    Ok(())
}

fn check_items(schema: &'static ValueSchema, value: &Value, path: &str) -> Result<(), String> {
    if let (Some(item), Some(list)) = (&schema.items, value.as_array()) {
        return list
            .iter()
            .enumerate()
            .try_for_each(|(n, v)| check_value(item, v, &format!("{path}[{n}]")));
    }
    if let (Some(item), Some(map)) = (&schema.values, value.as_object()) {
        return map
            .iter()
            .try_for_each(|(k, v)| check_value(item, v, &format!("{path}.{k}")));
    }
    Ok(())
}

/// Formats a value of a wrong type as the API server does.
fn format_value(value: &Value) -> String {
    format!("&value.valueUnstructured{{Value:{value}}}")
}

/// Reports required fields that are absent, and values that are not allowed.
pub(super) fn check_required(resource: &Resource, object: &Value, causes: &mut Vec<Cause>) {
    visit_types(resource.schema(), object, "", &mut |path, ty, value| {
        let path = path.trim_start_matches('.');
        // Controllers write the status, and other functions check the metadata.
        if path.starts_with("status") || path.starts_with("metadata") {
            return;
        }

        let field = |name: &str| {
            if path.is_empty() {
                name.to_owned()
            } else {
                format!("{path}.{name}")
            }
        };
        let missing = ty
            .required
            .iter()
            .filter(|name| is_absent(value.get(*name)));
        causes.extend(
            missing
                .filter(|name| !MAY_BE_EMPTY.contains(&name.as_str()))
                .map(|name| Cause::required(field(name), "")),
        );

        for (name, schema) in &ty.fields {
            if let Some(given) = value.get(name) {
                check_allowed(schema, given, &field(name), causes);
            }
        }
        check_union(ty, value, path, causes);
    });
}

fn is_absent(value: Option<&Value>) -> bool {
    value.is_none_or(|v| v.is_null() || v == "")
}

/// Reports a value that is not among those allowed, or out of range.
fn check_allowed(schema: &ValueSchema, given: &Value, field: &str, causes: &mut Vec<Cause>) {
    let is_allowed = |v: &Value| {
        schema.values_allowed.is_empty() || v == "" || schema.values_allowed.contains(v)
    };
    let wrong = match given {
        Value::Array(items) => items.iter().find(|v| !is_allowed(v)),
        value => Some(value).filter(|v| !is_allowed(v)),
    };
    if let Some(wrong) = wrong {
        let allowed: Vec<&str> = schema
            .values_allowed
            .iter()
            .filter_map(Value::as_str)
            .collect();
        causes.push(Cause::unsupported(field, wrong, &allowed));
    }

    if let Some((range, number)) = schema
        .range
        .zip(given.as_i64())
        .filter(|(r, n)| *n < r.least || *n > r.most)
    {
        let detail = match range.most {
            i64::MAX => format!("must be greater than or equal to {}", range.least),
            most => format!("must be between {} and {most}, inclusive", range.least),
        };
        causes.push(Cause::invalid(field, &number.into(), &detail));
    }
}

/// Checks mutually exclusive fields: at most one may be set, and one must be if the union is `required`.
fn check_union(ty: &TypeSchema, value: &Value, path: &str, causes: &mut Vec<Cause>) {
    let Some(union) = &ty.union else { return };
    let mut given: Vec<&String> = union
        .fields
        .iter()
        .filter(|f| value.get(*f).is_some_and(|v| !v.is_null()))
        .collect();
    // The API server checks this field first, and reports the others.
    given.sort_by_key(|field| *field != "emptyDir");
    if given.is_empty() && union.required {
        causes.push(Cause::required(path, "must specify one of its kinds"));
    }
    for field in given.iter().skip(1) {
        causes.push(Cause::forbidden(
            format!("{path}.{field}"),
            "may not specify more than 1 of its kinds",
        ));
    }
}

/// Required fields that may be empty, or that another check reports.
const MAY_BE_EMPTY: [&str; 3] = ["value", "names", "template"];
