//! Result of a dry run.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{ObjectRef, Problem};

/// Effects of applying a revision.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DryRunResult<K = ChangeKind> {
    /// One change per object, in the order of the revision. Deletions come last.
    #[serde(rename = "objects")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Change>))]
    pub changes: Vec<Change<K>>,
    /// Errors that would make the apply fail, and warnings.
    pub problems: Vec<Problem>,
    /// Effects on pods and Jobs. Missing for a deletion, and for files that would be rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub summary: Option<PlanSummary>,
}

/// Effects of a revision on pods and Jobs. Objects are named as `Kind/name`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(default)]
pub struct PlanSummary {
    /// True if the revision is an upgrade, and false if it is an installation.
    pub upgrade: bool,
    /// Workloads whose pods are replaced.
    pub replaced_pods: Vec<String>,
    /// Jobs that run, except checks.
    pub jobs: Vec<String>,
    /// Checks that run.
    pub checks: Vec<String>,
    /// Deployments that are tried in a copy first.
    pub trials: Vec<PlannedTrial>,
}

/// Deployment that is tried in a copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PlannedTrial {
    /// The Deployment.
    pub object: String,
    /// `canary` or `blue-green`.
    pub rollout: String,
    /// True if the revision waits until somebody approves it.
    pub needs_approval: bool,
}

impl<K> Default for DryRunResult<K> {
    fn default() -> Self {
        Self {
            changes: vec![],
            problems: vec![],
            summary: None,
        }
    }
}

/// Planned change of one object.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Change<K = ChangeKind> {
    /// The object.
    #[serde(flatten)]
    pub object: ObjectRef,
    /// Kind of the change.
    #[cfg_attr(feature = "openapi", schema(value_type = ChangeKind))]
    pub change: K,
    /// Fields that would change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<FieldChange>,
}

/// Kind of a planned change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum ChangeKind {
    /// The object is created.
    Create,
    /// The object is changed in place.
    Update,
    /// Nothing changes, or a `kind: Job` already ran.
    Unchanged,
    /// A `kind: Job` that has finished, or that may be replaced while it runs, is deleted and created again.
    Replace,
    /// The object is deleted: after the revision is healthy, or during the apply if it is a `kind: Job` whose desired
    /// version already ran.
    Delete,
    /// The object is no longer in the revision, but is kept.
    Keep,
}

/// Field that would change.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FieldChange {
    /// Path, for example `spec.template.spec.containers[0].image`.
    pub field: String,
    /// Current value. Absent if the field is not set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Value>,
    /// New value. Absent if the field is removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Value>,
}
