//! The few fields of Kubernetes' objects that the board needs. Environment variables and all other fields are dropped
//! while an answer is parsed.
//!
//! Every field may be missing, because kube logs the whole text of an answer that it cannot parse.

use std::collections::BTreeMap;

use apply_engine::from_kube_time;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta};
use kube::core::{NotUsed, Object};
use serde::Deserialize;
use serde_json::Value;
use task_model::annotations::COMPUTATION;
use task_model::trial::{COPY_LABEL, STEP_ANNOTATION, TrialStep};
use version_board::{
    ControllerKind, Name, PodCounts, PodFailure, RunningTrial, RunningWorkload, SERVICE_LABELS,
    Stall,
};

use crate::containers::{PodImages, PodSpec};

#[cfg(test)]
mod tests;

/// Label of the pods of Argo Rollouts.
const ROLLOUT_POD_LABEL: &str = "rollouts-pod-template-hash";
/// Label that names the application to which several workloads belong.
const PART_OF_LABEL: &str = "app.kubernetes.io/part-of";
/// Label that tells the workloads of a chart apart.
const COMPONENT_LABEL: &str = "app.kubernetes.io/component";

/// Deployment, StatefulSet, DaemonSet or Rollout.
pub type WorkloadObject = Object<WorkloadSpec, WorkloadStatus>;
/// Pod.
pub type PodObject = Object<PodSpec, PodStatus>;

