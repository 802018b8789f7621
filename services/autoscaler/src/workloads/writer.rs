//! Finds out who set the number of replicas. Pure.

use apply_engine::from_kube_time;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use scaling::ReplicasWriter;

use super::FIELD_MANAGER;

#[cfg(test)]
mod tests;

/// Beginnings of the managers that write replicas for other autoscalers: HorizontalPodAutoscalers and KEDA.
const OTHER_AUTOSCALERS: [&str; 2] = ["kube-controller-manager", "keda"];

/// Managers that write replicas for people through the object itself. `kubectl scale` uses the `scale` subresource.
const MANUAL_COMMANDS: [&str; 2] = ["kubectl-edit", "kubectl-patch"];

/// Last write of `spec.replicas`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ReplicasWrite {
    pub(super) writer: ReplicasWriter,
    /// True if the writer is this autoscaler, and not another one.
    pub(super) is_ours: bool,
    /// Time of the write if the writer is this autoscaler or a person. The API server records it for `kubectl edit` and
    /// `kubectl patch`, but not for `kubectl scale` and this autoscaler, which write to the `scale` subresource.
    pub(super) at: Option<Timestamp>,
}

impl ReplicasWrite {
    fn new(writer: ReplicasWriter, entry: &ManagedFieldsEntry) -> Self {
        let is_ours = writer == ReplicasWriter::Autoscaler;
        Self {
            writer,
            is_ours,
            at: entry.time.as_ref().map(|time| from_kube_time(time.0)),
        }
    }
}

/// Finds the last write of `spec.replicas`.
pub(super) fn find_last_write(entries: &[ManagedFieldsEntry]) -> ReplicasWrite {
    let owners = || entries.iter().filter(|entry| owns_replicas(entry));
    // Several managers own the field if they applied the same value.
    if let Some(own) = owners().find(|entry| entry.manager.as_deref() == Some(FIELD_MANAGER)) {
        return ReplicasWrite::new(ReplicasWriter::Autoscaler, own);
    }
    if let Some(person) = owners().find(|entry| is_person(entry)) {
        return ReplicasWrite::new(ReplicasWriter::Person, person);
    }

    // Any other writer of `scale` is an autoscaler. Its number is not kept like that of a person, even if the
    // autoscaler was deleted since.
    let is_scaled = owners().any(uses_scale);
    let writer = if is_scaled {
        ReplicasWriter::Autoscaler
    } else {
        ReplicasWriter::Manifest
    };
    ReplicasWrite {
        writer,
        is_ours: false,
        at: None,
    }
}

fn is_person(entry: &ManagedFieldsEntry) -> bool {
    let manager = entry.manager.as_deref().unwrap_or_default();
    MANUAL_COMMANDS.contains(&manager) || (uses_scale(entry) && !is_other_autoscaler(entry))
}

fn uses_scale(entry: &ManagedFieldsEntry) -> bool {
    entry.subresource.as_deref() == Some("scale")
}

fn is_other_autoscaler(entry: &ManagedFieldsEntry) -> bool {
    let manager = entry.manager.as_deref().unwrap_or_default();
    OTHER_AUTOSCALERS
        .iter()
        .any(|other| manager.starts_with(other))
}

fn owns_replicas(entry: &ManagedFieldsEntry) -> bool {
    entry
        .fields_v1
        .as_ref()
        .is_some_and(|fields| !fields.0["f:spec"]["f:replicas"].is_null())
}
