//! The paths and documents of the Kubernetes API that Helm reads. Pure.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use serde_json::{Value, json};
use task_model::api::{Capabilities, LookupRequest};

/// Meaning of a path.
pub(super) enum Route {
    /// The version or the list of groups.
    Discovery(Value),
    /// The resources of an API version.
    Resources(String, Value),
    Objects(LookupRequest),
}

/// Returns `None` for a path that the cluster does not serve.
pub(super) fn find_route(path: &str, capabilities: &Capabilities) -> Option<Route> {
    let parts: Vec<_> = path.split('/').collect();
    let (api_version, rest) = match parts.as_slice() {
        ["version"] => return Some(Route::Discovery(capabilities.version.clone())),
        ["api"] => {
            return Some(Route::Discovery(
                json!({"kind": "APIVersions", "versions": ["v1"]}),
            ));
        }
        ["apis"] => return Some(Route::Discovery(list_groups(capabilities))),
        ["api", version, rest @ ..] => ((*version).to_owned(), rest),
        ["apis", group, version, rest @ ..] => (format!("{group}/{version}"), rest),
        _ => return None,
    };

    let resources = capabilities.resources.get(&api_version)?;
    let (namespace, plural, name) = match *rest {
        [] => {
            let described = resources.iter().map(|resource| {
                json!({"name": resource.name, "kind": resource.kind, "namespaced": resource.namespaced, "verbs": ["get", "list"]})
            });
            let document = json!({
                "kind": "APIResourceList", "apiVersion": "v1", "groupVersion": api_version,
                "resources": described.collect::<Value>(),
            });
            return Some(Route::Resources(api_version, document));
        }
        [plural] => ("", plural, ""),
        [plural, name] => ("", plural, name),
        ["namespaces", namespace, plural] => (namespace, plural, ""),
        ["namespaces", namespace, plural, name] => (namespace, plural, name),
        _ => return None,
    };

    let kind = resources
        .iter()
        .find(|resource| resource.name == plural)?
        .kind
        .clone();
    Some(Route::Objects(LookupRequest {
        api_version,
        kind,
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        ..LookupRequest::default()
    }))
}

fn list_groups(capabilities: &Capabilities) -> Value {
    let mut groups = BTreeMap::<&str, Vec<Value>>::new();
    for api_version in capabilities.resources.keys() {
        if let Some((group, version)) = api_version.split_once('/') {
            groups
                .entry(group)
                .or_default()
                .push(json!({"groupVersion": api_version, "version": version}));
        }
    }

    let groups: Value = groups
        .into_iter()
        .map(|(name, versions)| {
            let preferred = &versions[0];
            json!({"name": name, "preferredVersion": preferred, "versions": versions})
        })
        .collect();
    json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups})
}

/// Returns the body of an error.
pub(super) fn describe_status(status: StatusCode) -> Value {
    let (reason, message) = match status {
        StatusCode::NOT_FOUND => ("NotFound", "the cluster does not have it"),
        StatusCode::FORBIDDEN => ("Forbidden", "the key is missing or wrong"),
        StatusCode::METHOD_NOT_ALLOWED => ("MethodNotAllowed", "this endpoint is read-only"),
        _ => ("InternalError", "Marea's server has not answered"),
    };
    json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": status.as_u16(), "reason": reason, "message": message})
}
