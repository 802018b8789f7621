//! Messages about what a tenant leaves when it is deleted.

use serde::{Deserialize, Serialize};

use crate::{ExtraKind, ObjectRef, TaskId, TenantName};

/// What a tenant leaves when it is deleted, or has left.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct TenantRemains {
    /// True if the tenant is deleted already.
    pub deleted: bool,
    /// Names of its contests.
    pub contests: Vec<String>,
    /// Objects that its deleted tasks have left in the clusters, such as Secrets and volume claims.
    pub objects: Vec<LeftObject>,
    /// Number of its tasks that have records.
    pub tasks: u64,
    /// Number of days on which it has usage.
    pub usage_days: u64,
    /// Number of records on its version board.
    pub version_records: u64,
    /// Number of the receivers of its events. They are deleted with the tenant.
    pub receivers: u64,
}

/// An object that a deleted task has left.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LeftObject {
    /// The object.
    pub object: ObjectRef,
    /// Its cluster; empty for the default one.
    pub target: String,
    /// What a purge does with it.
    pub state: LeftState,
}

/// State of an object that a deleted task has left.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum LeftState {
    /// It exists, and a purge deletes it.
    Kept,
    /// Its task was deleted with `keep_objects`. It may belong to another tool now, so a purge leaves it.
    HandedOver,
    /// Marea may not read it any more, so a purge leaves it.
    Denied,
    /// The cluster has not answered.
    Unknown,
}

/// Progress of purging a tenant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PurgeProgress {
    /// What the purge waits for; `null` when it has finished.
    pub waiting_for: Option<String>,
}

/// Objects that one deleted task has left, with all that `cluster-applier` needs to find them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptObjects {
    /// Tenant of the task.
    pub tenant: TenantName,
    /// Id of the task.
    pub task: TaskId,
    /// Its cluster; empty for the default one.
    pub target: String,
    /// Account that has written the objects.
    pub run_as: Option<String>,
    /// Definitions of their extra kinds.
    pub extra_kinds: Vec<ExtraKind>,
    /// True if the task was deleted with `keep_objects`.
    pub is_handed_over: bool,
    /// The objects.
    pub objects: Vec<ObjectRef>,
}
