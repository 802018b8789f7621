//! Finds the pods that belong to objects.

use futures::future::try_join_all;
use serde_json::Value;

use crate::{
    StepError, api::Accept, computations::is_stopped_worker, desired::DesiredObject, health,
    task_api::TaskApi,
};

/// Returns the pods of each object, in the order of the objects. Lists the pods of a namespace only once, because a
/// task may have hundreds of objects.
pub(crate) async fn find_pods(
    cluster: &TaskApi,
    objects: &[&DesiredObject],
) -> Result<Vec<Vec<Value>>, StepError> {
    let with_pods = objects
        .iter()
        .filter(|desired| desired.kind.template.is_some());
    let pods = cluster
        .list_pods(
            with_pods
                .map(|desired| desired.object.namespace.clone())
                .collect(),
        )
        .await?;

    try_join_all(
        objects
            .iter()
            .map(|desired| select_pods(cluster, desired, &pods)),
    )
    .await
}

/// Returns those of the `pods` that belong to an object.
async fn select_pods(
    cluster: &TaskApi,
    desired: &DesiredObject,
    pods: &[Value],
) -> Result<Vec<Value>, StepError> {
    if desired.kind.template.is_none() {
        return Ok(vec![]);
    }

    let Some(live) = cluster.get_object(&desired.path(), Accept::Object).await? else {
        return Ok(pods
            .iter()
            .filter(|pod| is_stopped_worker(pod, desired))
            .cloned()
            .collect());
    };
    Ok(pods
        .iter()
        .filter(|pod| health::belongs_to(pod, &live))
        .cloned()
        .collect())
}
