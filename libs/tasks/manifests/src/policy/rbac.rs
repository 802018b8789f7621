//! RBAC: restricts the permissions that Roles grant and the subjects that RoleBindings name.

use task_model::Tenant;

use crate::kinds::CLUSTER_WIDE_REMEDY;
use crate::{field::Field, names, namespaces::describe_foreign_namespace, report::Report};

/// Verbs that allow a subject to extend its own permissions.
const ESCALATING_VERBS: [&str; 4] = ["escalate", "bind", "impersonate", "*"];

pub fn check_role(root: &Field<'_>, report: &mut Report) {
    root.list("rules")
        .iter()
        .for_each(|rule| check_rule(rule, report));
}

fn check_rule(rule: &Field<'_>, report: &mut Report) {
    let verbs = rule.list("verbs");
    for verb in verbs
        .iter()
        .filter(|v| v.text().is_some_and(|t| ESCALATING_VERBS.contains(&t)))
    {
        let text = verb.text().unwrap_or_default();
        let message = format!(
            "the verb `{text}` is not allowed because it could extend the task's own permissions; list the verbs that are needed"
        );
        report.error(verb, "refused_verb", message);
    }

    if verbs.is_empty() && rule.get("verbs").is_some() {
        report.error(
            &rule.get_or_absent("verbs"),
            "missing_field",
            "a rule needs at least one verb",
        );
    }
    if let Some(urls) = rule.get("nonResourceURLs").filter(|f| !f.node.is_empty()) {
        report.error(
            &urls,
            "one_only",
            "a Role cannot grant access to URLs; remove it",
        );
    }

    for key in ["apiGroups", "resources"] {
        if rule.list(key).is_empty() {
            let hint = if key == "apiGroups" {
                " (\"\" is the core group)"
            } else {
                ""
            };
            report.error(
                &rule.get_or_absent(key),
                "missing_field",
                format!("a rule needs at least one of `{key}`{hint}"),
            );
        }
    }
}

pub fn check_binding(root: &Field<'_>, tenant: &Tenant, report: &mut Report) {
    if let Some(role) = root.get("roleRef") {
        let kind = role.get_or_absent("kind");
        match role.text_of("kind") {
            Some("ClusterRole") => {
                report.error(
                    &kind,
                    "refused_role",
                    format!("a RoleBinding cannot refer to a ClusterRole; write a Role with the rules that are needed; {CLUSTER_WIDE_REMEDY}"),
                );
            }
            Some("Role") | None => {}
            Some(_) => report.error(&kind, "unknown_value", "expected Role"),
        }

        if role
            .text_of("apiGroup")
            .is_some_and(|g| g != "rbac.authorization.k8s.io")
        {
            report.error(
                &role.get_or_absent("apiGroup"),
                "unknown_value",
                "expected rbac.authorization.k8s.io",
            );
        }
        if let Some(expected) = role.text_of("name").and_then(names::check_path_segment) {
            report.error(
                &role.get_or_absent("name"),
                "invalid_name",
                format!("not a valid Role name: {expected}"),
            );
        }
    }

    root.list("subjects")
        .iter()
        .for_each(|s| check_subject(s, tenant, report));
}

fn check_subject(subject: &Field<'_>, tenant: &Tenant, report: &mut Report) {
    let kind = subject.get_or_absent("kind");
    if subject.text_of("kind") != Some("ServiceAccount") {
        if subject.get("kind").is_some() {
            report.error(
                &kind,
                "foreign_subject",
                "only ServiceAccounts in the tenant's namespaces are allowed",
            );
        }
        return;
    }

    if subject.text_of("apiGroup").is_some_and(|g| !g.is_empty()) {
        report.error(
            &subject.get_or_absent("apiGroup"),
            "unknown_value",
            "a ServiceAccount has no apiGroup; remove it",
        );
    }
    if let Some(expected) = subject.text_of("name").and_then(names::check_subdomain) {
        let name = subject.get_or_absent("name");
        report.error(
            &name,
            "invalid_name",
            format!("not a valid ServiceAccount name: {expected}"),
        );
    }

    // Without a namespace, the API server uses that of the RoleBinding.
    let namespace = subject.text_of("namespace").filter(|n| !n.is_empty());
    if let Some(foreign) = namespace.filter(|n| !tenant.owns_namespace(n)) {
        let message = describe_foreign_namespace(foreign, tenant, report);
        report.error(
            &subject.get_or_absent("namespace"),
            "foreign_subject",
            message,
        );
    }
}
