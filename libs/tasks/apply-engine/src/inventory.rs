//! Describes objects without their content, for later prunes and deletions. Pure.

use serde_json::{Value, json};
use task_model::{
    ObjectRef, Rendered,
    annotations::{COMPUTATION, GENERATED, ON_DELETE, ROLLOUT, UPDATE},
    record::RenderedObject,
};

use crate::{desired::DesiredObject, view};

/// Annotation of the manifests in [`revision_of_kept_objects`]. It never reaches a cluster.
const KEPT_EARLIER: &str = "marea.dev/kept-earlier";

/// Keeps the fields that identify an object, the annotations that decide about its deletion and rollout, and the names
/// of its claim templates.
pub fn reduce_manifest(manifest: &Value) -> Value {
    let metadata = &manifest["metadata"];
    let mut reduced = json!({
        "apiVersion": manifest["apiVersion"],
        "kind": manifest["kind"],
        "metadata": {"namespace": metadata["namespace"], "name": metadata["name"]},
    });

    for key in [ON_DELETE, ROLLOUT, COMPUTATION, GENERATED, UPDATE] {
        if let Some(value) = metadata["annotations"].get(key) {
            reduced["metadata"]["annotations"][key] = value.clone();
        }
    }
    if let Some(templates) = manifest["spec"]["volumeClaimTemplates"].as_array() {
        let names = templates
            .iter()
            .map(|template| json!({"metadata": {"name": template["metadata"]["name"]}}));
        reduced["spec"]["volumeClaimTemplates"] = names.collect();
    }

    reduced
}

/// Returns the objects that an earlier prune kept, in the form of a revision. The next prune keeps the objects again,
/// except for data that may be deleted. Objects of custom kinds are kept, but no longer reported, because an
/// `ObjectRef` lacks the plural of the kind, which requests need.
pub fn revision_of_kept_objects(kept: &[ObjectRef]) -> Rendered {
    Rendered {
        objects: kept.iter().map(render_kept_object).collect(),
        ..Rendered::default()
    }
}

fn render_kept_object(object: &ObjectRef) -> RenderedObject {
    let mut manifest = json!({
        "apiVersion": object.api_version,
        "kind": object.kind,
        "metadata": {"name": object.name, "namespace": object.namespace, "annotations": {KEPT_EARLIER: "true"}},
    });
    let kind = crate::desired::find_known_kind(&object.api_version, &object.kind, &[]);
    if !kind.is_some_and(|kind| kind.is_volume() || kind.contains_objects()) {
        manifest["metadata"]["annotations"][ON_DELETE] = "keep".into();
    }
    to_rendered(manifest)
}

/// Returns true for an object of [`revision_of_kept_objects`].
pub(crate) fn is_kept_earlier(desired: &DesiredObject) -> bool {
    !view::annotation(&desired.manifest, KEPT_EARLIER).is_empty()
}

/// Returns objects of `earlier` revisions as one revision. It has no values, because outcomes are not encrypted.
pub(crate) fn list_unpruned<'a>(
    objects: impl Iterator<Item = &'a DesiredObject>,
    earlier: &[Rendered],
) -> Option<Rendered> {
    let mut unpruned = Rendered::default();
    for desired in objects {
        let mut reduced = reduce_manifest(&desired.manifest);
        reduced["metadata"]["labels"] =
            manifests::redact(&desired.manifest)["metadata"]["labels"].clone();
        unpruned.objects.push(to_rendered(reduced));
    }
    if unpruned.objects.is_empty() {
        return None;
    }

    for revision in earlier {
        unpruned.needs.extend(&revision.needs);
        for kind in &revision.extra_kinds {
            if !unpruned.extra_kinds.contains(kind) {
                unpruned.extra_kinds.push(kind.clone());
            }
        }
    }
    Some(unpruned)
}

fn to_rendered(manifest: Value) -> RenderedObject {
    RenderedObject {
        manifest,
        file: String::new(),
        document: 0,
        line: 0,
    }
}
