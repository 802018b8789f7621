//! Paths of the API.

use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::discovery;
use crate::{
    failure::Failure,
    resource::{self, Resource},
    store::Key,
};

/// Meaning of a path.
pub(super) enum Route {
    /// A document that never changes.
    Fixed(Value),
    /// A health check, which is answered with plain text.
    Health,
    /// A review of the caller's permissions, by its plural.
    Review(String),
    /// One or more objects.
    Object(Target),
}

/// Object, or objects, that a path addresses.
#[derive(Debug, Clone)]
pub(super) struct Target {
    pub(super) resource: &'static Resource,
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) subresource: String,
}

impl Target {
    pub(super) fn key(&self) -> Key {
        Key::new(self.resource, &self.namespace, &self.name)
    }
}

/// Returns the custom resources that are served.
type ListCustom<'a> = &'a dyn Fn() -> Vec<&'static Resource>;

/// Parses a path. `accept` selects the form of the discovery documents.
pub(super) fn parse_path(
    path: &str,
    accept: &str,
    list_custom: ListCustom<'_>,
) -> Result<Route, Failure> {
    let served = || [resource::list_builtin(), list_custom()].concat();
    let parts: Vec<String> = path
        .split('/')
        .filter(|part| !part.is_empty())
        .map(|part| percent_decode_str(part).decode_utf8_lossy().into_owned())
        .collect();
    let parts: Vec<&str> = parts.iter().map(String::as_str).collect();

    match parts[..] {
        ["version"] => Ok(Route::Fixed(discovery::version_document())),
        ["livez" | "readyz" | "healthz"] => Ok(Route::Health),
        ["api" | "apis"] if accept.contains("as=APIGroupDiscoveryList") => Ok(Route::Fixed(
            discovery::aggregated_groups(&served(), parts[0] == "api"),
        )),
        ["api"] => Ok(Route::Fixed(discovery::api_versions())),
        ["apis"] => Ok(Route::Fixed(discovery::api_groups(&served()))),
        ["apis", group] => discovery::api_group(&served(), group).map(Route::Fixed),
        ["api", version] => discovery::api_resources(&served(), "", version).map(Route::Fixed),
        ["apis", group, version] => {
            discovery::api_resources(&served(), group, version).map(Route::Fixed)
        }
        [
            "apis",
            "authorization.k8s.io",
            "v1",
            "selfsubjectaccessreviews",
        ]
        | ["apis", "authentication.k8s.io", "v1", "selfsubjectreviews"] => {
            Ok(Route::Review(parts[3].to_owned()))
        }
        ["api", version, ref rest @ ..] => parse_object_path("", version, rest, list_custom),
        ["apis", group, version, ref rest @ ..] => {
            parse_object_path(group, version, rest, list_custom)
        }
        _ => Err(Failure::not_simulated(&format!("the path {path}"))),
    }
}

fn parse_object_path(
    group: &str,
    version: &str,
    rest: &[&str],
    list_custom: ListCustom<'_>,
) -> Result<Route, Failure> {
    let find_resource = |plural: &str| {
        let matches = |r: &Resource| r.plural == plural && r.group == group && r.version == version;
        resource::find_any(|r| !r.is_custom && matches(r))
            .or_else(|| list_custom().into_iter().find(|r| matches(r)))
    };

    if let ["namespaces", namespace, plural, rest @ ..] = rest
        && let Some(resource) = find_resource(plural).filter(|r| r.namespaced)
    {
        return parse_target(resource, namespace, rest);
    }

    let (plural, rest) = rest
        .split_first()
        .expect("`parse_path` handles shorter paths");
    match find_resource(plural) {
        // Namespaced objects have a path without their namespace only for lists.
        Some(resource) if resource.namespaced && !rest.is_empty() => Err(Failure::no_such_path()),
        Some(resource) => parse_target(resource, "", rest),
        // A definition may add the resource later.
        None if group.contains('.')
            && resource::find_any(|r| !r.is_custom && r.group == group).is_none() =>
        {
            Err(Failure::no_such_path())
        }
        None => {
            let resource = if *plural == "namespaces" {
                rest.get(1).unwrap_or(plural)
            } else {
                plural
            };
            Err(Failure::not_simulated(&format!(
                "the resource {resource} of {group}/{version}"
            )))
        }
    }
}

fn parse_target(
    resource: &'static Resource,
    namespace: &str,
    rest: &[&str],
) -> Result<Route, Failure> {
    let (name, subresource) = match rest {
        [] => ("", ""),
        [name] => (*name, ""),
        [name, subresource] => (*name, *subresource),
        _ => return Err(Failure::not_simulated("a subresource of a subresource")),
    };

    let missing = (subresource == "status" && resource.status.is_none())
        || (subresource == "scale" && !resource.scale);
    if missing {
        return Err(Failure::no_such_path());
    }

    let namespace = namespace.to_owned();
    let name = name.to_owned();
    let subresource = subresource.to_owned();
    Ok(Route::Object(Target {
        resource,
        namespace,
        name,
        subresource,
    }))
}
