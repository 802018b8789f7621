//! Workloads to which the leader may be writing. They are stored in the Lease.

use std::{collections::BTreeMap, sync::Arc};

use k8s_openapi::api::coordination::v1::Lease;
use parking_lot::Mutex;
use scaling::WorkloadRef;

#[cfg(test)]
mod tests;

/// Annotation of the Lease with the workloads, as JSON.
const ANNOTATION: &str = "marea.dev/open-writes";

/// Workloads with the number of open writes. Clones share them.
#[derive(Clone, Default)]
pub(super) struct OpenWrites(Arc<Mutex<BTreeMap<WorkloadRef, usize>>>);

/// Announced write. The workload stays in the Lease if this is dropped, because the write may have been sent.
#[must_use = "call `finish` when the response has arrived"]
pub struct OpenWrite {
    writes: OpenWrites,
    workload: WorkloadRef,
}

impl OpenWrite {
    /// Removes the write after its response, or if it was never sent.
    pub fn finish(self) {
        self.writes.remove(&self.workload);
    }
}

impl OpenWrites {
    /// Reads the workloads that the previous leader left in the Lease.
    pub fn from_lease(lease: &Lease) -> Self {
        let annotation = lease
            .metadata
            .annotations
            .as_ref()
            .and_then(|annotations| annotations.get(ANNOTATION));
        let workloads: Vec<WorkloadRef> = annotation
            .and_then(|text| serde_json::from_str(text).ok())
            .unwrap_or_default();
        Self(Arc::new(Mutex::new(
            workloads
                .into_iter()
                .map(|workload| (workload, 1))
                .collect(),
        )))
    }

    /// Sets the annotation of the Lease.
    pub fn annotate_lease(&self, lease: &mut Lease) {
        let workloads = serde_json::to_string(&self.list()).expect("workloads are text");
        lease
            .metadata
            .annotations
            .get_or_insert_default()
            .insert(ANNOTATION.to_owned(), workloads);
    }

    pub fn list(&self) -> Vec<WorkloadRef> {
        self.0.lock().keys().cloned().collect()
    }

    pub fn contains(&self, workload: &WorkloadRef) -> bool {
        self.0.lock().contains_key(workload)
    }

    pub fn add(&self, workload: &WorkloadRef) -> OpenWrite {
        *self.0.lock().entry(workload.clone()).or_default() += 1;
        OpenWrite {
            writes: self.clone(),
            workload: workload.clone(),
        }
    }

    pub fn remove(&self, workload: &WorkloadRef) {
        let mut writes = self.0.lock();
        let left = writes
            .remove(workload)
            .unwrap_or_default()
            .saturating_sub(1);
        if left > 0 {
            writes.insert(workload.clone(), left);
        }
    }
}
