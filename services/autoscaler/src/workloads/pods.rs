//! Lists the pods of a workload and chooses which ones a Deployment removes first.

use apply_engine::from_kube_time;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, PodStatus};
use kube::api::{Api, ApiResource, ListParams, NotUsed, Object, Patch, PatchParams};
use scaling::{DeletionCost, PodState, WorkloadKind, WorkloadRef};
use serde_json::json;

use super::{ClusterError, FIELD_MANAGER, Workloads};

#[cfg(test)]
mod tests;

/// Annotation by which a ReplicaSet chooses the pods to remove, lowest first.
const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";
/// Labels with the revision of the template, for Deployments and StatefulSets.
const REVISION_LABELS: [&str; 2] = ["pod-template-hash", "controller-revision-hash"];

/// Pod without its spec, which is large and not needed here.
type PodObject = Object<NotUsed, PodStatus>;

impl Workloads {
    /// Lists the pods of a workload, without those that have ended or are being deleted.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn list_pods(&self, workload: &WorkloadRef) -> Result<Vec<PodState>, ClusterError> {
        Ok(self
            .read_pods(workload)
            .await?
            .iter()
            .map(describe_pod)
            .collect())
    }

    /// Returns true if the workload has a pod from before this time. Otherwise, it was scaled up from zero since then.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn has_older_pod(
        &self,
        workload: &WorkloadRef,
        time: Timestamp,
    ) -> Result<bool, ClusterError> {
        let pods = self.read_pods(workload).await?;
        let mut creation_times = pods
            .iter()
            .filter_map(|pod| pod.metadata.creation_timestamp.as_ref());
        Ok(creation_times.any(|created| from_kube_time(created.0) < time))
    }

    async fn read_pods(&self, workload: &WorkloadRef) -> Result<Vec<PodObject>, ClusterError> {
        let api = self.api_of(workload);
        let scale = self.send(api.get_scale(&workload.name)).await?;
        let selector = scale
            .status
            .and_then(|status| status.selector)
            .unwrap_or_default();
        // An empty selector would select the pods of all workloads.
        if selector.is_empty() {
            return Ok(vec![]);
        }

        let list = self
            .send(
                self.pod_api(&workload.namespace)
                    .list(&ListParams::default().labels(&selector)),
            )
            .await?;
        Ok(list
            .items
            .into_iter()
            .filter(|pod| counts(pod) && belongs_to(pod, workload))
            .collect())
    }

    fn pod_api(&self, namespace: &str) -> Api<PodObject> {
        Api::namespaced_with(
            self.client.clone(),
            namespace,
            &ApiResource::erase::<Pod>(&()),
        )
    }

    /// Writes the deletion cost of a pod. Does nothing if the pod is gone.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn set_deletion_cost(
        &self,
        namespace: &str,
        cost: &DeletionCost,
    ) -> Result<(), ClusterError> {
        let value = (cost.cost != 0).then(|| cost.cost.to_string());
        let patch = Patch::Merge(json!({"metadata": {"annotations": {DELETION_COST: value}}}));
        let pods = self.pod_api(namespace);
        let manager = PatchParams::apply(FIELD_MANAGER);
        match self
            .send(pods.patch_metadata(&cost.pod, &manager, &patch))
            .await
        {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }
}

/// Returns true if the pod counts as a replica.
fn counts(pod: &PodObject) -> bool {
    let phase = pod
        .status
        .as_ref()
        .and_then(|status| status.phase.as_deref());
    pod.metadata.deletion_timestamp.is_none() && !matches!(phase, Some("Succeeded" | "Failed"))
}

/// Returns true if the workload controls the pod. Selectors of two workloads may overlap.
fn belongs_to(pod: &PodObject, workload: &WorkloadRef) -> bool {
    let mut owners = pod.metadata.owner_references.iter().flatten();
    let Some(owner) = owners.find(|owner| owner.controller == Some(true)) else {
        return false;
    };
    match workload.kind {
        WorkloadKind::StatefulSet => owner.kind == "StatefulSet" && owner.name == workload.name,
        // The ReplicaSet is named after the Deployment and the hash of its template.
        WorkloadKind::Deployment => {
            owner.kind == "ReplicaSet"
                && owner.name == format!("{}-{}", workload.name, read_revision(pod))
        }
    }
}

fn read_revision(pod: &PodObject) -> &str {
    let Some(labels) = &pod.metadata.labels else {
        return "";
    };
    REVISION_LABELS
        .iter()
        .find_map(|name| labels.get(*name))
        .map_or("", String::as_str)
}

fn describe_pod(pod: &PodObject) -> PodState {
    let status = pod.status.as_ref();
    let annotations = pod.metadata.annotations.as_ref();
    let cost = annotations.and_then(|annotations| annotations.get(DELETION_COST)?.parse().ok());
    PodState {
        name: pod.metadata.name.clone().unwrap_or_default(),
        running: status.is_some_and(has_running_container),
        ready: status.is_some_and(is_ready),
        revision: read_revision(pod).to_owned(),
        deletion_cost: cost.unwrap_or_default(),
    }
}

fn has_running_container(status: &PodStatus) -> bool {
    let mut containers = status.container_statuses.iter().flatten();
    containers.any(|container| {
        container
            .state
            .as_ref()
            .is_some_and(|state| state.running.is_some())
    })
}

fn is_ready(status: &PodStatus) -> bool {
    status
        .conditions
        .iter()
        .flatten()
        .any(|condition| condition.type_ == "Ready" && condition.status == "True")
}
