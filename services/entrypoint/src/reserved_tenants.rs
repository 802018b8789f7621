//! Names of tenants that Marea itself uses.

use task_model::TenantName;

/// Names that no other tenant may have: those of the tenants of `marea up` and of the configured administrator, and
/// those in the keys of [leases](task_states::ServiceLease), also of earlier versions.
const RESERVED_NAMES: [&str; 4] = ["local", "platform", "marea-sweep", "marea-refold"];

/// Returns true for a tenant that has no record, and cannot be created or deleted.
pub fn is_reserved_tenant(name: &TenantName) -> bool {
    RESERVED_NAMES.contains(&name.as_str())
}
