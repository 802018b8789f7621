//! Validates metadata, pods and pod templates.

use std::collections::BTreeSet;

use schema::kinds::PodMode;
use serde_json::Value;

use super::alternatives;
use crate::{
    api::{names, normalize::parse_quantity},
    failure::Cause,
    json::{at, entries, items, text},
    resource::Resource,
};

const RESTART_POLICIES: [&str; 3] = ["Always", "OnFailure", "Never"];

/// Checks labels and annotations.
pub(super) fn check_metadata(object: &Value, causes: &mut Vec<Cause>) {
    for (key, value) in entries(object, "metadata.labels") {
        check_label("metadata.labels", key, value, causes);
    }
    for (key, _) in entries(object, "metadata.annotations")
        .filter(|(key, _)| !is_qualified(&key.to_lowercase()))
    {
        causes.push(Cause::invalid(
            "metadata.annotations",
            &key.as_str().into(),
            "name part must consist of alphanumeric characters, '-', '_' or '.'",
        ));
    }
}

fn check_label(field: &str, key: &str, value: &Value, causes: &mut Vec<Cause>) {
    if !is_qualified(key) {
        causes.push(Cause::invalid(
            field,
            &key.into(),
            "name part must consist of alphanumeric characters, '-', '_' or '.'",
        ));
    }

    let given = value.as_str().unwrap_or_default();
    if given.len() > 63 {
        causes.push(Cause::invalid(
            field,
            value,
            "must be no more than 63 characters",
        ));
    } else if !given.is_empty() && !is_word(given) {
        causes.push(Cause::invalid(
            field,
            value,
            "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.'",
        ));
    }
}

/// Returns true for letters and digits, with `-`, `_` and `.` between them.
fn is_word(text: &str) -> bool {
    let edge = |b: Option<&u8>| b.is_some_and(u8::is_ascii_alphanumeric);
    let bytes = text.as_bytes();
    edge(bytes.first())
        && edge(bytes.last())
        && bytes
            .iter()
            .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.'))
}

/// Returns true for the key of a label or annotation: a word, optionally after a domain and `/`.
fn is_qualified(key: &str) -> bool {
    let (prefix, name) = key
        .split_once('/')
        .map_or((None, key), |(p, n)| (Some(p), n));
    prefix.is_none_or(names::is_subdomain) && name.len() <= 63 && is_word(name)
}

/// Checks a pod, or the pod template at `template` together with the selector.
pub(super) fn check_pod(
    resource: &Resource,
    object: &Value,
    template: &str,
    causes: &mut Vec<Cause>,
) {
    let prefix = if template.is_empty() {
        String::new()
    } else {
        format!("{template}.")
    };
    let pod = if template.is_empty() {
        object
    } else {
        at(object, template)
    };

    if !template.is_empty() {
        for (key, value) in entries(pod, "metadata.labels") {
            check_label(&format!("{prefix}metadata.labels"), key, value, causes);
        }
        check_selector(resource, object, pod, &prefix, causes);
        check_restart_policy(resource, pod, &prefix, causes);
    }

    for (index, toleration) in items(pod, "spec.tolerations").iter().enumerate() {
        if text(toleration, "key").is_empty() && text(toleration, "operator") != "Exists" {
            let why = "operator must be Exists when `key` is empty, which means \"match all values and all keys\"";
            let field = format!("{prefix}spec.tolerations[{index}].operator");
            causes.push(Cause::invalid(field, at(toleration, "operator"), why));
        }
    }

    if items(pod, "spec.containers").is_empty() {
        causes.push(Cause::required(format!("{prefix}spec.containers"), ""));
    }
    alternatives::check_alternatives(pod, &prefix, causes);

    let volumes: BTreeSet<&str> = items(pod, "spec.volumes")
        .iter()
        .map(|v| text(v, "name"))
        .collect();
    // A StatefulSet's claims become volumes of its pods.
    let claims = items(object, "spec.volumeClaimTemplates")
        .iter()
        .map(|c| text(c, "metadata.name"));
    let volumes: BTreeSet<&str> = volumes.into_iter().chain(claims).collect();

    let mut seen = BTreeSet::new();
    for list in ["initContainers", "containers"] {
        for (index, container) in items(pod, &format!("spec.{list}")).iter().enumerate() {
            let field = format!("{prefix}spec.{list}[{index}]");
            if !seen.insert(text(container, "name")) {
                causes.push(Cause::duplicate(
                    format!("{field}.name"),
                    at(container, "name"),
                ));
            }
            check_container(container, &field, &volumes, causes);
        }
    }
}

