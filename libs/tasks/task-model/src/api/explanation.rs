//! Explanation of a task's health.

use serde::{Deserialize, Serialize};

use crate::ObjectStatus;

/// Explanation of a task's health.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Explanation {
    /// Summary in one sentence.
    pub summary: String,
    /// Objects that are not healthy. On request, also healthy ones with pods.
    pub objects: Vec<ObjectPods>,
}

/// Object of a task, with its pods.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ObjectPods {
    /// Result of the check.
    #[serde(flatten)]
    pub status: ObjectStatus,
    /// Pods of the object.
    pub pods: Vec<PodStatus>,
    /// Newest events about the object and its pods, as `reason: message`.
    pub events: Vec<String>,
}

/// Pod of an object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PodStatus {
    /// Name.
    pub name: String,
    /// Object that created the pod, for example `ReplicaSet/web-5d4f8c7b9`. Empty if nothing controls it.
    pub owner: String,
    /// True if the pod is ready to serve.
    pub ready: bool,
    /// Phase, for example `Running`.
    pub phase: String,
    /// Node that the pod runs on. Empty if it is not scheduled.
    pub node: String,
    /// Reason of its problem. Empty if there is none.
    pub reason: String,
    /// Description of the problem.
    pub message: String,
}
