//! Rules for revisions that are computations: a full cluster means waiting, and a failure stops all pods.

use manifests::annotations::{COMPUTATION, SCALING_RULES};
use schema::kinds::Kind;
use serde_json::{Value, json};
use task_model::{
    Rendered,
    object::QUEUED,
    pod_failure::{OUT_OF_MEMORY, UNSCHEDULABLE},
};

use crate::{
    StepError,
    api::Accept,
    desired::{DesiredObject, ObjectPair, desired_objects},
    health::{self, Assessment, MISSING, Phase, TEMPLATE_LABEL},
    task_api::TaskApi,
    view,
};

/// Returns true for the workers of a computation.
pub(crate) fn is_worker(desired: &DesiredObject) -> bool {
    desired.kind.id == Kind::Deployment
        && !view::annotation(&desired.manifest, COMPUTATION).is_empty()
}

/// Returns true for the workers of a computation that Marea's runner executes.
fn is_runner(desired: &DesiredObject) -> bool {
    is_worker(desired) && view::annotation(&desired.manifest, COMPUTATION) == "command"
}

fn is_rule(desired: &DesiredObject) -> bool {
    !desired.manifest["metadata"]["labels"][SCALING_RULES].is_null()
}

/// Removes the deadline of a computation's objects whose pods wait for room. When all Jobs are complete, workers that
/// still wait are not needed any more, and count as healthy. So do runners and their rule, which are then deleted.
pub(crate) fn allow_waiting(pairs: &[ObjectPair], assessments: &mut [Assessment]) {
    if !pairs.iter().any(|(desired, _)| is_worker(desired)) {
        return;
    }

    let mut jobs = pairs
        .iter()
        .zip(&*assessments)
        .filter(|((desired, _), _)| desired.is_job());
    let is_complete = jobs.all(|(_, assessment)| assessment.phase == Phase::Current);
    let has_runners = pairs.iter().any(|(desired, _)| is_runner(desired));
    let has_worker = pairs.iter().any(|(desired, live)| {
        is_runner(desired)
            && live
                .as_ref()
                .is_some_and(|live| view::int(live, "/status/readyReplicas") > 0)
    });

    for ((desired, _), assessment) in pairs.iter().zip(assessments) {
        if is_complete && has_runners && (is_runner(desired) || is_rule(desired)) {
            *assessment = Assessment::new(Phase::Current, "", String::new());
        } else if is_complete && assessment.reason == QUEUED {
            assessment.phase = Phase::Current;
        } else if assessment.phase == Phase::InProgress {
            let lacks_room =
                assessment.reason == UNSCHEDULABLE || assessment.message.contains("exceeded quota");
            // The runner gives up on a piece that kills its container, and one worker is enough to finish.
            let recovers = is_runner(desired)
                && assessment.reason != MISSING
                && (assessment.reason == OUT_OF_MEMORY || has_worker);
            if lacks_room || recovers {
                assessment.phase = if is_complete {
                    Phase::Current
                } else {
                    Phase::Unbounded
                };
            }
        }
    }
}

/// See [`Session::stop_computation`](crate::Session::stop_computation).
pub(crate) async fn stop_computation(
    cluster: &TaskApi,
    rendered: &Rendered,
) -> Result<(), StepError> {
    let all = desired_objects(rendered);
    let Some(worker) = all.iter().find(|desired| is_worker(desired)) else {
        return Ok(());
    };

    let namespace = &worker.object.namespace;
    let mut pods = cluster.list_pods([namespace.clone()].into()).await?;
    pods.retain(|pod| view::text(pod, "/status/phase") != "Pending" && !view::is_terminating(pod));
    let job_kind = Kind::Job.definition();
    let jobs = cluster
        .list(job_kind, namespace.clone(), Accept::Object)
        .await?
        .items;

    for job in jobs.iter().filter(|job| view::job_result(job).is_none()) {
        stop_job(cluster, job, &pods).await?;
    }
    delete_workers(cluster, &all, &pods, jobs.last()).await
}

/// See [`Session::dismiss_runners`](crate::Session::dismiss_runners).
pub(crate) async fn dismiss_runners(
    cluster: &TaskApi,
    rendered: &Rendered,
) -> Result<(), StepError> {
    let all = desired_objects(rendered);
    if all.iter().any(is_runner) {
        delete_workers(cluster, &all, &[], None).await
    } else {
        Ok(())
    }
}

