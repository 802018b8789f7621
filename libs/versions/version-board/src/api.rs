//! Messages of the HTTP interface for the version board. The conventions of `task_model::api` apply.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Name, ReportEffect, ServiceRow};

/// A service in all environments, with its workloads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServiceVersions {
    /// Row of the board.
    #[serde(flatten)]
    pub row: ServiceRow,
    /// Workloads by environment, namespace and name.
    pub workloads: Vec<ServiceWorkload>,
}

/// Workload of a service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ServiceWorkload {
    /// Environment.
    pub environment: Name,
    /// `Deployment`, `StatefulSet`, `DaemonSet` or `Rollout`.
    pub kind: String,
    /// Namespace.
    pub namespace: String,
    /// Name.
    pub name: String,
    /// Image of the main container.
    pub image: String,
    /// Ready pods.
    pub ready: u32,
    /// Wanted pods.
    pub desired: u32,
    /// Explanation in one sentence. Empty if all pods are ready.
    pub text: String,
}

/// Effect of a report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ReportReceipt {
    /// Service.
    pub service: Name,
    /// Environment.
    pub environment: Name,
    /// `current` if the report says what should run now, `late` if a newer one is known, `repeated` if nothing changed.
    pub outcome: ReportEffect,
}
