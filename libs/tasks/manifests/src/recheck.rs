//! Checks a rendered revision against the tenant's current permissions before a revert.

use serde_json::Value;
use task_model::{Problem, Rendered, Tenant, access::Policy, record::RenderedObject};

use crate::{
    defaults::Defaults,
    impersonated_user,
    kinds::{self, KindDecision},
    node::{Data, MapEntry, Position, YamlNode},
    object::Object,
    policy::{self, annotations},
    report::Report,
};

/// Reports what the tenant may no longer do: use a namespace or permission that was withdrawn, violate a stricter
/// policy, or write as another ServiceAccount. Without problems, the revision may be applied unchanged.
///
/// Nothing is rendered again, so the objects must already have the settings that `restricted` requires. Problems refer
/// to the files and lines of the original submission; objects that Marea added have none.
pub fn check_rendered(rendered: &Rendered, tenant: &Tenant) -> Vec<Problem> {
    let with_own_kinds;
    let tenant = if tenant.cluster_wide {
        with_own_kinds = Tenant {
            extra_kinds: rendered.extra_kinds.clone(),
            ..tenant.clone()
        };
        &with_own_kinds
    } else {
        tenant
    };

    let mut report = Report::default();
    let objects = rendered
        .objects
        .iter()
        .filter_map(|one| read_object(one, tenant, &mut report))
        .collect::<Vec<_>>();
    for (object, original) in &objects {
        report.enter_file(&original.file);
        object.enter_without_file(&mut report);
        policy::check(object, tenant, Defaults::Omit, &mut report);
        check_added_autoscaler(object, original, tenant, &mut report);
    }
    report.enter_file("");
    if rendered.cluster_wide && !tenant.cluster_wide {
        let message = "the revision was rendered with `--cluster-wide`, which the tenant no longer has; submit the files again";
        report.push(
            Position::default(),
            Problem::error("other_service_account", message),
        );
    } else if rendered.run_as != impersonated_user(tenant) && !tenant.cluster_wide {
        report.push(
            Position::default(),
            describe_changed_account(rendered.run_as.as_deref(), tenant),
        );
    }
    // The stricter a policy, the smaller its value.
    if let Some(then) = rendered.pod_security.filter(|then| *then > tenant.policy) {
        report.push(
            Position::default(),
            describe_stricter_policy(then, tenant.policy),
        );
    }
    report
        .finish()
        .into_iter()
        .filter(Problem::is_error)
        .collect()
}

/// Describes that the tenant's policy has become stricter. Without this error, a revert would apply objects of extra
/// kinds under the earlier, weaker policy: cluster-applier only checks that their namespaces enforce the policy that
/// the revision contains.
fn describe_stricter_policy(then: Policy, now: Policy) -> Problem {
    let message = format!(
        "the revision was rendered for the policy {then}, but the tenant now has {now}; submit the files again"
    );
    Problem::error("pod_security", message)
}

/// Checks that an autoscaler added by Marea, which belongs to no file, stays within the tenant's limit.
fn check_added_autoscaler(
    object: &Object,
    original: &RenderedObject,
    tenant: &Tenant,
    report: &mut Report,
) {
    if original.file.is_empty()
        && let Some(field) = object.root().get_path(&["spec", "maxReplicas"])
        && field
            .int()
            .is_some_and(|n| n > i64::from(tenant.max_replicas))
    {
        let message = format!(
            "autoscalers of this tenant are limited to {} pods",
            tenant.max_replicas
        );
        report.error(&field, "annotation_value", message);
    }
}

fn describe_changed_account(then: Option<&str>, tenant: &Tenant) -> Problem {
    let describe = |user: Option<&str>| {
        user.map_or_else(
            || "no ServiceAccount".to_owned(),
            |user| format!("`{user}`"),
        )
    };
    let then = describe(then);
    let now = describe(impersonated_user(tenant).as_deref());
    let message = format!(
        "the revision was rendered for {then}, but the tenant now uses {now}; submit the files again"
    );
    Problem::error("other_service_account", message)
}

/// Reads a rendered object in the form that the policy checks expect, without the labels that Marea set.
fn read_object<'r>(
    rendered: &'r RenderedObject,
    tenant: &Tenant,
    report: &mut Report,
) -> Option<(Object, &'r RenderedObject)> {
    let manifest = &rendered.manifest;
    let text = |key: &str| manifest[key].as_str().unwrap_or_default();
    let position = Position {
        line: rendered.line,
        column: 0,
    };

    let kind = match kinds::decide_kind(text("apiVersion"), text("kind"), tenant) {
        KindDecision::Allowed(kind) => kind,
        KindDecision::Refused(code, message) => {
            report.enter_file(&rendered.file);
            report.enter_object(
                text("kind"),
                manifest["metadata"]["name"].as_str().unwrap_or_default(),
            );
            report.push(position, Problem::error(code, message).at("kind"));
            return None;
        }
        // Only a revision with `cluster_wide` has one, and is refused for that.
        KindDecision::Namespace => return None,
    };

    Some((
        Object {
            kind,
            node: read_node(manifest, position),
            file: 0,
            document: rendered.document,
        },
        rendered,
    ))
}

fn read_node(value: &Value, at: Position) -> YamlNode {
    let data = match value {
        Value::Null => Data::Null,
        Value::Bool(b) => Data::Bool(*b),
        Value::Number(number) => Data::Number(number.clone()),
        Value::String(text) => Data::String(text.clone()),
        Value::Array(items) => Data::List(items.iter().map(|item| read_node(item, at)).collect()),
        Value::Object(map) => {
            let submitted = map
                .iter()
                .filter(|(key, _)| !annotations::is_own_label(key));
            Data::Map(
                submitted
                    .map(|(key, value)| MapEntry {
                        key: key.clone(),
                        at,
                        value: read_node(value, at),
                    })
                    .collect(),
            )
        }
    };

    YamlNode { data, at }
}