/// See [`Session::list_remaining_pods`](crate::Session::list_remaining_pods).
pub(crate) async fn list_remaining_pods(
    cluster: &TaskApi,
    namespace: &str,
) -> Result<Vec<Value>, StepError> {
    let pods = cluster.list_pods([namespace.to_owned()].into()).await?;
    Ok(pods
        .into_iter()
        .filter(|pod| !view::is_terminating(pod))
        .collect())
}

/// See [`Session::replace_pod`](crate::Session::replace_pod).
pub(crate) async fn replace_pod(cluster: &TaskApi, pod: &Value) -> Result<(), StepError> {
    cluster.delete_live(Kind::Pod.definition(), pod).await
}

/// See [`Session::set_worker_image`](crate::Session::set_worker_image).
pub(crate) async fn set_worker_image(
    cluster: &TaskApi,
    pod: &Value,
    image: &str,
) -> Result<(), StepError> {
    // A merge patch replaces the whole list.
    let mut containers = view::list(pod, "/spec/containers").to_vec();
    for container in &mut containers {
        if container["name"] == "worker" {
            container["image"] = image.into();
        }
    }

    let patch = json!({"spec": {"containers": containers}});
    cluster.patch_live(pod, "image", &patch).await
}

/// Deletes the rule, and then the workers. Those among `pods` are handed to the `keeper`.
async fn delete_workers(
    cluster: &TaskApi,
    all: &[DesiredObject],
    pods: &[Value],
    keeper: Option<&Value>,
) -> Result<(), StepError> {
    let rules = all.iter().filter(|desired| is_rule(desired));
    for desired in rules.chain(all.iter().filter(|desired| is_worker(desired))) {
        let listed = cluster
            .list(
                desired.kind,
                desired.object.namespace.clone(),
                Accept::Object,
            )
            .await?
            .items;
        let Some(live) = listed
            .iter()
            .find(|live| view::object_ref(live) == desired.object)
        else {
            continue;
        };

        if let Some(keeper) = keeper {
            for pod in pods.iter().filter(|pod| health::belongs_to(pod, live)) {
                cluster.patch_live(pod, "stop", &hand_over(keeper)).await?;
            }
        }
        if !view::is_terminating(live) {
            cluster.delete_live(desired.kind, live).await?;
        }
    }

    Ok(())
}

async fn stop_job(cluster: &TaskApi, job: &Value, pods: &[Value]) -> Result<(), StepError> {
    let stop = json!({"spec": {"activeDeadlineSeconds": 1}});
    let Some(pod) = pods
        .iter()
        .find(|pod| view::text(pod, "/status/phase") == "Running" && health::belongs_to(pod, job))
    else {
        return cluster.patch_live(job, "stop", &stop).await;
    };
    cluster
        .patch_live(
            job,
            "stop",
            &json!({"spec": {"backoffLimit": view::int(job, "/status/failed")}}),
        )
        .await?;
    cluster.patch_live(pod, "stop", &stop).await
}

/// Returns the patch that stops a worker's pod, takes it from its ReplicaSet, and makes a Job its owner.
fn hand_over(job: &Value) -> Value {
    let metadata = &job["metadata"];
    let owner = json!({
        "apiVersion": "batch/v1", "kind": "Job", "name": metadata["name"], "uid": metadata["uid"], "blockOwnerDeletion": true,
    });
    json!({"metadata": {"labels": {TEMPLATE_LABEL: null}, "ownerReferences": [owner]}, "spec": {"activeDeadlineSeconds": 1}})
}

/// Returns true if a pod was a worker of this Deployment, which [`Session::stop_computation`](crate::Session::stop_computation) has deleted.
pub(crate) fn is_stopped_worker(pod: &Value, desired: &DesiredObject) -> bool {
    let wanted = desired
        .manifest
        .pointer("/spec/selector/matchLabels")
        .and_then(Value::as_object);
    let has_labels = wanted.is_some_and(|wanted| {
        wanted
            .iter()
            .all(|(key, value)| pod["metadata"]["labels"][key] == *value)
    });
    is_worker(desired) && has_labels
}
