//! Converts a validated object to JSON.

use schema::{Primitive, TypeSchema, ValueSchema};
use serde_json::{Map, Value};

use super::{is_dropped, metadata_schema};
use crate::node::YamlNode;

/// Converts the object to JSON as the API server reads it: omits null fields and fields that the cluster sets, and
/// turns null values in maps of text into empty strings. Without a schema, only the metadata is converted in this way,
/// `status` is omitted, and all other fields stay unchanged.
pub fn to_json(node: &YamlNode, type_schema: Option<&'static TypeSchema>) -> Value {
    Value::Object(match type_schema {
        Some(type_schema) => type_to_json(node, type_schema),
        None => untyped_to_json(node),
    })
}

fn untyped_to_json(node: &YamlNode) -> Map<String, Value> {
    let kept = node.entries().iter().filter(|entry| entry.key != "status");
    kept.map(|entry| match entry.key.as_str() {
        "metadata" => (
            entry.key.clone(),
            Value::Object(type_to_json(&entry.value, metadata_schema())),
        ),
        _ => (entry.key.clone(), entry.value.to_json()),
    })
    .collect()
}

fn type_to_json(node: &YamlNode, type_schema: &'static TypeSchema) -> Map<String, Value> {
    let kept = node
        .entries()
        .iter()
        .filter(|e| !e.value.is_null() && !is_dropped(&e.key, type_schema));
    kept.map(|e| {
        (
            e.key.clone(),
            type_schema
                .fields
                .get(&e.key)
                .map_or_else(|| e.value.to_json(), |s| value_to_json(&e.value, s)),
        )
    })
    .collect()
}

fn value_to_json(node: &YamlNode, schema: &'static ValueSchema) -> Value {
    if let Some(type_schema) = schema.referenced_type() {
        return Value::Object(type_to_json(node, type_schema));
    }
    match (&schema.items, &schema.values) {
        (Some(items), _) => Value::Array(
            node.items()
                .iter()
                .map(|n| value_to_json(n, items))
                .collect(),
        ),
        (_, Some(values)) => Value::Object(
            node.entries()
                .iter()
                .map(|e| (e.key.clone(), entry_to_json(&e.value, values)))
                .collect(),
        ),
        _ => node.to_json(),
    }
}

fn entry_to_json(node: &YamlNode, schema: &'static ValueSchema) -> Value {
    if node.is_null() && schema.primitive != Some(Primitive::Any) {
        Value::String(String::new())
    } else {
        value_to_json(node, schema)
    }
}
