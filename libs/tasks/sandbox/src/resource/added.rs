//! Resources without a schema: further kinds of Kubernetes, and those that CustomResourceDefinitions add. The sandbox
//! only stores their objects.

use std::sync::{LazyLock, PoisonError, RwLock};

use schema::{TypeSchema, kinds::NameRule, other_kinds::KUBERNETES_KINDS};
use serde_json::{Value, json};

use super::{RESOURCES, Resource, ResourceIndex, empty_status, other};
use crate::json::{flag, items, text};

/// Schema of objects that have `metadata`, and any other fields.
pub(super) static OPEN_SCHEMA: LazyLock<TypeSchema> = LazyLock::new(|| {
    let fields = json!({"metadata": {"ref": "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"}});
    serde_json::from_value(json!({"fields": fields, "is_open": true}))
        .expect("it has the form of a schema")
});

/// Resources whose positions follow those of [`RESOURCES`]. All sandboxes of a process share them, and each serves a
/// custom one while it has its definition.
static ADDED: LazyLock<RwLock<Vec<&'static Resource>>> = LazyLock::new(|| {
    let mut added = vec![];
    for kind in KUBERNETES_KINDS
        .iter()
        .filter(|kind| RESOURCES.iter().all(|known| known.kind != kind.kind))
    {
        let resource = Resource {
            namespaced: kind.is_namespaced,
            ..other(kind.group, kind.kind, kind.plural)
        };
        push_resource(&mut added, resource);
    }
    RwLock::new(added)
});

/// The versions of a custom resource share their objects, and so the position of the first one.
fn push_resource(added: &mut Vec<&'static Resource>, resource: Resource) -> &'static Resource {
    let identify = |r: &Resource| (r.group, r.kind, r.plural, r.namespaced);
    let position = added
        .iter()
        .position(|known| identify(known) == identify(&resource))
        .unwrap_or(added.len());
    let new = Box::leak(Box::new(Resource {
        added_index: Some(
            ResourceIndex::try_from(RESOURCES.len() + position)
                .expect("memory ends before the positions"),
        ),
        names: NameRule::PathSegment,
        status: Some(empty_status),
        generation: true,
        ..resource
    }));

    added.push(new);
    new
}

/// Returns the first resource that matches, among all that any sandbox has served.
pub(crate) fn find_any(matches: impl Fn(&Resource) -> bool) -> Option<&'static Resource> {
    RESOURCES.iter().find(|r| matches(r)).or_else(|| {
        ADDED
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .iter()
            .copied()
            .find(|r| matches(r))
    })
}

/// Returns the resources that need no definition.
pub(crate) fn list_builtin() -> Vec<&'static Resource> {
    let added = ADDED.read().unwrap_or_else(PoisonError::into_inner);
    RESOURCES
        .iter()
        .chain(added.iter().copied().filter(|r| !r.is_custom))
        .collect()
}

/// Returns the resource of each version that a definition serves.
pub(crate) fn define_resources(definition: &Value) -> Vec<&'static Resource> {
    let [group, kind, plural] =
        ["spec.group", "spec.names.kind", "spec.names.plural"].map(|path| text(definition, path));
    let namespaced = text(definition, "spec.scope") != "Cluster";
    let mut added = ADDED.write().unwrap_or_else(PoisonError::into_inner);
    let mut defined = vec![];

    for version in items(definition, "spec.versions")
        .iter()
        .filter(|version| flag(version, "served"))
    {
        let version = text(version, "name");
        let wanted = (group, version, kind, plural, namespaced);
        let known = added
            .iter()
            .copied()
            .find(|r| (r.group, r.version, r.kind, r.plural, r.namespaced) == wanted);
        defined.push(known.unwrap_or_else(|| {
            let [group, version, kind, plural] =
                [group, version, kind, plural].map(|name| &*name.to_owned().leak());
            push_resource(
                &mut added,
                Resource {
                    version,
                    namespaced,
                    is_custom: true,
                    ..other(group, kind, plural)
                },
            )
        }));
    }

    defined
}
