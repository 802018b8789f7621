//! Validates a pod's volumes and mounts.

use std::collections::HashSet;

use super::{check_child_syntax, check_not_empty, check_unique};
use crate::{field::Field, names, report::Report};

/// Checks the volumes of a pod.
pub fn check_volumes(spec: &Field<'_>, report: &mut Report) {
    for volume in &spec.list("volumes") {
        check_child_syntax(volume, "name", names::check_label, report);
        check_source(volume, report);
    }
}

fn check_source(volume: &Field<'_>, report: &mut Report) {
    let named = [
        ("configMap", "name"),
        ("secret", "secretName"),
        ("persistentVolumeClaim", "claimName"),
    ];
    for (source, key) in named {
        if let Some(source) = volume.get(source) {
            super::check_name_reference(&source, key, report);
        }
    }

    for (source, key) in [("hostPath", "path"), ("nfs", "server"), ("csi", "driver")] {
        if let Some(source) = volume.get(source) {
            check_not_empty(&source, key, report);
        }
    }

    check_files(volume, report);
    for source in volume
        .get("projected")
        .map(|p| p.list("sources"))
        .unwrap_or_default()
    {
        for kind in ["configMap", "secret"] {
            if let Some(reference) = source.get(kind) {
                super::check_name_reference(&reference, "name", report);
            }
        }
        check_files(&source, report);
    }

    if let Some(path) = volume
        .get_path(&["nfs", "path"])
        .filter(|p| !p.text().unwrap_or_default().starts_with('/'))
    {
        report.error(&path, "path", "expected an absolute path");
    }

    if let Some(ephemeral) = volume.get("ephemeral") {
        let template = ephemeral.get_or_absent("volumeClaimTemplate");
        match ephemeral.get("volumeClaimTemplate") {
            Some(template) => {
                check_template_metadata(&template, report);
                super::data::check_claim(&template, report);
            }
            None => report.error(
                &template,
                "missing_field",
                "`volumeClaimTemplate` is required here; add it",
            ),
        }
    }
}

/// Reports a name or namespace in the template of an ephemeral volume. `check_claim` cannot do this, because it also
/// checks the templates of a StatefulSet, which need a name.
fn check_template_metadata(template: &Field<'_>, report: &mut Report) {
    for field in ["name", "namespace"]
        .iter()
        .filter_map(|key| template.get_path(&["metadata", key]))
    {
        if field.text() != Some("") {
            let message = "Kubernetes sets the name and namespace of this claim; remove the field";
            report.error(&field, "refused_field", message);
        }
    }
}

/// Checks the files that a volume source creates.
fn check_files(parent: &Field<'_>, report: &mut Report) {
    for source in ["configMap", "secret", "downwardAPI"] {
        let items = parent
            .get(source)
            .map(|s| s.list("items"))
            .unwrap_or_default();
        check_unique(&items, "path", report);
        for item in items {
            check_not_empty(&item, "key", report);
            check_not_empty(&item, "path", report);
            check_local_path(&item, "path", report);
            if let Some(reference) = item.get("resourceFieldRef") {
                check_file_resource(&reference, report);
            }
            if let Some(path) = item.get_path(&["fieldRef", "fieldPath"]) {
                check_field_path(&path, FILE_FIELDS, report);
            }
        }
    }
}

/// Checks a file's reference to a request or limit. In a volume, the reference has to name the container.
fn check_file_resource(reference: &Field<'_>, report: &mut Report) {
    if reference
        .text_of("containerName")
        .unwrap_or_default()
        .is_empty()
    {
        let message =
            "`containerName` is required in a volume; add the container that has this resource";
        report.error(
            &reference.get_or_absent("containerName"),
            "missing_field",
            message,
        );
    }
    if let Some(resource) = reference.get("resource") {
        check_resource_reference(&resource, report);
    }
}

/// Pod fields available to `downwardAPI` files.
const FILE_FIELDS: &[&str] = &[
    "metadata.annotations",
    "metadata.labels",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
];
/// Pod fields available to environment variables.
pub const ENVIRONMENT_FIELDS: &[&str] = &[
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
];

/// Checks a reference to a container's request or limit.
pub fn check_resource_reference(field: &Field<'_>, report: &mut Report) {
    let text = field.text().unwrap_or_default();
    let name = text
        .strip_prefix("limits.")
        .or_else(|| text.strip_prefix("requests."))
        .unwrap_or_default();
    if !matches!(name, "cpu" | "memory" | "ephemeral-storage") && !name.starts_with("hugepages-") {
        let message = "expected `limits.` or `requests.`, followed by cpu, memory, ephemeral-storage or hugepages-…";
        report.error(field, "field_path", message);
    }
}

/// Checks a reference to a pod field: one of `known`, a label or an annotation.
pub fn check_field_path(field: &Field<'_>, known: &[&str], report: &mut Report) {
    let text = field.text().unwrap_or_default();
    let is_label_or_annotation = ["metadata.labels['", "metadata.annotations['"]
        .iter()
        .any(|p| text.starts_with(p))
        && text.ends_with("']");
    if !is_label_or_annotation && !known.contains(&text) {
        let message = format!(
            "this field is not available here; expected one of {}, or metadata.labels['KEY']",
            known.join(", ")
        );
        report.error(field, "field_path", message);
    }
}

/// Checks that a path is relative and does not contain `..`.
fn check_local_path(parent: &Field<'_>, key: &'static str, report: &mut Report) {
    let Some(field) = parent.get(key) else { return };
    let text = field.text().unwrap_or_default();
    if text.starts_with('/') || text.split('/').any(|part| part == "..") {
        report.error(&field, "path", "expected a relative path without `..`");
    }
}

/// Checks a container's mounts against the pod's volumes.
pub fn check_mounts(container: &Field<'_>, volumes: &HashSet<&str>, report: &mut Report) {
    for mount in &container.list("volumeMounts") {
        check_volume_exists(mount, volumes, report);
        check_not_empty(mount, "mountPath", report);
        check_local_path(mount, "subPath", report);
        check_local_path(mount, "subPathExpr", report);
        if mount.text_of("subPath").is_some_and(|p| !p.is_empty())
            && mount.text_of("subPathExpr").is_some_and(|p| !p.is_empty())
        {
            report.error(
                &mount.get_or_absent("subPathExpr"),
                "one_only",
                "subPath and subPathExpr exclude each other; keep one",
            );
        }
    }

    for device in container.list("volumeDevices") {
        check_volume_exists(&device, volumes, report);
        check_not_empty(&device, "devicePath", report);
    }
}

fn check_volume_exists(mount: &Field<'_>, volumes: &HashSet<&str>, report: &mut Report) {
    let Some(name) = mount.get("name") else {
        return;
    };
    let text = name.text().unwrap_or_default();
    if !volumes.contains(text) {
        let shown = report.quote(text);
        let near = document::find_nearest(text, volumes.iter().copied());
        let hint = near.map_or_else(
            || "add it to the pod's volumes".to_owned(),
            |n| format!("did you mean `{n}`?"),
        );
        report.error(
            &name,
            "unknown_volume",
            format!("the pod has no volume {shown}; {hint}"),
        );
    }
}
