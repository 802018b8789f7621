//! Compares revisions by what their files ask for.

use std::collections::BTreeMap;

use serde_json::Value;
use task_model::{Rendered, SourceFile};

use crate::{
    annotations::DEPENDS_ON, is_never_updated, parse_objects, rollouts::name_object,
    take_generated_keys,
};

/// Returns true if a revert from one revision to the other would change nothing. An installation and an upgrade of the
/// same files are equal, although they apply other hooks.
pub fn have_same_objects(one: &Rendered, other: &Rendered) -> bool {
    let left_out = || one.left_out.iter().chain(&other.left_out);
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
                    reduce_manifest(object.manifest.clone()),
                )
            })
            .collect();
        left_out()
            .for_each(|hook| drop(objects.remove(&(hook.namespace.clone(), hook.to_string()))));
        objects
    };
    index(one) == index(other)
}

/// Returns true if two sets of files have the same objects, whatever their order, files and comments.
pub fn contain_same_objects(one: &[SourceFile], other: &[SourceFile]) -> bool {
    let list = |files: &[SourceFile]| {
        let mut objects: Vec<_> = files
            .iter()
            .flat_map(|file| parse_objects(file).objects)
            .collect();
        objects.iter_mut().for_each(remove_kept_values);
        objects.sort_by_cached_key(|object| {
            (
                name_object(object),
                object["metadata"]["namespace"].to_string(),
            )
        });
        objects
    };
    list(one) == list(other)
}

/// Removes values that are never applied again, and the mark of generated ones.
fn remove_kept_values(manifest: &mut Value) {
    take_generated_keys(manifest);
    if is_never_updated(manifest) {
        ["data", "stringData", "binaryData"]
            .into_iter()
            .for_each(|map| manifest[map] = Value::Null);
    }
}

/// Also removes the order, which follows from the hooks.
fn reduce_manifest(mut manifest: Value) -> Value {
    remove_kept_values(&mut manifest);
    manifest["metadata"]["annotations"][DEPENDS_ON] = Value::Null;
    manifest
}
