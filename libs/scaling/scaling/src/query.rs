//! Sources and queries, as data. The service asks them.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};

use crate::WorkloadRef;

/// Source of measurements, as a rule file defines it. Its settings were checked against the
/// [`SourceType`](crate::catalog::SourceType).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceDefinition {
    /// Name that queries refer to.
    pub name: String,
    /// Name of the source type, for example `prometheus`.
    pub source_type: &'static str,
    /// Settings by key. Numbers and durations are kept as text.
    pub settings: BTreeMap<String, String>,
    /// Credentials by key, for example `password`. Also `url`, if the rule file refers to it.
    pub credentials: BTreeMap<String, CredentialRef>,
    /// Namespaces whose tenants may use the source; always empty for a tenant's own source.
    pub shared_with: Vec<String>,
}

/// Reference to a credential. Rule files never contain credentials themselves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CredentialRef {
    /// Environment variable of the service.
    Env(String),
    /// File that the service can read.
    File(String),
    /// Key of a Secret.
    Secret {
        /// Namespace; `None` is the one of the rule file's ConfigMap, or that of the service.
        namespace: Option<String>,
        /// Name of the Secret.
        name: String,
        /// Key in its data.
        key: String,
    },
}

/// Question to a source. Equal queries have equal answers and are asked once per round.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Query {
    /// Name of the source.
    pub source: String,
    /// Settings by key, checked against the source type's query keys. Numbers and durations are kept as text.
    pub settings: BTreeMap<String, String>,
    /// Workload that the rule scales, for sources whose answer depends on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<WorkloadRef>,
}

impl Query {
    /// Returns a setting; empty if absent.
    pub fn setting(&self, key: &str) -> &str {
        self.settings.get(key).map_or("", String::as_str)
    }
}

/// Writes `metrics: sum(rate(…))`, or all settings if there are several.
impl fmt::Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:", self.source)?;
        for (key, value) in &self.settings {
            if key == "query" {
                write!(f, " {value}")?
            } else {
                write!(f, " {key}={value}")?
            }
        }
        self.workload
            .as_ref()
            .map_or(Ok(()), |workload| write!(f, " of {workload}"))
    }
}
