//! Reads the namespaces of a tenant, even if its record is invalid.

use task_model::TenantName;
use task_records::Records;

/// Returns the namespaces of a tenant; `None` if there is no such tenant. If the tenant's record is invalid,
/// returns the namespaces that it has claimed, so that an administrator can replace or delete the tenant.
pub async fn read_namespaces(
    records: &Records,
    name: &TenantName,
) -> Result<Option<Vec<String>>, blobs::Error> {
    match records.access().read_tenant(name).await {
        Err(blobs::Error::Corrupt { .. }) => Ok(Some(
            records.namespaces().list_claimed_namespaces(name).await?,
        )),
        tenant => Ok(tenant?.map(|tenant| tenant.namespaces)),
    }
}
