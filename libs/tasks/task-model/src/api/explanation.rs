//! Explanation of a task's health.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{ObjectRef, ObjectStatus};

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
    /// Time at which the pod was created.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime))]
    pub created: Option<Timestamp>,
    /// Restarts of all its containers.
    #[serde(default)]
    pub restarts: u64,
}

/// Object of a task as the cluster has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LiveObject {
    /// The object.
    #[serde(flatten)]
    pub object: ObjectRef,
    /// Its fields and status, without `managedFields` and the values of Secrets. `null` if it does not exist, or
    /// belongs to somebody else.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<Object>))]
    pub manifest: Option<Value>,
    /// Its pods.
    pub pods: Vec<PodStatus>,
    /// Up to 100 events about it, its pods and their owners, newest first.
    pub events: Vec<ObjectEvent>,
    /// Number of older events.
    pub omitted_events: usize,
}

/// Event of Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ObjectEvent {
    /// Time at which it last happened.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime))]
    pub time: Option<Timestamp>,
    /// Object that it concerns, as `Kind/name`.
    pub object: String,
    /// True for the type `Warning`.
    pub warning: bool,
    /// Reason, for example `BackOff`.
    pub reason: String,
    /// Message of the cluster.
    pub message: String,
    /// Number of times that it happened.
    pub count: u64,
}