/// Returns true if the pods of a resource belong to Jobs, which get a generated selector and let pods end.
fn runs_jobs(resource: &Resource) -> bool {
    matches!(
        resource.id.pods(),
        PodMode::UntilComplete | PodMode::Scheduled
    )
}

fn check_selector(
    resource: &Resource,
    object: &Value,
    pod: &Value,
    prefix: &str,
    causes: &mut Vec<Cause>,
) {
    if runs_jobs(resource) {
        return;
    }

    let selector = at(object, "spec.selector");
    if selector.is_object() && crate::selector::matches_labels(selector, pod) {
        if at(selector, "matchLabels").is_null() && items(selector, "matchExpressions").is_empty() {
            causes.push(Cause::invalid(
                "spec.selector",
                selector,
                "empty selector is invalid for deployment",
            ));
        }
        return;
    }

    let labels = at(pod, "metadata.labels");
    causes.push(Cause::invalid(
        format!("{prefix}metadata.labels"),
        labels,
        "`selector` does not match template `labels`",
    ));
}

fn check_restart_policy(resource: &Resource, pod: &Value, prefix: &str, causes: &mut Vec<Cause>) {
    let allowed: &[&str] = if runs_jobs(resource) {
        &RESTART_POLICIES[1..]
    } else {
        &RESTART_POLICIES[..1]
    };
    let given = at(pod, "spec.restartPolicy");
    let absent = given.is_null() && allowed.len() == 1;
    if !absent && !allowed.iter().any(|a| given == a) {
        let field = format!("{prefix}spec.restartPolicy");
        causes.push(
            if allowed.len() > 1 && (given == "Always" || given.is_null()) {
                // Jobs have a message of their own.
                Cause::required(field, "valid values: \"OnFailure\", \"Never\"")
            } else {
                Cause::unsupported(field, given, allowed)
            },
        );
    }
}

fn check_container(
    container: &Value,
    field: &str,
    volumes: &BTreeSet<&str>,
    causes: &mut Vec<Cause>,
) {
    let name = text(container, "name");
    if !name.is_empty() && !names::is_label(name) {
        causes.push(Cause::invalid(
            format!("{field}.name"),
            &name.into(),
            "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-'",
        ));
    }

    if text(container, "image").is_empty() {
        causes.push(Cause::required(format!("{field}.image"), ""));
    }

    for (index, mount) in items(container, "volumeMounts").iter().enumerate() {
        if !volumes.contains(text(mount, "name")) {
            causes.push(Cause {
                reason: "FieldValueNotFound",
                message: format!("Not found: {}", at(mount, "name")),
                field: format!("{field}.volumeMounts[{index}].name"),
            });
        }
    }

    check_resources(container, field, causes);
}

fn check_resources(container: &Value, field: &str, causes: &mut Vec<Cause>) {
    for (name, request) in entries(container, "resources.requests") {
        let limit = entries(container, "resources.limits")
            .find(|(n, _)| *n == name)
            .map(|(_, v)| v);
        if parse_quantity(request)
            .zip(limit.and_then(parse_quantity))
            .is_some_and(|(request, limit)| request > limit)
        {
            let field = format!("{field}.resources.requests");
            let detail = format!(
                "must be less than or equal to {name} limit of {}",
                limit.and_then(Value::as_str).unwrap_or_default()
            );
            causes.push(Cause::invalid(field, request, &detail));
        }
    }
}
