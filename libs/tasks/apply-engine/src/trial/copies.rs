//! Builds temporary objects. Pure.

use std::collections::BTreeSet;

use manifests::{
    annotations::UPDATE,
    is_never_updated,
    rollouts::{COPY_SUFFIX, depends_on},
};
use schema::kinds::Kind;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use task_model::{ObjectRef, Rendered, annotations, record::RenderedObject, trial::COPY_LABEL};

use crate::{
    setting_references::{refer_to_neighbour, visit_references},
    view,
};

/// Longest name that suits every kind, and the value of a label.
const MAX_NAME_LENGTH: usize = 63;
const ACCOUNT_ANNOTATION: &str = "kubernetes.io/service-account.name";
/// Annotation of a switched Service: the selector and the ports that it gets back if the trial is abandoned.
pub(super) const OWN_ROUTING_ANNOTATION: &str = "marea.dev/own-routing";
/// Annotation of a copy whose Services get other ports, so that they cannot also select old pods.
pub(super) const NEW_PORTS_ANNOTATION: &str = "marea.dev/new-ports";
/// Annotation of a copied setting: the whole name of its original.
pub(crate) const ORIGINAL_ANNOTATION: &str = "marea.dev/original";

/// Returns the name of a copy. It is also valid for a Service.
pub(super) fn name_copy(name: &str) -> String {
    let fits = name.len() + COPY_SUFFIX.len() <= MAX_NAME_LENGTH;
    if fits && !name.contains('.') && name.starts_with(|first: char| first.is_ascii_lowercase()) {
        return format!("{name}{COPY_SUFFIX}");
    }
    format!(
        "x{}-{:.40}{COPY_SUFFIX}",
        hex::encode(&Sha256::digest(name)[..4]),
        name.replace('.', "-")
    )
}

/// Returns the metadata of a temporary object for `original`. Its own marks could keep the object for ever.
pub(super) fn build_metadata(original: &Value, name: &str) -> Value {
    let own = &original["metadata"];
    let short = format!("{:.MAX_NAME_LENGTH$}", view::text(own, "/name"));
    let labels = json!({
        annotations::TASK: own["labels"][annotations::TASK], annotations::TENANT: own["labels"][annotations::TENANT],
        COPY_LABEL: short.trim_end_matches(['-', '.']),
    });
    json!({"name": name_copy(name), "namespace": own["namespace"], "labels": labels})
}

pub(super) fn copy_object(original: &RenderedObject) -> RenderedObject {
    let mut copy = original.clone();
    copy.manifest["metadata"] = build_metadata(
        &original.manifest,
        view::text(&original.manifest, "/metadata/name"),
    );
    for key in [annotations::KEEP_VALUES, annotations::SECRET_COPIES] {
        if let Some(mark) = original.manifest["metadata"]["annotations"].get(key) {
            copy.manifest["metadata"]["annotations"][key] = mark.clone();
        }
    }
    copy
}

/// Wraps a manifest that is in no file.
pub(super) fn add_object(manifest: Value) -> RenderedObject {
    RenderedObject {
        manifest,
        file: String::new(),
        document: 0,
        line: 0,
    }
}

/// Lets the pods of `objects` read copies of the `copied` settings, and returns these copies. A setting that the revision
/// drops has no copy, so the pods do not find it.
pub(super) fn copy_settings(
    objects: &mut [RenderedObject],
    rendered: &Rendered,
    copied: &[ObjectRef],
) -> Vec<RenderedObject> {
    let mut used = BTreeSet::new();
    for RenderedObject { manifest, .. } in objects {
        let reader = json!({"metadata": {"namespace": manifest["metadata"]["namespace"]}});
        let path = if manifest["kind"] == "Pod" {
            "/spec"
        } else {
            "/spec/template/spec"
        };
        let Some(pod) = manifest.pointer_mut(path) else {
            continue;
        };

        let mut rename = |kind, field: &mut Value, key: &str| {
            let setting =
                refer_to_neighbour(&reader, kind, field[key].as_str().unwrap_or_default());
            if copied.contains(&setting) {
                field[key] = name_copy(&setting.name).into();
                used.insert(setting);
            }
        };

        visit_references(pod, &mut rename);
        for secret in pod
            .get_mut("imagePullSecrets")
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten()
        {
            rename(Kind::Secret, secret, "name");
        }
    }

    rendered
        .objects
        .iter()
        .filter(|object| used.contains(&view::object_ref(&object.manifest)))
        .map(copy_setting)
        .collect()
}

fn copy_setting(original: &RenderedObject) -> RenderedObject {
    let mut copy = copy_object(original);
    let metadata = &original.manifest["metadata"];
    let annotations = &mut copy.manifest["metadata"]["annotations"];
    annotations[ORIGINAL_ANNOTATION] = metadata["name"].clone();
    if is_never_updated(&original.manifest) {
        annotations[UPDATE] = "never".into();
    }
    // The token of a ServiceAccount is invalid without it.
    if let Some(account) = metadata["annotations"].get(ACCOUNT_ANNOTATION) {
        annotations[ACCOUNT_ANNOTATION] = account.clone();
    }
    copy
}

pub(super) fn list_manifests(rendered: &Rendered) -> Vec<&Value> {
    rendered
        .objects
        .iter()
        .map(|object| &object.manifest)
        .collect()
}

/// Returns the other objects with pods in the namespace of a workload.
pub(super) fn list_other_workloads<'a>(workload: &Value, rendered: &'a Rendered) -> Vec<&'a Value> {
    let mut others = list_manifests(rendered);
    others.retain(|other| {
        view::kind(other).has_rollouts()
            && other["metadata"]["namespace"] == workload["metadata"]["namespace"]
            && *other != workload
    });
    others
}

/// Returns the manifests that one waits for, directly or through others.
pub(super) fn list_dependencies<'a>(manifest: &'a Value, rendered: &'a Rendered) -> Vec<&'a Value> {
    let mut others = list_manifests(rendered);
    let mut found = vec![manifest];
    let mut next = 0;
    while let Some(&waiting) = found.get(next) {
        found.extend(others.extract_if(.., |other| depends_on(waiting, other)));
        next += 1;
    }
    found.split_off(1)
}
