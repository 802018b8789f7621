//! Keeps the size of an original while its blue-green copy has the traffic. Its autoscaler sees only idle pods.

use schema::{autoscalers::is_autoscaler, kinds::Kind};
use serde_json::{Value, json};
use task_model::{ObjectRef, Rendered, record::RenderedObject};

use super::state::{MAX_SCALE_UPS, Trial};
use crate::{
    StepError,
    api::{Accept, object_path},
    replicas::replicas_managers,
    scaled_workloads::{read_group_and_kind, read_scaled_workload},
    task::TRIAL_MANAGER_SUFFIX,
    task_api::TaskApi,
    view,
};

/// Returns the fields with the lowest and the highest number of replicas, if a manifest is an autoscaler of `original`.
fn find_bounds(manifest: &Value, original: &ObjectRef) -> Option<[&'static str; 2]> {
    let (group, kind) = read_group_and_kind(manifest);
    let is_own = is_autoscaler(group, kind)
        && manifest["metadata"]["namespace"] == original.namespace
        && read_scaled_workload(manifest) == (original.kind.clone(), original.name.clone());
    let is_keda = view::kind(manifest) != Kind::HorizontalPodAutoscaler;
    is_own.then_some(if is_keda {
        ["minReplicaCount", "maxReplicaCount"]
    } else {
        ["minReplicas", "maxReplicas"]
    })
}

/// Returns the number of pods to which the traffic has to return, within the limit of the revision's autoscaler.
pub(super) fn choose_floor(original: &ObjectRef, running: i64, rendered: &Rendered) -> i64 {
    rendered
        .objects
        .iter()
        .filter_map(|RenderedObject { manifest, .. }| {
            manifest["spec"][find_bounds(manifest, original)?[1]].as_i64()
        })
        .fold(running, i64::min)
}

impl Trial {
    /// Returns an autoscaler with its minimum raised to the floor of its Deployment; `None` if it needs no change.
    pub(super) fn raise_minimum(&self, object: &RenderedObject) -> Option<RenderedObject> {
        if !self.holds_floor {
            return None;
        }

        let (floor, [minimum, _]) = self
            .copies
            .iter()
            .find_map(|copy| Some((copy.floor, find_bounds(&object.manifest, &copy.original)?)))?;
        (object.manifest["spec"][minimum].as_i64().unwrap_or(1) < floor).then(|| {
            let mut raised = object.clone();
            raised.manifest["spec"][minimum] = floor.into();
            raised
        })
    }
}

/// See [`Session::scale_up_originals`](crate::Session::scale_up_originals).
pub(crate) async fn scale_up_originals(
    cluster: &TaskApi,
    trial: &Trial,
) -> Result<bool, StepError> {
    let mut has_scaled = false;
    for copy in trial
        .copies
        .iter()
        .filter(|copy| copy.floor > 0 && trial.scale_ups < MAX_SCALE_UPS)
    {
        let path = object_path(
            Kind::Deployment.definition(),
            &copy.original.namespace,
            &copy.original.name,
        );
        let Some(live) = cluster.get_object(&path, Accept::Object).await? else {
            continue;
        };

        // If only the task sets the number, the files ask for fewer pods.
        let is_autoscaled =
            replicas_managers(&live).any(|manager| manager != cluster.task.manager());
        if is_autoscaled && view::int(&live, "/spec/replicas") < copy.floor {
            cluster
                .patch_live(
                    &live,
                    TRIAL_MANAGER_SUFFIX,
                    &json!({"spec": {"replicas": copy.floor}}),
                )
                .await?;
            has_scaled = true;
        }
    }

    Ok(has_scaled)
}
