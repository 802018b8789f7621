//! Explains which namespaces a tenant may use.

use task_model::Tenant;

use crate::report::Report;

/// Describes a namespace that does not belong to the tenant, and the namespaces that do.
pub fn describe_foreign_namespace(namespace: &str, tenant: &Tenant, report: &Report) -> String {
    format!(
        "the namespace {} does not belong to the tenant; {}",
        report.quote(namespace),
        describe_own_namespaces(tenant)
    )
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
