//! Finds the other autoscalers of workloads: HorizontalPodAutoscalers and KEDA's ScaledObjects. While a ScaledObject is
//! paused, it has no HorizontalPodAutoscaler.

use std::collections::HashMap;

use apply_engine::{read_scaled_workload, to_api_resource};
use kube::api::{Api, DynamicObject, ListParams};
use scaling::{WorkloadKind, WorkloadRef};
use schema::autoscalers::AutoscalerKind;

use super::{ClusterError, Workloads};

/// Kind and name of other autoscalers by the workload that they scale.
pub type OtherAutoscalers = HashMap<WorkloadRef, String>;

impl Workloads {
    /// Returns the kinds of autoscalers that the cluster knows. KEDA's comes last.
    pub async fn find_autoscaler_kinds(&self) -> Vec<AutoscalerKind> {
        // Every account may read which APIs exist.
        let keda_kind = AutoscalerKind::SCALED_OBJECT;
        let keda = self
            .send(
                self.client
                    .list_api_group_resources(&keda_kind.api_version()),
            )
            .await;
        let has_keda = !keda.is_err_and(|error| error.is_not_found());
        [AutoscalerKind::HORIZONTAL_POD_AUTOSCALER]
            .into_iter()
            .chain(has_keda.then_some(keda_kind))
            .collect()
    }

    /// Lists the autoscalers of a kind that scale Deployments and StatefulSets of a namespace.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn list_other_autoscalers(
        &self,
        kind: AutoscalerKind,
        namespace: &str,
    ) -> Result<OtherAutoscalers, ClusterError> {
        let autoscalers = self.list_autoscaler_objects(kind, namespace).await?;
        Ok(autoscalers
            .into_iter()
            .filter_map(|autoscaler| find_target(autoscaler, kind))
            .collect())
    }

    /// Lists all autoscalers of a kind in a namespace.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn list_autoscaler_objects(
        &self,
        kind: AutoscalerKind,
        namespace: &str,
    ) -> Result<Vec<DynamicObject>, ClusterError> {
        let api: Api<DynamicObject> =
            Api::namespaced_with(self.client.clone(), namespace, &to_api_resource(kind));
        // The API server answers from its cache, which lags by less than a second.
        Ok(self
            .send(api.list(&ListParams::default().match_any()))
            .await?
            .items)
    }
}

fn find_target(autoscaler: DynamicObject, kind: AutoscalerKind) -> Option<(WorkloadRef, String)> {
    let (target, name) = read_scaled_workload(&autoscaler.data);
    let workload_kind = [WorkloadKind::Deployment, WorkloadKind::StatefulSet]
        .into_iter()
        .find(|known| target == known.as_str())?;
    let workload = WorkloadRef {
        kind: workload_kind,
        namespace: autoscaler.metadata.namespace?,
        name,
    };
    Some((
        workload,
        format!("{} `{}`", kind.kind, autoscaler.metadata.name?),
    ))
}
