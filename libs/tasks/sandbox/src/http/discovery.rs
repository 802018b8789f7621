//! Discovery: versions, groups and resources of the API.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::{
    failure::Failure,
    resource::{RESOURCES, Resource},
};

pub(super) fn version_document() -> Value {
    let (major, rest) = schema::RELEASE
        .split_once('.')
        .expect("a release has a minor version");
    let minor = rest.split('.').next();
    json!({
        "major": major, "minor": minor, "gitVersion": format!("v{}+simulated", schema::RELEASE),
        "gitCommit": "", "gitTreeState": "", "buildDate": "1970-01-01T00:00:00Z",
        "goVersion": "", "compiler": "", "platform": "simulated",
    })
}

pub(super) fn api_versions() -> Value {
    json!({"kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": []})
}

fn describe_group(group: &str, version: &str) -> Value {
    let version = json!({"groupVersion": format!("{group}/{version}"), "version": version});
    json!({"name": group, "versions": [version], "preferredVersion": version})
}

pub(super) fn api_groups() -> Value {
    let all: BTreeMap<&str, &str> = RESOURCES.iter().map(|r| (r.group, r.version)).collect();
    let groups: Vec<Value> = all
        .iter()
        .filter(|(g, _)| !g.is_empty())
        .map(|(g, v)| describe_group(g, v))
        .collect();
    json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups})
}

pub(super) fn api_group(name: &str) -> Result<Value, Failure> {
    let found = RESOURCES
        .iter()
        .find(|r| !name.is_empty() && r.group == name)
        .ok_or_else(Failure::no_such_path)?;
    let mut group = describe_group(found.group, found.version);
    group["kind"] = "APIGroup".into();
    group["apiVersion"] = "v1".into();
    Ok(group)
}

pub(super) fn api_resources(group: &str, version: &str) -> Result<Value, Failure> {
    let of_group = || {
        RESOURCES
            .iter()
            .filter(|r| r.group == group && r.version == version)
    };
    let Some(first) = of_group().next() else {
        return Err(Failure::no_such_path());
    };
    let resources: Vec<Value> = of_group().flat_map(describe_resource).collect();
    let version = first.api_version();
    Ok(
        json!({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": version, "resources": resources}),
    )
}

/// Returns the core group or all others with their resources, for clients that ask for them in one document.
pub(super) fn aggregated_groups(is_core: bool) -> Value {
    let served = RESOURCES.iter().filter(|r| r.group.is_empty() == is_core);
    let groups: BTreeMap<&str, &str> = served.map(|r| (r.group, r.version)).collect();
    let describe = |(group, version): (&str, &str)| {
        let resources = RESOURCES
            .iter()
            .filter(|r| r.group == group)
            .map(describe_with_subresources);
        let version = json!({"version": version, "resources": resources.collect::<Value>(), "freshness": "Current"});
        json!({"metadata": {"name": group}, "versions": [version]})
    };
    let items: Value = groups.into_iter().map(describe).collect();
    json!({"kind": "APIGroupDiscoveryList", "apiVersion": "apidiscovery.k8s.io/v2", "metadata": {}, "items": items})
}

fn describe_with_subresources(resource: &Resource) -> Value {
    let response_kind = |entry: &Value| {
        let (group, version) = if entry["kind"] == "Scale" {
            ("autoscaling", "v1")
        } else {
            (resource.group, resource.version)
        };
        json!({"group": group, "version": version, "kind": entry["kind"]})
    };
    let entries = describe_resource(resource);
    let subresources = entries[1..].iter().map(|entry| {
        let name = entry["name"]
            .as_str()
            .and_then(|name| name.split('/').next_back());
        json!({"subresource": name, "responseKind": response_kind(entry), "verbs": entry["verbs"]})
    });
    let entry = &entries[0];
    json!({
        "resource": entry["name"], "responseKind": response_kind(entry), "singularResource": entry["singularName"],
        "scope": if resource.namespaced { "Namespaced" } else { "Cluster" }, "verbs": entry["verbs"],
        "shortNames": entry["shortNames"], "subresources": subresources.collect::<Value>(),
    })
}

/// Returns the resource, followed by its subresources.
fn describe_resource(resource: &Resource) -> Vec<Value> {
    let kind = resource.kind;
    let namespaced = resource.namespaced;
    let mut verbs = vec![
        "create", "delete", "get", "list", "patch", "update", "watch",
    ];
    if namespaced {
        verbs.insert(2, "deletecollection");
    }
    let mut entries = vec![json!({
        "name": resource.plural, "singularName": kind.to_lowercase(), "namespaced": namespaced, "kind": kind,
        "verbs": verbs, "shortNames": resource.short,
    })];
    let mut add_subresource = |is_served: bool, name: &str, kind: &str| {
        if is_served {
            let name = format!("{}/{name}", resource.plural);
            let verbs = ["get", "patch", "update"];
            entries.push(
                json!({"name": name, "singularName": "", "namespaced": namespaced, "kind": kind, "verbs": verbs}),
            );
        }
    };
    add_subresource(resource.status.is_some(), "status", kind);
    add_subresource(resource.scale, "scale", "Scale");
    entries
}
