//! Recognizes objects that outlive their task, and settings that keep their values.

use serde_json::Value;

use super::hook::{ARGO_OPTIONS, list_contains};
use crate::policy::annotations::{ON_DELETE, UPDATE};

/// `keep`: Helm deletes the object neither in an upgrade nor with its release.
pub const HELM_POLICY: &str = "helm.sh/resource-policy";
/// Mark of Flux, which may also be a label.
const FLUX_PRUNE: &str = "kustomize.toolkit.fluxcd.io/prune";
/// `IfNotPresent`: Flux creates the object, and never updates it.
pub const FLUX_APPLY: &str = "kustomize.toolkit.fluxcd.io/ssa";

/// Maps, keys and values that keep the values of a setting.
const NEVER_MARKS: [(&str, &str, &str); 3] = [
    ("annotations", UPDATE, "never"),
    ("annotations", FLUX_APPLY, "IfNotPresent"),
    ("labels", FLUX_APPLY, "IfNotPresent"),
];

/// Annotations and values that keep an object. Argo CD has one option against pruning and one against deletion. Marea
/// has a single policy for both, and prefers to keep too much.
pub const KEEP_ANNOTATIONS: [(&str, &str); 12] = [
    (ON_DELETE, "keep"),
    (HELM_POLICY, "keep"),
    (ARGO_OPTIONS, "Prune=false"),
    (ARGO_OPTIONS, "Delete=false"),
    (ARGO_OPTIONS, "Prune=confirm"),
    (ARGO_OPTIONS, "Delete=confirm"),
    (FLUX_PRUNE, "disabled"),
    ("kapp.k14s.io/delete-strategy", "orphan"),
    ("cli-utils.sigs.k8s.io/on-remove", "keep"),
    ("client.lifecycle.config.k8s.io/deletion", "detach"),
    ("kluctl.io/skip-delete", "true"),
    ("resources.gardener.cloud/keep-object", "true"),
];

/// Returns the annotation and the value that keep a manifest or a live object when it is pruned or its task is deleted.
/// Stored revisions and their objects may have only the annotation of another tool.
pub fn find_keep_annotation(object: &Value) -> Option<(&'static str, &'static str)> {
    let has = |map: &str, key: &str, wanted| {
        object["metadata"][map][key]
            .as_str()
            .is_some_and(|text| list_contains(text, wanted))
    };
    KEEP_ANNOTATIONS.into_iter().find(|&(key, wanted)| {
        has("annotations", key, wanted) || (key == FLUX_PRUNE && has("labels", key, wanted))
    })
}

/// Returns true for a ConfigMap or Secret that keeps the values with which it was created.
pub fn is_never_updated(object: &Value) -> bool {
    list_never_marks(object).next().is_some()
}

/// Returns the marks that say so, each as its map in `metadata` and its key.
pub fn list_never_marks(object: &Value) -> impl Iterator<Item = (&'static str, &'static str)> {
    let is_setting = matches!(object["kind"].as_str(), Some("ConfigMap" | "Secret"));

    NEVER_MARKS
        .into_iter()
        .filter_map(move |(map, key, wanted)| {
            let mark = object["metadata"][map][key].as_str()?;
            (is_setting && mark.eq_ignore_ascii_case(wanted)).then_some((map, key))
        })
}
