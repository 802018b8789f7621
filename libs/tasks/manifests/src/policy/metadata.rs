//! Checks metadata: ownership, finalizers, namespace and reserved names.

use schema::kinds::Kind;
use task_model::{TaskId, Tenant};

use super::annotations;
use crate::{
    field::Field, names, namespaces::describe_foreign_namespace, object::Object, report::Report,
    schema_check,
};

const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

pub fn check(object: &Object, tenant: &Tenant, report: &mut Report) {
    for (i, metadata) in object.all_metadata().iter().enumerate() {
        check_refused_fields(metadata, tenant, report);
        // The object's own metadata comes first.
        if i == 0 {
            warn_dropped_fields(metadata, report);
            check_namespace(object, metadata, tenant, report);
            check_reserved_name(object, metadata, report);
            annotations::check_object_metadata(object, metadata, tenant.cluster_wide, report);
        } else {
            annotations::check_template_metadata(metadata, report);
        }
    }

    let root = object.root();
    if let Some(status) = root.get("status").filter(|s| !s.node.entries().is_empty()) {
        report.warn(
            &status,
            "dropped_field",
            "the cluster sets status; it is dropped",
        );
    }
}

fn check_refused_fields(metadata: &Field<'_>, tenant: &Tenant, report: &mut Report) {
    let refused = [
        (
            "generateName",
            "only Jobs and Pods that are hooks may lack a fixed name; use metadata.name",
        ),
        (
            "ownerReferences",
            "Marea sets the owner of the task's objects; remove it",
        ),
        (
            "finalizers",
            "a finalizer could block deletion of the task; remove it",
        ),
    ];
    for (key, message) in refused {
        // Controllers of custom resources expect their finalizers, and an administrator can remove any.
        let is_allowed = key == "finalizers" && tenant.cluster_wide;
        if !is_allowed && let Some(field) = metadata.get(key).filter(|f| !f.node.is_empty()) {
            report.error(&field, "refused_field", message);
        }
    }

    for (key, field) in metadata
        .map("labels")
        .into_iter()
        .chain(metadata.map("annotations"))
    {
        if key.starts_with("applyset.kubernetes.io/") {
            report.error(
                &field,
                "refused_field",
                "Marea manages the task as an ApplySet; remove it",
            );
        }
    }
}

/// Rejects the names of a task's parent ConfigMap and of the Secret with its credentials for servers. If the parent
/// were overwritten or pruned, Kubernetes would delete all objects of the task.
fn check_reserved_name(object: &Object, metadata: &Field<'_>, report: &mut Report) {
    let Some(field) = metadata.get("name") else {
        return;
    };

    let rest = field
        .text()
        .unwrap_or_default()
        .strip_prefix("marea-")
        .unwrap_or_default();
    let (task, form) = match object.kind.id {
        Kind::ConfigMap => (Some(rest), "marea- and a task id"),
        Kind::Secret => (
            rest.strip_suffix("-services"),
            "marea-, a task id and -services",
        ),
        _ => return,
    };

    if task.is_some_and(|id| id.parse::<TaskId>().is_ok()) {
        let kind = object.kind.kind;
        let message =
            format!("{kind} names that consist of {form} are reserved; choose another name");
        report.error(&field, "reserved_name", message);
    }
}

fn warn_dropped_fields(metadata: &Field<'_>, report: &mut Report) {
    for key in schema_check::DROPPED_FIELDS {
        if let Some(field) = metadata.get(key) {
            report.warn(
                &field,
                "dropped_field",
                format!("the cluster sets {key}; it is dropped"),
            );
        }
    }
    if let Some(field) = metadata.get_path(&["annotations", LAST_APPLIED]) {
        report.warn(
            &field,
            "dropped_field",
            "this annotation is for kubectl only; it is dropped",
        );
    }
}

/// Returns true if the annotation is not applied.
pub fn is_dropped_annotation(key: &str) -> bool {
    key == LAST_APPLIED
}

fn check_namespace(object: &Object, metadata: &Field<'_>, tenant: &Tenant, report: &mut Report) {
    let key = match object.kind {
        kind if kind.is("Namespace") => "name",
        kind if kind.is_namespaced => "namespace",
        _ => return,
    };
    let Some(field) = metadata.get(key) else {
        return;
    };
    let text = field.text().unwrap_or_default();
    if text.is_empty() {
        return;
    }

    if let Some(expected) = names::check_label(text) {
        report.error(
            &field,
            "invalid_name",
            format!("{} is not valid here: {expected}", report.quote(text)),
        );
    } else if !tenant.may_use_namespace(text) {
        let message = describe_foreign_namespace(text, tenant, report);
        report.error(&field, "foreign_namespace", message);
    }
}
