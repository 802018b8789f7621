//! Result of a dry run.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{ObjectRef, Problem};

/// Effects of applying a revision.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "openapi", schema(as = Plan))]
pub struct DryRunResult<K = ChangeKind> {
    /// One change per object, in the order of the revision. Deletions come last.
    #[serde(default, rename = "objects")]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Change>, required = true))]
    pub changes: Vec<Change<K>>,
    /// Errors that would make the apply fail, and warnings.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub problems: Vec<Problem>,
}

impl<K> Default for DryRunResult<K> {
    fn default() -> Self {
        Self { changes: vec![], problems: vec![] }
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
