//! Checks the user's permissions in a real cluster before anything is written.

use std::collections::BTreeMap;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use kube::Client;
use schema::kinds::ALLOWED_KINDS;
use serde_json::{Value, json};

/// Verbs that the engine needs for each kind.
const VERBS: [&str; 6] = ["get", "list", "watch", "create", "patch", "delete"];
/// Maximum number of concurrent requests.
const CONCURRENT_REQUESTS: usize = 16;

/// Namespaces and permissions of the user.
#[derive(Debug)]
pub struct UserPermissions {
    /// Names of the namespaces, or a note that they may not be listed.
    pub namespaces: String,
    /// The only namespace in which the user has permissions, if they are limited to one.
    pub only_namespace: Option<String>,
    /// Missing permissions, one line per resource.
    pub missing: Vec<String>,
}

/// Permission to use a verb on a resource.
#[derive(Debug, Clone, Copy)]
struct Permission {
    group: &'static str,
    resource: &'static str,
    subresource: &'static str,
    verb: &'static str,
}

/// Scope of a permission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PermissionScope {
    Everywhere,
    /// Only in the context's namespace.
    Inside,
    Nowhere,
}

/// Reads the namespaces and the user's permissions, first for the whole cluster and then for the context's namespace.
pub async fn read_permissions(
    client: &Client,
    namespace: &str,
) -> Result<UserPermissions, kube::Error> {
    let asked = stream::iter(needed_permissions()).map(|permission| async move {
        Ok::<_, kube::Error>((permission, find_scope(client, permission, namespace).await?))
    });
    let answers: Vec<_> = asked.buffered(CONCURRENT_REQUESTS).try_collect().await?;
    let only_namespace = answers
        .iter()
        .any(|(_, scope)| *scope == PermissionScope::Inside)
        .then(|| namespace.to_owned());
    let missing = describe_missing(&answers, only_namespace.is_some());
    Ok(UserPermissions {
        namespaces: list_namespaces(client).await,
        only_namespace,
        missing,
    })
}

/// Returns the permissions that applying tasks, reading logs and explaining failures need.
fn needed_permissions() -> impl Iterator<Item = Permission> {
    let core = |resource, subresource, verb| Permission {
        group: "",
        resource,
        subresource,
        verb,
    };
    let more = [
        core("pods", "log", "get"),
        core("events", "", "list"),
        core("namespaces", "", "create"),
    ];

    let kinds = ALLOWED_KINDS.iter().flat_map(|kind| {
        VERBS.map(|verb| Permission {
            group: kind.group,
            resource: kind.plural,
            subresource: "",
            verb,
        })
    });
    kinds.chain(more)
}

/// Returns one line per resource, for example `may not create, patch pods`. Creating namespaces is not expected of a
/// user with permissions `inside` a single one.
fn describe_missing(answers: &[(Permission, PermissionScope)], inside: bool) -> Vec<String> {
    let mut verbs = BTreeMap::<String, Vec<&str>>::new();
    for (permission, _) in answers
        .iter()
        .filter(|(_, scope)| *scope == PermissionScope::Nowhere)
    {
        if !(inside && permission.resource == "namespaces") {
            verbs
                .entry(permission.resource_name())
                .or_default()
                .push(permission.verb);
        }
    }
    verbs
        .into_iter()
        .map(|(resource, verbs)| format!("may not {} {resource}", verbs.join(", ")))
        .collect()
}

impl Permission {
    fn resource_name(&self) -> String {
        let parts = [self.resource, self.subresource]
            .into_iter()
            .filter(|part| !part.is_empty());
        parts.collect::<Vec<_>>().join("/")
    }
}

async fn find_scope(
    client: &Client,
    permission: Permission,
    namespace: &str,
) -> Result<PermissionScope, kube::Error> {
    if is_allowed(client, permission, "").await? {
        return Ok(PermissionScope::Everywhere);
    }
    Ok(if is_allowed(client, permission, namespace).await? {
        PermissionScope::Inside
    } else {
        PermissionScope::Nowhere
    })
}

/// Returns true if the user has a permission in a namespace, or in all of them for `""`.
async fn is_allowed(
    client: &Client,
    permission: Permission,
    namespace: &str,
) -> Result<bool, kube::Error> {
    let Permission {
        group,
        resource,
        subresource,
        verb,
    } = permission;
    let attributes = json!({
        "group": group, "resource": resource, "subresource": subresource, "verb": verb, "namespace": namespace,
    });
    let review = json!({
        "apiVersion": "authorization.k8s.io/v1",
        "kind": "SelfSubjectAccessReview",
        "spec": { "resourceAttributes": attributes },
    });

    let request = http::Request::post("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews")
        .header(http::header::CONTENT_TYPE, "application/json")
        .body(review.to_string().into_bytes())
        .expect("a constant path and header");
    let answer: Value = client.request(request).await?;
    Ok(answer
        .pointer("/status/allowed")
        .and_then(Value::as_bool)
        .unwrap_or(false))
}

async fn list_namespaces(client: &Client) -> String {
    let request = http::Request::get("/api/v1/namespaces")
        .body(Vec::new())
        .expect("a constant path");
    let Ok(list) = client.request::<Value>(request).await else {
        return "may not be listed".to_owned();
    };
    let items = list
        .get("items")
        .and_then(Value::as_array)
        .map(Vec::as_slice)
        .unwrap_or_default();
    let names = items
        .iter()
        .filter_map(|item| item.pointer("/metadata/name")?.as_str());
    names
        .filter(|name| !name.starts_with("kube-"))
        .collect::<Vec<_>>()
        .join(", ")
}
