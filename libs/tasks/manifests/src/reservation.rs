//! Computes what a pod reserves on its node, by the rules of the scheduler. Pure.

use schema::quantity::Quantity;
use serde_json::Value;
use task_model::api::Reserved;

const GIB: f64 = (1_u64 << 30) as f64;
/// Resources that count as GPUs.
const GPU_RESOURCES: [&str; 2] = ["nvidia.com/gpu", "amd.com/gpu"];

/// Returns what a pod, or each pod of a template, reserves.
pub fn read_reserved(pod: &Value) -> Reserved {
    Reserved {
        cpu: sum_requests(pod, "cpu"),
        gib: sum_requests(pod, "memory") / GIB,
        gpu: GPU_RESOURCES
            .iter()
            .map(|resource| sum_requests(pod, resource))
            .sum(),
    }
}

pub(crate) fn read_amount(amount: &Value) -> Option<f64> {
    amount.as_f64().or_else(|| {
        amount
            .as_str()
            .and_then(Quantity::parse)
            .map(Quantity::to_f64)
    })
}

/// Returns the items of a list; none for any other value.
pub(crate) fn list_items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// A limit without a request is also the request.
fn read_request(container: &Value, resource: &str) -> Option<f64> {
    ["requests", "limits"]
        .into_iter()
        .find_map(|bound| read_amount(&container["resources"][bound][resource]))
}

fn sum_requests(pod: &Value, resource: &str) -> f64 {
    let mut sidecars = 0.0;
    let mut peak: f64 = 0.0;
    for container in list_items(&pod["spec"]["initContainers"]) {
        let request = read_request(container, resource).unwrap_or_default();
        peak = peak.max(sidecars + request);
        if container["restartPolicy"] == "Always" {
            sidecars += request;
        }
    }
    let containers: f64 = list_items(&pod["spec"]["containers"])
        .filter_map(|c| read_request(c, resource))
        .sum();
    let of_pod = read_amount(&pod["spec"]["resources"]["requests"][resource]).unwrap_or_default();
    peak.max(sidecars + containers).max(of_pod)
        + read_amount(&pod["spec"]["overhead"][resource]).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn sidecars_add_up_and_other_init_containers_count_only_if_they_need_more() {
        let asks = |cpu: &str, memory: &str| json!({"requests": {"cpu": cpu, "memory": memory}});
        let pod = json!({"spec": {
            "initContainers": [{"restartPolicy": "Always", "resources": asks("250m", "1Gi")}, {"resources": asks("100m", "6Gi")}],
            "containers": [{"resources": asks("1", "512Mi")}, {"resources": {"limits": {"cpu": "500m", "nvidia.com/gpu": 2}}}],
        }});
        assert_eq!(
            read_reserved(&pod),
            Reserved {
                cpu: 1.75,
                gib: 7.0,
                gpu: 2.0
            }
        );
    }
}
