//! Reads workloads and sets their number of replicas.

use jiff::Timestamp;
use k8s_openapi::api::{
    apps::v1::{Deployment, StatefulSet},
    autoscaling::v1::{Scale, ScaleSpec},
};
use kube::api::{Api, ApiResource, Object, ObjectMeta, Patch, PatchParams, PostParams};
use scaling::{ReplicasWriter, WorkloadKind, WorkloadRef, WorkloadState};
use serde::Deserialize;
use serde_json::json;
use task_model::annotations::SCALED_BY;

use super::{ClusterError, FIELD_MANAGER, Workloads, writer::find_last_write};

/// Annotation that is changed to make earlier writes fail.
const LEADER_ANNOTATION: &str = "marea.dev/autoscaler-leader";

/// Workload as the cluster has it.
#[derive(Debug, Clone)]
pub struct Workload {
    /// Replicas and their writer.
    pub state: WorkloadState,
    /// `metadata.resourceVersion`. A write names it.
    pub version: String,
    /// `metadata.uid`.
    pub uid: String,
    /// Time at which the autoscaler set the current replicas, or now if the API server has not recorded it. `None` if
    /// somebody else set them.
    pub scaled_at: Option<Timestamp>,
    /// Time at which a person set the current replicas; `None` if nobody did, or if the API server has not recorded it.
    pub set_by_hand_at: Option<Timestamp>,
    /// Rule that sets the replicas, according to the annotation.
    pub claimed_by: Option<String>,
}

/// Result of an attempt to scale.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScaleOutcome {
    /// The workload has the new number of replicas.
    Scaled,
    /// The workload has changed since it was read, and keeps its replicas.
    Outdated,
}

/// Fields of a Deployment or StatefulSet that matter here. The rest is not kept in memory.
pub(super) type AnyWorkload = Object<WorkloadSpec, WorkloadStatus>;

#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct WorkloadSpec {
    replicas: Option<u32>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct WorkloadStatus {
    ready_replicas: Option<u32>,
}

impl Workloads {
    pub(super) fn api_of(&self, workload: &WorkloadRef) -> Api<AnyWorkload> {
        let resource = match workload.kind {
            WorkloadKind::Deployment => ApiResource::erase::<Deployment>(&()),
            WorkloadKind::StatefulSet => ApiResource::erase::<StatefulSet>(&()),
        };
        Api::namespaced_with(self.client.clone(), &workload.namespace, &resource)
    }

    /// Reads a workload.
    ///
    /// # Errors
    /// If it does not exist, or the API server refuses or does not answer.
    pub async fn read(&self, workload: &WorkloadRef) -> Result<Workload, ClusterError> {
        self.send(self.api_of(workload).get(&workload.name))
            .await
            .map(describe_workload)
    }

    /// Sets the number of replicas, unless the workload has changed since it had this version.
    ///
    /// # Errors
    /// If the API server refuses or does not answer. After [`ClusterError::Unavailable`] the replicas may have changed.
    pub async fn set_replicas(
        &self,
        workload: &WorkloadRef,
        replicas: u32,
        version: &str,
    ) -> Result<ScaleOutcome, ClusterError> {
        let scale = Scale {
            metadata: ObjectMeta {
                name: Some(workload.name.clone()),
                namespace: Some(workload.namespace.clone()),
                resource_version: Some(version.to_owned()),
                ..ObjectMeta::default()
            },
            spec: Some(ScaleSpec {
                replicas: Some(i32::try_from(replicas).unwrap_or(i32::MAX)),
            }),
            status: None,
        };
        let manager = PostParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PostParams::default()
        };

        match self
            .send(
                self.api_of(workload)
                    .replace_scale(&workload.name, &manager, &scale),
            )
            .await
        {
            Ok(_) => Ok(ScaleOutcome::Scaled),
            Err(error) if error.is_conflict() => Ok(ScaleOutcome::Outdated),
            Err(error) => Err(error),
        }
    }

    /// Changes a workload without an effect on its pods, so that every write that was decided before fails. `id` must
    /// differ from the last one.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn invalidate_writes(
        &self,
        workload: &WorkloadRef,
        id: &str,
    ) -> Result<(), ClusterError> {
        self.annotate(workload, LEADER_ANNOTATION, Some(id))
            .await
            .map(drop)
    }

    /// Writes the name of the rule that sets the replicas into an annotation, or removes it. Returns the workload.
    ///
    /// # Errors
    /// If the workload does not exist, or the API server refuses or does not answer.
    pub async fn set_claim(
        &self,
        workload: &WorkloadRef,
        rule: Option<&str>,
    ) -> Result<Workload, ClusterError> {
        self.annotate(workload, SCALED_BY, rule)
            .await
            .map(describe_workload)
    }

    /// Writes an annotation through `status`, because the right to do so does not include the pod template.
    async fn annotate(
        &self,
        workload: &WorkloadRef,
        key: &str,
        value: Option<&str>,
    ) -> Result<AnyWorkload, ClusterError> {
        let patch = Patch::Merge(json!({"metadata": {"annotations": {key: value}}}));
        let manager = PatchParams::apply(FIELD_MANAGER);
        self.send(self.api_of(workload).patch_subresource(
            "status",
            &workload.name,
            &manager,
            &patch,
        ))
        .await
    }
}

fn describe_workload(object: AnyWorkload) -> Workload {
    let last_write = find_last_write(
        object
            .metadata
            .managed_fields
            .as_deref()
            .unwrap_or_default(),
    );
    let ready = object
        .status
        .and_then(|status| status.ready_replicas)
        .unwrap_or_default();
    // The API server stores 1 if a manifest has no `replicas`.
    let replicas = object.spec.replicas.unwrap_or(1);

    Workload {
        state: WorkloadState {
            replicas,
            ready,
            writer: last_write.writer,
        },
        version: object.metadata.resource_version.unwrap_or_default(),
        uid: object.metadata.uid.unwrap_or_default(),
        scaled_at: last_write
            .is_ours
            .then(|| last_write.at.unwrap_or_else(Timestamp::now)),
        set_by_hand_at: if last_write.writer == ReplicasWriter::Person {
            last_write.at
        } else {
            None
        },
        claimed_by: object
            .metadata
            .annotations
            .and_then(|mut annotations| annotations.remove(SCALED_BY)),
    }
}
