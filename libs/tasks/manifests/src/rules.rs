//! Validates the values of fields, so that the API server does not reject what Marea accepts. Also has Marea's own
//! warnings about values that are valid and will probably fail, such as the names of some images.
//!
//! The rules follow `pkg/apis/*/validation` of the Kubernetes release.

use schema::kinds::Kind;

use crate::{field::Field, names, object::Object, report::Report};

mod container;
pub mod data;
mod metadata;
mod network;
mod pod;
pub mod resources;
mod scale;
mod selector;
mod time_zone;
mod volume;
mod workload;

/// Validates the values of an object that matches its schema.
pub fn check(object: &Object, report: &mut Report) {
    let root = object.root();
    metadata::check(object, report);

    match object.kind.id {
        Kind::ConfigMap => data::check_config_map(&root, report),
        Kind::CronJob => workload::check_cron_job(object, report),
        Kind::DaemonSet | Kind::ReplicaSet => workload::check_pod_set(object, report),
        Kind::Deployment => workload::check_deployment(&root, report),
        Kind::HorizontalPodAutoscaler => scale::check_autoscaler(&root, report),
        Kind::Ingress => network::check_ingress(&root, report),
        Kind::Job => workload::check_job(object, report),
        Kind::NetworkPolicy => network::check_network_policy(&root, report),
        Kind::PersistentVolumeClaim => data::check_claim(&root, report),
        Kind::Pod => workload::check_pod(&root, report),
        Kind::PodDisruptionBudget => scale::check_budget(&root, report),
        Kind::Secret => data::check_secret(&root, report),
        Kind::Service => network::check_service(&root, report),
        Kind::StatefulSet => workload::check_stateful_set(&root, report),
        // `policy::rbac` checks Roles and RoleBindings. The schema check is enough for a ServiceAccount.
        Kind::Role | Kind::RoleBinding | Kind::ServiceAccount | Kind::Other => {}
    }
}

/// A check from [`names`].
type Syntax = fn(&str) -> Option<&'static str>;

/// Checks the text of a child field, if it is present.
fn check_child_syntax(parent: &Field<'_>, key: &'static str, syntax: Syntax, report: &mut Report) {
    if let Some(field) = parent.get(key) {
        check_syntax_at(&field, field.text().unwrap_or_default(), syntax, report);
    }
}

/// Checks the text of a child field that the API server ignores if it is empty. Templates often write such fields.
fn check_optional_syntax(
    parent: &Field<'_>,
    key: &'static str,
    syntax: Syntax,
    report: &mut Report,
) {
    if parent.text_of(key) != Some("") {
        check_child_syntax(parent, key, syntax, report);
    }
}

/// Checks a text, and reports an invalid one at `field`.
fn check_syntax_at(field: &Field<'_>, text: &str, syntax: Syntax, report: &mut Report) {
    if let Some(expected) = syntax(text) {
        let shown = report.quote(text);
        report.error(
            field,
            "invalid_name",
            format!("invalid value {shown}: {expected}"),
        );
    }
}

/// Reports a child field that is present but empty.
fn check_not_empty(parent: &Field<'_>, key: &'static str, report: &mut Report) {
    if parent.get(key).is_some_and(|f| f.text() == Some("")) {
        report.error(
            &parent.get_or_absent(key),
            "missing_field",
            format!("`{key}` is empty; set it"),
        );
    }
}

/// Checks a required child field that contains the name of another object.
fn check_name_reference(parent: &Field<'_>, key: &'static str, report: &mut Report) {
    match parent.text_of(key).filter(|t| !t.is_empty()) {
        None => report.error(
            &parent.get_or_absent(key),
            "missing_field",
            format!("`{key}` is required; add it"),
        ),
        Some(text) => check_syntax_at(
            &parent.get_or_absent(key),
            text,
            names::check_subdomain,
            report,
        ),
    }
}

/// Reports items of a list that have the same text under `key`.
fn check_unique(items: &[Field<'_>], key: &'static str, report: &mut Report) {
    let mut seen = std::collections::HashSet::new();
    for item in items {
        let Some(field) = item.get(key) else { continue };
        let Some(text) = field.text().filter(|t| !t.is_empty()) else {
            continue;
        };
        if !seen.insert(text) {
            let shown = report.quote(text);
            report.error(
                &field,
                "duplicate",
                format!("{shown} occurs twice in this list; each item needs a different {key}"),
            );
        }
    }
}

/// Checks a port number or name in a probe, Service or NetworkPolicy.
fn check_port(parent: &Field<'_>, key: &'static str, report: &mut Report) {
    let Some(field) = parent.get(key) else { return };

    match (field.int(), field.text()) {
        (Some(number), _) if !(1..=65_535).contains(&number) => {
            report.error(
                &field,
                "out_of_range",
                "expected a port number from 1 to 65535, or a port name",
            );
        }
        (None, Some(text)) if text.parse::<u16>().is_ok() => {
            report.error(
                &field,
                "invalid_name",
                "a port number in quotes is read as a name; remove the quotes",
            );
        }
        (None, Some(text)) => check_syntax_at(&field, text, names::check_port_name, report),
        _ => {}
    }
}
