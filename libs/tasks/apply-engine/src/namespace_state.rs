//! Reads whether the namespaces of a tenant exist, and how much of their quotas is in use.

use std::time::Duration;

use manifests::read_reserved;
use serde_json::Value;
use task_model::{
    Tenant,
    api::{NamespaceState, QuotaUse, Reserved},
};

use crate::{
    Engine, StepError,
    api::{Accept, Call, SendDeadline},
    pod_limits::read_caps,
    queue::list_items,
    view,
};

impl Engine {
    /// Returns the state of each namespace of a tenant.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn read_namespaces(&self, tenant: &Tenant) -> Result<Vec<NamespaceState>, StepError> {
        let run_as = manifests::impersonated_user(tenant);
        let account =
            self.api
                .for_session(run_as.as_deref(), SendDeadline::unlimited(), Duration::ZERO);

        let mut states = vec![];
        for name in &tenant.namespaces {
            let path = format!("/api/v1/namespaces/{name}");
            let mut uid = String::new();
            let problem = match account
                .as_process()
                .send(&Call::get(&path, &[], Accept::Metadata))
                .await
            {
                Ok(response) => {
                    view::text(&response.body, "/metadata/uid").clone_into(&mut uid);
                    None
                }
                Err(error) if error.refusal().is_none() => return Err(error.into()),
                Err(_)
                    if self.makes_namespaces || tenant.every_namespace || tenant.cluster_wide =>
                {
                    None
                }
                Err(error) if error.is_not_found() => Some("does not exist"),
                // Marea has its permissions in each namespace, so it cannot see that one is missing.
                Err(_) => Some("does not exist, or Marea has no permissions in it"),
            };

            let quotas = list_items(&account, &format!("{path}/resourcequotas"), &[])
                .await?
                .unwrap_or_default();
            let pods = list_items(&account.as_process(), &format!("{path}/pods"), &[])
                .await?
                .unwrap_or_default();
            let quotas = quotas
                .iter()
                .flat_map(|quota| list_quota_uses(quota, &pods))
                .collect();

            states.push(NamespaceState {
                name: name.clone(),
                uid,
                problem: problem.map(str::to_owned),
                quotas,
            });
        }

        Ok(states)
    }
}

fn list_quota_uses(quota: &Value, pods: &[Value]) -> Vec<QuotaUse> {
    read_caps(quota)
        .as_object()
        .into_iter()
        .flatten()
        .map(|(resource, limit)| QuotaUse {
            resource: resource.clone(),
            used: quota["status"]["used"][resource]
                .as_str()
                .map_or_else(|| sum_pods(resource, pods), str::to_owned),
            limit: limit.as_str().unwrap_or_default().to_owned(),
        })
        .collect()
}

/// Returns how much of a resource the pods on nodes have, for the limits that Kueue enforces.
fn sum_pods(resource: &str, pods: &[Value]) -> String {
    let mut count = 0;
    let mut sum = Reserved::default();
    for pod in pods.iter().filter(|pod| occupies_node(pod)) {
        count += 1;
        sum.add_times(read_reserved(pod), 1.0);
    }
    match resource {
        "pods" => count.to_string(),
        "requests.cpu" => format!("{:.0}m", sum.cpu * 1_000.0),
        "requests.memory" => format!("{:.0}Mi", sum.gib * 1_024.0),
        "requests.nvidia.com/gpu" => format!("{:.0}", sum.gpu),
        _ => "0".to_owned(),
    }
}

fn occupies_node(pod: &Value) -> bool {
    !view::text(pod, "/spec/nodeName").is_empty()
        && !matches!(view::text(pod, "/status/phase"), "Succeeded" | "Failed")
}
