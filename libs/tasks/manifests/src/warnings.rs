//! Warns about objects that the API server accepts with a warning: deprecated, ignored or conflicting fields.
//!
//! The rules follow `WarningsOnCreate` of each kind in the Kubernetes release.

use schema::kinds::Kind;

use crate::{field::Field, names, object::Object, report::Report};

mod address;
mod certificate;
mod network;
mod paths;
mod pod;
mod ports;

/// Warns about deprecated, ignored and ambiguous fields of an object.
pub fn check(object: &Object, report: &mut Report) {
    let root = object.root();
    match object.kind.id {
        Kind::CronJob
        | Kind::DaemonSet
        | Kind::Deployment
        | Kind::Job
        | Kind::Pod
        | Kind::ReplicaSet => warn_host_name(object, report),
        Kind::Ingress => network::check_ingress(&root, report),
        Kind::NetworkPolicy => network::check_network_policy(&root, report),
        Kind::PersistentVolumeClaim => warn_claim(&root, report),
        Kind::Secret => certificate::check(&root, report),
        Kind::Service => network::check_service(&root, report),
        Kind::ServiceAccount => warn_service_account(&root, report),
        Kind::ConfigMap
        | Kind::HorizontalPodAutoscaler
        | Kind::PodDisruptionBudget
        | Kind::Role
        | Kind::RoleBinding
        | Kind::StatefulSet
        | Kind::Other => {}
    }

    if let Some(template) = object.template() {
        pod::check(&template, report);
    }
    for template in root
        .get("spec")
        .map(|s| s.list("volumeClaimTemplates"))
        .unwrap_or_default()
    {
        warn_storage(&template, report);
    }

    for job in [
        root.get("spec"),
        root.get_path(&["spec", "jobTemplate", "spec"]),
    ]
    .into_iter()
    .flatten()
    {
        warn_indexes(&job, report);
    }
}

/// Warns about names that are not valid host names. Pods are named after the object, and host names after the pods.
fn warn_host_name(object: &Object, report: &mut Report) {
    let name = object.name();
    let is_valid_name = names::check_subdomain(name).is_none();
    let is_host_name = names::check_label(name).is_none();
    if is_valid_name && !is_host_name {
        let message = "the name becomes part of the pods' host names, where dots or more than 63 characters may cause \
            problems; use lower case letters, digits and hyphens";
        report.warn(
            &object
                .root()
                .get_or_absent("metadata")
                .get_or_absent("name"),
            "host_name",
            message,
        );
    }
}

fn warn_claim(root: &Field<'_>, report: &mut Report) {
    let class = "volume.beta.kubernetes.io/storage-class";
    warn_deprecated_annotation(
        root,
        class,
        "deprecated since 1.8; use spec.storageClassName",
        report,
    );
    warn_storage(root, report);
}

/// Checks the storage sizes of a claim or claim template.
fn warn_storage(claim: &Field<'_>, report: &mut Report) {
    for list in ["requests", "limits"] {
        if let Some(amount) = claim.get_path(&["spec", "resources", list, "storage"]) {
            pod::warn_fractional_bytes(&amount, report);
        }
    }
}

fn warn_service_account(root: &Field<'_>, report: &mut Report) {
    let message =
        "deprecated since 1.32; keep Secrets that must not be mounted in a separate namespace";
    warn_deprecated_annotation(
        root,
        "kubernetes.io/enforce-mountable-secrets",
        message,
        report,
    );
}

/// Warns about Indexed Jobs that are so large that Kubernetes may lose track of failed indexes.
fn warn_indexes(spec: &Field<'_>, report: &mut Report) {
    let above = |key: &str, most: i64| {
        spec.get(key)
            .and_then(|f| f.int())
            .is_some_and(|n| n > most)
    };
    let indexed = spec.text_of("completionMode") == Some("Indexed");
    if indexed && above("completions", 100_000) && above("parallelism", 10_000) {
        let message = "with more than 100,000 completions and a parallelism above 10,000, Kubernetes may lose track of \
            failed indexes; split the Job";
        report.warn(spec, "too_many_indexes", message);
    }
}

/// Warns about an annotation of `parent` if it is set.
fn warn_deprecated_annotation(parent: &Field<'_>, key: &str, message: &str, report: &mut Report) {
    if let Some(field) = parent.get_path(&["metadata", "annotations", key]) {
        report.warn(&field, "deprecated", message);
    }
}
