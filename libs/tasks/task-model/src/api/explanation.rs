//! Explanation of a task's health.

use serde::{Deserialize, Serialize};

use crate::ObjectStatus;

/// Explanation of a task's health.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "openapi", schema(as = Why))]
pub struct Explanation {
    /// Summary in one sentence.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub summary: String,
    /// Objects that are not healthy. On request, also healthy ones with pods.
    pub objects: Vec<ObjectPods>,
}

/// Object of a task, with its pods.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "openapi", schema(as = Explained))]
pub struct ObjectPods {
    /// Result of the check.
    #[serde(flatten)]
    pub status: ObjectStatus,
    /// Pods of the object.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub pods: Vec<PodStatus>,
    /// Newest events about the object and its pods, as `reason: message`.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub events: Vec<String>,
}

/// Pod of an object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "openapi", schema(as = PodView))]
pub struct PodStatus {
    /// Name.
    pub name: String,
    /// Object that created the pod, for example `ReplicaSet/web-5d4f8c7b9`. Empty if nothing controls it.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub owner: String,
    /// True if the pod is ready to serve.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub ready: bool,
    /// Phase, for example `Running`.
    pub phase: String,
    /// Node that the pod runs on. Empty if it is not scheduled.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub node: String,
    /// Reason of its problem. Empty if there is none.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub reason: String,
    /// Description of the problem.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required = true))]
    pub message: String,
}
