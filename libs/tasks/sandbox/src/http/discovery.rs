//! Discovery: versions, groups and resources of the API.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::{failure::Failure, resource::Resource};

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

/// Returns the versions of each group.
fn list_groups(served: &[&Resource]) -> BTreeMap<&'static str, Vec<&'static str>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for resource in served {
        let versions = groups.entry(resource.group).or_default();
        if !versions.contains(&resource.version) {
            versions.push(resource.version);
        }
    }
    groups
}

fn describe_group(group: &str, versions: &[&str]) -> Value {
    let versions: Value = versions
        .iter()
        .map(|version| json!({"groupVersion": format!("{group}/{version}"), "version": version}))
        .collect();
    json!({"name": group, "preferredVersion": versions[0], "versions": versions})
}

pub(super) fn api_groups(served: &[&Resource]) -> Value {
    let named = list_groups(served)
        .into_iter()
        .filter(|(group, _)| !group.is_empty());
    let groups: Value = named
        .map(|(group, versions)| describe_group(group, &versions))
        .collect();
    json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups})
}

pub(super) fn api_group(served: &[&Resource], name: &str) -> Result<Value, Failure> {
    let versions = list_groups(served)
        .remove(name)
        .ok_or_else(Failure::no_such_path)?;
    let mut group = describe_group(name, &versions);
    group["kind"] = "APIGroup".into();
    group["apiVersion"] = "v1".into();
    Ok(group)
}

pub(super) fn api_resources(
    served: &[&Resource],
    group: &str,
    version: &str,
) -> Result<Value, Failure> {
    let of_group = || {
        served
            .iter()
            .copied()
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
pub(super) fn aggregated_groups(served: &[&Resource], is_core: bool) -> Value {
    let mut items = vec![];
    for (group, versions) in list_groups(served)
        .into_iter()
        .filter(|(group, _)| group.is_empty() == is_core)
    {
        let versions = versions.into_iter().map(|version| {
            let resources = served.iter().copied().filter(|r| r.group == group && r.version == version);
            json!({"version": version, "resources": resources.map(describe_with_subresources).collect::<Value>(), "freshness": "Current"})
        });
        items.push(json!({"metadata": {"name": group}, "versions": versions.collect::<Value>()}));
    }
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
