//! Validates an object against the schema of its kind: unknown fields, types and required fields.
//!
//! As strict as the API server with `fieldValidation=Strict`, so that no field is silently dropped.

use std::collections::HashSet;

use schema::{ListType, Primitive, Range, TypeSchema, Union, ValueSchema};
use serde_json::Value;

use crate::{field::Field, node::Data, report::Report};

mod json;
mod scalar;

pub use json::to_json;
use scalar::{check_scalar, report_wrong_type};

/// Fields of `metadata` that are dropped because the cluster sets them. Their values are not checked.
pub const DROPPED_FIELDS: [&str; 8] = [
    "uid",
    "resourceVersion",
    "creationTimestamp",
    "managedFields",
    "generation",
    "selfLink",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
];

/// Fields that the schema requires, although the API server accepts objects without them.
const LENIENT_FIELDS: [&str; 3] = ["lun", "value", "apiGroup"];

/// Validates an object against its kind's schema.
pub fn check_schema(root: &Field<'_>, kind: &'static TypeSchema, report: &mut Report) {
    check_fields(root, kind, report);
}

/// Validates the metadata of an object whose kind has no schema here. The cluster checks the other fields.
pub fn check_metadata(root: &Field<'_>, report: &mut Report) {
    if let Some(metadata) = root.get("metadata") {
        check_fields(&metadata, metadata_schema(), report);
    }
}

/// Returns the schema of `metadata`, which all kinds share.
fn metadata_schema() -> &'static TypeSchema {
    schema::find_type("io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta")
        .expect("every kind refers to it")
}

fn check_fields(field: &Field<'_>, type_schema: &'static TypeSchema, report: &mut Report) {
    if !matches!(field.node.data, Data::Map(_)) {
        return report_wrong_type(field, "a map of fields", report);
    }

    let mut misspelled = Vec::new();
    for (key, child) in field.entries() {
        match type_schema.fields.get(key) {
            None => misspelled.extend(report_unknown_field(&child, key, type_schema, report)),
            Some(_) if child.node.is_null() || is_dropped(key, type_schema) => {}
            Some(schema) => check_value(&child, schema, report),
        }
    }

    for key in &type_schema.required {
        // A misspelled field is reported already.
        let may_be_missing = misspelled.contains(&key.as_str()) || is_lenient(key, type_schema);
        if is_missing(field, key, type_schema) && !may_be_missing {
            report.error(
                &field.absent(key),
                "missing_field",
                format!("`{key}` is required; add it"),
            );
        }
    }

    if let Some(union) = &type_schema.union {
        check_union(field, union, report);
    }
}

fn check_union(field: &Field<'_>, union: &'static Union, report: &mut Report) {
    // The API server treats empty text as absent, such as the name of a port next to its number.
    let mut found = union.fields.iter().filter_map(|key| {
        Some((
            key,
            field.get(key).filter(|child| child.text() != Some(""))?,
        ))
    });

    match (found.next(), found.next()) {
        (Some((first, _)), Some((key, second))) => {
            let message = format!("`{key}` and `{first}` exclude each other; keep one");
            report.error(&second, "one_only", message);
        }
        (None, _) if union.required => {
            let list = if union.fields.len() > 6 {
                "a source".into()
            } else {
                union.fields.join(", ")
            };
            report.error(
                field,
                "missing_field",
                format!("one of these fields is required: {list}"),
            );
        }
        _ => {}
    }
}

/// Returns true if a required field is missing. Empty text counts as missing if the field has a fixed set of values.
fn is_missing(field: &Field<'_>, key: &str, type_schema: &TypeSchema) -> bool {
    let limited = type_schema
        .fields
        .get(key)
        .is_some_and(|s| !s.values_allowed.is_empty());
    field
        .get(key)
        .is_none_or(|f| limited && f.text() == Some(""))
}

/// Returns true if the API server tolerates the missing field. For `value`, only in HTTP headers and sysctls, which are
/// the types that have no fields besides `name` and `value`.
fn is_lenient(key: &str, type_schema: &TypeSchema) -> bool {
    LENIENT_FIELDS.contains(&key) && (key != "value" || type_schema.fields.len() == 2)
}

/// Returns true if the field is not applied. `managedFields` identifies the schema of `metadata`.
fn is_dropped(key: &str, type_schema: &TypeSchema) -> bool {
    (key == "status" && type_schema.kind.is_some())
        || (type_schema.fields.contains_key("managedFields") && DROPPED_FIELDS.contains(&key))
}

/// Reports an unknown field. Returns the field of the schema that was probably meant.
fn report_unknown_field(
    field: &Field<'_>,
    key: &str,
    type_schema: &'static TypeSchema,
    report: &mut Report,
) -> Option<&'static str> {
    let nearest = document::find_nearest(key, type_schema.fields.keys().map(String::as_str));
    let message = match nearest {
        Some(near) => format!("unknown field: did you mean `{near}`?"),
        None => match find_parent_field(key, type_schema) {
            Some(place) => format!("unknown field: it belongs in `{place}`; check the indentation"),
            None => "unknown field; remove it, or check the indentation".to_owned(),
        },
    };
    report.error(field, "unknown_field", message);
    nearest
}