/// Spec of all kinds.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct WorkloadSpec {
    replicas: Option<u32>,
    paused: Option<bool>,
    update_strategy: Option<UpdateStrategy>,
    template: Option<PodTemplate>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct UpdateStrategy {
    r#type: Option<String>,
    rolling_update: Option<RollingUpdate>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct RollingUpdate {
    partition: Option<u32>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct PodTemplate {
    metadata: Option<TemplateMetadata>,
    spec: Option<PodSpec>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct TemplateMetadata {
    labels: Option<BTreeMap<String, String>>,
    annotations: Option<BTreeMap<String, String>>,
}

/// Status of all kinds. A DaemonSet has other names for its numbers.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct WorkloadStatus {
    /// A number, or a text in a Rollout.
    observed_generation: Value,
    /// Only a Rollout has one.
    phase: Option<String>,
    replicas: Option<u32>,
    updated_replicas: Option<u32>,
    ready_replicas: Option<u32>,
    desired_number_scheduled: Option<u32>,
    current_number_scheduled: Option<u32>,
    updated_number_scheduled: Option<u32>,
    number_ready: Option<u32>,
    conditions: Option<Vec<Condition>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Condition {
    r#type: String,
    status: String,
    reason: Option<String>,
    message: Option<String>,
    last_update_time: Option<Timestamp>,
}

/// Status of a pod.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodStatus {
    phase: Option<String>,
    conditions: Option<Vec<Condition>>,
    init_container_statuses: Option<Vec<ContainerStatus>>,
    container_statuses: Option<Vec<ContainerStatus>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ContainerStatus {
    ready: bool,
    restart_count: i64,
    state: Option<ContainerState>,
    last_state: Option<ContainerState>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct ContainerState {
    waiting: Option<StateDetail>,
    running: Option<NotUsed>,
    terminated: Option<StateDetail>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct StateDetail {
    reason: Option<String>,
    exit_code: Option<i32>,
}

/// Identifies a workload of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WorkloadKey {
    /// Namespace.
    pub namespace: Box<str>,
    /// Name.
    pub name: Box<str>,
    /// Kind.
    pub kind: ControllerKind,
}

impl WorkloadKey {
    /// Returns the key of an object of this kind.
    pub fn new(kind: ControllerKind, metadata: &ObjectMeta) -> Self {
        let text = |text: &Option<String>| text.as_deref().unwrap_or_default().into();
        Self {
            namespace: text(&metadata.namespace),
            name: text(&metadata.name),
            kind,
        }
    }
}

/// Pod as the board needs it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedPod {
    /// Workload.
    pub owner: WorkloadKey,
    /// Worst problem.
    pub problem: Option<PodFailure>,
    /// Service that its labels name.
    pub labeled_service: Option<Name>,
    /// Images.
    pub images: PodImages,
    /// Time of its creation.
    pub created: Option<Timestamp>,
}

/// Temporary copy of a Deployment. The board shows it only in the cell of its original.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedCopy {
    /// Workload that was copied.
    pub original: WorkloadKey,
    /// Step and images.
    pub trial: RunningTrial,
}

/// Describes the temporary copy of a trial. `None` for any other workload.
pub fn describe_copy(kind: ControllerKind, object: &WorkloadObject) -> Option<ObservedCopy> {
    let metadata = &object.metadata;
    let name = metadata.labels.as_ref()?.get(COPY_LABEL)?.as_str().into();

    let step = metadata
        .annotations
        .as_ref()
        .and_then(|all| TrialStep::parse(all.get(STEP_ANNOTATION)?));
    // Another cluster may run a newer Marea with further steps.
    let step = if let Some(step) = step {
        step.describe()
    } else {
        "under way"
    };
    let trial = RunningTrial {
        step,
        images: describe_workload(kind, object).images,
    };

    Some(ObservedCopy {
        original: WorkloadKey {
            name,
            ..WorkloadKey::new(kind, metadata)
        },
        trial,
    })
}

/// Returns false for temporary copies, and for the workers of a computation, which come and go with their work.
pub fn is_service(object: &WorkloadObject) -> bool {
    let ObjectMeta {
        labels,
        annotations,
        ..
    } = &object.metadata;
    labels
        .as_ref()
        .is_none_or(|labels| !labels.contains_key(COPY_LABEL))
        && annotations
            .as_ref()
            .is_none_or(|annotations| !annotations.contains_key(COMPUTATION))
}

/// Describes a workload. Its earlier state and its pods are unknown here, so every change of the template counts as a
/// change of the images. [`RunningWorkload::incomplete_since`] and the images of pods are left to the caller.
pub fn describe_workload(kind: ControllerKind, object: &WorkloadObject) -> RunningWorkload {
    let metadata = &object.metadata;
    let spec = &object.spec;
    let status = object.status.clone().unwrap_or_default();
    let changed = find_template_change(metadata.managed_fields.as_deref().unwrap_or_default());

    let PodTemplate {
        metadata: pod_metadata,
        spec: pod_spec,
    } = spec.template.clone().unwrap_or_default();
    let TemplateMetadata {
        labels,
        annotations,
    } = pod_metadata.unwrap_or_default();

    let labeled_service = find_labeled_service(metadata.labels.as_ref())
        .or_else(|| find_labeled_service(labels.as_ref()));
    let names = [
        metadata.name.as_deref(),
        labeled_service.as_ref().map(Name::as_str),
    ];
    let names: Vec<&str> = names.into_iter().flatten().collect();
    let PodImages {
        images,
        is_main_known,
    } = pod_spec
        .unwrap_or_default()
        .list_images(annotations.as_ref(), &names);

    let is_observed =
        read_generation(&status.observed_generation) >= metadata.generation.unwrap_or_default();
    let pods = count_pods(kind, spec, &status);
    let is_held_back = pods.desired_updated == 0
        && pods.desired > 0
        && pods.total > 0
        && (pods.updated == 0 || !is_observed);
    // A Rollout with a `workloadRef` has no template.
    let has_images_of_pods = is_held_back || images.is_empty();

    RunningWorkload {
        labeled_service,
        own_name: metadata.name.as_deref().and_then(|name| name.parse().ok()),
        part_of: metadata
            .labels
            .as_ref()
            .and_then(|labels| labels.get(PART_OF_LABEL)?.parse().ok()),
        component: [metadata.labels.as_ref(), labels.as_ref()]
            .into_iter()
            .find_map(|labels| labels?.get(COMPONENT_LABEL)?.parse().ok()),
        images,
        is_main_image_known: is_main_known,
        has_images_of_pods,
        pods,
        is_observed,
        stall: find_stall(spec, &status, changed),
        is_progressing: is_progressing(&status),
        template_changed: changed,
        images_changed: if has_images_of_pods { None } else { changed },
        incomplete_since: None,
        trial: None,
    }
}

fn find_labeled_service(labels: Option<&BTreeMap<String, String>>) -> Option<Name> {
    let labels = labels?;
    SERVICE_LABELS
        .iter()
        .find_map(|label| labels.get(*label)?.parse().ok())
}

fn read_generation(observed: &Value) -> i64 {
    match observed {
        // Old versions of Argo Rollouts write a hash, which counts as current.
        Value::String(text) => text.parse().unwrap_or(i64::MAX),
        other => other.as_i64().unwrap_or_default(),
    }
}

fn count_pods(kind: ControllerKind, spec: &WorkloadSpec, status: &WorkloadStatus) -> PodCounts {
    let number = |number: Option<u32>| number.unwrap_or_default();
    let strategy = spec.update_strategy.as_ref();
    let is_manual = strategy.is_some_and(|strategy| strategy.r#type.as_deref() == Some("OnDelete"));
    let partition = strategy
        .and_then(|strategy| strategy.rolling_update.as_ref()?.partition)
        .unwrap_or_default();

    let desired = match kind {
        ControllerKind::DaemonSet => number(status.desired_number_scheduled),
        // The API server stores 1 if a manifest has no number.
        ControllerKind::Deployment | ControllerKind::StatefulSet | ControllerKind::Rollout => {
            spec.replicas.unwrap_or(1)
        }
    };
    let desired_updated = if is_manual {
        0
    } else {
        desired.saturating_sub(partition)
    };

    let (total, updated, ready) = match kind {
        ControllerKind::DaemonSet => (
            status.current_number_scheduled,
            status.updated_number_scheduled,
            status.number_ready,
        ),
        // After a promotion, old pods may stay for hours without traffic, so that a return to them is fast.
        ControllerKind::Rollout if status.phase.as_deref() == Some("Healthy") => (
            status.updated_replicas,
            status.updated_replicas,
            status.ready_replicas.min(status.updated_replicas),
        ),
        ControllerKind::Deployment | ControllerKind::StatefulSet | ControllerKind::Rollout => (
            status.replicas,
            status.updated_replicas,
            status.ready_replicas,
        ),
    };

    PodCounts {
        desired,
        desired_updated,
        total: number(total),
        updated: number(updated),
        ready: number(ready),
    }
}

fn find_stall(
    spec: &WorkloadSpec,
    status: &WorkloadStatus,
    changed: Option<Timestamp>,
) -> Option<Stall> {
    let find = |kind: &str| {
        status
            .conditions
            .iter()
            .flatten()
            .find(|condition| condition.r#type == kind)
    };

    if spec.paused == Some(true) {
        return Some(Stall::Paused);
    }
    if let Some(refusal) = find("ReplicaFailure").filter(|condition| condition.status == "True") {
        let is_quota = refusal
            .message
            .as_deref()
            .is_some_and(|message| message.contains("exceeded quota"));
        return Some(if is_quota {
            Stall::Quota
        } else {
            Stall::Refused
        });
    }

    let late =
        find("Progressing").filter(|one| one.reason.as_deref() == Some("ProgressDeadlineExceeded"));
    let Some(late) = late else {
        return (status.phase.as_deref() == Some("Degraded")).then_some(Stall::Aborted);
    };
    // The condition of an earlier rollout stays until pods change.
    let is_stale = changed
        .zip(late.last_update_time)
        .is_some_and(|(changed, updated)| updated <= changed);
    (!is_stale).then_some(Stall::Deadline)
}

/// Returns true while the cluster waits for further progress of a rollout. Only Deployments and Rollouts have this
/// condition.
fn is_progressing(status: &WorkloadStatus) -> bool {
    // The steps of a Rollout may wait for hours, or for a person.
    if status.phase.as_deref() == Some("Paused") {
        return true;
    }
    let mut conditions = status.conditions.iter().flatten();
    // After the rollout, the condition stays true with the reason `NewReplicaSetAvailable`.
    conditions.any(|one| {
        one.r#type == "Progressing"
            && one.status == "True"
            && one.reason.as_deref() != Some("NewReplicaSetAvailable")
    })
}

/// Returns the time of the last write by somebody who set a part of the pod template.
fn find_template_change(entries: &[ManagedFieldsEntry]) -> Option<Timestamp> {
    entries
        .iter()
        .filter(|entry| {
            let fields = entry.fields_v1.as_ref();
            entry.subresource.is_none()
                && fields.is_some_and(|fields| !fields.0["f:spec"]["f:template"].is_null())
        })
        .filter_map(|entry| Some(from_kube_time(entry.time.as_ref()?.0)))
        .max()
}

/// Describes a pod. `None` if the board does not need it: it has ended, has no workload, or is a healthy pod of a
/// Deployment, whose template says what it runs.
pub fn describe_pod(pod: &PodObject) -> Option<ObservedPod> {
    let metadata = &pod.metadata;
    let status = pod.status.as_ref()?;
    let is_over = matches!(status.phase.as_deref(), Some("Succeeded" | "Failed"));
    if is_over || metadata.deletion_timestamp.is_some() {
        return None;
    }

    let containers = status
        .init_container_statuses
        .iter()
        .chain(&status.container_statuses)
        .flatten();
    let problem = containers
        .filter_map(find_container_problem)
        .max()
        .or_else(|| find_scheduling_problem(status));

    let owner = find_owner(metadata)
        .filter(|owner| problem.is_some() || owner.kind != ControllerKind::Deployment)?;

    let labeled_service = find_labeled_service(metadata.labels.as_ref());
    let names: Vec<&str> = labeled_service
        .iter()
        .map(Name::as_str)
        .chain([&*owner.name])
        .collect();
    let images = pod.spec.list_images(metadata.annotations.as_ref(), &names);
    let created = metadata
        .creation_timestamp
        .as_ref()
        .map(|time| from_kube_time(time.0));

    Some(ObservedPod {
        owner,
        problem,
        labeled_service,
        images,
        created,
    })
}

fn find_container_problem(container: &ContainerStatus) -> Option<PodFailure> {
    let state = container.state.as_ref()?;
    let last_end = container
        .last_state
        .as_ref()
        .and_then(|state| state.terminated.as_ref());
    let reason = |detail: Option<&StateDetail>| {
        detail
            .and_then(|detail| detail.reason.clone())
            .unwrap_or_default()
    };

    // A container that crashes again and again runs for a moment in between. A single restart is no problem.
    let is_restarted = state.running.is_some()
        && !container.ready
        && container.restart_count > 1
        && last_end.is_some();
    let waiting = if is_restarted {
        "CrashLoopBackOff".to_owned()
    } else {
        reason(state.waiting.as_ref())
    };

    let exit_code = last_end.and_then(|end| end.exit_code).unwrap_or_default();
    PodFailure::of_container(&waiting, &reason(last_end), exit_code)
}

fn find_scheduling_problem(status: &PodStatus) -> Option<PodFailure> {
    let mut conditions = status.conditions.iter().flatten();
    let is_unscheduled =
        conditions.any(|one| one.r#type == "PodScheduled" && one.status == "False");
    is_unscheduled.then_some(PodFailure::Unschedulable)
}

fn find_owner(metadata: &ObjectMeta) -> Option<WorkloadKey> {
    let owner = metadata
        .owner_references
        .iter()
        .flatten()
        .find(|owner| owner.controller == Some(true))?;
    let is_of_rollout = metadata
        .labels
        .as_ref()
        .is_some_and(|labels| labels.contains_key(ROLLOUT_POD_LABEL));

    let (kind, name) = match owner.kind.as_str() {
        // A ReplicaSet is named after its workload and the hash of the template.
        "ReplicaSet" if is_of_rollout => (ControllerKind::Rollout, owner.name.rsplit_once('-')?.0),
        "ReplicaSet" => (ControllerKind::Deployment, owner.name.rsplit_once('-')?.0),
        other => (
            ControllerKind::ALL
                .into_iter()
                .find(|kind| kind.as_str() == other)?,
            owner.name.as_str(),
        ),
    };

    Some(WorkloadKey {
        namespace: metadata.namespace.as_deref()?.into(),
        name: name.into(),
        kind,
    })
}
