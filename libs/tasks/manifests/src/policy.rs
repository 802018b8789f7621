//! Checks what a tenant may do: namespaces, permissions, Pod Security Standards and RBAC.

use schema::kinds::Kind;
use task_model::{Tenant, access::Policy};

use crate::{defaults::Defaults, object::Object, report::Report};

pub mod annotations;
mod baseline;
mod capability;
mod metadata;
mod rbac;
mod restricted;
mod security;

use capability::CapabilityCheck;
pub use metadata::is_dropped_annotation;
pub use restricted::MissingSettings;
pub use security::Pod;

/// Checks an object against the tenant's permissions. With [`Defaults::Add`], settings that the `restricted` policy
/// requires may be missing, because Marea adds them later.
pub fn check(object: &Object, tenant: &Tenant, defaults: Defaults, report: &mut Report) {
    metadata::check(object, tenant, report);
    // The cluster's administrator could lift any other limit.
    if tenant.cluster_wide {
        return;
    }
    check_kind(object, tenant, report);
    if let Some(spec) = object.pod_spec() {
        CapabilityCheck { tenant, report }.check_pod(&spec);
    }
    let Some(pod) = Pod::of(object) else { return };
    if tenant.policy != Policy::Privileged {
        baseline::check(&pod, report);
    }
    if tenant.policy == Policy::Restricted {
        restricted::check(&pod, defaults, report);
    }
}

/// Checks the fields outside of pods with which a tenant could reach beyond its namespaces.
fn check_kind(object: &Object, tenant: &Tenant, report: &mut Report) {
    let root = object.root();
    match object.kind.id {
        Kind::Ingress => CapabilityCheck { tenant, report }.check_ingress(&root),
        Kind::DaemonSet => {
            CapabilityCheck { tenant, report }.check_daemon_set(&root.get_or_absent("kind"))
        }
        Kind::Role => rbac::check_role(&root, report),
        Kind::RoleBinding => rbac::check_binding(&root, tenant, report),
        Kind::Secret => CapabilityCheck { tenant, report }.check_secret(&root),
        Kind::Service => CapabilityCheck { tenant, report }.check_service(&root),
        Kind::ConfigMap
        | Kind::CronJob
        | Kind::Deployment
        | Kind::HorizontalPodAutoscaler
        | Kind::Job
        | Kind::NetworkPolicy
        | Kind::PersistentVolumeClaim
        | Kind::Pod
        | Kind::PodDisruptionBudget
        | Kind::ReplicaSet
        | Kind::ServiceAccount
        | Kind::StatefulSet
        | Kind::Other => {}
    }
}
