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
    reading.list_parts(Measure::MaxReplicas).next()?;
    let services = list_services().map(|service| {
        let [backlog, requests] = [Measure::BacklogTarget, Measure::RequestsTarget]
            .map(|measure| reading.get(measure, service));
        let scaling = match [Measure::MinReplicas, Measure::MaxReplicas]
            .map(|measure| reading.get(measure, service))
        {
            [Some(min), Some(max)] => {
                describe_targets(service, backlog, requests, min as u64, max as u64)
            }
            [.., Some(_)] => ServiceScaling::Other,
            [.., None] => ServiceScaling::Nothing,
        };
        (service, scaling)
    });
    Some(services.collect())
}

/// Returns the scaling of each service, given all HorizontalPodAutoscalers of its namespace.
pub fn describe_scaling(autoscalers: &[DynamicObject]) -> BTreeMap<&'static str, ServiceScaling> {
    list_services()
        .map(|service| {
            let Some(own) = autoscalers
                .iter()
                .find(|autoscaler| read_scaled_workload(&autoscaler.data).1 == service)
            else {
                return (service, ServiceScaling::Nothing);
            };
            (
                service,
                read_load_target(service, &own.data["spec"]).unwrap_or(ServiceScaling::Other),
            )
        })
        .collect()
}

fn read_load_target(service: &str, spec: &Value) -> Option<ServiceScaling> {
    let backlog = find_target(spec, "external", "marea_queue_depth");
    let requests = find_target(spec, "pods", "marea_http_requests_per_second");
    let min = spec["minReplicas"].as_u64().unwrap_or(1);
    Some(describe_targets(
        service,
        backlog,
        requests,
        min,
        spec["maxReplicas"].as_u64()?,
    ))
}

fn find_target(spec: &Value, kind: &str, name: &str) -> Option<f64> {
    let metric = spec["metrics"]
        .as_array()?
        .iter()
        .find(|metric| metric[kind]["metric"]["name"] == name)?;
    scaling::parse_quantity(metric[kind]["target"]["averageValue"].as_str()?)
}

/// Returns `Other` unless there is a target for the first metric that `k8s/base/autoscalers.yaml` gives this service.
fn describe_targets(
    service: &str,
    backlog: Option<f64>,
    requests: Option<f64>,
    min: u64,
    max: u64,
) -> ServiceScaling {
    let (target, requests_target) = if CONSUMERS.contains(&service) {
        (backlog, requests)
    } else {
        (requests, None)
    };
    target.map_or(ServiceScaling::Other, |target| ServiceScaling::Load {
        target,
        requests_target,
        min,
        max,
    })
}
