//! Reads the targets of Marea's services from their HorizontalPodAutoscalers, or from the metrics about those.

use std::collections::BTreeMap;

use apply_engine::read_scaled_workload;
use kube::api::DynamicObject;
use serde_json::Value;
use system_report::{
    Measure, Reading,
    api::ServiceScaling,
    parts::{CONSUMERS, list_services},
};

#[cfg(test)]
mod tests;

/// Returns the scaling of each service, if Prometheus has metrics about HorizontalPodAutoscalers. They have the names of
/// their services.
pub fn read_scaling(reading: &Reading) -> Option<BTreeMap<&'static str, ServiceScaling>> {
    let describe = |service| {
        let values =
            [Measure::Target, Measure::MinReplicas, Measure::MaxReplicas].map(|measure| reading.get(measure, service));
        let scaling = match values {
            [Some(target), Some(min), Some(max)] => ServiceScaling::Load { target, min: min as u64, max: max as u64 },
            [.., Some(_)] => ServiceScaling::Other,
            [.., None] => ServiceScaling::Nothing,
        };
        (service, scaling)
    };
    reading.list_parts(Measure::MaxReplicas).next().map(|_| list_services().map(describe).collect())
}

/// Returns the scaling of each service, given all HorizontalPodAutoscalers of its namespace.
pub fn describe_scaling(autoscalers: &[DynamicObject]) -> BTreeMap<&'static str, ServiceScaling> {
    let describe = |service: &'static str| {
        let Some(own) = autoscalers.iter().find(|autoscaler| read_scaled_workload(&autoscaler.data).1 == service)
        else {
            return (service, ServiceScaling::Nothing);
        };
        (service, read_load_target(service, &own.data["spec"]).unwrap_or(ServiceScaling::Other))
    };
    list_services().map(describe).collect()
}

/// Returns `None` unless the autoscaler follows the metric that `k8s/base/autoscalers.yaml` gives this service.
fn read_load_target(service: &str, spec: &Value) -> Option<ServiceScaling> {
    let (kind, name) = match CONSUMERS.contains(&service) {
        true => ("external", "marea_queue_depth"),
        false => ("pods", "marea_http_requests_per_second"),
    };
    let metric = spec["metrics"].as_array()?.iter().find(|metric| metric[kind]["metric"]["name"] == name)?;
    Some(ServiceScaling::Load {
        target: scaling::parse_quantity(metric[kind]["target"]["averageValue"].as_str()?)?,
        min: spec["minReplicas"].as_u64().unwrap_or(1),
        max: spec["maxReplicas"].as_u64()?,
    })
}
