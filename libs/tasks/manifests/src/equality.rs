//! Compares revisions by what their files ask for.

use std::collections::BTreeMap;

use serde_json::Value;
use task_model::{Rendered, SourceFile};

use crate::{
    GeneratedKeys,
    annotations::{DEPENDS_ON, GENERATED, GENERATED_FROM, SECRET_COPIES},
    generated_keys::remove_annotations,
    is_never_updated, parse_objects,
    rollouts::name_object,
};

/// Returns true if a revert from one revision to the other would change nothing. An installation and an upgrade of the
/// same files are equal, although they apply other hooks.
pub fn have_same_objects(one: &Rendered, other: &Rendered) -> bool {
    let index = |revision: &Rendered| {
        let mut objects: BTreeMap<_, _> = revision
            .objects
            .iter()
            .map(|object| {
                let namespace = object.manifest["metadata"]["namespace"]
                    .as_str()
                    .unwrap_or_default();
                (
                    (namespace.to_owned(), name_object(&object.manifest)),
                    object.manifest.clone(),
                )
            })
            .collect();
        for hook in one.left_out.iter().chain(&other.left_out) {
            objects.remove(&(hook.namespace.clone(), hook.to_string()));
        }
        objects
    };

    let (one, other) = (index(one), index(other));
    one.keys().eq(other.keys())
        && one
            .into_values()
            .map(remove_order)
            .zip(other.into_values().map(remove_order))
            .all(is_same_object)
}

/// Returns true if two sets of files have the same objects, whatever their order, files and comments.
pub fn contain_same_objects(one: &[SourceFile], other: &[SourceFile]) -> bool {
    let list = |files: &[SourceFile]| {
        let mut objects: Vec<_> = files
            .iter()
            .flat_map(|file| parse_objects(file).objects)
            .collect();
        objects.sort_by_cached_key(|object| {
            (
                name_object(object),
                object["metadata"]["namespace"].to_string(),
            )
        });
        objects
    };

    let (one, other) = (list(one), list(other));
    one.len() == other.len() && one.into_iter().zip(other).all(is_same_object)
}

/// Ignores values that are never applied again, and the marks of the command line.
fn is_same_object(pair: (Value, Value)) -> bool {
    let mut manifests = <[Value; 2]>::from(pair);
    let kept: Vec<_> = manifests
        .iter_mut()
        .flat_map(|manifest| GeneratedKeys::take(manifest).kept)
        .collect();

    for manifest in &mut manifests {
        remove_annotations(manifest, &[GENERATED, GENERATED_FROM, SECRET_COPIES]);
        let keeps_all = is_never_updated(manifest);
        for map in ["data", "stringData", "binaryData"] {
            if keeps_all {
                manifest[map] = Value::Null;
            } else if let Some(Value::Object(values)) = manifest.get_mut(map) {
                values.retain(|key, _| !kept.contains(key));
            }
        }
    }
    manifests[0] == manifests[1]
}

/// Removes the order, which follows from the hooks.
fn remove_order(mut manifest: Value) -> Value {
    manifest["metadata"]["annotations"][DEPENDS_ON] = Value::Null;
    manifest
}
