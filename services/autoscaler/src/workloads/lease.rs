//! Reads and writes the Lease with which replicas elect a leader.

use k8s_openapi::api::coordination::v1::Lease;
use kube::api::{Api, PostParams};

use super::{ClusterError, FIELD_MANAGER, Workloads, with_timeout};

/// Namespace and name of a Lease.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseName {
    /// Namespace.
    pub namespace: String,
    /// Name.
    pub name: String,
}

/// Requests for the Lease do not wait for a permit, because the leadership depends on them.
impl Workloads {
    /// Reads a Lease. Returns `None` if it does not exist.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn read_lease(&self, lease: &LeaseName) -> Result<Option<Lease>, ClusterError> {
        with_timeout(self.leases(lease).get_opt(&lease.name)).await
    }

    /// Creates a Lease, or replaces it if it still has the `resourceVersion` in its metadata.
    ///
    /// # Errors
    /// If another process has changed it ([`ClusterError::is_conflict`]), or the API server refuses or does not answer.
    pub async fn write_lease(
        &self,
        name: &LeaseName,
        lease: &Lease,
    ) -> Result<Lease, ClusterError> {
        let api = self.leases(name);
        let manager = PostParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            dry_run: false,
        };
        match lease.metadata.resource_version {
            None => with_timeout(api.create(&manager, lease)).await,
            Some(_) => with_timeout(api.replace(&name.name, &manager, lease)).await,
        }
    }

    fn leases(&self, lease: &LeaseName) -> Api<Lease> {
        Api::namespaced(self.client.clone(), &lease.namespace)
    }
}
