//! Finds the kinds that a task's own CustomResourceDefinitions add, and those that only its cluster can know.

use std::collections::BTreeSet;

use schema::{
    kinds::{find_allowed_kind, split_api_version},
    other_kinds::{DEFINITION, find_kubernetes_kind},
};
use task_model::ExtraKind;

use crate::{field::Field, node::YamlNode};

/// `apiVersion` and `kind` of an object.
pub type KindName = (String, String);

/// Returns the kinds that the definitions among these objects add. Skips invalid ones, which the cluster refuses.
pub fn list_defined_kinds<'n>(nodes: impl Iterator<Item = &'n YamlNode>) -> Vec<ExtraKind> {
    nodes
        .filter_map(|node| read_definition(&Field::root(node)))
        .collect()
}

fn read_definition(root: &Field<'_>) -> Option<ExtraKind> {
    if !find_kubernetes_kind(root.text_of("apiVersion")?, root.text_of("kind")?)?.is(DEFINITION) {
        return None;
    }

    let spec = root.get("spec")?;
    let names = spec.get("names")?;
    let group = spec.text_of("group")?;
    let versions = spec.list("versions");
    let served = versions.iter().filter(|version| {
        version
            .get("served")
            .is_some_and(|served| served.node.to_json() == true)
    });

    Some(ExtraKind {
        name: format!("{}.{group}", names.text_of("plural")?)
            .parse()
            .ok()?,
        kind: names.text_of("kind")?.to_owned(),
        api_versions: served
            .filter_map(|version| version.text_of("name"))
            .filter(|version| crate::names::check_label(version).is_none())
            .map(|version| format!("{group}/{version}"))
            .collect(),
        cluster_scoped: spec.text_of("scope") == Some("Cluster"),
    })
}

/// Returns the kinds of these objects that neither Marea knows nor their own definitions add.
pub fn list_unknown_kinds(nodes: &[YamlNode]) -> BTreeSet<KindName> {
    let defined = list_defined_kinds(nodes.iter());
    let mut unknown = BTreeSet::new();

    for root in nodes.iter().map(Field::root) {
        if let (Some(api_version), Some(kind)) = (root.text_of("apiVersion"), root.text_of("kind"))
            && find_allowed_kind(api_version, kind).is_none()
            && find_kubernetes_kind(api_version, kind).is_none()
            && !defined.iter().any(|known| known.matches(api_version, kind))
        {
            unknown.insert((api_version.to_owned(), kind.to_owned()));
        }
    }

    unknown
}

/// Makes up a definition for a custom kind, for checks without a cluster. `None` for the groups of the allowed kinds,
/// in which an unknown kind is probably misspelled.
pub fn assume_kind((api_version, kind): &KindName) -> Option<ExtraKind> {
    let (group, _) = split_api_version(api_version);
    if crate::kinds::is_kubernetes_group(group) {
        return None;
    }

    Some(ExtraKind {
        name: format!("{}s.{group}", kind.to_lowercase()).parse().ok()?,
        kind: kind.clone(),
        api_versions: vec![api_version.clone()],
        cluster_scoped: false,
    })
}
