//! Explains which namespaces a tenant may use.

use task_model::Tenant;

use crate::{kinds::CLUSTER_WIDE_REMEDY, report::Report};

/// Describes a namespace that does not belong to the tenant, and the namespaces that do.
pub fn describe_foreign_namespace(namespace: &str, tenant: &Tenant, report: &Report) -> String {
    let quoted = report.quote(namespace);
    if tenant.cluster_wide {
        return format!(
            "the namespace {quoted} is Marea's own, which no task may change; use any other"
        );
    }

    let own = describe_own_namespaces(tenant);
    let remedy = if namespace.starts_with("kube-") {
        format!("; {CLUSTER_WIDE_REMEDY}")
    } else {
        String::new()
    };
    format!("the namespace {quoted} does not belong to the tenant; {own}{remedy}")
}

fn describe_own_namespaces(tenant: &Tenant) -> String {
    if tenant.every_namespace {
        return "use any namespace except kube-*".to_owned();
    }
    match tenant.namespaces.as_slice() {
        [] => "the tenant has no namespace yet, ask the administrator for one".to_owned(),
        [one] => format!("use `{one}`, or omit the namespace"),
        many => format!("use one of {}, or omit the namespace", many.join(", ")),
    }
}
