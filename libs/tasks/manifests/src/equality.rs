//! Compares revisions by what their files ask for.

use std::collections::BTreeMap;

use domain::Rendered;
use serde_json::Value;

use crate::{annotations::DEPENDS_ON, is_never_updated, rollouts::name_object};

/// Returns true if a revert from one revision to the other would change nothing. An installation and an upgrade of the
/// same files are equal, although they apply other hooks.
pub fn have_same_objects(one: &Rendered, other: &Rendered) -> bool {
    let left_out = || one.left_out.iter().chain(&other.left_out);
    let index = |revision: &Rendered| {
        let mut objects: BTreeMap<_, _> = revision
            .objects
            .iter()
            .map(|object| {
                let namespace = object.manifest["metadata"]["namespace"].as_str().unwrap_or_default();
                ((namespace.to_owned(), name_object(&object.manifest)), reduce_manifest(object.manifest.clone()))
            })
            .collect();
        left_out().for_each(|hook| drop(objects.remove(&(hook.namespace.clone(), hook.to_string()))));
        objects
    };
    index(one) == index(other)
}

/// Removes the order, which follows from the hooks, and values that are never applied again.
fn reduce_manifest(mut manifest: Value) -> Value {
    if is_never_updated(&manifest) {
        ["data", "stringData", "binaryData"].into_iter().for_each(|map| manifest[map] = Value::Null);
    }
    manifest["metadata"]["annotations"][DEPENDS_ON] = Value::Null;
    manifest
}
