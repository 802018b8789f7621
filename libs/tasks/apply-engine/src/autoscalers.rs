//! Finds the workloads that autoscalers in the cluster scale: HorizontalPodAutoscalers and KEDA's ScaledObjects. KEDA
//! deletes its HorizontalPodAutoscaler while scaling is paused, so both kinds are read.

use std::collections::{BTreeMap, BTreeSet};

use kube::api::{DynamicObject, Resource as _};
use schema::autoscalers::AutoscalerKind;
use serde_json::Value;
use task_model::ObjectRef;

use crate::{
    api::{Accept, Call, Error},
    desired::{Autoscaler, ObjectPair},
    replicas,
    scaled_workloads::{read_group_and_kind, read_scaled_workload, to_api_resource},
    task_api::TaskApi,
    view,
};

/// Kind and name of a workload.
type WorkloadName = (String, String);

/// Sets `DesiredObject::autoscaler` where the number of replicas depends on it. Ignores autoscalers that are being
/// deleted, and those in `pruned`.
///
/// # Errors
/// If the API server does not answer.
pub(crate) async fn find_autoscalers(
    cluster: &TaskApi,
    pairs: &mut [ObjectPair],
    pruned: &[ObjectRef],
) -> Result<(), Error> {
    let manager = cluster.task.manager();
    let mut found = BTreeMap::<String, Option<BTreeSet<WorkloadName>>>::new();
    for (desired, live) in pairs {
        if !replicas::needs_autoscaler(desired, live.as_ref(), &manager) {
            continue;
        }

        let namespace = &desired.object.namespace;
        if !found.contains_key(namespace) {
            found.insert(
                namespace.clone(),
                find_scaled_workloads(cluster, namespace, pruned).await?,
            );
        }

        desired.autoscaler = match &found[namespace] {
            None => Autoscaler::Unknown,
            Some(all)
                if all.contains(&(desired.object.kind.clone(), desired.object.name.clone())) =>
            {
                Autoscaler::Other
            }
            Some(_) => Autoscaler::None,
        };
    }

    Ok(())
}

/// Returns the workloads that autoscalers scale in a namespace; `None` if the account may not list them.
async fn find_scaled_workloads(
    cluster: &TaskApi,
    namespace: &str,
    pruned: &[ObjectRef],
) -> Result<Option<BTreeSet<WorkloadName>>, Error> {
    let kind = AutoscalerKind::HORIZONTAL_POD_AUTOSCALER;
    let keda_kind = AutoscalerKind::SCALED_OBJECT;
    let Some(mut scaled) = list_workloads_scaled_by(cluster, kind, namespace, pruned).await? else {
        return Ok(None);
    };

    // Every account may read which APIs exist.
    let keda_api = format!("/apis/{}", keda_kind.api_version());
    if cluster
        .get_object(&keda_api, Accept::Object)
        .await?
        .is_some()
    {
        let keda = list_workloads_scaled_by(cluster, keda_kind, namespace, pruned).await?;
        let Some(scaled_by_keda) = keda else {
            return Ok(None);
        };
        scaled.extend(scaled_by_keda);
    }

    Ok(Some(scaled))
}

/// Returns the workloads that autoscalers of a kind scale in a namespace; `None` if the account may not list them.
async fn list_workloads_scaled_by(
    cluster: &TaskApi,
    kind: AutoscalerKind,
    namespace: &str,
    pruned: &[ObjectRef],
) -> Result<Option<BTreeSet<WorkloadName>>, Error> {
    let path = DynamicObject::url_path(&to_api_resource(kind), Some(namespace));
    let list = match cluster
        .api
        .send(&Call::get(&path, &[], Accept::Object))
        .await
    {
        Ok(response) => response.body,
        Err(error) if error.is_not_found() => return Ok(Some(BTreeSet::new())),
        Err(error) if error.refusal().is_some_and(|refusal| refusal.code == 403) => {
            return Ok(None);
        }
        Err(error) => return Err(error),
    };

    let remaining = view::list(&list, "/items").iter().filter(|autoscaler| {
        !is_pruned(autoscaler, kind, namespace, pruned)
            && !view::is_terminating(autoscaler)
            && !belongs_to_scaled_object(autoscaler)
    });
    Ok(Some(remaining.map(read_scaled_workload).collect()))
}

fn is_pruned(
    autoscaler: &Value,
    kind: AutoscalerKind,
    namespace: &str,
    pruned: &[ObjectRef],
) -> bool {
    let name = view::text(autoscaler, "/metadata/name");
    pruned
        .iter()
        .any(|o| o.kind == kind.kind && o.namespace == namespace && o.name == name)
}

/// Returns true for a HorizontalPodAutoscaler that KEDA created. Its ScaledObject counts instead, because the
/// HorizontalPodAutoscaler still exists for some time after the ScaledObject was pruned.
fn belongs_to_scaled_object(autoscaler: &Value) -> bool {
    view::controller(autoscaler).is_some_and(|owner| {
        let (group, kind) = read_group_and_kind(owner);
        AutoscalerKind::SCALED_OBJECT.matches(group, kind)
    })
}
