//! Response of cluster-applier to entrypoint, which looks up a tenant's extra kinds before it stores them.

use serde::{Deserialize, Serialize};
use task_model::{ExtraKind, Problem};
use utoipa::ToSchema;

/// Definitions of a tenant's extra kinds.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct KindDefinitions {
    /// The kinds, with their definitions from the default cluster. Empty if there are problems.
    pub kinds: Vec<ExtraKind>,
    /// Reasons why the tenant cannot have these kinds.
    pub problems: Vec<Problem>,
    /// Namespace in which cluster-applier runs, if it runs in the cluster.
    pub marea_namespace: Option<String>,
}
