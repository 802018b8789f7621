//! Compares two versions of an object field by field. Pure.

use manifests::{
    REDACTED, SecretCopies,
    annotations::{GENERATED, GENERATED_FROM, SECRET_COPIES},
};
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

/// Returns the changes between two versions of an object. Values of Secrets and their copies are redacted.
pub(crate) fn diff(
    object: &ObjectRef,
    from: Option<&Value>,
    to: Option<&Value>,
) -> Vec<FieldChange> {
    let mut versions = [from, to].map(|version| version.map(without_server_fields));
    let mut changes = list_changes(&versions);

    if object.kind == "Secret" {
        changes.iter_mut().for_each(redact);
    } else if hide_copies(&mut versions) {
        let shown = list_changes(&versions);
        for change in &mut changes {
            match shown.iter().find(|shown| shown.field == change.field) {
                Some(shown) => change.clone_from(shown),
                None => hide_values(change),
            }
        }
    }
    changes
}

/// Leaves out the annotations that only describe other fields.
fn list_changes([from, to]: &[Option<Value>; 2]) -> Vec<FieldChange> {
    let mut changes = vec![];
    compare_values("", from.as_ref(), to.as_ref(), &mut changes);

    let marks = [GENERATED, GENERATED_FROM, SECRET_COPIES]
        .map(|key| join_path("metadata.annotations", key));
    changes.retain(|change| !marks.contains(&change.field));
    changes
}

/// Hides in both versions what either of them marks. Returns false if there are no marks.
fn hide_copies(versions: &mut [Option<Value>; 2]) -> bool {
    let marks: Vec<_> = versions
        .iter()
        .flatten()
        .filter_map(SecretCopies::read)
        .collect();
    if marks.is_empty() {
        return false;
    }

    for version in versions.iter_mut().flatten() {
        let mut copies = SecretCopies::read(version).unwrap_or_default();
        marks.iter().for_each(|other| copies.include(other));
        copies.hide(version);
    }
    true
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
        hide_values(change);
    }
}

fn hide_values(change: &mut FieldChange) {
    for value in change.from.iter_mut().chain(&mut change.to) {
        *value = REDACTED.into();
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