/// Returns the path of a field with the name `key` that is one level deeper than the misplaced one.
fn find_parent_field(key: &str, type_schema: &'static TypeSchema) -> Option<String> {
    type_schema
        .fields
        .iter()
        .filter(|(name, _)| *name != "status")
        .find_map(|(name, schema)| {
            let inner = schema
                .referenced_type()
                .or_else(|| schema.items.as_ref().and_then(|s| s.referenced_type()))?;
            let item = if schema.items.is_some() { "[]" } else { "" };
            inner
                .fields
                .contains_key(key)
                .then(|| format!("{name}{item}.{key}"))
        })
}

fn check_value(field: &Field<'_>, schema: &'static ValueSchema, report: &mut Report) {
    if let Some(type_schema) = schema.referenced_type() {
        return check_fields(field, type_schema, report);
    }
    match (schema.primitive, &field.node.data) {
        (Some(Primitive::List), Data::List(_)) => check_list(field, schema, report),
        (Some(Primitive::Map), Data::Map(_)) => check_map(field, schema, report),
        (Some(primitive), data) => {
            check_scalar(field, primitive, data, report);
            check_range(field, schema, report);
            check_allowed_values(field, schema, report);
        }
        (None, _) => {}
    }
}

fn check_range(field: &Field<'_>, schema: &ValueSchema, report: &mut Report) {
    let (Some(Range { least, most }), Some(number)) = (schema.range, field.int()) else {
        return;
    };
    if !(least..=most).contains(&number) {
        let bounds = if most == i64::MAX {
            format!("at least {least}")
        } else {
            format!("{least} to {most}")
        };
        report.error(field, "out_of_range", format!("expected {bounds}"));
    }
}

/// Checks a field with a fixed set of values. The API server treats empty text as unset.
fn check_allowed_values(field: &Field<'_>, schema: &ValueSchema, report: &mut Report) {
    let Some(text) = field.text() else {
        return;
    };
    let is_unset = text.is_empty() && schema.items.is_none();
    if is_unset || schema.values_allowed.is_empty() {
        return;
    }

    let values = || schema.values_allowed.iter().filter_map(|v| v.as_str());
    if !values().any(|v| v == text) {
        let shown = report.quote(text);
        let message = match document::find_nearest(text, values()) {
            Some(near) => format!("invalid value {shown}: did you mean {near}?"),
            None => {
                format!(
                    "invalid value {shown}; expected one of {}",
                    values().collect::<Vec<_>>().join(", ")
                )
            }
        };
        report.error(field, "unknown_value", message);
    }
}

fn check_list(field: &Field<'_>, schema: &'static ValueSchema, report: &mut Report) {
    let Some(items) = schema.items.as_deref() else {
        return;
    };

    for item in field.items() {
        if item.node.is_null() {
            report.error(
                &item,
                "null_item",
                "the list item is empty; set a value or remove the `-`",
            );
        } else {
            check_value(&item, items, report);
            check_range(&item, schema, report);
            check_allowed_values(&item, schema, report);
        }
    }

    if schema.list != Some(ListType::Atomic) {
        check_distinct_items(field, schema, items, report);
    }
}

/// Reports items that occur twice in a list that is not atomic. A server-side apply merges such a list by item, and
/// identifies an item by the fields in `schema.keys`, or by its whole value if there are none.
fn check_distinct_items(
    field: &Field<'_>,
    schema: &'static ValueSchema,
    items: &'static ValueSchema,
    report: &mut Report,
) {
    let mut seen = HashSet::new();
    for item in field.items() {
        let keys = match schema.keys.as_slice() {
            [] => Some(item.node.to_json().to_string()),
            keys => keys
                .iter()
                .map(|key| item_identity(&item, key.as_str(), items))
                .collect::<Option<Vec<_>>>()
                .map(|k| k.join("/")),
        };
        let Some(keys) = keys.filter(|k| !k.is_empty()) else {
            // `check_fields` has reported the missing key if the schema requires it. The schema does not require the
            // name in an `ObjectReference`, but a server-side apply does.
            let named = items
                .reference
                .as_deref()
                .is_some_and(|r| r.ends_with(".ObjectReference"));
            if let Some(first) = schema
                .keys
                .first()
                .filter(|k| named && item.get(k).is_none())
            {
                report.error(
                    &item.absent(first),
                    "missing_field",
                    format!("`{first}` is required; add it"),
                );
            }
            continue;
        };

        if seen.contains(&keys) {
            let at = schema
                .keys
                .first()
                .map_or_else(|| item.clone(), |key| item.get_or_absent(key));
            let shown = report.quote(&keys);
            report.error(
                &at,
                "duplicate",
                format!("{shown} occurs twice in this list; keep one"),
            );
        }
        seen.insert(keys);
    }
}

/// Returns the value of a key field that identifies a list item, or the default of the field.
fn item_identity(
    item: &Field<'_>,
    key: &'static str,
    items: &'static ValueSchema,
) -> Option<String> {
    let own = item
        .get(key)
        .map(|f| f.node.to_json())
        .filter(|v| v.as_str() != Some(""));
    match own.or_else(|| items.referenced_type()?.fields.get(key)?.default.clone())? {
        Value::String(text) => Some(text),
        other => Some(other.to_string()),
    }
}

fn check_map(field: &Field<'_>, schema: &'static ValueSchema, report: &mut Report) {
    let Some(values) = schema.values.as_deref() else {
        return;
    };
    for (_, item) in field.entries() {
        let textual = matches!(
            values.primitive,
            Some(Primitive::String | Primitive::Bytes | Primitive::Any)
        );
        if !item.node.is_null() {
            check_value(&item, values, report);
        } else if !textual {
            report.error(
                &item,
                "null_value",
                "the value is empty; set it or remove the key",
            );
        }
    }
}
