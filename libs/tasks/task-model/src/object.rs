//! References to Kubernetes objects, and their health.

use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

mod flat;
mod groups;

pub use groups::group_unhealthy;

/// Reason shown for an object whose new containers have not yet passed their probes, or stayed up for long enough.
pub const STARTING: &str = "Starting";
/// Reason shown for an object whose pods wait for Kueue.
pub const QUEUED: &str = "Queued";
/// Reason shown for an object that waits for others.
pub const WAITING: &str = "Waiting";
/// Reason shown for an object of the task that the revision does not have. Its health does not count for the task.
pub const NOT_PRUNED: &str = "NotPruned";
/// Reason shown for an object that a deletion in progress leaves in the cluster.
pub const KEPT: &str = "Kept";
/// Reason of a Job that has reached its `activeDeadlineSeconds`.
pub const JOB_DEADLINE_EXCEEDED: &str = "DeadlineExceeded";

/// Reference to one Kubernetes object. Sorts by namespace, API version, kind and name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ObjectRef {
    /// Namespace; empty for a cluster-scoped object.
    pub namespace: String,
    /// API version, for example `apps/v1` or `v1`.
    pub api_version: String,
    /// Kind, for example `Deployment`.
    pub kind: String,
    /// Name of the object.
    pub name: String,
}

/// Writes `Kind/name`, the form shown by the command line and the web page.
impl fmt::Display for ObjectRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind, self.name)
    }
}

impl ObjectRef {
    /// Returns true for the same object, in any version of its API.
    pub fn is_same(&self, other: &Self) -> bool {
        self.name == other.name && self.kind == other.kind && self.namespace == other.namespace
    }
}

/// Health of one object or of a whole task.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Health {
    /// The object is in the state that its manifest asks for.
    Healthy,
    /// The object is not ready yet.
    #[default]
    Progressing,
    /// The object failed, or was healthy before and no longer is.
    Degraded,
}

/// Status of one object, as seen by a check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(from = "flat::FlatStatus")]
pub struct ObjectStatus {
    /// The object.
    #[serde(flatten)]
    pub object: ObjectRef,
    /// Health of the object.
    pub health: Health,
    /// Machine-readable reason, for example `Complete` or `ImagePullBackOff`; empty if none applies.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// Short human-readable message, for example `ready 2/3`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Time of the last change that the cluster reports: of the object's conditions and, if it is unhealthy, also of
    /// its spec and pods. The creation time if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime))]
    pub since: Option<Timestamp>,
}

/// Returns the health of a revision that runs. A Service without pods does not fail it, but is degraded.
pub fn find_worst_health(objects: &[ObjectStatus]) -> Health {
    let own = objects.iter().filter(|status| status.reason != NOT_PRUNED);
    own.map(|status| status.health)
        .max()
        .unwrap_or(Health::Healthy)
}

/// Returns true if a failed revision has written objects, and all of them are healthy.
pub fn has_recovered(objects: &[ObjectStatus]) -> bool {
    let mut written = objects
        .iter()
        .filter(|status| ![WAITING, NOT_PRUNED].contains(&status.reason.as_str()))
        .peekable();
    written.peek().is_some() && written.all(|status| status.health == Health::Healthy)
}
