//! Frees StatefulSets that are stuck. Kubernetes replaces pods in turn and waits until each is ready. A pod that never
//! becomes ready blocks even the corrected template until someone deletes the pod (Kubernetes docs: "Forced rollback").

#[cfg(test)]
mod tests;

use futures::future::join_all;
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{ObjectRef, Problem, Rendered};

use crate::{
    Refusal, StepError,
    api::{Accept, Call, object_path},
    desired::{DesiredObject, desired_objects},
    health::{self, REVISION_LABEL},
    observation::Observation,
    step_error::object_error,
    task_api::TaskApi,
    view,
};

/// See [`Session::delete_stuck_pods`](crate::Session::delete_stuck_pods).
pub(crate) async fn delete_stuck_pods(
    cluster: &TaskApi,
    rendered: &Rendered,
    observation: &Observation,
    healthy: Option<&Rendered>,
) -> Result<Vec<ObjectRef>, StepError> {
    let was_healthy = |desired: &DesiredObject| {
        healthy.is_some_and(|r| {
            desired_objects(r)
                .iter()
                .any(|o| o.object == desired.object)
        })
    };

    let mut deleted = vec![];
    for desired in desired_objects(rendered)
        .iter()
        .filter(|desired| is_unhealthy_stateful_set(desired, observation))
    {
        let Some(set) = cluster.get_object(&desired.path(), Accept::Object).await? else {
            continue;
        };

        let pod = Kind::Pod.definition();
        let pods = cluster
            .list(pod, desired.object.namespace.clone(), Accept::Object)
            .await?
            .items;
        let was_healthy = was_healthy(desired);
        let stuck = pods.iter().filter(|pod| is_stuck(pod, &set, was_healthy));
        for gone in join_all(stuck.map(|pod| delete_pod(cluster, desired, pod))).await {
            deleted.push(gone?);
        }
    }

    Ok(deleted)
}

async fn delete_pod(
    cluster: &TaskApi,
    set: &DesiredObject,
    pod: &Value,
) -> Result<ObjectRef, StepError> {
    let object = view::object_ref(pod);
    let uid = view::text(pod, "/metadata/uid");
    let kind = Kind::Pod.definition();
    let path = object_path(kind, &object.namespace, &object.name);

    match cluster
        .api
        .send(&Call::delete(&path, uid, "Background"))
        .await
    {
        // Already gone.
        Err(e) if e.is_not_found() || e.refusal().is_some_and(Refusal::is_race) => Ok(object),
        Err(e) if e.refusal().is_some() => {
            let text = format!(
                "{object} of a failed revision blocks the corrected one, and this account may not delete it ({e}): \
                 delete it by hand"
            );
            Err(StepError::Failed(vec![set.locate_problem(Problem::error(
                "stuck_pod",
                crate::problems::shorten(&text),
            ))]))
        }
        other => other.map(|_| object).map_err(|e| object_error(set, e)),
    }
}

fn is_unhealthy_stateful_set(desired: &DesiredObject, observation: &Observation) -> bool {
    let status = || {
        observation
            .objects
            .iter()
            .find(|status| status.object == desired.object)
    };
    desired.kind.id == Kind::StatefulSet
        && status().is_some_and(|status| status.health != task_model::Health::Healthy)
}

/// Returns true if a pod blocks its StatefulSet. Pods of the last healthy template stay, because they may recover. With
/// `OnDelete`, all pods stay until somebody else deletes them.
fn is_stuck(pod: &Value, set: &Value, was_healthy: bool) -> bool {
    let status = |field: &str| view::text(set, &format!("/status/{field}"));
    let revision = view::label(pod, REVISION_LABEL);
    health::is_observed(set)
        && !health::updates_on_delete(set)
        && health::belongs_to(pod, set)
        && !view::is_terminating(pod)
        && !view::is_true(view::condition(pod, "Ready"))
        && !revision.is_empty()
        && !status("updateRevision").is_empty()
        && revision != status("updateRevision")
        && !(was_healthy && revision == status("currentRevision"))
}
