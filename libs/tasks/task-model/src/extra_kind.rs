//! Kinds that an administrator allows a tenant in addition to those that every task may contain (`libs/tasks/schema`).

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

#[cfg(test)]
mod tests;

/// Plural of a kind with its API group, as `kubectl api-resources -o name` prints it: `jobsets.jobset.x-k8s.io`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(try_from = "String", into = "String")]
#[cfg_attr(feature = "openapi", schema(value_type = String))]
pub struct ResourceName(String);

/// Error for a malformed resource name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not the name of a resource; expected for example jobsets.jobset.x-k8s.io, as \
     `kubectl api-resources -o name` prints it"
)]
pub struct InvalidResourceName(String);

/// Code of the problem about a kind for which the tenant's account lacks the cluster's permission.
pub const KIND_NOT_GRANTED: &str = "kind_not_granted";

/// Maximum length of a DNS name, which a resource name is.
const MAX_NAME_BYTES: usize = 253;

impl ResourceName {
    /// Returns the whole name.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the plural, which is part of API paths: `jobsets`.
    pub fn plural(&self) -> &str {
        self.0.split_once('.').map_or(&self.0, |(plural, _)| plural)
    }

    /// Returns the API group; empty for the core group.
    pub fn group(&self) -> &str {
        self.0.split_once('.').map_or("", |(_, group)| group)
    }
}

impl fmt::Display for ResourceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for ResourceName {
    type Err = InvalidResourceName;

    fn from_str(text: &str) -> Result<Self, InvalidResourceName> {
        if text.len() <= MAX_NAME_BYTES && text.split('.').all(is_dns_label) {
            Ok(Self(text.to_owned()))
        } else {
            Err(InvalidResourceName(text.chars().take(64).collect()))
        }
    }
}

fn is_dns_label(part: &str) -> bool {
    !part.is_empty()
        && part
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
        && !part.starts_with('-')
        && !part.ends_with('-')
}

impl TryFrom<String> for ResourceName {
    type Error = InvalidResourceName;

    fn try_from(text: String) -> Result<Self, InvalidResourceName> {
        text.parse()
    }
}

impl From<ResourceName> for String {
    fn from(name: ResourceName) -> Self {
        name.0
    }
}

/// Kind that only some tenants may use, because an administrator allowed it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ExtraKind {
    /// Plural and API group, for example `jobsets.jobset.x-k8s.io`.
    pub name: ResourceName,
    /// Kind, for example `JobSet`. Requests may omit it, because Marea reads it from the cluster.
    #[serde(default)]
    pub kind: String,
    /// Each `apiVersion` that the cluster serves, the preferred one first. Requests may omit them, too.
    #[serde(default)]
    pub api_versions: Vec<String>,
    /// True if its objects belong to the whole cluster. Only a tenant with `cluster_wide` can use such a kind.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cluster_scoped: bool,
}

impl ExtraKind {
    /// Returns true if an object with this `apiVersion` and `kind` is of this kind.
    pub fn matches(&self, api_version: &str, kind: &str) -> bool {
        self.kind == kind && self.api_versions.iter().any(|served| served == api_version)
    }
}

/// Creates a kind whose definition is not known yet.
impl From<ResourceName> for ExtraKind {
    fn from(name: ResourceName) -> Self {
        Self {
            name,
            kind: String::new(),
            api_versions: vec![],
            cluster_scoped: false,
        }
    }
}
