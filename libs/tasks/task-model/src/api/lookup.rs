//! The view of a cluster that a chart gets while a client renders it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Annotation of a Namespace: further Secrets that charts may read, as `Secret/name` and separated by commas. An entry
/// may end with `*`.
pub const READ_PERMISSION: &str = "marea.dev/lookup";

/// Version and resources of a cluster, from which Helm computes `.Capabilities`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Capabilities {
    /// The API server's answer to `/version`.
    pub version: Value,
    /// Resources by `apiVersion`.
    pub resources: BTreeMap<String, Vec<ApiResource>>,
}

/// Resource that a cluster serves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ApiResource {
    /// Name in paths, for example `deployments` or `deployments/scale`.
    pub name: String,
    /// Kind of its objects.
    pub kind: String,
    /// False if its objects belong to the whole cluster.
    pub namespaced: bool,
}

/// Arguments of Helm's function `lookup`.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct LookupRequest {
    /// API version, for example `apps/v1`.
    pub api_version: String,
    /// Kind, for example `Deployment`.
    pub kind: String,
    /// Namespace; empty for all.
    #[serde(default)]
    pub namespace: String,
    /// Name of the object; empty for a list.
    #[serde(default)]
    pub name: String,
    /// True if the revision takes over objects. Only then may it read a Secret that another task has left.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub take_over: bool,
}

/// Result of a `lookup`. Without `Debug`, so that no log has the value of a Secret.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LookupAnswer {
    /// Objects that exist, and that the caller may see.
    pub objects: Vec<Value>,
    /// Reason why Helm could find more with an administrator's rights.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub withheld: Option<Withheld>,
    /// For a withheld Secret, its keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub keys: Option<Vec<String>>,
    /// For a withheld Secret that is marked as never updated, its keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub kept_keys: Option<Vec<String>>,
}

impl LookupAnswer {
    /// Returns an answer without objects.
    pub fn withhold(reason: Withheld) -> Self {
        Self {
            withheld: Some(reason),
            ..Self::default()
        }
    }
}

/// Reason why a `lookup` does not see objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum Withheld {
    /// The tenant's tasks may not contain the kind.
    Kind,
    /// The tenant does not own the namespace, or not all of them.
    Namespace,
    /// Secrets are read only by name.
    SecretList,
    /// The Secret exists, but the caller lacks the scope `secrets`.
    Scope,
    /// The Secret exists, but the task neither owns it nor takes it over, and no operator has listed it.
    Permission,
}
