//! Kubernetes objects, reduced to the fields that the metrics need.

use std::{collections::BTreeMap, time::Duration};

use jiff::{SignedDuration, Timestamp};
use schema::quantity::Quantity;
use serde::Deserialize;

use crate::SourceError;

/// Resource of a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Resource {
    /// In cores.
    Cpu,
    /// In bytes.
    Memory,
}

/// Quantities by resource.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Quantities {
    cpu: Option<String>,
    memory: Option<String>,
}

/// List of objects.
#[derive(Debug, Deserialize)]
pub(super) struct List<T> {
    pub(super) items: Vec<T>,
}

/// Use of one pod.
#[derive(Debug, Deserialize)]
pub(super) struct PodMetrics {
    metadata: Metadata,
    /// End of the time over which the use was averaged.
    timestamp: Timestamp,
    /// Length of that time, for example `15.02s`.
    #[serde(default)]
    window: String,
    containers: Vec<ContainerMetrics>,
}

#[derive(Debug, Deserialize)]
struct Metadata {
    name: String,
}

#[derive(Debug, Deserialize)]
struct ContainerMetrics {
    usage: Quantities,
}

/// Deployment or StatefulSet.
#[derive(Debug, Deserialize)]
pub(super) struct Workload {
    spec: WorkloadSpec,
}

#[derive(Debug, Deserialize)]
struct WorkloadSpec {
    selector: Selector,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Selector {
    #[serde(default)]
    match_labels: BTreeMap<String, String>,
    #[serde(default)]
    match_expressions: Vec<Requirement>,
}

#[derive(Debug, Deserialize)]
struct Requirement {
    key: String,
    operator: String,
    #[serde(default)]
    values: Vec<String>,
}

impl Resource {
    /// Parses a value of the key `resource`.
    pub(super) fn parse(text: &str) -> Self {
        if text == "memory" {
            Self::Memory
        } else {
            Self::Cpu
        }
    }

    /// Returns the name that Kubernetes uses.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Cpu => "cpu",
            Self::Memory => "memory",
        }
    }
}

impl Quantities {
    pub(super) fn get(&self, resource: Resource) -> Option<f64> {
        let text = match resource {
            Resource::Cpu => &self.cpu,
            Resource::Memory => &self.memory,
        };
        Quantity::parse(text.as_deref()?).map(Quantity::to_f64)
    }
}

impl PodMetrics {
    pub(super) fn name(&self) -> &str {
        &self.metadata.name
    }

    /// Returns the age of the numbers.
    pub(super) fn age(&self, now: Timestamp) -> Duration {
        Duration::try_from(now.duration_since(self.timestamp)).unwrap_or_default()
    }

    /// Returns true if the numbers include a moment before this time.
    pub(super) fn begins_before(&self, time: Timestamp) -> bool {
        let window = document::duration::parse(&self.window).unwrap_or_default();
        self.timestamp.duration_since(time) < SignedDuration::try_from(window).unwrap_or_default()
    }

    /// Adds up the use of all containers.
    pub(super) fn usage(&self, resource: Resource) -> Result<f64, SourceError> {
        let used = self
            .containers
            .iter()
            .map(|container| container.usage.get(resource))
            .sum::<Option<f64>>();
        match used {
            // An empty list adds up to zero.
            Some(used) if !self.containers.is_empty() => Ok(used),
            _ => {
                let reason = format!(
                    "the pod `{}` has no numbers for {}",
                    self.name(),
                    resource.name()
                );
                Err(SourceError::UnexpectedAnswer(reason))
            }
        }
    }
}

impl Workload {
    /// Returns the label selector of the pods in the form of a query parameter.
    pub(super) fn selector(&self) -> Result<String, SourceError> {
        let Selector {
            match_labels,
            match_expressions,
        } = &self.spec.selector;

        let labels = match_labels
            .iter()
            .map(|(key, value)| Ok(format!("{key}={value}")));
        let expressions = match_expressions.iter().map(
            |Requirement {
                 key,
                 operator,
                 values,
             }| match operator.as_str() {
                "In" => Ok(format!("{key} in ({})", values.join(","))),
                "NotIn" => Ok(format!("{key} notin ({})", values.join(","))),
                "Exists" => Ok(key.clone()),
                "DoesNotExist" => Ok(format!("!{key}")),
                other => Err(SourceError::UnexpectedAnswer(format!(
                    "the workload's selector has the operator `{other}`"
                ))),
            },
        );

        Ok(labels
            .chain(expressions)
            .collect::<Result<Vec<_>, _>>()?
            .join(","))
    }
}
