//! Compares two versions of an object field by field. Pure.

use manifests::REDACTED;
use serde_json::{Map, Value};
use task_model::{ObjectRef, api::FieldChange};

/// Metadata that the API server maintains.
const SERVER_FIELDS: [&str; 7] = [
    "creationTimestamp",
    "generation",
    "managedFields",
    "resourceVersion",
    "selfLink",
    "uid",
    "ownerReferences",
];

/// Returns the changes between two versions of an object. Values of Secrets are redacted.
pub(crate) fn diff(
    object: &ObjectRef,
    from: Option<&Value>,
    to: Option<&Value>,
) -> Vec<FieldChange> {
    let mut changes = vec![];
    compare_values(
        "",
        from.map(without_server_fields).as_ref(),
        to.map(without_server_fields).as_ref(),
        &mut changes,
    );
    if object.kind == "Secret" {
        changes.iter_mut().for_each(redact);
    }
    changes
}

fn without_server_fields(object: &Value) -> Value {
    let mut object = object.clone();
    if let Some(fields) = object.as_object_mut() {
        fields.remove("status");
    }
    if let Some(metadata) = object["metadata"].as_object_mut() {
        SERVER_FIELDS
            .iter()
            .for_each(|field| drop(metadata.remove(*field)));
    }
    object
}

fn redact(change: &mut FieldChange) {
    // kubectl and other tools copy the values, or a hash of them, into annotations.
    if ["data", "stringData", "metadata.annotations"]
        .iter()
        .any(|start| change.field.starts_with(start))
    {
        let hide = |value: &mut Option<Value>| *value = value.as_ref().map(|_| REDACTED.into());
        hide(&mut change.from);
        hide(&mut change.to);
    }
}

fn compare_values(
    path: &str,
    from: Option<&Value>,
    to: Option<&Value>,
    out: &mut Vec<FieldChange>,
) {
    match (from, to) {
        (a, b) if a == b => {}
        (Some(Value::Object(a)), Some(Value::Object(b))) => compare_maps(path, a, b, out),
        (Some(Value::Array(a)), Some(Value::Array(b))) => {
            for i in 0..a.len().max(b.len()) {
                compare_values(&format!("{path}[{i}]"), a.get(i), b.get(i), out);
            }
        }
        // Down to the leaves, so that each value of a Secret is redacted.
        (None, Some(Value::Object(b))) if !b.is_empty() => compare_maps(path, &Map::new(), b, out),
        (Some(Value::Object(a)), None) if !a.is_empty() => compare_maps(path, a, &Map::new(), out),
        (a, b) => out.push(FieldChange {
            field: path.to_owned(),
            from: a.cloned(),
            to: b.cloned(),
        }),
    }
}

fn compare_maps(
    path: &str,
    a: &Map<String, Value>,
    b: &Map<String, Value>,
    out: &mut Vec<FieldChange>,
) {
    let only_b = b.keys().filter(|k| !a.contains_key(*k));
    for key in a.keys().chain(only_b) {
        compare_values(&join_path(path, key), a.get(key), b.get(key), out);
    }
}

fn join_path(path: &str, key: &str) -> String {
    match (path.is_empty(), key.contains(['.', '/'])) {
        (true, _) => key.to_owned(),
        (false, false) => format!("{path}.{key}"),
        (false, true) => format!("{path}[\"{key}\"]"),
    }
}
