//! Reads what the quotas and limit ranges of a namespace allow a pod.

use std::{collections::BTreeMap, time::Duration};

use schema::quantity::Quantity;
use serde_json::Value;
use task_model::api::PodLimits;

use crate::{
    Engine, StepError,
    api::{Accept, Call, SendDeadline},
    view::{list, text},
};

/// Annotations of a ResourceQuota that repeat the limits of the tenant's ClusterQueue, with their resources. The quota
/// cannot have these limits itself, because it also counts the pods that wait for Kueue.
const QUEUE_CAPS: [(&str, &str); 4] = [
    ("marea.dev/cpu", "requests.cpu"),
    ("marea.dev/memory", "requests.memory"),
    ("marea.dev/gpu", "requests.nvidia.com/gpu"),
    ("marea.dev/pods", "pods"),
];

impl Engine {
    /// Returns the limits of a namespace. Leaves out those that the account `run_as` may not read.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn read_pod_limits(
        &self,
        namespace: &str,
        run_as: Option<&str>,
    ) -> Result<PodLimits, StepError> {
        let api = self
            .api
            .for_session(run_as, SendDeadline::unlimited(), Duration::ZERO);
        let read = async |plural: &str| match api
            .send(&Call::get(
                &format!("/api/v1/namespaces/{namespace}/{plural}"),
                &[],
                Accept::Object,
            ))
            .await
        {
            Err(error) if error.refusal().is_some() => Ok(Value::Null),
            other => other.map(|response| response.body),
        };

        let (quotas, ranges) = tokio::try_join!(read("resourcequotas"), read("limitranges"))?;
        Ok(combine_limits(
            list(&quotas, "/items"),
            list(&ranges, "/items"),
        ))
    }
}

/// Returns the limits of a ResourceQuota, with those that Kueue enforces in its place.
pub(crate) fn read_caps(quota: &Value) -> Value {
    let mut caps = quota["spec"]["hard"]
        .as_object()
        .cloned()
        .unwrap_or_default();
    for (annotation, resource) in QUEUE_CAPS {
        if let Some(amount) = quota["metadata"]["annotations"].get(annotation) {
            caps.entry(resource).or_insert_with(|| amount.clone());
        }
    }
    caps.into()
}

fn combine_limits(quotas: &[Value], ranges: &[Value]) -> PodLimits {
    let mut limits = PodLimits::default();
    // A quota with a scope may not apply to the pod.
    for quota in quotas.iter().filter(|quota| {
        list(quota, "/spec/scopes").is_empty() && quota["spec"]["scopeSelector"].is_null()
    }) {
        tighten(&mut limits.quota, &read_caps(quota), f64::lt);
    }
    let items = ranges.iter().flat_map(|range| list(range, "/spec/limits"));
    for item in items.filter(|item| matches!(text(item, "/type"), "Container" | "Pod")) {
        tighten(&mut limits.max, &item["max"], f64::lt);
        tighten(&mut limits.min, &item["min"], f64::gt);
        tighten(&mut limits.default_limit, &item["default"], f64::lt);
    }
    limits
}

/// Adds the amounts that are stricter than the known ones. A request cannot exceed its limit, so a quota of limits also
/// bounds requests.
fn tighten(
    bounds: &mut BTreeMap<String, String>,
    amounts: &Value,
    is_stricter: fn(&f64, &f64) -> bool,
) {
    let read = |text: &str| Quantity::parse(text).map_or(0.0, Quantity::to_f64);
    for (name, amount) in amounts.as_object().into_iter().flatten() {
        let Some(amount) = amount.as_str() else {
            continue;
        };

        let resource = name
            .strip_prefix("requests.")
            .or(name.strip_prefix("limits."))
            .unwrap_or(name);
        if bounds
            .get(resource)
            .is_none_or(|known| is_stricter(&read(amount), &read(known)))
        {
            bounds.insert(resource.to_owned(), amount.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_strictest_bound_counts_unless_it_has_a_scope() {
        let quotas = [
            json!({"spec": {"hard": {"requests.cpu": "8", "limits.memory": "16Gi", "requests.memory": "20Gi"}}}),
            json!({"metadata": {"annotations": {"marea.dev/cpu": "7500m"}}}),
            json!({"spec": {"hard": {"cpu": "1"}, "scopes": ["Terminating"]}}),
        ];
        let ranges = [json!({"spec": {"limits": [
            {"type": "Container", "min": {"cpu": "10m"}},
            {"type": "Pod", "min": {"cpu": "50m"}},
            {"type": "PersistentVolumeClaim", "min": {"storage": "1Gi"}},
        ]}})];
        let limits = combine_limits(&quotas, &ranges);
        assert_eq!(
            json!(limits.quota),
            json!({"cpu": "7500m", "memory": "16Gi"})
        );
        assert_eq!(json!(limits.min), json!({"cpu": "50m"}));
    }
}
